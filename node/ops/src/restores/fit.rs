//! Removes the settings of a new VM that this cluster does not offer, in one pass and item by item.
//!
//! This file looks up the names and checks the caller's rights. The rules are those of the trash, in [`Available`]. Security
//! groups and bandwidth limits are never left out, and a network is never replaced. `hold.rs` keeps an incomplete VM off.

use holm_api::settings::Setting;
use holm_api::{Availability, Code, CreateVm, PortRequest};
use holm_model::apply::{Available, PortSetting};
use holm_model::network::NetworkKind;
use holm_model::reply::{Kind, Outcome};
use holm_model::scheduling::Scheduling;
use holm_model::{Command, State, VmId, smbios, usb};

use super::conflict::{Conflict, Conflicts};
use super::request::Request;
use crate::keypairs::read_ssh_key;
use crate::vms::{create_here, guest, port_options, publish};
use crate::{Failure, Intent, Result, admission, replication};

pub struct Fitted {
    pub body: CreateVm,
    pub conflicts: Vec<Conflict>,
    /// Whether the VM of the backup, or a successor with its MAC address, still exists here.
    pub is_copy: bool,
}

/// Fits `body`, which is the request for the VM `id`.
pub fn settings(
    state: &State,
    intent: &Intent,
    request: &Request,
    id: VmId,
    mut body: CreateVm,
) -> Result<Fitted> {
    let conflicts = Conflicts { is_strict: request.is_move(), found: Vec::new() };
    let mut fit =
        Fit { state, intent, request, id, available: Available::new(state, intent.actor()), conflicts };
    fit.networks(&mut body)?;
    fit.placement(&mut body)?;
    fit.hardware(&mut body)?;
    fit.extra_addresses(&mut body, &port_options::require_administrator(&intent.caller))?;
    fit.interfaces(&mut body)?;
    let source = VmId(request.record.id);
    let has_original = state.vms.contains_key(&source) || state.cells.vms().get(&source).is_some();
    let is_copy = !request.is_move()
        && (has_original || fit.conflicts.found.iter().any(|it| it.setting == Setting::Mac));
    if is_copy {
        // Extra addresses can be shared, so the cluster would let a copy take over the address of its original.
        fit.extra_addresses(&mut body, &Err(Failure::new(Code::InUse, "the original VM may still use it")))?;
    }
    fit.unique_hardware(&mut body, is_copy)?;
    fit.failover(&mut body)?;
    Ok(Fitted { body, conflicts: fit.conflicts.found, is_copy })
}

/// Applies `command` to a copy of the state.
pub fn rehearse(state: &State, intent: &Intent, command: Command) -> Result<(State, Outcome)> {
    let command = holm_sched::admission::admitted_at(command, state.revision);
    let (command, _) = admission::assess_dry_run(state, &intent.actor(), &intent.project, command)?;
    crate::placement::trial_state::state_after(state, intent.actor(), command)
}

struct Fit<'a> {
    state: &'a State,
    intent: &'a Intent,
    request: &'a Request,
    id: VmId,
    available: Available,
    conflicts: Conflicts,
}

fn known<T>(found: Option<T>, field: &str, kind: Kind, name: &str) -> Result<T> {
    found.ok_or_else(|| Failure::unknown_reference(field, kind, name))
}

