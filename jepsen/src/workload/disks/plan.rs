//! Chooses the commands of a batch. Each is valid unless a disk is missing, and no two concern the same VM, volume or item.

use std::collections::BTreeSet;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};
use uuid::Uuid;

use crate::checker::disk_contents::{BASE_IMAGE, Discarded, Model};
use crate::history::disks::{Call, Disk, Vm, Volume};

/// The number of VMs that the planner aims for.
const VMS: usize = 12;
/// The number of items at which the whole trash is emptied.
const TRASH_MAX: usize = 36;
/// Making an image reads a whole GiB on every node, so it happens once in this many batches.
const BATCHES_PER_IMAGE: u64 = 250;

/// Requirements of the fault during a batch.
#[derive(Clone, Debug, Default)]
pub struct Focus {
    /// A VM that must be deleted.
    pub delete: Option<String>,
    /// Whether no image may be made. A rewind would forget it, and a fault would waste the only attempt.
    pub avoids_images: bool,
}

pub struct Planner {
    rng: StdRng,
    nodes: Vec<String>,
    batches: u64,
    names: u64,
    /// The kinds of commands that have succeeded. The others are preferred, so that a short run has all of them.
    pub succeeded: BTreeSet<&'static str>,
    /// The ids that the commands of this batch concern.
    taken: BTreeSet<Uuid>,
}

/// A command with its weight, and the ids that it concerns besides those of its VM.
type Choice = (f64, Call, Vec<Uuid>);

impl Planner {
    pub fn new(rng: StdRng, nodes: Vec<String>) -> Self {
        Self { rng, nodes, batches: 0, names: 0, succeeded: BTreeSet::new(), taken: BTreeSet::new() }
    }

    pub fn batch(&mut self, model: &Model, focus: &Focus) -> Vec<Call> {
        self.batches += 1;
        self.taken.clear();
        if model.trash.len() > TRASH_MAX && focus.delete.is_none() {
            return vec![Call::EmptyTrash { item: None }];
        }
        let mut calls = Vec::new();
        if let Some(vm) = &focus.delete {
            self.taken.extend(model.world.vms[vm].disks().map(|disk| disk.id));
            calls.push(Call::Delete { vm: vm.clone(), purge: self.rng.random_bool(0.3) });
        }
        for _ in 0..if model.world.vms.len() < VMS / 2 { VMS / 2 } else { 2 } {
            let choices = self.general(model);
            calls.extend(self.choose(choices));
        }
        let mut vms: Vec<_> = model.world.vms.iter().collect();
        vms.shuffle(&mut self.rng);
        let mut wants_image =
            !focus.avoids_images && model.images.len() as u64 <= 1 + self.batches / BATCHES_PER_IMAGE;
        for (name, vm) in vms {
            if vm.disks().any(|disk| self.taken.contains(&disk.id)) {
                continue;
            }
            let mut choices = self.for_vm(model, name, vm);
            if wants_image && vm.root.size_gib == 1 && vm.status != "ERROR" {
                choices.push((3.0, Call::Image { vm: name.clone(), image: self.name("i") }, Vec::new()));
            }
            let call = self.choose(choices);
            wants_image &= !matches!(call, Some(Call::Image { .. }));
            calls.extend(call);
            self.taken.extend(vm.disks().map(|disk| disk.id));
        }
        calls
    }

    fn choose(&mut self, mut choices: Vec<Choice>) -> Option<Call> {
        choices.retain(|(_, _, ids)| !ids.iter().any(|id| self.taken.contains(id)));
        let is_due =
            |call: &Call| Call::KINDS.contains(&call.kind()) && !self.succeeded.contains(call.kind());
        let weight = |(weight, call, _): &Choice| weight * if is_due(call) { 20.0 } else { 1.0 };
        let (_, call, ids) = choices.choose_weighted(&mut self.rng, weight).ok()?;
        self.taken.extend(ids);
        Some(call.clone())
    }

