//! The records of shared volumes, and the rules for the volumes that a VM may use.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names, wrong_state};
use crate::command::{CreateVolume, DeleteVolume};
use crate::records::vm::{Availability, Vm, VmSpec};
use crate::records::volume::{Volume, VolumeFile, VolumeLock};
use crate::values::codes;
use crate::values::id::{NodeId, VmId, VolumeId};
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn create_volume(&mut self, c: &CreateVolume) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        limits::volume_path("path", &c.path)?;
        self.check_project(&self.actor.project)?;
        if c.read_only && c.lock != VolumeLock::None {
            return Err(invalid("lock", codes::lock_on_read_only_volume()));
        }
        if c.lock == VolumeLock::PersistentReservation && !c.path.starts_with("/dev/") {
            return Err(invalid("path", codes::reservation_needs_device()));
        }
        let volumes = || self.state.volumes.values();
        if volumes().any(|other| other.project == self.actor.project && other.name == c.name) {
            return Err(Reason::NameTaken { kind: Kind::Volume, name: c.name.clone() });
        }
        // VMs of two volumes with one path would not know of each other's writes.
        if let Some(other) = volumes().find(|other| other.path == c.path) {
            let told = if other.project == self.actor.project {
                codes::path_of_other_volume(&other.name)
            } else {
                codes::path_of_other_project(&other.project)
            };
            return Err(invalid("path", told));
        }
        if self.state.volumes.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.volumes.len() >= limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_volumes(&limits::CATALOG_MAX) });
        }
        let volume = Volume {
            id: c.id,
            project: self.actor.project.clone(),
            name: c.name.clone(),
            path: c.path.clone(),
            read_only: c.read_only,
            lock: c.lock,
            file: VolumeFile::default(),
            kept_serial: None,
            no_backup: false,
            created_at: self.at,
            revision: self.revision,
        };
        self.state.volumes.insert(c.id, volume);
        self.event(Kind::Volume, c.id, &c.name, "created", "");
        Ok(Outcome::Volume(c.id))
    }

    pub(super) fn delete_volume(&mut self, c: &DeleteVolume) -> Result<Outcome, Reason> {
        let volume = self.state.volumes.get(&c.id).ok_or_else(|| not_found(Kind::Volume, c.id))?;
        check_expected(c.expected, volume.revision)?;
        self.check_volume_unused(volume)?;
        if volume.is_local() {
            return Err(invalid("delete_data", codes::local_volume_needs_delete_data(&volume.name)));
        }
        let name = volume.name.clone();
        self.event(Kind::Volume, c.id, &name, "deleted", "");
        self.state.volumes.remove(&c.id);
        Ok(Outcome::Volume(c.id))
    }

    fn own_volume(&self, id: VolumeId) -> Result<&Volume, Reason> {
        let volume = self.state.volumes.get(&id).filter(|volume| volume.project == self.actor.project);
        volume.ok_or_else(|| not_found(Kind::Volume, id))
    }

    /// Checks the volumes of a new VM: each exists, and no other VM writes to it.
    pub(super) fn check_volumes(&self, volumes: &[VolumeId], node: Option<NodeId>) -> Result<(), Reason> {
        if volumes.len() > limits::VM_VOLUMES_MAX {
            let (are, most) = (volumes.len(), limits::VM_VOLUMES_MAX);
            return Err(invalid("volumes", codes::too_many_entries(&are, &most)));
        }
        let mut seen = BTreeSet::new();
        for id in volumes {
            let volume = self.own_volume(*id)?;
            if !seen.insert(id) {
                return Err(invalid("volumes", codes::listed_twice(&volume.name)));
            }
            volume.check_usable().map_err(wrong_state)?;
            self.check_no_other_writer(volume, None)?;
        }
        self.check_serials_differ("volumes", volumes)?;
        self.check_volumes_share_node(volumes, node)
    }

    /// Checks that the local volumes of a new VM are on one node, which is the `requested` one if there is one.
    fn check_volumes_share_node(
        &self,
        volumes: &[VolumeId],
        requested: Option<NodeId>,
    ) -> Result<(), Reason> {
        let place = |id: &VolumeId| {
            Some((&self.state.volumes[id].name, *self.state.disk_of_volume(*id)?.nodes.first()?))
        };
        let mut placed = volumes.iter().filter_map(place);
        let Some((first, node)) = placed.next() else { return Ok(()) };
        let name = self.name_of_node(node);
        if let Some((other, other_node)) = placed.find(|(_, other_node)| *other_node != node) {
            let message =
                codes::volumes_on_different_nodes(first, &name, other, &self.name_of_node(other_node));
            return Err(invalid("volumes", message));
        }
        if requested.is_some_and(|requested| requested != node) {
            return Err(invalid("node", codes::volume_not_on_requested_node(first, &name)));
        }
        Ok(())
    }

    /// The name of a node, or its id if it was removed.
    pub(super) fn name_of_node(&self, id: NodeId) -> String {
        self.state.nodes.get(&id).map_or_else(|| id.to_string(), |node| node.name.clone())
    }

    /// Refuses a writable volume that another VM than `except` uses.
    pub(super) fn check_no_other_writer(&self, volume: &Volume, except: Option<VmId>) -> Result<(), Reason> {
        // The newest VM is looked at first: finding no writer takes a walk over all VMs, but a writer of the same
        // batch is near.
        if !volume.read_only
            && let Some(other) = self.state.users_of_volume(volume.id).rfind(|vm| Some(vm.id) != except)
        {
            let by = vec![other.name.as_str().into()];
            return Err(Reason::InUse { kind: Kind::Volume, name: volume.name.clone(), by });
        }
        Ok(())
    }

    pub(super) fn check_volume_unused(&self, volume: &Volume) -> Result<(), Reason> {
        let by = some_names(self.state.users_of_volume(volume.id).map(|vm| vm.name.as_str()));
        if by.is_empty() {
            Ok(())
        } else {
            Err(Reason::InUse { kind: Kind::Volume, name: volume.name.clone(), by })
        }
    }

    /// Failover needs volumes whose storage keeps the old writer out (FENCING.md, rule 22).
    pub(super) fn check_volume_locks(&self, spec: &VmSpec) -> Result<(), Reason> {
        if spec.availability == Availability::Pinned {
            return Ok(());
        }
        let mut volumes = spec.volumes.iter().filter_map(|id| self.state.volumes.get(id));
        volumes.try_for_each(|volume| self.check_volume_allows_failover(spec, "volumes", volume))
    }

    /// As [`Self::check_volume_locks`], and also for detached volumes that the guest has not released yet.
    pub(super) fn check_used_volume_locks(&self, vm: &Vm) -> Result<(), Reason> {
        if vm.spec.availability == Availability::Pinned {
            return Ok(());
        }
        let mut volumes = vm.used_volumes().filter_map(|id| self.state.volumes.get(&id));
        volumes.try_for_each(|volume| self.check_volume_allows_failover(&vm.spec, "volumes", volume))
    }

    pub(super) fn check_volume_allows_failover(
        &self,
        spec: &VmSpec,
        field: &str,
        volume: &Volume,
    ) -> Result<(), Reason> {
        if volume.is_local() && spec.policies.is_replicated {
            return Ok(());
        }
        if volume.is_local() {
            return Err(invalid(field, codes::failover_with_local_volume(&volume.name)));
        }
        if volume.is_unguarded() {
            return Err(invalid(field, codes::failover_needs_volume_lock(&volume.name)));
        }
        Ok(())
    }
}