impl Fit<'_> {
    fn networks(&mut self, body: &mut CreateVm) -> Result<()> {
        let (state, project) = (self.state, self.intent.project.name());
        let Some(ports) = body.networks.as_mut().filter(|ports| !ports.is_empty()) else { return Ok(()) };
        let kept = self.conflicts.keep(Setting::Network, ports.iter().map(|port| &port.network), |name| {
            known(state.find_usable_network(project, name), "networks", Kind::Network, name).map(drop)
        })?;
        let is_nat = |port: &PortRequest| {
            let network = state.find_usable_network(project, &port.network);
            network.map(|it| matches!(it.kind, NetworkKind::Nat { .. }))
        };
        // The first NAT network has the published ports, and they must not open on another one.
        if ports.iter().map(is_nat).find(|it| *it != Some(false)) == Some(None) {
            let cause = || Err(Failure::new(Code::UnknownReference, "its network may be the missing one"));
            body.publish = self.conflicts.keep(Setting::PublishedPort, &body.publish, |_| cause())?;
        }
        ports.retain(|port| kept.contains(&port.network));
        Ok(())
    }

    fn placement(&mut self, body: &mut CreateVm) -> Result<()> {
        let (state, project) = (self.state, self.intent.project.name());
        let (conflicts, available) = (&mut self.conflicts, &mut self.available);
        // A node that the user chose is not a setting of the backup.
        if self.request.options.node.is_none() {
            // The loss of that node may be the reason for the restore.
            let is_up = |name: &str| match known(state.find_node(name), "node", Kind::Node, name)?.up {
                true => Ok(()),
                false => Err(Failure::new(Code::WrongState, format!("node `{name}` is down"))),
            };
            body.node = conflicts.keep(Setting::Node, &body.node, is_up)?.pop();
        }
        let is_zone = |zone: &str| available.check_zone(zone).map_err(Failure::from);
        body.availability_zone = conflicts.keep(Setting::Zone, &body.availability_zone, is_zone)?.pop();
        let is_group =
            |name: &str| known(state.find_group(project, name), "group", Kind::Group, name).map(drop);
        body.group = conflicts.keep(Setting::Group, &body.group, is_group)?.pop();
        self.host_rules(body)
    }

    /// The names may now belong to other VMs, or to a group whose policy contradicts these rules.
    fn host_rules(&mut self, body: &mut CreateVm) -> Result<()> {
        let (state, project) = (self.state, self.intent.project.name());
        let (conflicts, available) = (&mut self.conflicts, &mut self.available);
        let group = body.group.as_deref().and_then(|name| state.find_group(project, name)).map(|it| it.id);
        let find =
            |name: &str| state.find_vm(project, name).filter(|vm| vm.project == project).map(|vm| vm.id);
        body.different_host = conflicts.keep(Setting::DifferentHost, &body.different_host, |name| {
            let different_host = [known(find(name), "different_host", Kind::Vm, name)?].into();
            let rule = Scheduling { group, different_host, ..Scheduling::default() };
            available.check_scheduling(&rule).map_err(Failure::from)
        })?;
        // The host of any one of these VMs is enough, so they are checked together.
        let same_host = body.same_host.iter().filter_map(|name| find(name)).collect();
        let rule = Scheduling { group, same_host, ..Scheduling::default() };
        body.same_host = conflicts.keep(Setting::SameHost, &body.same_host, |name| {
            known(find(name), "same_host", Kind::Vm, name)?;
            available.check_scheduling(&rule).map_err(Failure::from)
        })?;
        Ok(())
    }

    fn hardware(&mut self, body: &mut CreateVm) -> Result<()> {
        let (state, project) = (self.state, self.intent.project.name());
        let (conflicts, available) = (&mut self.conflicts, &mut self.available);
        let flavor = Some(&body.flavor).filter(|name| !name.is_empty());
        let is_flavor = |name: &str| known(state.find_flavor(name), "flavor", Kind::Flavor, name).map(drop);
        body.flavor = conflicts.keep(Setting::Flavor, flavor, is_flavor)?.pop().unwrap_or_default();
        let node = body.node.as_deref().and_then(|name| state.find_node(name)).map(|node| node.id);
        body.volumes = conflicts.keep(Setting::Volume, &body.volumes, |name| {
            let volume = known(state.find_volume(project, name), "volumes", Kind::Volume, name)?;
            available.check_volume(volume.id, node).map_err(Failure::from)
        })?;
        body.ssh_keys =
            conflicts.keep(Setting::SshKey, &body.ssh_keys, |key| read_ssh_key("ssh_keys", key).map(drop))?;
        Ok(())
    }

    /// A copy gets neither the USB devices nor the SMBIOS identity of its original.
    fn unique_hardware(&mut self, body: &mut CreateVm, is_copy: bool) -> Result<()> {
        let (state, project, id) = (self.state, self.intent.project.name(), self.id);
        let unless_copy = || match is_copy {
            true => Err(Failure::new(Code::InUse, "it belongs to the original VM")),
            false => Ok(()),
        };
        body.usb = self.conflicts.keep(Setting::Usb, &body.usb, |name| {
            unless_copy().and_then(|()| Ok(usb::check_available(state, project, id, name)?))
        })?;
        if let Some(identity) = &body.smbios
            && let Err(cause) =
                unless_copy().and_then(|()| Ok(smbios::available(state, project, id, identity)?))
        {
            let cause = Failure::new(cause.code, format!("{}; the backup has {identity}", cause.detail));
            self.conflicts.add(Setting::Smbios, "", cause)?;
            body.smbios = None;
        }
        Ok(())
    }

    /// Removes all extra addresses unless they are `allowed`.
    fn extra_addresses(&mut self, body: &mut CreateVm, allowed: &Result<()>) -> Result<()> {
        for extras in body.networks.iter_mut().flatten().filter_map(|port| port.extra_addresses.as_mut()) {
            *extras = self.conflicts.keep(Setting::ExtraAddress, extras.iter(), |_| allowed.clone())?;
        }
        Ok(())
    }

    fn interfaces(&mut self, body: &mut CreateVm) -> Result<()> {
        let (state, is_move) = (self.state, self.request.is_move());
        let ports = guest::ports(state, self.intent.project.name(), &[], body.networks.as_deref(), &[]);
        let ports =
            ports.map_err(|failure| if is_move { failure } else { explain_groups(failure, &body.name) })?;
        let allowed = self.conflicts.keep(Setting::PublishedPort, &body.publish, |text| {
            let texts = [text.to_owned()];
            let published = publish::read_all("publish", &texts)?;
            match is_move {
                true => publish::refuse_for_move(state, &texts)?,
                false => publish::refuse_reserved(state, &published)?,
            }
            guest::with_published(state, ports.clone(), published).map(drop)
        })?;
        let wanted = guest::with_published(state, ports, publish::read_all("publish", &allowed)?)?;
        let (granted, refused) = self.available.ports(self.id, wanted);
        for (setting, reason) in refused {
            let (setting, value) = match setting {
                PortSetting::Address(ip) => (Setting::Address, ip.to_string()),
                PortSetting::Mac(mac) => (Setting::Mac, mac.to_string()),
                PortSetting::Published(port) => (Setting::PublishedPort, port.to_string()),
                PortSetting::Extra(address) => (Setting::ExtraAddress, address.to_string()),
            };
            self.conflicts.add(setting, &value, reason.into())?;
        }
        body.publish = granted.iter().flat_map(|port| &port.publish).map(ToString::to_string).collect();
        for (port, granted) in body.networks.iter_mut().flatten().zip(granted) {
            (port.ip, port.mac) =
                (granted.ip.map(|ip| ip.to_string()), granted.mac.map(|mac| mac.to_string()));
            let extras = granted.options.unwrap_or_default().extra_addresses;
            port.extra_addresses =
                (!extras.is_empty()).then(|| extras.iter().map(ToString::to_string).collect());
        }
        Ok(())
    }

    /// The cluster may have lost the nodes that failover or a second copy needs. The proposal reports any other refusal.
    fn failover(&mut self, body: &mut CreateVm) -> Result<()> {
        if replication::availability_of(body) != Availability::Failover || self.request.is_move() {
            return Ok(());
        }
        let command = create_here::template(self.state, &self.intent.project, self.id, &body.name, body)?;
        if let Err(cause) = rehearse(self.state, self.intent, Command::CreateVm(command))
            && matches!(cause.field.as_deref(), Some("availability" | "copies" | "volumes"))
        {
            self.conflicts.add(
                if body.copies > Some(1) { Setting::Copies } else { Setting::Failover },
                "",
                cause,
            )?;
            // A second copy needs failover, and failover without it would lose the disk.
            (body.availability, body.copies) = (None, None);
        }
        Ok(())
    }
}

/// Without its groups, the VM would accept every connection.
fn explain_groups(failure: Failure, vm: &str) -> Failure {
    if (failure.code, failure.field.as_deref()) != (Code::UnknownReference, Some("security_groups")) {
        return failure;
    }
    let cause = failure.detail.trim_start_matches("security_groups: ");
    let detail = format!("VM {vm} cannot be restored without its security groups ({cause})");
    Failure::new(failure.code, detail).field("security_groups").hint(
        "create the group with `holm security-group create`, add its rules, and repeat the restore. A backup of a VM has only \
         the names of its groups",
    )
}
