//! The world of a run: its clock, its messages and its faults.

mod check;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::fmt::Write;

use holm_model::cell_vm::Demands;
use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::secret::Digest;
use holm_model::vm::VmStatus;
use holm_model::*;
use holm_node_cells::outcome::TaskOutcome;
use holm_node_cells::shared_records;
use holm_node_cells::updates::{UpdateTracker, empty_report};
use holm_sched::Facts;
use holm_sched::cells::{CellTask, pending_tasks};
use uuid::Uuid;

use super::cell::SimCluster;
use super::messages::{Call, CellReply, call, create, perform};
use super::{Bug, Options, Outcome, Statistics};
use crate::rng::Rng;

const CELLS: usize = 3;
/// Most VMs that the top allows, with those that are created on site.
const QUOTA: u64 = 16;
/// The clock begins here, after the year in which clocks are believed.
const BEGIN: u64 = 1_800_000_000_000;
/// Faults and users act for so long; then everything is whole.
const TROUBLE_MS: u64 = 120_000;
const DAY_MS: u64 = 86_400_000;
/// Longest time until all is settled after that: as long as a VM may wait for a cell, and some more.
const SETTLE_MS: u64 = 1_200_000;
const TICK_MS: u64 = 250;
/// A step of a day.
const LONG_TICK_MS: u64 = 10_000;
/// Once all is whole there is little to see.
const CALM_TICK_MS: u64 = 2_000;
/// A call without an answer for so long has none.
const PATIENCE_MS: u64 = 10_000;

/// A message that is on its way, or the end of a call without an answer.
#[derive(Clone, Debug)]
enum Event {
    Arrives { cell: usize, leader: u64, number: u64, call: Call },
    Returns { cell: usize, leader: u64, number: u64, answer: CellReply },
}

/// A call of the present leader of the top.
struct PendingCall {
    cell: usize,
    /// None for a question for news.
    task: Option<CellTask>,
    leadership: Revision,
    at: u64,
}

struct World {
    options: Options,
    rng: Rng,
    now: u64,
    top: SimCluster,
    /// A state of the top to which it may be set back.
    backup: State,
    cells: Vec<SimCluster>,
    is_cut: [bool; CELLS],
    events: BinaryHeap<Reverse<(u64, u64)>>,
    bodies: BTreeMap<u64, Event>,
    numbers: u64,
    leader: u64,
    listeners: Vec<UpdateTracker>,
    asked: BTreeMap<u64, PendingCall>,
    /// Requests that the top acknowledged, and VMs whose deletion it acknowledged, or a cell.
    requested: BTreeSet<VmId>,
    deleted: BTreeSet<VmId>,
    deleted_on_site: BTreeSet<VmId>,
    /// The cells in which each VM has run.
    ran: BTreeMap<VmId, BTreeSet<usize>>,
    is_restored: bool,
    figures: Statistics,
    trace: String,
}

/// Makes one run.
pub fn run(options: Options) -> Outcome {
    let mut world = World::new(options);
    let violation = world.run();
    Outcome { violation, figures: world.figures, trace: world.trace }
}

fn cluster(cell: usize) -> ClusterId {
    ClusterId(Uuid::from_u128(cell as u128 + 10))
}

impl World {
    fn new(options: Options) -> Self {
        let mut top = SimCluster::new(1, BEGIN);
        let token = JoinTokenId(Uuid::from_u128(9));
        let uses = CELLS as u32;
        let secret = Digest([1; 32]);
        top.done(
            BEGIN,
            Command::CreateJoinToken(CreateJoinToken {
                id: token,
                secret,
                ttl_ms: 1_000,
                uses,
                replaces: None,
                for_cells: true,
            }),
        );
        let limits = [(ResourceClass::from(quota::VMS.to_owned()), Some(QUOTA))].into();
        top.done(BEGIN, Command::SetQuota(SetQuota { project: "default".to_owned(), limits }));
        let mut cells: Vec<SimCluster> =
            (0..CELLS).map(|cell| SimCluster::new(cell as u128 + 10, BEGIN)).collect();
        for (cell, site) in cells.iter_mut().enumerate() {
            let (name, secret) = (format!("cell{cell}"), Digest([cell as u8 + 2; 32]));
            top.done(BEGIN, Command::AddCell(AddCell { token, cell: cluster(cell), name, secret }));
            site.join(BEGIN, ClusterId(Uuid::from_u128(1)));
        }
        for (cell, site) in cells.iter_mut().enumerate() {
            site.done(BEGIN, Command::CopyCommon(shared_records::for_cell(&top.state, cluster(cell))));
        }
        let listeners = (0..CELLS).map(|cell| UpdateTracker::new(&top.state, cluster(cell))).collect();
        Self {
            rng: Rng::new(options.seed),
            options,
            now: BEGIN,
            backup: top.state.clone(),
            top,
            cells,
            is_cut: [false; CELLS],
            events: BinaryHeap::new(),
            bodies: BTreeMap::new(),
            numbers: 0,
            leader: 1,
            listeners,
            asked: BTreeMap::new(),
            requested: BTreeSet::new(),
            deleted: BTreeSet::new(),
            deleted_on_site: BTreeSet::new(),
            ran: BTreeMap::new(),
            is_restored: false,
            figures: Statistics::default(),
            trace: String::new(),
        }
    }

