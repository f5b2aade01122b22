//! Creates a VM from a description.
//!
//! The description is first changed into that of the new VM: `identity.rs` decides what a copy does not share with its
//! original, and `available.rs` removes the settings that the cluster no longer offers. The result is created exactly.

mod available;
mod identity;
#[cfg(test)]
mod tests;

use crate::apply::context::Cx;
use crate::apply::policy::{add, subtract};
use crate::apply::resize::growth;
use crate::command::{CreateVm, NewGuest, NewPort};
use crate::records::description::VmDescription;
use crate::records::port::{Port, PortOptions};
use crate::records::vm::{Availability, Vm, VmSpec};
use crate::rules::quota::usage_of;
use crate::values::codes;
use crate::values::defaults::is_default;
use crate::values::id::{FlavorId, Revision, VmId};
use crate::values::message::Message;
use crate::values::reply::Reason;
use crate::values::version::Feature;

/// The VM to create from a description.
pub(super) struct Described {
    pub id: VmId,
    pub name: String,
    pub off: bool,
    /// As in [`CreateVm`].
    pub admitted: Option<Revision>,
    /// Whether the VM replaces the described one. Otherwise it is a copy that can run at the same time.
    pub keeps_identity: bool,
    /// As in [`CreateVm`].
    pub from_top: bool,
}

