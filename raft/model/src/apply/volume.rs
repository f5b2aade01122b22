//! Shared volumes: their records, and which VMs may use them.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names};
use crate::command::{CreateVolume, DeleteVolume};
use crate::records::vm::{Availability, VmSpec};
use crate::records::volume::{Volume, VolumeLock};
use crate::values::codes;
use crate::values::id::VolumeId;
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
        let name = volume.name.clone();
        let by = some_names(self.state.users_of_volume(c.id).map(|vm| vm.name.as_str()));
        if !by.is_empty() {
            return Err(Reason::InUse { kind: Kind::Volume, name, by });
        }
        self.event(Kind::Volume, c.id, &name, "deleted", "");
        self.state.volumes.remove(&c.id);
        Ok(Outcome::Volume(c.id))
    }

    fn own_volume(&self, id: VolumeId) -> Result<&Volume, Reason> {
        let volume = self.state.volumes.get(&id).filter(|volume| volume.project == self.actor.project);
        volume.ok_or_else(|| not_found(Kind::Volume, id))
    }

    /// Checks the volumes of a new VM: each exists, and no other VM writes to it.
    pub(super) fn check_volumes(&self, volumes: &[VolumeId]) -> Result<(), Reason> {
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
            // The newest VM is looked at first: finding no writer takes a walk over all VMs, but a writer of the same
            // batch is near.
            if !volume.read_only
                && let Some(other) = self.state.users_of_volume(*id).next_back()
            {
                return Err(Reason::InUse {
                    kind: Kind::Volume,
                    name: volume.name.clone(),
                    by: vec![other.name.as_str().into()],
                });
            }
        }
        Ok(())
    }

    /// Failover needs volumes whose storage keeps the old writer out (FENCING.md, rule 22).
    pub(super) fn check_volume_locks(&self, spec: &VmSpec) -> Result<(), Reason> {
        if spec.availability == Availability::Pinned {
            return Ok(());
        }
        let mut volumes = spec.volumes.iter().filter_map(|id| self.state.volumes.get(id));
        match volumes.find(|volume| volume.is_unguarded()) {
            Some(volume) => Err(invalid("volumes", codes::failover_needs_volume_lock(&volume.name))),
            None => Ok(()),
        }
    }
}
