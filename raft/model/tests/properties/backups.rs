//! Generated commands about repositories and schedules, and the rules of runs.

mod grace;

use holm_model::alert::{AlertKind, Subject};
use holm_model::alerts::{Readings, verdicts};
use holm_model::backup::*;
use holm_model::backups::{next_turns, runs};
use holm_model::command::*;
use holm_model::operation::OperationState;
use holm_model::secret::{Digest, Secret};
use holm_model::*;
use proptest::prelude::*;
use uuid::Uuid;

use crate::steps::{actor, create, vm_id};

const REPOSITORY: RepositoryId = RepositoryId(Uuid::from_u128(200));

#[derive(Clone, Copy, Debug)]
pub struct BackupStep {
    action: u8,
    variant: u8,
}

pub fn step() -> impl Strategy<Value = BackupStep> {
    (0..22u8, 0..8u8).prop_map(|(action, variant)| BackupStep { action, variant })
}

fn digest(n: u64) -> Digest {
    Digest::of(&n.to_le_bytes())
}

fn new_repository() -> BackupChange {
    BackupChange::CreateRepository(NewRepository {
        id: REPOSITORY,
        name: "nas".into(),
        location: Location::Directory("/mnt/backup".into()),
        key: Secret::new(vec![1]),
        key_file: digest(0),
        writer: Some(WriterId(Uuid::from_u128(1))),
        limits: Limits::default(),
        protection: None,
        off_site: None,
    })
}

fn nightly() -> BackupChange {
    let settings = ScheduleSettings {
        at_minutes: [120].into(),
        time_zone: "UTC".into(),
        project: None,
        vms: Default::default(),
        keep: Retention { daily: 2, ..Retention::default() },
        max_pause_s: 60,
        check_bytes: 1,
        drill_every_s: 1,
    };
    BackupChange::PutSchedule { name: "nightly".into(), repository: REPOSITORY, settings, replace: true }
}

fn run_schedule(cause: ScheduleCause, day: u32) -> BackupChange {
    BackupChange::RunSchedule { name: "nightly".into(), cause, date: Date { day, month: 0 } }
}

/// The successful end of the turn of `run`.
fn success(run: &Run, n: u64) -> TurnEnd {
    let summary = String::new();
    match &run.task {
        Task::Save(save) => {
            let vm =
                save.pending[0].vm.map(|id| SavedVm { id, name: "vm".into(), project: "default".into() });
            let content =
                Content { vm, schedule: run.schedule.clone(), date: save.date, ..Content::default() };
            TurnEnd::Saved { snapshot: digest(n), content: content.into() }
        }
        Task::Check { .. } => TurnEnd::Checked(Checked {
            cursor: None,
            damaged_packs: Vec::new(),
            damaged_backups: Vec::new(),
            problem: None,
            protection: None,
            stored_bytes: 0,
            summary,
        }),
        Task::Prune => {
            TurnEnd::Pruned { forgotten: Vec::new(), dropped_packs: Vec::new(), stored_bytes: 0, summary }
        }
        Task::Drill(_) => TurnEnd::Drilled { summary },
        Task::RestoreVolume(_) => TurnEnd::VolumeRestored,
        Task::Scan { .. } => TurnEnd::Scanned { indexes: Vec::new(), missing: vec![digest(n - 1)], summary },
    }
}

/// Begins the next turn, or reports on the present one.
fn advance(state: &State, report: impl FnOnce(&Run) -> BackupReport) -> Option<BackupChange> {
    let (operation, node) = next_turns(state, REPOSITORY, true).next()?;
    let run = operation.backup_run()?;
    Some(match run.turn.filter(|turn| turn.node == node) {
        Some(Turn { sequence, .. }) => {
            BackupChange::ReportTurn { operation: operation.id, sequence, report: report(run) }
        }
        None => BackupChange::BeginTurn { operation: operation.id, node },
    })
}

