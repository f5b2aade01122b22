//! The actions of users, and the faults.

use std::ops::Range;

use holm_api::rollout::{RolloutRow, StartRollout};
use holm_api::site::{ApplyOptions, LocalEdits, SiteSource};
use holm_api::{CreateVm, PatchVm};
use holm_model::Command;
use holm_model::command::{EmptyTrash, FleetChange, RolloutChange, ShutdownChange};
use holm_model::version::Feature;
use holm_node_ops::Project;
use holm_node_ops::rollouts::request;
use holm_node_ops::sites::command;
use holm_site_file::{VmStep, Work};
use uuid::Uuid;

use super::days;
use super::file::{self, File, LOCAL, Name};
use super::oracle::{Aspect, Request};
use super::outcome::Count;
use super::world::{ROUND_S, World};
use crate::rng::Rng;

#[derive(Clone, Copy, Debug)]
pub enum Event {
    Rollout,
    /// A rollout in whose soak a user stops or starts a VM.
    DisturbedRollout,
    Undo,
    /// An undo after a cell has emptied its trash.
    LateUndo,
    Pause,
    Resume,
    LocalEdit,
    EmptyTrash,
    Absence,
    Shutdown,
    /// Makes a backup of the top, or restores it.
    TopBackup,
    CellBackup,
    /// The next day, within the window.
    Night,
    /// The next day, outside the window.
    Noon,
    /// New images in the night, and their undo in the morning.
    RegrettedUpdate,
    UrgentUndo,
    Cancel,
}

impl Event {
    pub const OF_DAYS: [Self; 7] = [
        Self::Night,
        Self::Night,
        Self::RegrettedUpdate,
        Self::Noon,
        Self::Undo,
        Self::UrgentUndo,
        Self::Cancel,
    ];

    /// The events of one history, each as often as its weight. Leaving kinds out makes long chains of the others likely.
    pub fn mixture(rng: &mut Rng) -> Vec<Self> {
        let mut optional = vec![
            (Self::Undo, 2),
            (Self::Pause, 1),
            (Self::LocalEdit, 4),
            (Self::EmptyTrash, 1),
            (Self::LateUndo, 2),
            (Self::DisturbedRollout, 1),
            (Self::Absence, 2),
            (Self::Shutdown, 1),
            (Self::TopBackup, 3),
            (Self::CellBackup, 3),
        ];
        optional.retain(|_| rng.percent(50));
        let all = [(Self::Rollout, 5), (Self::Undo, 1), (Self::Resume, 1)].into_iter().chain(optional);
        all.flat_map(|(event, weight)| std::iter::repeat_n(event, weight)).collect()
    }
}