    /// The commands that are not about an existing VM.
    fn general(&mut self, model: &Model) -> Vec<Choice> {
        let (world, growth) = (&model.world, growth(model));
        let create = Call::Create { vm: self.name("m"), image: self.image(model), node: self.node("") };
        let mut choices = vec![(if world.vms.len() < VMS / 2 { 100.0 } else { growth }, create, Vec::new())];
        let unplaced = world.volumes.values().filter(|volume| volume.node.is_none()).count();
        choices.push((
            if unplaced < 2 { 3.0 } else { 0.0 },
            Call::CreateVolume { volume: self.name("v") },
            Vec::new(),
        ));
        for (name, volume) in &world.volumes {
            let weight = if volume.node.is_none() { 0.1 } else { 0.2 * world.volumes.len() as f64 };
            let call = Call::DeleteVolume { volume: name.clone(), purge: self.rng.random_bool(0.3) };
            choices.push((weight, call, vec![volume.disk.id]));
        }
        if let Some(backup) = model.backups.keys().choose(&mut self.rng) {
            let call =
                Call::RestoreAsNew { backup: backup.clone(), name: self.name("m"), node: self.node("") };
            // The new volumes take the names of deleted ones if they can. The nil id stands for these names.
            choices.push((growth, call, vec![Uuid::nil()]));
        }
        let share = 1.0 / model.trash.len().max(1) as f64;
        for (&item, content) in &model.trash {
            choices.push((2.0 * share, Call::EmptyTrash { item: Some(item) }, vec![item]));
            let (weight, is_name_free, mut ids) = match content {
                Some(Discarded::Volume(volume)) if !volume.disk.is_missing() => (
                    5.0,
                    world.all_volumes().all(|it| it.name != volume.name),
                    vec![volume.disk.id, Uuid::nil()],
                ),
                Some(Discarded::Vm { name, vm, attached }) if is_predictable(vm) => {
                    let is_gone = world.vms.values().all(|other| other.root.id != vm.root.id);
                    let ids = [&attached[..], &[vm.root.id, Uuid::nil()]].concat();
                    (growth * if is_gone { 6.0 } else { 1.0 }, is_gone && !world.vms.contains_key(name), ids)
                }
                _ => continue,
            };
            ids.push(item);
            let name = (!is_name_free || self.rng.random_bool(0.2)).then(|| self.name("t"));
            choices.push((weight * share, Call::RestoreTrash { item, name }, ids));
        }
        choices
    }