    fn say(&mut self, words: impl FnOnce() -> String) {
        if self.options.trace {
            let at = self.now - BEGIN;
            let _ = writeln!(self.trace, "{at:>8} ms  {}", words());
        }
    }

    /// When everything is whole again.
    fn calm_at(&self) -> u64 {
        BEGIN + if self.options.day { DAY_MS } else { TROUBLE_MS }
    }

    fn run(&mut self) -> Option<String> {
        let mut tick = self.now;
        let end = self.calm_at() + SETTLE_MS;
        while self.now < end {
            let next = self.events.peek().map_or(u64::MAX, |Reverse((at, _))| *at);
            if next <= tick {
                let Reverse((at, number)) = self.events.pop().expect("it was there");
                self.now = at.max(self.now);
                let event = self.bodies.remove(&number).expect("every event has a body");
                self.happen(event);
            } else {
                self.now = tick;
                tick += match self.now < self.calm_at() {
                    true if self.options.day => LONG_TICK_MS,
                    true => TICK_MS,
                    false => CALM_TICK_MS,
                };
                self.step();
                if let Some(violation) = self.violation() {
                    return Some(violation);
                }
                let is_calm = self.now > self.calm_at() + 60_000;
                if is_calm && self.unsettled().is_none() {
                    return None;
                }
            }
        }
        self.unsettled()
    }

    /// A quarter of a second passes everywhere.
    fn step(&mut self) {
        let in_trouble = self.now < self.calm_at();
        if in_trouble {
            self.trouble();
            self.is_cut[0] |= self.options.day;
            self.users();
        } else {
            self.is_cut = [false; CELLS];
        }
        for cell in 0..CELLS {
            self.cells[cell].advance(self.now, &mut self.rng);
            let running = self.cells[cell].state.vms.values().filter(|vm| vm.status == VmStatus::Active);
            for vm in running.map(|vm| vm.id).collect::<Vec<_>>() {
                self.ran.entry(vm).or_default().insert(cell);
            }
        }
        self.lead();
    }

    fn trouble(&mut self) {
        for cell in 0..CELLS {
            if self.rng.percent(2) {
                self.is_cut[cell] = !self.is_cut[cell];
                let word = if self.is_cut[cell] { "cut" } else { "mended" };
                self.say(|| format!("the link to cell{cell} is {word}"));
            }
        }
        if self.rng.percent(2) {
            self.new_leader();
        }
        if self.rng.percent(3) && !self.is_restored {
            self.backup = self.top.state.clone();
        }
        if self.rng.below(2_000) == 0 && !self.is_restored {
            self.restore();
        }
    }

    fn new_leader(&mut self) {
        self.leader += 1;
        self.figures.leaders += 1;
        self.top.lead(self.now, self.leader);
        // The calls of the former leader are still on their way to the cells; nobody waits for their answers.
        self.asked.clear();
        self.listeners = (0..CELLS).map(|cell| UpdateTracker::new(&self.top.state, cluster(cell))).collect();
        self.say(|| "another node leads the top".to_owned());
    }

    fn restore(&mut self) {
        self.is_restored = true;
        self.figures.restores += 1;
        let mut state = self.backup.clone();
        begin_generation(&mut state, Timestamp(self.now), &"a backup".into(), false, &BTreeSet::new());
        // The top knows nothing any more of what it acknowledged since.
        let known: BTreeSet<VmId> = state.cells.vms().keys().copied().collect();
        self.requested.retain(|vm| known.contains(vm));
        // Nor of deletions that it had not yet brought to a cell.
        let waits =
            |vm: &VmId| state.cells.vms().get(vm).is_some_and(|vm| !vm.is_built() && !vm.delete_asked);
        let stays = |vm: &vm::Vm| vm.status != VmStatus::Deleting;
        let is_there = |vm: &VmId| self.cells.iter().any(|cell| cell.state.vms.get(vm).is_some_and(stays));
        let is_asked = |vm: &VmId| state.cells.vms().get(vm).is_some_and(|vm| vm.delete_asked);
        // A deletion that was on its way to a cell then may arrive or not.
        let (deleted, forgotten): (BTreeSet<VmId>, BTreeSet<VmId>) =
            self.deleted.iter().partition(|vm| is_asked(vm) || !waits(vm) && !is_there(vm));
        self.deleted = deleted;
        self.requested.retain(|vm| !forgotten.contains(vm));
        self.top.state = state;
        self.new_leader();
        self.say(|| "the top is restored from a backup".to_owned());
    }

