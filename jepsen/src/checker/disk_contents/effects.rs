//! The effect of each successful command on the data.

use uuid::Uuid;

use super::model::{Discarded, Model};
use crate::history::disks::{Call, Disk, Saved, Snapshot, Vm, Volume};

impl Model {
    /// The disks whose data `call` needs.
    pub(super) fn sources(&self, call: &Call) -> Vec<&Disk> {
        let vm = call.vm().and_then(|name| self.world.vms.get(name));
        let saved =
            |name: &String| vm.and_then(|vm| vm.snapshots.get(name)).into_iter().flat_map(Snapshot::disks);
        match call {
            Call::Clone { snapshot: Some(name), .. } => saved(name).collect(),
            Call::RestoreSnapshot { snapshot, .. } => {
                let is_present = |disk: &Disk| vm.is_some_and(|vm| vm.disks().any(|it| it.id == disk.id));
                saved(snapshot).filter(|disk| is_present(disk)).collect()
            }
            Call::Image { .. } => vm.map(|vm| &vm.root).into_iter().collect(),
            Call::Snapshot { .. }
            | Call::Clone { .. }
            | Call::Migrate { .. }
            | Call::CancelMigration { .. }
            | Call::Backup { .. } => vm.into_iter().flat_map(Vm::disks).collect(),
            Call::RestoreTrash { item, .. } | Call::RestoreTrashOver { item, .. } => match self.item(*item) {
                Some(Discarded::Vm { vm, .. }) => vm.disks().collect(),
                Some(Discarded::Volume(volume)) => vec![&volume.disk],
                None => Vec::new(),
            },
            _ => Vec::new(),
        }
    }

    /// Whether `call` cannot succeed, because it needs a missing disk.
    pub(super) fn is_blocked(&self, call: &Call) -> bool {
        self.sources(call).into_iter().any(Disk::is_missing)
    }

    pub(super) fn item(&self, id: Uuid) -> Option<&Discarded> {
        self.trash.get(&id)?.as_ref()
    }

    /// Gives the model the effect of `call`. None if an object of the call does not exist.
    pub(super) fn apply(&mut self, call: &Call) -> Option<()> {
        match call {
            Call::Create { vm, image, .. } => {
                let root = Disk::new(1, Some(self.images.get(image)?.clone()));
                self.world.vms.insert(vm.clone(), Vm { root, ..Vm::default() });
            }
            Call::CreateVolume { volume } => {
                self.world
                    .volumes
                    .insert(volume.clone(), new_volume(volume, &Disk::new(1, Some(Vec::new()))));
            }
            Call::DeleteVolume { volume, purge } => {
                let volume = self.world.volumes.remove(volume)?;
                self.discarded.extend((!purge && volume.node.is_some()).then_some(Discarded::Volume(volume)));
            }
            Call::RestoreAsNew { backup, name, .. } => {
                let (_, Saved { root, volumes }) = self.backups.get(backup)?;
                let volumes = volumes.iter().map(|(serial, disk)| new_volume(serial, disk)).collect();
                self.world.vms.insert(name.clone(), Vm { root: root.clone(), volumes, ..Vm::default() });
            }
            Call::RestoreTrash { item, name } => self.restore_trash(*item, name.as_ref())?,
            Call::EmptyTrash { item } => self.trash.retain(|id, _| item.is_some_and(|item| item != *id)),
            Call::Delete { vm: name, purge } => {
                let mut vm = self.world.vms.remove(name)?;
                let attached = vm.volumes.iter().map(|volume| volume.disk.id).collect();
                self.world.volumes.extend(vm.volumes.drain(..).map(|volume| (volume.name.clone(), volume)));
                self.discarded.extend((!purge).then(|| Discarded::Vm { name: name.clone(), vm, attached }));
            }
            _ => {
                let name = call.vm()?;
                let mut vm = self.world.vms.get(name)?.clone();
                self.apply_to_vm(call, name, &mut vm)?;
                self.world.vms.insert(name.to_owned(), vm);
            }
        }
        Some(())
    }

