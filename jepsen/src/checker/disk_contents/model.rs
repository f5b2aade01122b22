//! The data that the cluster must hold, and its way from one batch to the next.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::{compare, reports, rewind, steps};
use crate::history::Outcome;
use crate::history::disks::{
    Batch, Call, Change, Content, Disk, Observation, Saved, Step, Trouble, Vm, Volume, World,
};

/// The image that every run begins with.
pub const BASE_IMAGE: &str = "base";
pub const BASE_CONTENT: [(u64, u64); 1] = [(1, 1)];

/// The state after a batch.
#[derive(Clone, Debug)]
pub struct Model {
    pub world: World,
    pub images: BTreeMap<String, Content>,
    /// Each backup with the id of its VM.
    pub backups: BTreeMap<String, (Uuid, Saved)>,
    /// The items of the trash. None for an item whose content the model does not predict.
    pub trash: BTreeMap<Uuid, Option<Discarded>>,
    /// The serial numbers of the volumes that exist or are in a snapshot.
    pub serials: BTreeMap<Uuid, String>,
    /// The items that the steps of this batch must have added to the trash.
    pub(super) discarded: Vec<Discarded>,
    /// The data of root disks and volumes before a rewind, until its differences are resolved.
    pub(super) rewound: BTreeMap<Content, String>,
}

/// The content of an item in the trash.
#[derive(Clone, Debug)]
pub enum Discarded {
    /// `vm` has only the disks and snapshots that have left it. `attached` lists the volumes that it had besides these.
    Vm {
        name: String,
        vm: Vm,
        attached: Vec<Uuid>,
    },
    Volume(Volume),
}

impl Discarded {
    pub fn disks(&self) -> Vec<&Disk> {
        match self {
            Self::Vm { vm, .. } => vm.all_disks().collect(),
            Self::Volume(volume) => vec![&volume.disk],
        }
    }

    fn disks_mut(&mut self) -> Vec<&mut Disk> {
        match self {
            Self::Vm { vm, .. } => vm.all_disks_mut().collect(),
            Self::Volume(volume) => vec![&mut volume.disk],
        }
    }

    pub fn name(&self) -> &str {
        match self {
            Self::Vm { name, .. } | Self::Volume(Volume { name, .. }) => name,
        }
    }

    pub fn node(&self) -> &str {
        match self {
            Self::Vm { vm, .. } => &vm.node,
            Self::Volume(volume) => volume.node.as_deref().unwrap_or_default(),
        }
    }

    /// The same disks, with the paths that they have in the item `id`.
    fn stored_as(mut self, id: Uuid) -> Self {
        let item = format!("{}/trash/{id}", self.node());
        for disk in self.disks_mut() {
            disk.file = match disk.file.split_once("/snapshots/") {
                Some((_, rest)) => format!("{item}/snapshots/{rest}"),
                None => format!("{item}/{}.img", disk.id),
            };
        }
        self
    }
}

impl Default for Model {
    fn default() -> Self {
        Self {
            world: World::default(),
            images: [(BASE_IMAGE.to_owned(), BASE_CONTENT.to_vec())].into(),
            backups: BTreeMap::new(),
            trash: BTreeMap::new(),
            serials: BTreeMap::new(),
            discarded: Vec::new(),
            rewound: BTreeMap::new(),
        }
    }
}

impl Model {
    /// The state after `batch`.
    ///
    /// # Errors
    /// The violations, if no outcome of the steps explains the observation.
    pub fn advance(&self, batch: &Batch) -> Result<Self, Vec<String>> {
        let mut start = self.clone();
        batch.changes.iter().for_each(|change| start.change(change));
        let found = &batch.observation;
        let mut violations: Vec<_> = found.unfinished.iter().map(|it| format!("not at rest: {it}")).collect();
        let mut next = match batch.trouble {
            Some(Trouble::Rewound) => rewind::rewound(start, found, &mut violations),
            Some(Trouble::Resolved) => rewind::resolved(start, found, &mut violations),
            _ => {
                violations.extend(steps::violations(&start, batch));
                let (next, differences) = start.closest_outcome(batch);
                violations.extend(differences);
                violations.extend(reports::violations(found));
                next
            }
        };
        if !violations.is_empty() {
            return Err(violations);
        }
        next.continue_from(found);
        Ok(next)
    }