    fn new_id(&mut self) -> VmId {
        self.numbers += 1;
        VmId(Uuid::from_u128(1_000_000 + u128::from(self.numbers)))
    }

    fn users(&mut self) {
        let size = Size { vcpus: 1, memory_mib: 100 + 2 * self.rng.below(100), disk_gib: 0 };
        if self.rng.percent(8) {
            let id = self.new_id();
            let (name, fail) = (format!("vm{}", self.numbers), self.rng.percent(30));
            let vm = NewCellVm {
                id,
                name,
                size,
                flavor: String::new(),
                image: "guest".to_owned(),
                body: "{}".to_owned(),
                demands: Demands { fail, ..Demands::default() },
                metadata: Default::default(),
                is_name_per_cell: false,
            };
            let reply = self.top.ask(self.now, Command::CreateCellVms(CreateCellVms { vms: vec![vm] }));
            if matches!(reply, Reply::Done(_)) {
                self.requested.insert(id);
                self.figures.requests += 1;
                self.say(|| format!("{id} is requested at the top"));
            }
        }
        if self.rng.percent(3) {
            let (cell, vms) = (self.rng.below(CELLS as u64) as usize, self.rng.below(4));
            self.lend(cell, vms);
        }
        if self.rng.percent(1) {
            let (id, cell) = (self.new_id(), self.rng.below(CELLS as u64) as usize);
            let vm = create(id, &format!("site{}", self.numbers), size);
            self.cells[cell].ask(self.now, Command::CreateVm(vm));
            self.say(|| format!("{id} is created on the site of cell{cell}"));
        }
        if self.rng.percent(3) {
            let known: Vec<VmId> = self.top.state.cells.vms().keys().copied().collect();
            if let Some(vm) = pick(&mut self.rng, &known) {
                self.top.ask(self.now, Command::DeleteCellVm(DeleteCellVm { vm, expected: None }));
                self.deleted.insert(vm);
                self.figures.deleted += 1;
                self.say(|| format!("{vm} is deleted at the top"));
            }
        }
        if self.rng.percent(1) {
            let cell = self.rng.below(CELLS as u64) as usize;
            // A VM that is not built yet is the top's: deleted in a cell, it goes to another one.
            let has_run = |vm: &&VmId| self.ran.contains_key(*vm);
            let here: Vec<VmId> = self.cells[cell].state.vms.keys().filter(has_run).copied().collect();
            if let Some(vm) = pick(&mut self.rng, &here) {
                self.cells[cell].ask(self.now, Command::DeleteVm(DeleteVm { vm, expected: None }));
                self.deleted_on_site.insert(vm);
                self.say(|| format!("{vm} is deleted on the site of cell{cell}"));
            }
        }
    }

    /// Lends a cell a share of the quota.
    fn lend(&mut self, cell: usize, vms: u64) {
        let amounts = [(ResourceClass::from(quota::VMS.to_owned()), Some(vms))].into();
        let lend = LendQuota { project: "default".to_owned(), cell: cluster(cell), amounts };
        let reply = self.top.ask(self.now, Command::LendQuota(lend));
        self.say(|| format!("cell{cell} is lent {vms} VMs: {reply:?}"));
        if self.options.bug == Some(Bug::LoanEndsAtOnce) {
            let common = Some(self.top.state.common_as_of());
            let report = ReportCell { common, ..empty_report(&self.top.state, cluster(cell)) };
            self.top.ask(self.now, Command::ReportCell(report));
        }
    }

