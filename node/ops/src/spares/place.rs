//! The place of a dead node: its demands on a spare, and the effects of its replacement.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use holm_api::Code;
use holm_api::spare::{AdoptSpare, Spare, VmToRestore};
use holm_model::access::AccessMode;
use holm_model::command::{AddMember, AddNode, Admission};
use holm_model::image::ImageKind;
use holm_model::network::NetworkKind;
use holm_model::node::Node;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{Command, ResourceClass, State, access, lost_disks, workflow};
use holm_node_base::spare::fitness::{Needs, Storage};
use holm_wording::Worded;

use crate::nodes::setup;
use crate::placement::trial_state::state_after;
use crate::{Failure, Intent, Result, vm_name};

pub struct Place<'a> {
    state: &'a State,
    old: &'a Node,
    /// The state after the spare has joined.
    after: State,
    peer: SocketAddr,
    api: SocketAddr,
    storage: Storage,
    erase_disk: Option<String>,
}

impl<'a> Place<'a> {
    /// Fails if the cluster would refuse the join. The new node has the spare's address, and the ports of the old node.
    pub fn new(
        state: &'a State,
        intent: &Intent,
        old: &'a Node,
        spare: &Spare,
        body: &AdoptSpare,
    ) -> Result<Self> {
        let address: SocketAddr =
            spare.address.parse().map_err(|_| Failure::invalid("address", "must be IP:PORT"))?;
        let at = |old: &str, usual| {
            SocketAddr::new(
                address.ip(),
                old.rsplit(':').next().and_then(|port| port.parse().ok()).unwrap_or(usual),
            )
        };
        let (peer, api) = (at(&old.peer_addr, 7461), at(&old.api_addr, 7460));
        let storage = match (&body.storage_device, body.storage_file_gib) {
            (None, None) => setup::storage(old),
            _ if old.witness => {
                return Err(Failure::invalid(
                    "storage_device",
                    "does not apply to a witness, which stores no VMs",
                ));
            }
            (Some(device), None) => Storage::Device(device.clone()),
            (None, Some(size_gib)) => Storage::FileGib(size_gib),
            (Some(_), Some(_)) => {
                return Err(Failure::invalid("storage_device", "cannot be combined with `storage_file_gib`"));
            }
        };
        if let Some(serial) = &body.erase_disk {
            if serial.trim().is_empty() {
                return Err(Failure::invalid("erase_disk", "must be the serial number of a disk"));
            }
            if old.witness || body.storage_device.is_some() || body.storage_file_gib.is_some() {
                return Err(Failure::invalid(
                    "erase_disk",
                    "cannot be used for a witness, or with other storage",
                ));
            }
        }
        // The check of a token is the only step that this rehearsal leaves out.
        let mut open = state.clone();
        open.access.mode = AccessMode::Open;
        let add = AddNode { name: old.name.clone(), peer_addr: peer.to_string(), api_addr: api.to_string() };
        let replaces = Some(access::Replacement { node: old.id, confirm_node_off: body.confirm_node_off });
        let join = Command::AddMember(AddMember {
            admission: Admission::Open { add, replaces },
            witness: old.witness,
        });
        let (after, _) = state_after(&open, intent.actor(), join).map_err(|failure| match failure.code {
            Code::InUse => failure.hint("if the machine is permanently off, add --confirm-node-off. Its VMs without a second copy lose their disks"),
            _ => failure,
        })?;
        crate::trash::check_node_removal(state, old, body.confirm_node_off)?;
        Ok(Self { state, old, after, peer, api, storage, erase_disk: body.erase_disk.clone() })
    }