    /// Notes that the tester has changed a file.
    pub fn change(&mut self, change: &Change) {
        let of_vms = self.world.vms.values_mut().flat_map(Vm::all_disks_mut);
        let of_volumes = self.world.volumes.values_mut().map(|volume| &mut volume.disk);
        let of_trash = self.trash.values_mut().flatten().flat_map(Discarded::disks_mut);
        for disk in of_vms.chain(of_volumes).chain(of_trash).filter(|disk| disk.file == change.file) {
            disk.content.clone_from(&change.content);
        }
    }

    /// The disks of the records and of the trash.
    pub fn all_disks(&self) -> impl Iterator<Item = &Disk> {
        self.world.all_disks().chain(self.trash.values().flatten().flat_map(Discarded::disks))
    }

    /// Tries each choice of the steps with an unknown outcome. Returns the result with the fewest differences.
    fn closest_outcome(self, batch: &Batch) -> (Self, Vec<String>) {
        let mut models = vec![self];
        for Step { call, outcome, .. } in &batch.steps {
            // The restore of a volume is only accepted, and its item can give way before its node begins.
            let may_give_way = matches!((call, &batch.trouble), (Call::RestoreTrash { item, .. }, Some(Trouble::Full { node, .. }))
                if models[0].item(*item).is_some_and(|it| matches!(it, Discarded::Volume(_)) && it.node() == node));
            let unchanged = if outcome.is_info() || may_give_way { models.clone() } else { Vec::new() };
            if !matches!(outcome, Outcome::Fail(_)) {
                // The rules for steps report a success that was impossible.
                models.retain_mut(|model| {
                    model.is_blocked(call) || model.apply(call).is_some() || !outcome.is_info()
                });
            }
            models.extend(unchanged);
        }
        let compared = models.into_iter().map(|mut model| {
            let mut differences = model.find_discarded(batch);
            differences.extend(compare::differences(&model, &batch.observation));
            (model, differences)
        });
        compared.min_by_key(|(_, differences)| differences.len()).expect("one outcome always remains")
    }

    /// Matches the disks that the steps have discarded with new items. Items on a full node may have given way.
    fn find_discarded(&mut self, batch: &Batch) -> Vec<String> {
        let found = &batch.observation.trash;
        let is_full =
            |it: &Discarded| matches!(&batch.trouble, Some(Trouble::Full { node, .. }) if node == it.node());
        self.trash
            .retain(|id, known| found.contains_key(id) || known.as_ref().is_some_and(|it| !is_full(it)));
        let mut absent = Vec::new();
        for discarded in std::mem::take(&mut self.discarded) {
            let mut new = found.iter().filter(|(id, _)| !self.trash.contains_key(id));
            match new.find(|(_, item)| item.name == discarded.name() && item.node == discarded.node()) {
                Some((id, _)) => drop(self.trash.insert(*id, Some(discarded.stored_as(*id)))),
                None if is_full(&discarded) || discarded.disks().iter().all(|disk| disk.is_missing()) => {}
                None => absent.push(format!(
                    "the trash of {} lacks the disks of {}",
                    discarded.node(),
                    discarded.name()
                )),
            }
        }
        absent
    }

    fn continue_from(&mut self, found: &Observation) {
        self.world = found.world.clone();
        for id in found.trash.keys() {
            self.trash.entry(*id).or_default();
        }
        self.serials.extend(self.world.all_volumes().map(|volume| (volume.disk.id, volume.serial.clone())));
        let used: BTreeSet<_> = self.all_disks().map(|disk| disk.id).collect();
        self.serials.retain(|id, _| used.contains(id));
        // Names of backups ascend. The workload restores only the latest ones.
        while self.backups.len() > 12 {
            self.backups.pop_first();
        }
    }
}
