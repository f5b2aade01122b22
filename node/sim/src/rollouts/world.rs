//! One history: random events, a calm in which the cells must converge, and sometimes a last rollout that must repair all.

use holm_api::site::{ApplyOptions, LocalEdits};
use holm_model::command::{AddCell, CreateJoinToken, ReportCell, RolloutChange};
use holm_model::rollout::RolloutState;
use holm_model::secret::Digest;
use holm_model::site::Stage;
use holm_model::version::CLUSTER_VERSION;
use holm_model::{ClusterId, Command, JoinTokenId, Revision};
use holm_node_cells::exchange::{SiteCall, SiteStates};
use uuid::Uuid;

use super::application::{Application, Cut, record};
use super::cluster::Cluster;
use super::events::Event;
use super::file::{File, Spec};
use super::oracle::{Aspect, CellHistory, Job, Request};
use super::outcome::{Count, Fault, Log, Outcome};
use super::{days, old_rules};
use crate::rng::Rng;

const BEGIN_MS: u64 = 1_800_000_000_000;
pub const ROUND_S: u32 = 10;
const EVENTS: usize = 12;
const CALM_ROUNDS_MAX: usize = 100;
/// More than an application needs for its plans and steps.
const TURNS_MAX: u64 = 30;

#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    pub seed: u64,
    pub trace: bool,
    /// Whether all clusters follow the rules of release 0.4.0, or of 0.5.0 in a history that lasts for days.
    pub old_rules: bool,
}

pub struct Cell {
    pub cluster: Cluster,
    pub history: CellHistory,
    pub backup: (Cluster, CellHistory),
    pub is_restored: bool,
    pub is_away: bool,
    pub application: Option<Application>,
    /// The cell's latest report, which is valid until its next write.
    pub states: SiteStates,
    /// A call that the top has given up, and that can still arrive.
    pub delayed: Option<(SiteCall, Job)>,
}

pub struct World {
    pub rng: Rng,
    pub log: Log,
    pub has_old_rules: bool,
    pub has_days: bool,
    pub now: u64,
    pub top: Cluster,
    pub top_backup: Cluster,
    pub cells: Vec<Cell>,
    /// The file of the latest rollout.
    pub file: File,
    /// All rollouts, including those that the top has lost.
    pub requests: Vec<Request>,
    /// The probability of a lost message, and of the loss of a cell's leader in a step.
    pub loss_percent: u64,
}

pub fn cell_id(at: usize) -> ClusterId {
    ClusterId(Uuid::from_u128(10 + at as u128))
}

pub fn run(options: Options) -> Outcome {
    let mut world = World::new(options);
    let mut events = Event::mixture(&mut world.rng);
    if world.has_days {
        events.extend(Event::OF_DAYS);
    }
    for at in 0..world.cells.len() {
        if world.rng.percent(25) {
            world.edit_locally(at, "b", Aspect::Existence);
        }
    }
    for number in 0..EVENTS {
        let event = events[world.rng.below(events.len() as u64) as usize];
        world.tick();
        world.happen(if number == 0 { Event::Rollout } else { event });
        match world.rng.percent(50) {
            true => world.settle(),
            false => (0..world.rng.below(3)).for_each(|_| world.round(false)),
        }
        if !world.log.is_clean() {
            return world.log.outcome;
        }
    }
    world.calm();
    world.check_convergence();
    if world.log.is_clean() && !options.old_rules && world.rng.percent(25) {
        world.repair();
    }
    world.log.outcome
}

impl World {
    fn new(options: Options) -> Self {
        let mut rng = Rng::new(options.seed);
        let (now, has_days) = (BEGIN_MS, days::are_in(options.seed));
        let version = match (options.old_rules, has_days) {
            (false, _) => CLUSTER_VERSION,
            (true, false) => old_rules::VERSION,
            (true, true) => old_rules::VERSION_WITHOUT_HOLDS,
        };
        let (mut top, token) = (Cluster::new(1, now, version), JoinTokenId(Uuid::from_u128(9)));
        let secret = Digest([9; 32]);
        let create =
            CreateJoinToken { id: token, secret, ttl_ms: 1_000, uses: 3, replaces: None, for_cells: true };
        top.model.done(now, Command::CreateJoinToken(create));
        let mut cells = Vec::new();
        for at in 0..2 + usize::from(rng.percent(30)) {
            let (cell, name, secret) = (cell_id(at), format!("cell{at}"), Digest([at as u8; 32]));
            top.model.done(now, Command::AddCell(AddCell { token, cell, name, secret }));
            let mut cluster = Cluster::new(cell.0.as_u128(), now, version);
            cluster.model.join(now, ClusterId(Uuid::from_u128(1)));
            cells.push(Cell {
                backup: (cluster.clone(), CellHistory::default()),
                cluster,
                history: CellHistory::default(),
                is_restored: false,
                is_away: false,
                application: None,
                states: SiteStates::default(),
                delayed: None,
            });
        }
        Self {
            loss_percent: 15 * rng.below(2),
            rng,
            log: Log { outcome: Outcome::default(), is_tracing: options.trace },
            has_old_rules: version == old_rules::VERSION,
            has_days,
            now,
            top_backup: top.clone(),
            top,
            cells,
            file: File::from([("a", Spec::default())]),
            requests: Vec::new(),
        }
    }

