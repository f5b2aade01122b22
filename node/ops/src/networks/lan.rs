//! Computes the new device and addresses of a LAN network from a request. Pure.

use holm_api::{CreateNetwork, PatchNetwork};
use holm_model::network::{Bridge, Network, NetworkKind};
use holm_model::{Reason, codes};

use super::hosts::Host;
use super::{conflicts, request};
use crate::Result;

pub fn is_requested(body: &PatchNetwork) -> bool {
    body.vlan.is_some()
        || [&body.device, &body.subnet, &body.gateway, &body.range].iter().any(|it| it.is_some())
}

/// The LAN with the changes of the request. None if it stays as it is.
pub fn changed(network: &Network, body: &PatchNetwork, hosts: &[Host]) -> Result<Option<Bridge>> {
    if !is_requested(body) {
        return Ok(None);
    }
    let NetworkKind::Bridge(before) = &network.kind else {
        return Err(Reason::WrongState { message: codes::network_is_not_lan(&network.name) }.into());
    };
    let kept = before.addresses.as_ref().filter(|_| body.range.as_deref() != Some(""));
    let merged = |new: &Option<String>, old: Option<String>| new.clone().or(old).filter(|it| !it.is_empty());
    let mut lan = request::bridge(&CreateNetwork {
        device: merged(&body.device, Some(before.device.clone())),
        vlan: body.vlan.or(before.vlan).filter(|vlan| *vlan != 0),
        subnet: merged(&body.subnet, kept.map(|it| it.subnet.to_string())),
        gateway: merged(&body.gateway, kept.and_then(|it| it.gateway).map(|it| it.to_string())),
        range: merged(&body.range, kept.map(|it| format!("{}-{}", it.first, it.last))),
        ..CreateNetwork::default()
    })?;
    let moves = (&lan.device, lan.vlan) != (&before.device, before.vlan);
    lan.unmanaged_only = if moves { !body.force } else { before.unmanaged_only };
    if moves && !body.force {
        conflicts::check_device(&lan, hosts)?;
    }
    if body.range.is_some() && !body.force {
        conflicts::check_range(&lan, hosts)?;
    }
    Ok((lan != *before).then_some(lan))
}

/// Warnings about the hosts, and about the effect on the network's VMs.
pub fn warnings(network: &Network, lan: &Bridge, hosts: &[Host], has_vms: bool) -> Vec<String> {
    let mut warnings = [conflicts::missing_device(lan, hosts), conflicts::managed_vlans(lan, hosts)].concat();
    if has_vms && matches!(&network.kind, NetworkKind::Bridge(before) if before.addresses != lan.addresses) {
        warnings.push(format!(
            "the VMs on network `{}` may have new addresses, which `holm vm list` shows. A running guest can be \
             unreachable until it renews its DHCP lease, so restart it with `holm vm reboot`. Holm does not change \
             resolvers, security rules, extra addresses, or addresses that are configured inside a guest",
            network.name
        ));
    }
    warnings
}
