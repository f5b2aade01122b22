//! `holm vm set --network …`, and the networks of a new VM.

use std::collections::BTreeSet;

use holm_api::{Code, PatchVmNetworks, Port, PortRequest, SetVmNetworks, Vm};
use hyper::Method;

use crate::args::vm_settings::{Networks, Set};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

/// How often a change is sent again because another request changed the VM first.
const TRIES: u32 = 50;

/// The networks of a new VM as the API takes them; none if no option was given, which means the network `default`.
pub fn request(typed: &Networks) -> Option<Vec<PortRequest>> {
    (names_interfaces(typed) || !typed.groups.security_groups.is_empty())
        .then(|| changed(typed, &["default"]))
}

fn names_interfaces(typed: &Networks) -> bool {
    !typed.names.is_empty() || typed.ip.is_some() || typed.mac.is_some() || typed.no_network
}

/// The VM's networks with the typed options in place of their present values.
fn changed(typed: &Networks, present: &[&str]) -> Vec<PortRequest> {
    let typed_names: Vec<&str> = typed.names.iter().map(String::as_str).collect();
    let names = match typed_names.as_slice() {
        _ if typed.no_network => &[],
        [] => present,
        names => names,
    };
    let port = |(n, name): (usize, &&str)| PortRequest {
        network: (*name).to_owned(),
        ip: typed.ip.clone().filter(|_| n == 0),
        mac: typed.mac.clone().filter(|_| n == 0),
        security_groups: typed.groups.request(),
        ..PortRequest::default()
    };
    names.iter().enumerate().map(port).collect()
}

/// The request that changes the networks of a VM with `ports` as typed; the cluster keeps addresses that it does not
/// name.
fn change(typed: &Networks, ports: &[Port]) -> SetVmNetworks {
    let present: Vec<String> = ports.iter().map(|port| port.network_id.to_string()).collect();
    let present: Vec<&str> = present.iter().map(String::as_str).collect();
    let published = ports.iter().flat_map(|port| &port.publish).cloned();
    SetVmNetworks {
        networks: changed(typed, &present),
        publish: match typed.publish.as_slice() {
            [] if typed.no_network => Vec::new(),
            [] => published.collect(),
            publish => publish.to_vec(),
        },
        allow_reserved_ports: typed.allow_reserved_ports,
    }
}

/// Changes a VM's networks and published ports as typed; none if no such option was given.
pub async fn set(cx: &Context, typed: &Set) -> Result<Option<Changed>, Error> {
    let is_replacement = names_interfaces(&typed.networks) || !typed.networks.publish.is_empty();
    let changes_ports = !typed.publish_add.is_empty() || !typed.unpublish.is_empty();
    if !is_replacement && !changes_ports && typed.networks.groups.request().is_none() {
        return Ok(None);
    }
    let look = format!("holm vm show {}", typed.vm);
    let mut tries = TRIES;
    loop {
        let before: Vm = cx.client.get(&path::of("vms", &typed.vm, "")?).await?;
        let target = path::of("vms", &before.id.to_string(), "/networks")?;
        if !is_replacement {
            return patch(cx, typed, &target, &before, &look).await.map(Some);
        }
        // The request repeats the settings that were not typed, so it must not overwrite a later change of them.
        let body = change(&typed.networks, &before.ports);
        tries -= 1;
        match cx.client.write_matching(Some(before.revision), Method::PUT, &target, &body, &look).await {
            Err(Error::Problem(problem)) if problem.code == Code::RevisionMismatch && tries > 0 => {}
            outcome => return outcome.map(|after| Some(Changed::between(&before, after))),
        }
    }
}