pub fn command(BackupStep { action, variant }: BackupStep, state: &State, n: u64) -> Command {
    let backup = state.vault.catalog.keys().nth(variant.into()).map_or(digest(0), |key| key.1);
    let report = |run: &Run| match variant {
        0 => BackupReport::End(
            [TurnEnd::Deferred, TurnEnd::Yielded, TurnEnd::Skipped(String::new())][n as usize % 3].clone(),
        ),
        1 => BackupReport::End(if n.is_multiple_of(2) {
            TurnEnd::Failed("failed".into())
        } else {
            TurnEnd::StoreFailed("failed".into())
        }),
        2 if n.is_multiple_of(3) => BackupReport::End(TurnEnd::StoreFull("full".into())),
        2 if n.is_multiple_of(5) => {
            BackupReport::Surveyed { unlisted: vec![backup], last_sequence: n, is_ahead: n.is_multiple_of(4) }
        }
        2 => BackupReport::Index(digest(n)),
        _ => BackupReport::End(success(run, n)),
    };
    let request = match variant {
        0..2 => BackupRequest::SaveVms { vms: vec![vm_id(variant), vm_id(2)], max_pause_s: 1 },
        2 => BackupRequest::SaveAll { max_pause_s: 1 },
        3 => BackupRequest::Prune,
        4 => BackupRequest::Scan { writer: Some(WriterId(Uuid::from_u128(n.into()))) },
        _ => BackupRequest::Drill { backup },
    };
    let change = match (action, variant) {
        (16..18, _) => return crate::workflows::site_restore(variant, state),
        (18..20, _) => return crate::workflows::download(variant, state, n),
        (20.., _) => return crate::workflows::workflow(variant, state, n),
        _ if state.vault.repositories.is_empty() => new_repository(),
        (0, 0) => BackupChange::DeleteRepository { id: REPOSITORY, expected: None },
        (0, 1) => BackupChange::DeleteSchedule { name: "nightly".into(), expected: None },
        (0, 2..5) => BackupChange::Forget { repository: REPOSITORY, backup, force: variant == 2 },
        (0, _) => match runs(state, REPOSITORY).next() {
            Some((it, _)) => {
                return Command::CancelOperation(CancelOperation {
                    operation: it.id,
                    force: false,
                    damaged_input: false,
                    expected: None,
                });
            }
            None => nightly(),
        },
        (2, 0) => BackupChange::SetGrace { id: REPOSITORY, grace_s: n as u32 % 2, expected: None },
        (2, 1..3) => BackupChange::Undelete {
            repository: REPOSITORY,
            backup: state.vault.removed.keys().next().map_or(backup, |key| key.1),
        },
        (1, _) => BackupChange::BeginRun { repository: REPOSITORY, request },
        _ if state.vault.schedules.is_empty() => nightly(),
        _ => advance(state, report).unwrap_or(run_schedule(ScheduleCause::Request, n as u32)),
    };
    Command::ChangeBackups(Box::new(change))
}

/// A cluster with a schedule, and with VM 0 on node 1 and VM 1 on node 2.
struct Site {
    state: State,
    now: Timestamp,
}

impl Site {
    fn new() -> Self {
        let mut site = Self { state: crate::begin(), now: Timestamp(2_000_000) };
        for n in 0..2 {
            site.good(Command::CreateVm(create(n)));
            let place = crate::steps::Step::Place { node: u64::from(n) + 1, vms: vec![n], atomic: false };
            site.good(crate::commands::command_of(&place, &site.state, 0));
        }
        [new_repository(), nightly()].into_iter().for_each(|change| assert!(site.change(change)));
        site
    }

    fn apply(&mut self, command: Command) -> Reply {
        let proposal = Proposal { key: None, seen: self.state.revision, actor: actor(), command };
        let reply = apply(&mut self.state, &Entry::new(self.now, proposal)).reply;
        invariant::check(&self.state).unwrap();
        reply
    }

    fn good(&mut self, command: Command) {
        let reply = self.apply(command);
        assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
    }

    fn change(&mut self, change: BackupChange) -> bool {
        matches!(self.apply(Command::ChangeBackups(Box::new(change))), Reply::Done(_))
    }

    /// Does all work, in which the turns of node `failing` cannot use the store.
    fn finish(&mut self, failing: u64) {
        let end = |run: &Run, n| match run.turn.unwrap().node == NodeId(failing) {
            true => TurnEnd::StoreFailed("not mounted".into()),
            false => success(run, n),
        };
        while let Some(change) =
            advance(&self.state, |run| BackupReport::End(end(run, self.state.revision.0)))
        {
            assert!(self.change(change));
        }
    }

    fn last_run(&self) -> OperationId {
        self.state.vault.schedules.get("nightly").unwrap().last_run.unwrap()
    }

    /// Begins the next turn, and ends it successfully.
    fn do_turn(&mut self) {
        for _ in 0..2 {
            let n = self.state.revision.0;
            assert!(self.change(advance(&self.state, |run| BackupReport::End(success(run, n))).unwrap()));
        }
    }

    fn without_drills(mut self) -> Self {
        let BackupChange::PutSchedule { name, repository, settings, replace } = nightly() else {
            unreachable!()
        };
        let settings = ScheduleSettings { drill_every_s: 0, ..settings };
        assert!(self.change(BackupChange::PutSchedule { name, repository, settings, replace }));
        self
    }

