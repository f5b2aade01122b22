//! Gives the copy of a moving VM those addresses and published ports of the original that its new cell accepts.

use std::collections::BTreeSet;

use holm_api::{Code, Port, PortRequest, SetVmNetworks, Vm, header as holm};
use holm_model::codes;
use hyper::Method;

use super::error::MoveError;
use crate::cells::client::{CellClient, RequestError, TIMEOUT, is_final};
use crate::host::reserved_ports::is_reserved_everywhere;

/// A network setting that another VM may have in the new cell. The number is the index of the interface.
enum Setting {
    Mac(usize, String),
    Ip(usize, String),
    ExtraAddress(usize, String),
    Publish(String),
}

impl Setting {
    /// The settings of the interfaces `wanted` that the interfaces `present` lack.
    fn missing(wanted: &[Port], present: &[Port]) -> Vec<Self> {
        let mut missing = Vec::new();
        for (at, (wanted, present)) in wanted.iter().zip(present).enumerate() {
            if wanted.mac != present.mac {
                missing.push(Self::Mac(at, wanted.mac.clone()));
            }
            if wanted.ip != present.ip {
                missing.extend(wanted.ip.clone().map(|ip| Self::Ip(at, ip)));
            }
            let extras =
                wanted.extra_addresses.iter().filter(|extra| !present.extra_addresses.contains(extra));
            missing.extend(extras.map(|extra| Self::ExtraAddress(at, extra.clone())));
        }
        let is_closed = |publish: &String| present.iter().all(|port| !port.publish.contains(publish));
        missing.extend(published(wanted).filter(is_closed).map(Self::Publish));
        missing
    }

    /// The request that adds this setting to the interfaces `present`.
    fn added_to(&self, present: &[Port]) -> SetVmNetworks {
        // An interface keeps the settings that the request leaves out.
        let unchanged =
            |port: &Port| PortRequest { network: port.network_id.to_string(), ..Default::default() };
        let (networks, publish) = (present.iter().map(unchanged).collect(), published(present).collect());
        let mut request = SetVmNetworks { networks, publish, allow_reserved_ports: false };
        match self {
            Self::Mac(at, mac) => request.networks[*at].mac = Some(mac.clone()),
            Self::Ip(at, ip) => request.networks[*at].ip = Some(ip.clone()),
            Self::ExtraAddress(at, extra) => {
                let all = present[*at].extra_addresses.iter().chain([extra]);
                request.networks[*at].extra_addresses = Some(all.cloned().collect());
            }
            Self::Publish(publish) => request.publish.push(publish.clone()),
        }
        request
    }

    /// Describes the loss of this setting for a VM that has the interfaces `present`.
    fn describe_loss(&self, present: &[Port]) -> String {
        match self {
            Self::Mac(at, mac) => {
                let port = &present[*at];
                format!("MAC address {mac} on network `{}` is now {}", port.network, port.mac)
            }
            Self::Ip(at, ip) => {
                let port = &present[*at];
                let now = port.ip.as_deref().unwrap_or("assigned by the site's DHCP server");
                format!("address {ip} on network `{}` is now {now}", port.network)
            }
            Self::ExtraAddress(at, extra) => {
                format!("extra address {extra} on network `{}` is no longer allowed", present[*at].network)
            }
            Self::Publish(publish) => format!("published port {publish} is closed"),
        }
    }
}

fn published(ports: &[Port]) -> impl Iterator<Item = String> {
    ports.iter().flat_map(|port| port.publish.iter().cloned())
}

/// Whether `copy` has the network, the security groups and the limits of `original`, and no other extra addresses.
fn is_copy_of(original: &Port, copy: &Port) -> bool {
    let limits = |port: &Port| (port.ingress_bits_per_s, port.egress_bits_per_s);
    // Each cell has its own order of the groups.
    let groups = |port: &Port| port.security_groups.iter().cloned().collect::<BTreeSet<_>>();
    original.network == copy.network
        && limits(original) == limits(copy)
        && groups(original) == groups(copy)
        && copy.extra_addresses.iter().all(|extra| original.extra_addresses.contains(extra))
}

impl CellClient {
    /// Gives the copy, which has the interfaces `present`, each setting of `wanted` that this cell accepts. Names the others.
    pub(super) async fn add_network_settings(
        &self,
        path: &str,
        wanted: &[Port],
        mut present: Vec<Port>,
    ) -> Result<Vec<String>, MoveError> {
        if wanted.len() != present.len() || !wanted.iter().zip(&present).all(|(a, b)| is_copy_of(a, b)) {
            return Err(MoveError::abandon(codes::move_networks_changed()));
        }
        let (path, headers) = (format!("{path}/networks"), [(holm::CALLER, self.caller())]);
        let mut losses = Vec::new();
        for setting in Setting::missing(wanted, &present) {
            let mut request = setting.added_to(&present);
            // The VM was already allowed to publish such a port. Earlier releases refuse the field and do not need it.
            request.allow_reserved_ports =
                matches!(&setting, Setting::Publish(port) if is_reserved_everywhere(port));
            let mut added = self.request::<Vm>(Method::PUT, &path, &headers, Some(&request), TIMEOUT).await;
            if matches!(&added, Err(RequestError::Refused(problem)) if problem.code == Code::UnknownField) {
                request.allow_reserved_ports = false;
                added = self.request(Method::PUT, &path, &headers, Some(&request), TIMEOUT).await;
            }
            match added {
                Ok(copy) => present = copy.ports,
                Err(RequestError::Refused(problem)) if is_final(&problem) => {
                    let field = problem.field.as_ref().map(|field| format!("{field}: ")).unwrap_or_default();
                    let why = problem.detail.strip_prefix(&field).unwrap_or(&problem.detail);
                    losses.push(format!("{} ({why})", setting.describe_loss(&present)));
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(losses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_must_have_the_restrictions_of_the_original() {
        let original = Port {
            security_groups: vec!["a".into(), "b".into()],
            egress_bits_per_s: Some(64_000),
            extra_addresses: vec!["10.0.0.9".into()],
            ..Port::default()
        };
        let accepts = |change: fn(&mut Port)| {
            let mut copy = original.clone();
            change(&mut copy);
            is_copy_of(&original, &copy)
        };
        assert!(accepts(|copy| copy.security_groups.reverse()));
        assert!(accepts(|copy| copy.extra_addresses.clear()));
        assert!(!accepts(|copy| copy.security_groups.truncate(1)));
        assert!(!accepts(|copy| copy.egress_bits_per_s = None));
        assert!(!accepts(|copy| copy.extra_addresses.push("10.0.0.8".into())));
    }
}