    /// The VMs that ran on the node, or had a copy there.
    fn vms(&self) -> impl Iterator<Item = &'a Vm> {
        let copied = self.state.mirrors_on(self.old.id).map(|(vm, _)| vm);
        let all: BTreeMap<_, _> =
            self.state.vms_on(self.old.id).chain(copied).map(|vm| (vm.id, vm)).collect();
        all.into_values().filter(|vm| vm.status != VmStatus::Deleting)
    }

    fn amount(&self, class: &ResourceClass, of: impl Fn(&Vm) -> u64) -> u64 {
        setup::hardware_for(self.old, class, self.vms().map(of).sum())
    }

    pub fn needs(&self) -> Needs {
        let (state, runs_guests) = (self.state, setup::runs_guests(self.old));
        let used: BTreeSet<_> =
            self.vms().flat_map(|vm| state.ports_of(vm.id)).map(|port| port.network).collect();
        let devices = |is_used: bool| {
            let networks =
                state.networks.values().filter(|it| runs_guests && used.contains(&it.id) == is_used);
            networks
                .filter_map(|it| {
                    if let NetworkKind::Bridge(bridge) = &it.kind {
                        Some(bridge.device.clone())
                    } else {
                        None
                    }
                })
                .collect()
        };
        let has_copies = runs_guests && state.mirrors_on(self.old.id).next().is_some();
        let disks = |vm: &Vm| {
            vm.spec.size.disk_gib + state.local_volumes_of(vm).map(|(_, disk)| disk.size_gib).sum::<u64>()
        };
        let boots_from_disk = |vm: &Vm| {
            vm.spec.kernel.is_none()
                && state.images.get(&vm.spec.image).is_none_or(|it| it.kind != ImageKind::Kernel)
        };
        Needs {
            cluster_version: state.version(),
            settings: setup::settings(self.old),
            listen: vec![self.peer, self.api],
            runs_guests,
            needs_firmware: runs_guests && self.vms().any(boots_from_disk),
            has_screens: runs_guests && self.vms().any(|vm| vm.spec.has_screen),
            hypervisor: self
                .old
                .report
                .as_ref()
                .map(|report| report.hypervisor.version.clone())
                .unwrap_or_default(),
            memory_mib: self.amount(&ResourceClass::MemoryMb, |vm| vm.spec.size.memory_mib),
            disk_gib: self.amount(&ResourceClass::DiskGb, disks),
            has_copies,
            encrypts_copies: has_copies
                && state.access.mode != AccessMode::Open
                && state.policy.replication.trusted_link.is_none(),
            devices: devices(true),
            other_devices: devices(false),
            storage: self.storage.clone(),
            erase_disk: self.erase_disk.clone(),
        }
    }

    /// The arguments of `holmd join` for the addresses and the role.
    pub fn arguments(&self) -> Vec<String> {
        let addresses = [format!("--peer-listen={}", self.peer), format!("--api-listen={}", self.api)];
        addresses.into_iter().chain(self.old.witness.then(|| "--witness".to_owned())).collect()
    }

    pub fn address_warning(&self) -> Option<String> {
        (self.old.peer_addr != self.peer.to_string()).then(|| {
            format!(
                "the new node keeps its own address {}, while the old node had {}. If a DHCP server gave it that address, reserve it there",
                self.peer.ip(),
                self.old.peer_addr
            )
        })
    }

    /// Before cluster version 9, the new node does not inherit the VMs that are bound to the old one.
    pub fn lost_rules(&self) -> Vec<String> {
        let is_freed = |vm: &&Vm| {
            vm.spec.node == Some(self.old.id)
                && self.after.vms.get(&vm.id).is_some_and(|it| it.spec.node.is_none())
        };
        let warning = |vm: &Vm| {
            format!(
                "VM {} loses its rule --node {}, and may then run on any node. Keeping the rule needs cluster version 9",
                vm_name(self.state, vm.id),
                self.old.name
            )
        };
        self.vms().filter(is_freed).map(warning).collect()
    }

    pub fn record(&self, spare: &Spare) -> workflow::Adoption {
        let waiting = self.state.vms.values().filter(|vm| vm.waits() && vm.spec.node == Some(self.old.id));
        let own = self.vms().map(|vm| vm.id).chain(waiting.map(|vm| vm.id));
        let vms: BTreeSet<_> = own.chain(self.lost().iter().map(|vm| vm.id)).collect();
        workflow::Adoption {
            old: self.old.id,
            node: self.old.name.clone(),
            peer_addr: self.peer.to_string(),
            spare_id: spare.id.clone(),
            spare_addr: spare.address.clone(),
            is_confirmed: false,
            vms: vms.into_iter().collect(),
        }
    }

    pub fn copies(&self) -> Vec<String> {
        let kept = self.vms().filter(|vm| {
            vm.mirror.is_some() && self.after.vms.get(&vm.id).is_some_and(|it| it.mirror.is_some())
        });
        kept.map(|vm| vm_name(self.state, vm.id)).collect()
    }

    /// Includes the VMs that were evacuated earlier, and still lack their data.
    fn lost(&self) -> Vec<&Vm> {
        let (after, own) = (&self.after, BTreeSet::from_iter(self.vms().map(|vm| vm.id)));
        let is_lost = |vm: &&Vm| {
            lost_disks::describe(after, vm).is_some()
                || own.contains(&vm.id) && vm.claim.is_none() && !vm.keeps_disks()
        };
        after.vms.values().filter(is_lost).collect()
    }

    pub fn lost_vms(&self) -> Vec<VmToRestore> {
        let after = &self.after;
        let lost = |vm: &Vm| VmToRestore {
            name: vm_name(after, vm.id),
            has_backup: lost_disks::backup_of(after, vm, None).is_some_and(|backup| backup.damage.is_none()),
            advice: lost_disks::advice(after, vm).worded(),
        };
        self.lost().into_iter().map(lost).collect()
    }
}