    fn run_on(&mut self, day: u32) {
        assert!(self.change(run_schedule(ScheduleCause::Request, day)));
        self.finish(0);
    }

    fn days_of(&self, vm: u8) -> Vec<Option<u32>> {
        let mut backups: Vec<_> =
            self.state.vault.catalog.values().filter(|it| it.vm() == Some(vm_id(vm))).collect();
        backups.sort_by_key(|it| it.sequence);
        backups.iter().map(|it| it.content.date.map(|date| date.day)).collect()
    }

    fn alerts(&self) -> Vec<AlertKind> {
        let readings = Readings { now: self.now, ..Readings::default() };
        let found = verdicts(&self.state, &readings).into_iter();
        found
            .filter(|((_, subject), _)| *subject == Subject::Repository(REPOSITORY))
            .map(|((kind, _), _)| kind)
            .collect()
    }
}

#[test]
fn planned_time_runs_once_and_the_oldest_day_expires() {
    let mut site = Site::new();
    assert!(site.change(BackupChange::SetGrace { id: REPOSITORY, grace_s: 0, expected: None }));
    for day in 1..=3 {
        let slot = ScheduleCause::Slot(site.now.after_ms(DAY_MS));
        assert!(!site.change(run_schedule(slot, day)), "the time has not come");
        site.now = site.now.after_ms(DAY_MS + 5);
        assert!(site.change(run_schedule(slot, day)));
        site.finish(0);
        assert!(!site.change(run_schedule(slot, day)), "a new leader repeats it");
    }
    assert_eq!((site.days_of(0), site.alerts()), (vec![Some(2), Some(3)], vec![]));
    let kinds = |kind| site.state.operations.values().filter(|it| it.work.kind() == kind).count();
    assert_eq!(["backup", "backup-check", "backup-prune", "backup-drill"].map(kinds), [3, 3, 1, 3]);
    site.now = site.now.after_ms(4 * DAY_MS);
    assert_eq!(
        site.alerts(),
        [AlertKind::BackupFailed, AlertKind::BackupCheckFailed, AlertKind::DrillFailed]
    );
}

#[test]
fn run_after_a_jump_of_the_clock_expires_nothing() {
    let mut site = Site::new();
    for day in [1, 2, 400, 800] {
        if day > 2 {
            site.good(Command::SetClock(SetClock {
                leadership: Revision(4),
                by_ms: 400 * DAY_MS.cast_signed(),
            }));
        }
        assert!(site.change(run_schedule(ScheduleCause::Request, day)));
        site.finish(0);
    }
    assert_eq!(site.days_of(0), [Some(1), Some(2), None, None]);
}

#[test]
fn node_without_the_store_fails_only_its_own_vms_which_are_repeated() {
    let mut site = Site::new();
    assert!(site.change(run_schedule(ScheduleCause::Request, 1)));
    site.finish(2);
    assert_eq!(
        (site.days_of(0).len(), site.days_of(1).len(), site.alerts()),
        (1, 0, vec![AlertKind::BackupFailed])
    );
    assert_eq!(site.state.operations[&site.last_run()].state(), OperationState::Failed);
    assert!(!site.change(run_schedule(ScheduleCause::Retry, 1)));
    site.now = site.now.after_ms(15 * 60_000);
    assert!(site.change(run_schedule(ScheduleCause::Retry, 1)));
    site.finish(0);
    assert_eq!((site.days_of(0).len(), site.days_of(1).len(), site.alerts()), (1, 1, vec![]));
}

#[test]
fn node_that_was_down_has_lost_its_turn() {
    let mut site = Site::new();
    assert!(site.change(BackupChange::BeginRun { repository: REPOSITORY, request: BackupRequest::Prune }));
    let BackupChange::BeginTurn { operation, node: NodeId(1) } =
        advance(&site.state, |_| unreachable!()).unwrap()
    else {
        panic!()
    };
    assert!(site.change(BackupChange::BeginTurn { operation, node: NodeId(1) }));
    let late = advance(&site.state, |_| BackupReport::ReplaceIndexes {
        added: vec![digest(1)],
        removed: Vec::new(),
    })
    .unwrap();
    assert!(!site.change(BackupChange::BeginTurn { operation, node: NodeId(2) }), "its node is still up");
    site.good(Command::SetNodeUp(SetNodeUp { leadership: Revision(4), node: NodeId(1), up: false }));
    assert!(site.change(BackupChange::BeginTurn { operation, node: NodeId(2) }));
    assert!(!site.change(late));
}