    /// The leader of the top decides and asks.
    fn lead(&mut self) {
        let facts = Facts { now: Timestamp(self.now), ..Facts::default() };
        let choice = holm_sched::Controller::decide(&holm_sched::controllers::Cells, &self.top.state, &facts);
        for command in choice {
            self.say(|| format!("{command:?}"));
            self.top.ask(self.now, command);
        }
        let (now, silent): (u64, Vec<u64>) = (
            self.now,
            self.asked
                .iter()
                .filter(|(_, asked)| asked.at + PATIENCE_MS < self.now)
                .map(|(number, _)| *number)
                .collect(),
        );
        for number in silent {
            let Some(asked) = self.asked.remove(&number) else { continue };
            let is_up = self.top.state.cells.cells.get(&cluster(asked.cell)).is_some_and(|cell| cell.up);
            if asked.task.is_none() && is_up {
                let report = ReportCell { up: false, ..empty_report(&self.top.state, cluster(asked.cell)) };
                self.top.ask(now, Command::ReportCell(report));
            }
            if let Some(task @ CellTask::HandOver(_)) =
                asked.task.filter(|_| self.options.bug == Some(Bug::SilenceIsRefusal))
            {
                self.record(
                    asked.cell,
                    asked.leadership,
                    task,
                    &TaskOutcome::Refused("no answer".to_owned()),
                );
            }
        }
        for cell in 0..CELLS {
            let is_asked = |task: Option<Option<VmId>>| {
                self.asked.values().any(|asked| asked.cell == cell && asked.task.map(CellTask::vm) == task)
            };
            let due: Vec<CellTask> = pending_tasks(&self.top.state, cluster(cell))
                .filter(|task| !is_asked(Some(task.vm())))
                .collect();
            let asks_news = !is_asked(None) && self.rng.percent(50);
            for task in due.into_iter().filter(|_| self.rng.percent(60)).collect::<Vec<_>>() {
                if let Some(call) = call(&self.top.state, cluster(cell), task) {
                    self.send(cell, Some(task), call);
                }
            }
            if asks_news {
                self.send(cell, None, Call::CellUpdate(self.listeners[cell].query()));
            }
        }
    }

    fn send(&mut self, cell: usize, task: Option<CellTask>, call: Call) {
        self.numbers += 1;
        let (number, leader) = (self.numbers, self.leader);
        self.asked
            .insert(number, PendingCall { cell, task, leadership: self.top.leadership(), at: self.now });
        if task.is_some() {
            self.say(|| format!("to cell{cell}: {call:?}"));
        }
        self.post(cell, Event::Arrives { cell, leader, number, call });
    }

    /// Loses, delays or repeats a message.
    fn post(&mut self, cell: usize, event: Event) {
        let loses = if self.now < self.calm_at() { 10 } else { 0 };
        let copies = if loses > 0 && self.rng.percent(5) { 2 } else { 1 };
        for _ in 0..copies {
            if self.is_cut[cell] || self.rng.percent(loses) {
                self.figures.lost_messages += 1;
                continue;
            }
            let delay =
                if loses > 0 && self.rng.percent(5) { self.rng.below(40_000) } else { self.rng.below(200) };
            self.numbers += 1;
            self.events.push(Reverse((self.now + delay, self.numbers)));
            self.bodies.insert(self.numbers, event.clone());
        }
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Arrives { cell, leader, number, call } => {
                let answer = perform(&mut self.cells[cell], self.now, &call, self.options.bug);
                self.post(cell, Event::Returns { cell, leader, number, answer });
            }
            Event::Returns { leader, .. } if leader != self.leader => {}
            Event::Returns { cell, number, answer, .. } => {
                let Some(asked) = self.asked.remove(&number) else { return };
                match (answer, asked.task) {
                    (CellReply::CellUpdate(news), _) => {
                        let state = &self.top.state;
                        let reply = self.listeners[cell].report(state, &news).map(Command::ReportCell);
                        let is_recorded = reply
                            .is_none_or(|report| matches!(self.top.ask(self.now, report), Reply::Done(_)));
                        if is_recorded {
                            self.listeners[cell].advance(&self.top.state, &news, Timestamp(self.now));
                        }
                    }
                    (CellReply::Ended(ended), Some(task)) => {
                        self.record(cell, asked.leadership, task, &ended)
                    }
                    (CellReply::Ended(_), None) => {}
                }
            }
        }
    }

    fn record(&mut self, cell: usize, leadership: Revision, task: CellTask, ended: &TaskOutcome) {
        self.say(|| format!("cell{cell} on {task:?}: {ended:?}"));
        if matches!(ended, TaskOutcome::Refused(_)) {
            self.figures.refused_by_cells += 1;
        }
        if let Some(command) = ended.to_command(&self.top.state, leadership, cluster(cell), task) {
            self.top.ask(self.now, command);
        }
    }
}

fn pick(rng: &mut Rng, vms: &[VmId]) -> Option<VmId> {
    (!vms.is_empty()).then(|| vms[rng.below(vms.len() as u64) as usize])
}