impl World {
    pub fn happen(&mut self, event: Event) {
        let (at, coin) = (self.rng.below(self.cells.len() as u64) as usize, self.rng.percent(50));
        let latest = self.top.state().fleet.rollouts.keys().next_back().copied().unwrap_or(1);
        let number = latest - u32::from(self.rng.percent(15));
        let cell = &mut self.cells[at];
        match event {
            Event::Rollout => self.start_any(),
            Event::DisturbedRollout => {
                self.start_any();
                self.round(true);
                let name = file::any_name(&mut self.rng);
                self.edit_locally(0, name, Aspect::Power);
            }
            Event::LateUndo => [Event::EmptyTrash, Event::Undo].into_iter().for_each(|it| self.happen(it)),
            Event::Undo => {
                let accepts_data_loss = coin && !self.has_old_rules;
                self.steer(number, RolloutChange::Undo { is_urgent: false, accepts_data_loss }, Count::Undos);
            }
            Event::Night => self.sleep_until(days::WINDOW_HOUR),
            Event::Noon => self.sleep_until(12),
            Event::RegrettedUpdate => {
                self.happen(Event::Night);
                let mut file = self.file.clone();
                file.values_mut().for_each(|spec| spec.image = (spec.image + 1) % LOCAL);
                let options = ApplyOptions {
                    allow_rebuild: true,
                    local_edits: LocalEdits::Keep,
                    ..ApplyOptions::default()
                };
                self.start(file, options, 0..self.cells.len(), false);
                self.settle();
                self.now += 6 * days::HOUR_MS;
                self.tick();
                self.happen(Event::Undo);
                if coin {
                    self.round(true);
                }
                self.sleep_until(days::WINDOW_HOUR + 1);
            }
            Event::UrgentUndo => self.steer(
                number,
                RolloutChange::Undo { is_urgent: true, accepts_data_loss: false },
                Count::UrgentUndos,
            ),
            Event::Cancel => {
                let state = self.top.state();
                if state.supports(Feature::RolloutResults)
                    && state.fleet.rollouts.get(&number).is_some_and(|it| !it.is_undo)
                {
                    self.steer(number, RolloutChange::Cancel, Count::Cancellations);
                }
            }
            Event::Pause => self.steer(number, RolloutChange::Pause, Count::Pauses),
            Event::Resume => self.steer(number, RolloutChange::Resume { skips_failed: coin }, Count::Resumes),
            Event::LocalEdit => {
                let aspect = Aspect::ALL[self.rng.below(Aspect::ALL.len() as u64) as usize];
                let name = file::any_name(&mut self.rng);
                self.edit_locally(at, name, aspect);
            }
            Event::EmptyTrash => {
                let items = Vec::from_iter(cell.cluster.state().trash.keys().copied());
                if !items.is_empty()
                    && cell.cluster.perform(Command::EmptyTrash(EmptyTrash { items })).is_ok()
                {
                    cell.history.disturb();
                    self.log.count(Count::EmptiedTrashes);
                    self.log.trace(|| format!("cell{at} empties its trash"));
                }
            }
            Event::Absence => {
                cell.is_away = !cell.is_away;
                self.log.trace(|| format!("cell{at} {}", if cell.is_away { "is away" } else { "returns" }));
                if cell.is_away {
                    self.log.count(Count::Absences);
                }
            }
            Event::Shutdown => self.toggle_shutdown(at),
            Event::TopBackup if coin => {
                self.top_backup = self.top.clone();
                self.log.trace(|| "the top is backed up".to_owned());
            }
            Event::TopBackup => {
                self.top = self.top_backup.clone();
                self.top.recover(self.now);
                self.cells.iter_mut().for_each(|cell| cell.delayed = None);
                self.log.count(Count::TopRestores);
                self.log.trace(|| "the top is restored".to_owned());
            }
            Event::CellBackup if coin => {
                cell.backup = (cell.cluster.clone(), cell.history.clone());
                self.log.trace(|| format!("cell{at} is backed up"));
            }
            Event::CellBackup => {
                (cell.cluster, cell.history) = cell.backup.clone();
                (cell.application, cell.delayed, cell.is_restored) = (None, None, true);
                // A recovery does not start the VMs that a shutdown has stopped.
                if cell.cluster.is_shut_down() {
                    file::NAMES.into_iter().for_each(|name| cell.history.edit(name, Aspect::Power));
                }
                cell.cluster.recover(self.now);
                cell.history.abort();
                self.log.count(Count::CellRestores);
                self.log.trace(|| format!("cell{at} is restored"));
            }
        }
    }

    /// The user usually gives the options that the change of the file needs, and seldom others.
    fn start_any(&mut self) {
        let (mut new, old, rng) = (self.file.clone(), &self.file, &mut self.rng);
        (0..=rng.below(2)).for_each(|_| file::edit(&mut new, rng));
        let kept = || old.iter().filter_map(|(name, old)| Some((old, new.get(name)?)));
        let mut gives = |is_needed| rng.percent(if is_needed { 85 } else { 25 });
        let options = ApplyOptions {
            allow_rebuild: gives(kept().any(|(old, new)| old.image != new.image)),
            allow_replace: gives(kept().any(|(old, new)| old.cmdline != new.cmdline)),
            prune: gives(kept().count() < old.len()),
            local_edits: if gives(false) { LocalEdits::Revert } else { LocalEdits::Keep },
            ..ApplyOptions::default()
        };
        let cells = match rng.below(8) {
            0 => 0..1,
            1 => 1..self.cells.len(),
            _ => 0..self.cells.len(),
        };
        let has_canary = rng.percent(40);
        self.start(new, options, cells, has_canary);
    }