#[test]
fn recovered_cluster_writes_only_after_a_takeover() {
    let mut site = Site::new();
    assert!(site.change(run_schedule(ScheduleCause::Request, 1)));
    begin_generation(&mut site.state, site.now, &"a backup".into(), false, &Default::default());
    assert_eq!((runs(&site.state, REPOSITORY).count(), site.alerts()), (0, vec![AlertKind::BackupFailed]));
    assert!(!site.change(run_schedule(ScheduleCause::Request, 2)));
    assert!(!site.change(BackupChange::BeginRun { repository: REPOSITORY, request: BackupRequest::Prune }));
    assert!(site.change(BackupChange::BeginRun {
        repository: REPOSITORY,
        request: BackupRequest::Scan { writer: Some(WriterId::default()) }
    }));
    site.finish(0);
    assert!(site.change(run_schedule(ScheduleCause::Request, 2)));
}

#[test]
fn backups_expire_at_a_site_that_is_off_every_night() {
    let mut site = Site::new().without_drills();
    for day in 1..=4 {
        site.good(Command::SetClock(SetClock { leadership: Revision(4), by_ms: DAY_MS.cast_signed() / 2 }));
        site.run_on(day);
    }
    assert_eq!(site.days_of(0), [Some(3), Some(4)]);
}

#[test]
fn vm_that_needs_days_gives_way_to_the_others() {
    let mut site = Site::new();
    assert!(site.change(run_schedule(ScheduleCause::Request, 1)));
    assert!(site.change(advance(&site.state, |_| unreachable!()).unwrap()));
    let (first, slot) = (site.last_run(), ScheduleCause::Slot(site.now.after_ms(1)));
    site.now = site.now.after_ms(DAY_MS / 2);
    assert!(!site.change(run_schedule(slot, 2)));
    site.now = site.now.after_ms(DAY_MS / 2);
    assert!(site.change(run_schedule(slot, 2)));
    assert_eq!(site.state.operations[&first].state(), OperationState::Failed);
    let Task::Save(save) = &site.state.operations[&site.last_run()].backup_run().unwrap().task else {
        panic!()
    };
    assert_eq!(
        Vec::from_iter(save.pending.iter().map(|item| item.vm)),
        [None, Some(vm_id(1)), Some(vm_id(0))]
    );
}

#[test]
fn backups_expire_only_after_the_check_and_not_during_a_drill() {
    let mut site = Site::new().without_drills();
    (1..=2).for_each(|day| site.run_on(day));
    assert!(site.change(run_schedule(ScheduleCause::Request, 3)));
    (0..3).for_each(|_| site.do_turn());
    assert_eq!(site.days_of(1).len(), 3);
    let oldest =
        site.state.vault.catalog.values().filter(|it| it.vm().is_some()).min_by_key(|it| it.sequence);
    let request = BackupRequest::Drill { backup: oldest.unwrap().id };
    assert!(site.change(BackupChange::BeginRun { repository: REPOSITORY, request }));
    assert_eq!(next_turns(&site.state, REPOSITORY, true).count(), 2, "a drill does not hold up other work");
    site.do_turn();
    assert_eq!((site.days_of(0).len(), site.days_of(1).len()), (3, 2));
}

#[test]
fn backup_that_passed_the_latest_drill_stays() {
    let mut site = Site::new();
    site.run_on(1);
    let (&vm, results) = site.state.vault.results.iter().next().unwrap();
    let (proved, n) = (results.proved_backup.unwrap(), u8::from(vm == vm_id(1)));
    // The clock stands still, so the drill goes to the other VM first.
    site.run_on(1);
    assert!(site.state.vault.catalog.contains_key(&(REPOSITORY, proved)));
    assert_eq!((site.days_of(n).len(), site.days_of(1 - n).len()), (2, 1));
}

#[test]
fn predecessor_in_another_project_keeps_its_backups() {
    for (project, kept) in [("default", 0), ("shop", 1)] {
        let mut site = Site::new().without_drills();
        let (gone, id) = (vm_id(9), digest(9_999));
        let content = Content {
            vm: Some(SavedVm { id: gone, name: "gone".into(), project: project.into() }),
            schedule: Some("nightly".into()),
            date: Some(Date { day: 1, month: 0 }),
            ..Content::default()
        };
        let backup = Backup { id, repository: REPOSITORY, sequence: 0, content, damage: None };
        site.state.vault.catalog.insert((REPOSITORY, id), backup);
        let predecessors = vec![vm::Predecessor { vm: gone, cluster: "c".into(), taken_at: None }];
        site.state.vms.get_mut(&vm_id(0)).unwrap().origin =
            Some(Box::new(vm::Origin { predecessors, ..Default::default() }));
        (2..=3).for_each(|day| site.run_on(day));
        assert_eq!(site.days_of(9).len(), kept, "{project}");
    }
}