impl Cx<'_> {
    /// Creates an unplaced VM without volumes in the actor's project. Returns a message for each setting that it did not get.
    ///
    /// After an error, the caller must roll back the state.
    pub(super) fn create_described(
        &mut self,
        described: &VmDescription,
        new: &Described,
    ) -> Result<Vec<Message>, Reason> {
        let mut changes = Vec::new();
        let mut wanted = match new.keeps_identity {
            true => self.successor_of(described, new.id, &mut changes),
            false => identity::copy_of(described, &mut changes),
        };
        self.keep_available(&mut wanted, &mut changes);
        self.keep_available_hardware(&mut wanted.spec, new.id, &mut changes);
        let ports = self.available_ports(&wanted.ports, new, &mut changes);
        let refusal = match self.create_exactly(&wanted, ports.clone(), new) {
            Ok(()) => return Ok(changes),
            Err(refusal) => refusal,
        };
        // The cluster may have lost the nodes that failover or a second copy needs.
        let is_failover = wanted.spec.availability == Availability::Failover;
        let Some(cause) = refusal.message().filter(|_| is_failover && !self.state.vms.contains_key(&new.id))
        else {
            return Err(refusal);
        };
        changes.push(codes::described_without_failover(cause));
        (wanted.spec.availability, wanted.spec.policies.is_replicated) = (Availability::Pinned, false);
        self.create_exactly(&wanted, ports, new).map(|()| changes)
    }

    /// Creates a copy of the described VM, and fails if a setting is not available.
    pub(super) fn create_copy(&mut self, described: &VmDescription, new: &Described) -> Result<(), Reason> {
        let copy = identity::copy_of(described, &mut Vec::new());
        self.create_exactly(&copy, copy.ports.iter().map(without_addresses).collect(), new)
    }

    /// `ports` are the requests for the interfaces of `wanted`.
    fn create_exactly(
        &mut self,
        wanted: &VmDescription,
        ports: Vec<NewPort>,
        new: &Described,
    ) -> Result<(), Reason> {
        let VmDescription {
            spec,
            metadata,
            seed,
            snapshot_schedule,
            origin,
            ports: old_ports,
            id: _,
            project: _,
            name: _,
            is_on: _,
            has_booted: _,
            // The caller decides whether the VM must stay off.
            hold: _,
            excluded_volumes: _,
        } = wanted;
        let VmSpec {
            flavor,
            size,
            image,
            kernel,
            initramfs,
            has_no_seed,
            has_screen,
            usb,
            smbios,
            limits,
            has_one_socket,
            cmdline,
            node,
            availability,
            policies,
            readiness,
            on_no_host,
            scheduling,
            extra_specs,
            // `CreateVm` has no field for these.
            flavor_name: _,
            image_properties: _,
            profile: _,
            // The caller attaches volumes.
            volumes: _,
        } = spec;
        let has_flavor = !extra_specs.is_empty() || self.state.flavors.contains_key(flavor);
        self.create_vm(&CreateVm {
            id: new.id,
            name: new.name.clone(),
            // Earlier rules take the extra specs from the flavor as it is now.
            flavor: if has_flavor && !self.supports(Feature::KeptFlavors) {
                *flavor
            } else {
                FlavorId::default()
            },
            image: *image,
            kernel: *kernel,
            initramfs: *initramfs,
            has_no_seed: *has_no_seed,
            has_screen: *has_screen,
            usb: usb.clone(),
            smbios: smbios.clone(),
            limits: limits.clone(),
            has_one_socket: Some(*has_one_socket),
            cmdline: cmdline.clone(),
            node: *node,
            availability: *availability,
            policies: *policies,
            readiness: readiness.clone(),
            on_no_host: *on_no_host,
            scheduling: scheduling.clone(),
            admitted: new.admitted,
            volumes: Vec::new(),
            size: Some(*size),
            guest: NewGuest {
                ports,
                seed: seed.clone(),
                off: new.off,
                metadata: metadata.clone(),
                restore: None,
                iso: None,
                second_iso: None,
            },
            from_top: new.from_top,
        })?;
        let mut vm = self.vm(new.id)?;
        if self.supports(Feature::KeptFlavors) {
            if has_flavor {
                (vm.spec.flavor, vm.spec.flavor_name) = (*flavor, spec.flavor_name.clone());
            }
            (vm.spec.image_properties, vm.spec.profile) = (spec.image_properties.clone(), spec.profile);
            self.give_extra_specs(&mut vm, spec)?;
        }
        if new.keeps_identity {
            self.keep_interface_names(vm.id, old_ports);
        }
        vm.snapshots.schedule = snapshot_schedule.map(|settings| Box::new(settings.begin(self.at)));
        vm.origin = (!is_default(origin)).then(|| Box::new(origin.clone()));
        self.put_vm(vm);
        Ok(())
    }

    /// Extra specs can request resources, which count against the quota.
    fn give_extra_specs(&mut self, vm: &mut Vm, wanted: &VmSpec) -> Result<(), Reason> {
        let used = usage_of(&vm.spec);
        vm.spec.extra_specs.clone_from(&wanted.extra_specs);
        let needed = usage_of(&vm.spec);
        if needed != used {
            let more = growth(&used, &needed);
            self.check_quota(&more)?;
            if vm.from_top {
                add(&mut self.state.usage_from_top, &vm.project, &needed);
                subtract(&mut self.state.usage_from_top, &vm.project, &used);
            } else {
                self.check_lent(&more)?;
            }
            self.use_quota(&vm.project, &needed);
            self.free_quota(&vm.project, &used);
        }
        Ok(())
    }

    /// The name of an interface in the guest follows from its slot.
    fn keep_interface_names(&mut self, vm: VmId, old: &[Port]) {
        let mut ports = self.state.ports_of(vm).to_vec();
        for (position, port) in (0..).zip(&mut ports) {
            let before = (0..).zip(old).find(|(_, old)| old.network == port.network);
            port.slot = before.map(|(at, old)| old.tap_index(at)).filter(|slot| *slot != position);
        }
        self.state.put_ports(vm, ports);
    }
}

/// The request for an interface like `port`, with a new MAC and a new IP address.
fn without_addresses(port: &Port) -> NewPort {
    let Port { network, publish, options, mac: _, ip: _, slot: _ } = port;
    let options = Some(options.clone()).filter(|options| *options != PortOptions::default());
    NewPort { network: *network, mac: None, ip: None, publish: publish.clone(), options }
}