    fn apply_to_vm(&mut self, call: &Call, name: &str, vm: &mut Vm) -> Option<()> {
        match call {
            Call::Resize { size_gib, .. } => vm.root.size_gib = *size_gib,
            Call::Attach { volume, .. } => vm.volumes.push(self.world.volumes.remove(volume)?),
            Call::Detach { volume, .. } => {
                let at = vm.volumes.iter().position(|it| it.name == *volume)?;
                self.world.volumes.insert(volume.clone(), vm.volumes.remove(at));
            }
            Call::ResizeVolume { volume, size_gib, .. } => {
                vm.volumes.iter_mut().find(|it| it.name == *volume)?.disk.size_gib = *size_gib;
            }
            Call::Snapshot { snapshot, .. } => {
                let volumes = vm.volumes.iter().map(|volume| volume.disk.clone()).collect();
                vm.snapshots.insert(
                    snapshot.clone(),
                    Snapshot { root: vm.root.clone(), volumes, ..Snapshot::default() },
                );
            }
            Call::DeleteSnapshot { snapshot, .. } => drop(vm.snapshots.remove(snapshot)?),
            Call::RestoreSnapshot { snapshot, .. } => {
                let saved = vm.snapshots.get(snapshot)?.clone();
                self.replace(name, vm, &saved.root, |it| {
                    saved.volumes.iter().find(|disk| disk.id == it.disk.id)
                });
            }
            Call::Clone { snapshot, name: clone, .. } => {
                let copy = self.clone_of(vm, snapshot.as_ref())?;
                self.world.vms.insert(clone.clone(), copy);
            }
            Call::Image { image, .. } => drop(self.images.insert(image.clone(), vm.root.content.clone()?)),
            Call::Rebuild { image, .. } => {
                let root = Disk::new(1, Some(self.images.get(image)?.clone()));
                self.replace(name, vm, &root, |_| None);
            }
            Call::Migrate { .. } | Call::CancelMigration { .. } => {
                self.discarded.push(Discarded::Vm {
                    name: name.to_owned(),
                    vm: vm.clone(),
                    attached: Vec::new(),
                });
            }
            Call::Backup { backup, .. } => drop(self.backups.insert(backup.clone(), (vm.root.id, saved(vm)))),
            Call::RestoreOver { backup, .. } => {
                let (_, saved) = self.backups.get(backup)?.clone();
                self.replace(name, vm, &saved.root, |volume| saved.volumes.get(&volume.serial));
            }
            Call::RestoreTrashOver { item, .. } => {
                let Discarded::Vm { vm: old, .. } = self.trash.remove(item)?? else { return None };
                self.replace(name, vm, &old.root, |volume| {
                    old.disks().find(|disk| disk.id == volume.disk.id)
                });
                for (key, snapshot) in &mut vm.snapshots {
                    // The item also returns the missing files of the snapshots that the VM still has.
                    let kept = old.snapshots.get(key).filter(|_| snapshot.disks().any(Disk::is_missing));
                    kept.into_iter().for_each(|kept| snapshot.clone_from(kept));
                }
            }
            _ => {}
        }
        Some(())
    }

    /// Gives disks of `vm` other data. They keep their sizes, and their former data goes to the trash.
    fn replace<'a>(
        &mut self,
        name: &str,
        vm: &mut Vm,
        root: &Disk,
        source: impl Fn(&Volume) -> Option<&'a Disk>,
    ) {
        let mut old = Vm { node: vm.node.clone(), root: vm.root.clone(), ..Vm::default() };
        let mut attached = Vec::new();
        vm.root.content.clone_from(&root.content);
        for volume in &mut vm.volumes {
            match source(volume) {
                Some(disk) => {
                    old.volumes.push(volume.clone());
                    volume.disk.content.clone_from(&disk.content);
                }
                None => attached.push(volume.disk.id),
            }
        }
        self.discarded.push(Discarded::Vm { name: name.to_owned(), vm: old, attached });
    }

    fn clone_of(&self, vm: &Vm, snapshot: Option<&String>) -> Option<Vm> {
        let disks: Vec<_> = match snapshot {
            Some(name) => vm.snapshots.get(name)?.disks().collect(),
            None => vm.disks().collect(),
        };
        let volumes = disks[1..].iter().map(|disk| Some(new_volume(self.serials.get(&disk.id)?, disk)));
        let root = Disk::new(vm.root.size_gib, disks[0].content.clone());
        Some(Vm { root, volumes: volumes.collect::<Option<_>>()?, ..Vm::default() })
    }

    /// A VM that no longer exists returns with its snapshots and its free volumes. Otherwise the new VM is like a clone.
    fn restore_trash(&mut self, item: Uuid, new_name: Option<&String>) -> Option<()> {
        match self.trash.remove(&item)?? {
            Discarded::Volume(mut volume) => {
                volume.name = new_name.cloned().unwrap_or(volume.name);
                self.world.volumes.insert(volume.name.clone(), volume);
            }
            Discarded::Vm { name, mut vm, attached } => {
                if self.world.vms.values().any(|other| other.root.id == vm.root.id) {
                    vm.snapshots.clear();
                } else {
                    let returns =
                        |it: &Volume| attached.contains(&it.disk.id) && it.node.as_ref() == Some(&vm.node);
                    let returned: Vec<_> =
                        self.world.volumes.values().filter(|it| returns(it)).cloned().collect();
                    self.world.volumes.retain(|_, volume| !returns(volume));
                    vm.volumes.extend(returned);
                }
                self.world.vms.insert(new_name.cloned().unwrap_or(name), vm);
            }
        }
        Some(())
    }
}

fn new_volume(serial: &str, disk: &Disk) -> Volume {
    let disk = Disk::new(disk.size_gib, disk.content.clone());
    Volume { name: serial.to_owned(), serial: serial.to_owned(), disk, ..Volume::default() }
}

/// The data that a backup of `vm` must hold.
pub(super) fn saved(vm: &Vm) -> Saved {
    let data = |disk: &Disk| Disk::new(disk.size_gib, disk.content.clone());
    let volumes = vm.volumes.iter().map(|volume| (volume.serial.clone(), data(&volume.disk)));
    Saved { root: data(&vm.root), volumes: volumes.collect() }
}
