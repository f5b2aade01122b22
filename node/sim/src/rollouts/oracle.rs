//! The checks, and their own record of the history.
//!
//! They compare the users' requests with the VMs and their disks. They use no plan, approval, ownership or journal of the product.

mod disks;
mod reports;
mod results;

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::ApplyOptions;
use holm_model::site::Stage;
use holm_model::{Revision, VmId};

use super::cluster::{Content, Guests};
use super::file::{File, Name, Spec};

/// The position of a rollout among all requests. Unlike its number, it is never used again.
pub type Serial = usize;

pub struct Request {
    pub number: u32,
    pub began: Revision,
    pub file: File,
    pub options: ApplyOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Aspect {
    Existence,
    Image,
    Cmdline,
    Description,
    Protection,
    Power,
}

impl Aspect {
    pub const ALL: [Self; 6] =
        [Self::Existence, Self::Image, Self::Cmdline, Self::Description, Self::Protection, Self::Power];

    fn differences(one: Option<Spec>, other: Option<Spec>) -> Vec<Self> {
        let Some((one, other)) = one.zip(other) else {
            return Vec::from_iter((one != other).then_some(Self::Existence));
        };
        let all = [
            (one.image != other.image).then_some(Self::Image),
            (one.cmdline != other.cmdline).then_some(Self::Cmdline),
            (one.description != other.description).then_some(Self::Description),
            (one.is_protected != other.is_protected).then_some(Self::Protection),
        ];
        all.into_iter().flatten().collect()
    }
}

impl Request {
    /// Whether both files agree on this aspect of a VM.
    fn agrees(&self, other: &Self, name: Name, aspect: Aspect) -> bool {
        let differences = Aspect::differences(self.file.get(name).copied(), other.file.get(name).copied());
        !differences.contains(&aspect) && !differences.contains(&Aspect::Existence)
    }

    /// Whether the options allow the loss of a disk for a change of this aspect.
    fn allows(&self, aspect: Aspect) -> bool {
        match aspect {
            Aspect::Existence => self.options.prune,
            Aspect::Image => self.options.allow_rebuild,
            Aspect::Cmdline => self.options.allow_replace,
            _ => false,
        }
    }
}

/// An order to a cell.
#[derive(Clone, Debug, Default)]
pub struct Job {
    serial: Serial,
    issued: Revision,
    is_undo: bool,
    accepts_data_loss: bool,
    /// The earlier rollouts that were released to the cell and not undone, oldest first. Those with `true` were still awaited.
    earlier: Vec<(Serial, bool)>,
    /// For an undo, the rollout that the cell has missed and then gets.
    after_undo: Option<Serial>,
    stage: Stage,
    /// Whether a user has changed the cell between the steps.
    is_disturbed: bool,
    unprotected: BTreeSet<Name>,
}

/// The part of a cell's history that an undo takes back.
#[derive(Clone, Default)]
struct Position {
    /// The latest rollout that has succeeded.
    applied: Option<Serial>,
    /// Whether a later one has made a part of its changes.
    is_partial: bool,
    /// The VMs that the file certainly owns, and the names of those that it may own.
    owned: BTreeSet<VmId>,
    claimed: BTreeSet<Name>,
    edits: BTreeSet<(Name, Aspect)>,
}

/// A cell before the first change of a rollout.
#[derive(Clone)]
struct Origin {
    serial: Serial,
    guests: Guests,
    position: Position,
    later_edits: BTreeSet<(Name, Aspect)>,
}

/// A restore of the cell also restores this record.
#[derive(Clone, Default)]
pub struct CellHistory {
    jobs: Vec<Job>,
    position: Position,
    origin: Option<Origin>,
    /// The rollouts that have made disks and VMs.
    disk_makers: BTreeMap<Content, Serial>,
    vm_makers: BTreeMap<VmId, Serial>,
}

impl CellHistory {
    pub fn edit(&mut self, name: Name, aspect: Aspect) {
        let edits = Aspect::ALL
            .into_iter()
            .filter(|it| aspect == Aspect::Existence || *it == aspect)
            .map(|it| (name, it));
        self.position.edits.extend(edits.clone());
        if let Some(origin) = &mut self.origin {
            origin.later_edits.extend(edits);
        }
        self.disturb();
    }

    pub fn disturb(&mut self) {
        if let Some(job) = self.jobs.last_mut().filter(|it| it.stage == Stage::Applying) {
            job.is_disturbed = true;
        }
    }

    /// Ends the present job, because it was cancelled or the cell was restored.
    pub fn abort(&mut self) {
        if let Some(job) = self.jobs.last_mut().filter(|it| !it.stage.has_ended()) {
            job.stage = Stage::Failed;
        }
    }

    /// Notes that the present job may make changes from now on.
    pub fn begin(&mut self, guests: &Guests, requests: &[Request]) {
        self.job_mut().stage = Stage::Applying;
        let Job { serial, is_undo, .. } = *self.job();
        if is_undo {
            return;
        }
        if self.origin_of(serial).is_none() {
            let (guests, position) = (guests.clone(), self.position.clone());
            self.origin = Some(Origin { serial, guests, position, later_edits: BTreeSet::new() });
        }
        self.position.claimed.extend(requests[serial].file.keys());
    }

    /// A VM of the file belongs to it again as soon as an undo has brought it back, even if that undo never ends.
    fn bring_back(&mut self, name: Name, id: VmId) {
        if let Some(Origin { position: earlier, .. }) = &self.origin {
            self.position.claimed.extend(earlier.claimed.get(name).copied());
            self.position.owned.extend(earlier.owned.get(&id).copied());
        }
    }

    fn origin_of(&self, serial: Serial) -> Option<&Origin> {
        self.origin.as_ref().filter(|it| it.serial == serial)
    }

    fn job(&self) -> &Job {
        self.jobs.last().expect("a cell works only on orders")
    }

    fn job_mut(&mut self) -> &mut Job {
        self.jobs.last_mut().expect("a cell works only on orders")
    }
}

/// The difference between a VM and a file that costs the VM its disk.
fn destructive_change(present: Spec, wanted: Option<&Spec>) -> Option<Aspect> {
    let differences = Aspect::differences(Some(present), wanted.copied());
    [Aspect::Existence, Aspect::Cmdline, Aspect::Image].into_iter().find(|it| differences.contains(it))
}