    fn for_vm(&mut self, model: &Model, name: &str, it: &Vm) -> Vec<Choice> {
        let vm = || name.to_owned();
        let when = |condition: bool, weight: f64| if condition { weight } else { 0.0 };
        let is_whole = !it.disks().any(Disk::is_missing);
        let surplus = model.world.vms.len().saturating_sub(VMS - 2) as f64;
        let delete = Call::Delete { vm: vm(), purge: self.rng.random_bool(0.25) };
        let mut calls =
            vec![(0.5 + 1.5 * surplus, delete), (when(!it.is_running(), 6.0), Call::Start { vm: vm() })];
        if is_whole && it.status == "ERROR" {
            return calls.into_iter().map(|(weight, call)| (weight, call, Vec::new())).collect();
        }
        let (node, after_ms) = (self.node(&it.node), self.rng.random_range(0..80));
        calls.extend([
            (when(it.is_running(), 2.5), Call::Stop { vm: vm() }),
            (
                when(is_whole && it.root.size_gib < 3, 0.8),
                Call::Resize { vm: vm(), size_gib: it.root.size_gib + 1 },
            ),
            (when(it.snapshots.len() < 2, 4.0), Call::Snapshot { vm: vm(), snapshot: self.name("s") }),
            (growth(model) / 2.0, Call::Clone { vm: vm(), snapshot: None, name: self.name("m") }),
            (1.5, Call::Rebuild { vm: vm(), image: self.image(model) }),
            (2.0, Call::Migrate { vm: vm(), node: node.clone(), cold: false }),
            (1.5, Call::Migrate { vm: vm(), node: node.clone(), cold: true }),
            (1.5, Call::CancelMigration { vm: vm(), node, after_ms }),
            // A backup also stores the image, and only the first image is small.
            (when(it.image == BASE_IMAGE, 1.5), Call::Backup { vm: vm(), backup: self.name("b") }),
        ]);
        if let Some((snapshot, saved)) = it.snapshots.iter().choose(&mut self.rng) {
            let has_serials = saved.volumes.iter().all(|disk| model.serials.contains_key(&disk.id));
            let clone = Call::Clone { vm: vm(), snapshot: Some(snapshot.clone()), name: self.name("m") };
            calls.extend([
                (3.0, Call::RestoreSnapshot { vm: vm(), snapshot: snapshot.clone() }),
                (2.0, Call::DeleteSnapshot { vm: vm(), snapshot: snapshot.clone() }),
                (when(has_serials, growth(model) / 2.0), clone),
            ]);
        }
        if let Some(Volume { name, disk, .. }) = it.volumes.choose(&mut self.rng) {
            let resize = Call::ResizeVolume { vm: vm(), volume: name.clone(), size_gib: disk.size_gib + 1 };
            calls.push((2.0, Call::Detach { vm: vm(), volume: name.clone() }));
            calls.push((when(is_whole && disk.size_gib < 3, 1.0), resize));
        }
        let fits =
            |size_gib: u64, target: Option<&Disk>| target.is_some_and(|disk| disk.size_gib >= size_gib);
        for (backup, (_, saved)) in model.backups.iter().filter(|(_, (id, _))| *id == it.root.id) {
            let target =
                |serial: &String| it.volumes.iter().find(|it| it.serial == *serial).map(|it| &it.disk);
            let all_fit = fits(saved.root.size_gib, Some(&it.root))
                && saved.volumes.iter().all(|(serial, disk)| fits(disk.size_gib, target(serial)));
            calls.push((
                when(all_fit && it.is_off(), 12.0),
                Call::RestoreOver { backup: backup.clone(), vm: vm() },
            ));
            if !self.succeeded.contains("restore-over") {
                calls.push((when(all_fit && it.is_running(), 100.0), Call::Stop { vm: vm() }));
            }
        }
        let mut choices: Vec<Choice> =
            calls.into_iter().map(|(weight, call)| (weight, call, Vec::new())).collect();
        let is_attachable = |volume: &&Volume| {
            volume.node.as_ref().is_none_or(|node| *node == it.node)
                && !volume.disk.is_missing()
                && it.volumes.iter().all(|other| other.serial != volume.serial)
        };
        if let Some(volume) = model.world.volumes.values().filter(is_attachable).choose(&mut self.rng) {
            let call = Call::Attach { vm: vm(), volume: volume.name.clone() };
            choices.push((when(is_whole && it.volumes.len() < 2, 5.0), call, vec![volume.disk.id]));
        }
        for (&item, content) in &model.trash {
            let Some(Discarded::Vm { vm: old, .. }) = content else { continue };
            let all_fit = old.disks().all(|disk| fits(disk.size_gib, it.disks().find(|it| it.id == disk.id)));
            if all_fit && old.node == it.node && is_predictable(old) {
                choices.push((1.5, Call::RestoreTrashOver { item, vm: vm() }, vec![item]));
            }
        }
        choices
    }

    /// A name that the run has not used. Later names sort after earlier ones.
    fn name(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}{:06}", self.names)
    }

    fn node(&mut self, except: &str) -> String {
        self.nodes
            .iter()
            .filter(|node| *node != except)
            .choose(&mut self.rng)
            .expect("there are several nodes")
            .clone()
    }

    fn image(&mut self, model: &Model) -> String {
        let latest = model.images.keys().next_back().filter(|_| self.rng.random_bool(0.15));
        latest.map_or(BASE_IMAGE, String::as_str).to_owned()
    }
}

/// The weight of the commands that add a VM.
fn growth(model: &Model) -> f64 {
    if model.world.vms.len() < VMS { 2.5 } else { 0.4 }
}

/// Whether the disks of an item were complete when it was stored. Otherwise a restore returns only the remaining ones.
fn is_predictable(vm: &Vm) -> bool {
    vm.all_disks().all(|disk| disk.file_bytes > 0)
}