    pub fn tick(&mut self) {
        self.now += u64::from(ROUND_S) * 1_000;
        self.top.now = self.now;
        self.cells.iter_mut().for_each(|cell| cell.cluster.now = self.now);
    }

    /// Without `is_complete`, the cells make only a few steps, so that the next event meets unfinished work.
    pub fn round(&mut self, is_complete: bool) {
        self.tick();
        for at in 0..self.cells.len() {
            self.report_link(at);
            if !self.cells[at].is_away {
                self.visit(at);
            }
            if self.rng.percent(40)
                && let Some((call, job)) = self.cells[at].delayed.take()
            {
                self.log.count(Count::DelayedCalls);
                self.log.trace(|| format!("  cell{at}: gets a delayed call"));
                self.deliver(at, &call, &job);
            }
            let turns = if is_complete { TURNS_MAX } else { self.rng.below(4) };
            for _ in 0..turns {
                if !self.work(at) {
                    break;
                }
            }
        }
        self.advance_rollouts();
    }

    fn report_link(&mut self, at: usize) {
        let (cell, up, leadership) = (cell_id(at), !self.cells[at].is_away, self.top.model.leadership());
        if self.top.state().cells.cells[&cell].up != up {
            let (summary, known, vms, gone, common) = Default::default();
            let report = ReportCell { leadership, cell, up, summary, known, vms, gone, common };
            self.top.write(Command::ReportCell(report)).expect("the top has the cell");
        }
    }

    /// Returns false if the cell has no work that it can do now.
    fn work(&mut self, at: usize) -> bool {
        let cell = &mut self.cells[at];
        let running =
            cell.cluster.site().map(|it| &it.application).filter(|it| !it.progress.stage.has_ended());
        let Some(running) = running else { return false };
        let known = cell.application.take().filter(|it| it.number == running.number);
        let mut application =
            known.unwrap_or_else(|| Application::new(running).expect("the top has checked the file"));
        let point = if self.rng.percent(50) { Cut::BeforeRequest } else { Cut::AfterRequest };
        let (cut, before) = (self.rng.percent(self.loss_percent).then_some(point), cell.cluster.guests());
        let has_worked = application.advance(&mut cell.cluster, cut);
        cell.application = cut.is_none().then_some(application);
        let progress = record(&cell.cluster).application.progress.clone();
        if matches!(progress.stage, Stage::Applying | Stage::Succeeded) {
            cell.history.begin(&before, &self.requests);
        }
        self.check_step(at, &before);
        if progress.stage.has_ended() {
            self.check_end(at, &progress);
        } else if cut.is_some() {
            self.log.count(Count::Interruptions);
            self.log.trace(|| format!("  cell{at}: loses its leader {point:?}"));
        }
        has_worked
    }

    /// Continues until the states have been unchanged for longer than a soak.
    pub fn settle(&mut self) {
        let revisions = |world: &Self| -> Vec<Revision> {
            let cells = world.cells.iter().map(|it| &it.cluster).filter(|it| !it.is_shut_down());
            cells.chain([&world.top]).map(|it| it.state().revision).collect()
        };
        let mut quiet = 0;
        for _ in 0..CALM_ROUNDS_MAX {
            let before = revisions(self);
            self.round(true);
            quiet = if revisions(self) == before { quiet + 1 } else { 0 };
            if quiet == 3 || !self.log.is_clean() {
                return;
            }
        }
        self.log.violation(Fault::NoConvergence, "the writes never end".to_owned());
    }

    fn calm(&mut self) {
        self.log.trace(|| "all cells return".to_owned());
        self.loss_percent = 0;
        if self.has_days {
            self.sleep_until(days::WINDOW_HOUR);
        }
        for at in 0..self.cells.len() {
            (self.cells[at].is_away, self.cells[at].delayed) = (false, None);
            if self.cells[at].cluster.is_shut_down() {
                self.toggle_shutdown(at);
            }
        }
        for rollout in self.top.state().fleet.rollouts.clone().values() {
            if rollout.state == RolloutState::Paused {
                self.steer(rollout.number, RolloutChange::Resume { skips_failed: false }, Count::Resumes);
            }
        }
        self.settle();
    }

    fn repair(&mut self) {
        for at in 0..self.cells.len() {
            for (name, _) in self.cells[at].cluster.guests().iter().filter(|(_, it)| it.spec.is_protected) {
                self.edit_locally(at, name, Aspect::Protection);
            }
        }
        let options = ApplyOptions {
            allow_rebuild: true,
            allow_replace: true,
            prune: true,
            local_edits: LocalEdits::Revert,
            ..ApplyOptions::default()
        };
        let serial = self.requests.len();
        self.start(self.file.clone(), options, 0..self.cells.len(), false);
        self.settle();
        self.check_repaired(serial);
    }
}