    /// Starts a rollout without a plan, as `--ignore-plan` does.
    pub fn start(&mut self, file: File, options: ApplyOptions, cells: Range<usize>, has_canary: bool) {
        let row = |at| RolloutRow { cell: format!("cell{at}"), variables: Default::default() };
        let has_window = self.has_days && self.rng.percent(50);
        let body = StartRollout {
            source: SiteSource { text: file::text(&file), ..SiteSource::default() },
            options,
            cells: cells.clone().map(row).collect(),
            waves: if has_canary { Vec::new() } else { vec!["100%".to_owned()] },
            soak_s: ROUND_S,
            window: has_window.then(|| days::WINDOW.to_owned()),
            time_zone: has_window.then(|| "UTC".to_owned()),
            ..StartRollout::default()
        };
        let (state, serial) = (self.top.state(), self.requests.len());
        let start = request::check(state, &Project::default(), &body, false)
            .and_then(|it| it.command(state, &body, Uuid::from_u64_pair(3, serial as u64)));
        if self.top.write(command(start.expect("the file is valid"))).is_err() {
            return;
        }
        let state = self.top.state();
        let number = *state.fleet.rollouts.keys().next_back().expect("a rollout has just begun");
        self.log.trace(|| {
            format!("rollout {number} (#{serial}) starts in cells {cells:?}: {file:?}, {options:?}")
        });
        self.log.count(if cells.len() < self.cells.len() {
            Count::RegionalRollouts
        } else {
            Count::Rollouts
        });
        if has_window {
            self.log.count(Count::Windows);
        }
        self.requests.push(Request { number, began: state.revision, file: file.clone(), options });
        self.file = file;
    }

    pub fn steer(&mut self, number: u32, change: RolloutChange, count: Count) {
        if self.top.write(command(FleetChange::Rollout { number, change: change.clone() })).is_ok() {
            self.log.count(count);
            self.log.trace(|| format!("rollout {number}: {change:?}"));
        }
    }

    pub fn toggle_shutdown(&mut self, at: usize) {
        let cluster = &mut self.cells[at].cluster;
        let change = if cluster.is_shut_down() {
            ShutdownChange::Cancel
        } else {
            self.log.count(Count::Shutdowns);
            ShutdownChange::Begin { limit_s: 300, powers_off: false }
        };
        self.log.trace(|| format!("shutdown of cell{at}: {change:?}"));
        cluster.perform(Command::ChangeShutdown(change)).expect("the change fits the state");
    }

    pub fn edit_locally(&mut self, at: usize, name: Name, aspect: Aspect) {
        let (cell, local) = (&mut self.cells[at], format!("v{LOCAL}"));
        let guest = cell.cluster.guests().get(name).copied();
        let mut make = |step| cell.cluster.locally(|it| it.make(name, &Work::Vm(step)));
        let made = match (aspect, guest) {
            (Aspect::Existence, None) => make(VmStep::Create(Box::new(CreateVm {
                name: name.to_owned(),
                image: "v0".to_owned(),
                cmdline: Some("v0".to_owned()),
                description: local,
                memory_mib: Some(64),
                disk_gib: Some(1),
                networks: Some(Vec::new()),
                protected: self.rng.percent(60),
                ..CreateVm::default()
            }))),
            (Aspect::Existence, Some(_)) => make(VmStep::Delete),
            (Aspect::Image, Some(_)) => make(VmStep::UpdateImage(local)),
            (Aspect::Description, Some(_)) => {
                make(VmStep::Patch(Box::new(PatchVm { description: Some(local), ..PatchVm::default() })))
            }
            (Aspect::Protection, Some(guest)) => make(VmStep::Protect(!guest.spec.is_protected)),
            (Aspect::Power, Some(guest)) => cell.cluster.set_power(name, !guest.is_on),
            (Aspect::Cmdline, _) | (_, None) => return,
        };
        if made.is_ok() {
            cell.history.edit(name, aspect);
            self.log.count(Count::LocalEdits);
            self.log.trace(|| {
                format!("cell{at} edits {aspect:?} of {name}: {:?}", cell.cluster.guests().get(name))
            });
        }
    }
}
