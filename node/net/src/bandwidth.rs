//! The bandwidth limits of guests. A token bucket on the tap limits the traffic towards a guest. The traffic from a guest
//! passes an `ifb` interface that has a bucket of its own. A guest whose limit cannot be set keeps its network.

mod bucket;
mod kernel;
mod redirect;

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use nix::libc;

use self::bucket::Bucket;
use self::kernel::Queues;
use crate::desired::{DesiredState, Port};
use crate::names::{Scope, tap_name};
use crate::netlink::Netlink;
use crate::observe::{Interface, ObservedHost};
use crate::problems::Problem;

const MODULES_FOR_INGRESS: &str = "sch_tbf";
const MODULES_FOR_EGRESS: &str = "sch_tbf, ifb, sch_ingress, cls_u32 and act_mirred";

/// The name of the `ifb` interface of a tap.
fn ifb_name(tap: &str) -> String {
    tap.replacen("ht", "hi", 1)
}

fn is_ifb(scope: Scope, name: &str) -> bool {
    name.starts_with(&ifb_name(&scope.taps())) && scope.owns(&name.replacen("hi", "ht", 1))
}

fn ports(scope: Scope, wanted: &DesiredState) -> impl Iterator<Item = (String, &Port)> {
    let ports = wanted.networks.iter().flat_map(|network| &network.ports);
    ports.map(move |port| (tap_name(scope, port.vm, port.index), port))
}

/// Sets, changes and removes the limits on the taps that exist.
pub fn apply(
    netlink: &mut Netlink,
    scope: Scope,
    wanted: &DesiredState,
    observed: &ObservedHost,
) -> BTreeSet<Problem> {
    let mut queues = match Queues::read(netlink) {
        Ok(queues) => queues,
        Err(error) => {
            let mut options = ports(scope, wanted).map(|(_, port)| &port.options);
            let has_limits = options.any(|it| it.ingress_bits_per_s.or(it.egress_bits_per_s).is_some());
            return has_limits.then(|| problem(&error, MODULES_FOR_EGRESS)).into_iter().collect();
        }
    };
    let interfaces: BTreeMap<&str, (u32, &Interface)> =
        observed.interfaces.iter().map(|(number, it)| (it.name.as_str(), (*number, it))).collect();
    let mut problems = BTreeSet::new();
    for (name, port) in ports(scope, wanted) {
        let Some(&(tap, interface)) = interfaces.get(name.as_str()) else { continue };
        let bucket = |bits_per_s| Bucket::new(bits_per_s, interface.mtu);
        let ingress = queues.limit(tap, port.options.ingress_bits_per_s.map(bucket));
        let egress = match port.options.egress_bits_per_s.map(bucket) {
            None => queues.redirect(tap, None),
            Some(bucket) => {
                let name = ifb_name(&name);
                let ifb = prepare_ifb(&mut queues, &name, interfaces.get(name.as_str()).copied(), bucket);
                // A filter that leads to a missing interface would drop all frames.
                let redirected = queues.redirect(tap, ifb.as_ref().ok().copied());
                ifb.and(redirected)
            }
        };
        problems.extend(ingress.err().map(|error| problem(&error, MODULES_FOR_INGRESS)));
        problems.extend(egress.err().map(|error| problem(&error, MODULES_FOR_EGRESS)));
    }
    problems
}

/// Makes an `ifb` interface ready for frames, and returns its number.
fn prepare_ifb(
    queues: &mut Queues<'_>,
    name: &str,
    present: Option<(u32, &Interface)>,
    bucket: Bucket,
) -> io::Result<u32> {
    let (ifb, is_up) = match present {
        Some((ifb, interface)) => (ifb, interface.is_up),
        None => (queues.create_ifb(name)?, false),
    };
    queues.limit(ifb, Some(bucket))?;
    if !is_up {
        queues.enable_ifb(ifb)?;
    }
    Ok(ifb)
}

/// Removes the `ifb` interfaces that no port needs, which takes tens of milliseconds each. Call it after [`apply`].
pub fn clean_up(netlink: &mut Netlink, scope: Scope, wanted: &DesiredState, observed: &ObservedHost) {
    let limited = ports(scope, wanted).filter(|(_, port)| port.options.egress_bits_per_s.is_some());
    let needed: BTreeSet<String> = limited.map(|(tap, _)| ifb_name(&tap)).collect();
    for (number, Interface { name, .. }) in &observed.interfaces {
        if is_ifb(scope, name)
            && !needed.contains(name)
            && let Err(error) = kernel::remove_ifb(netlink, *number)
        {
            tracing::warn!(interface = name, %error, "cannot remove the interface of a bandwidth limit");
        }
    }
}

fn problem(error: &io::Error, modules: &str) -> Problem {
    let message = match error.raw_os_error() {
        Some(libc::ENOENT | libc::EOPNOTSUPP) => format!(
            "VMs on this node can exceed their bandwidth limits, because the kernel lacks support for traffic \
             control. Load {modules}, or use another kernel"
        ),
        _ => format!("cannot apply the bandwidth limits of the VMs on this node: {error}"),
    };
    Problem::Other { message }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_kernel_support_names_the_module_and_keeps_the_network() {
        let problem = problem(&io::Error::from_raw_os_error(libc::ENOENT), MODULES_FOR_INGRESS);
        assert!(problem.to_string().ends_with("Load sch_tbf, or use another kernel"), "{problem}");
        assert_eq!(problem.condition(), "NetworkFailing");
    }
}