async fn patch(cx: &Context, typed: &Set, target: &str, before: &Vm, look: &str) -> Result<Changed, Error> {
    let body = PatchVmNetworks {
        publish_add: typed.publish_add.clone(),
        unpublish: typed.unpublish.clone(),
        security_groups: typed.networks.groups.request(),
        allow_reserved_ports: typed.networks.allow_reserved_ports,
    };
    match cx.client.write::<Vm>(Method::PATCH, target, &body, look).await {
        // The answer to a request that had to be sent again does not list the closed ports.
        Ok(vm) if vm.closed_ports.is_empty() && !body.unpublish.is_empty() => {
            Ok(Changed::between(before, vm))
        }
        Ok(vm) => Ok(Changed { left_networks: Vec::new(), left_groups: left_groups(before, &vm), vm }),
        Err(Error::Problem(problem)) if problem.code == Code::MethodNotAllowed => Err(Error::Failed {
            detail: "this node's release does not support --publish-add, --unpublish and --security-group"
                .to_owned(),
            hint: Some("upgrade the node, or list all of the VM's ports with --publish".to_owned()),
        }),
        Err(error) => Err(error),
    }
}

/// A VM after a change of its networks.
pub struct Changed {
    pub vm: Vm,
    left_networks: Vec<String>,
    left_groups: Vec<String>,
}

fn left_groups(before: &Vm, after: &Vm) -> Vec<String> {
    let groups =
        |vm: &Vm| vm.ports.iter().flat_map(|port| port.security_groups.clone()).collect::<BTreeSet<_>>();
    groups(before).difference(&groups(after)).cloned().collect()
}

impl Changed {
    /// Compares the records, because nodes of earlier releases do not report closed ports.
    fn between(before: &Vm, mut vm: Vm) -> Self {
        let published = |vm: &Vm| vm.ports.iter().flat_map(|port| port.publish.clone()).collect::<Vec<_>>();
        let open = published(&vm);
        vm.closed_ports = published(before).into_iter().filter(|port| !open.contains(port)).collect();
        let left =
            before.ports.iter().filter(|old| vm.ports.iter().all(|port| port.network_id != old.network_id));
        Self {
            left_networks: left.map(|port| port.network.clone()).collect(),
            left_groups: left_groups(before, &vm),
            vm,
        }
    }

    /// Descriptions of the ports, networks and security groups that the VM lost.
    pub fn losses(&self) -> Vec<String> {
        let lists = [
            ("closed published ports", &self.vm.closed_ports),
            ("disconnected networks", &self.left_networks),
            ("left security groups", &self.left_groups),
        ];
        let lists = lists.into_iter().filter(|(_, items)| !items.is_empty());
        lists.map(|(what, items)| format!("{what}: {}", items.join(", "))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::record::fixtures::active;

    fn typed(change: impl FnOnce(&mut Networks)) -> Networks {
        let mut typed = Networks {
            names: Vec::new(),
            no_network: false,
            ip: None,
            mac: None,
            publish: Vec::new(),
            allow_reserved_ports: false,
            groups: Default::default(),
        };
        change(&mut typed);
        typed
    }

    #[test]
    fn only_the_typed_network_settings_of_a_vm_change() {
        let ports = active().ports;
        let id = ports[0].network_id.to_string();
        let published = change(&typed(|typed| typed.publish = vec!["80:80".into()]), &ports);
        assert_eq!(
            (published.networks[0].network.as_str(), published.publish),
            (id.as_str(), vec!["80:80".into()])
        );
        let moved = change(&typed(|typed| typed.ip = Some("10.86.0.9".into())), &ports);
        assert_eq!((moved.networks[0].network.as_str(), &moved.publish), (id.as_str(), &ports[0].publish));
        let alone = change(&typed(|typed| typed.no_network = true), &ports);
        assert_eq!(alone, SetVmNetworks::default());
    }

    #[test]
    fn create_without_network_options_sends_no_networks() {
        assert_eq!(request(&typed(|_| {})), None);
        assert_eq!(request(&typed(|typed| typed.no_network = true)), Some(Vec::new()));
        let fixed = request(&typed(|typed| typed.ip = Some("10.86.0.9".into()))).unwrap();
        assert_eq!((fixed[0].network.as_str(), fixed[0].ip.as_deref()), ("default", Some("10.86.0.9")));
    }
}
