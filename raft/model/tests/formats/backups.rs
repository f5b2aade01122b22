//! The commands and records of the backups that the cluster makes itself.

mod detached;
mod full_stores;
mod off_site;
mod restore_records;
mod successions;
mod version_8;

use holm_model::alert::{AlertKind, Subject};
use holm_model::backup::*;
use holm_model::cell::{BackupAge, CellSummary};
use holm_model::command::*;
use holm_model::operation::{Operation, Target, Work};
use holm_model::secret::{Digest, Secret};
use holm_model::*;

use super::cells::{check, state_under};
use super::{committed, entry, networks, uuid, vm, vm_actions, volumes};

const REPOSITORY: RepositoryId = RepositoryId(uuid::Uuid::from_u128(200));
const WRITER: Option<WriterId> = Some(WriterId(uuid::Uuid::from_u128(201)));
const OPERATION: OperationId = OperationId(uuid::Uuid::from_u128(202));
const ID: Digest = Digest([7; 32]);
const DATE: Date = Date { day: 20_800, month: 683 };

fn new_repository() -> NewRepository {
    let secret = |text: &str| Secret::new(text.into());
    let bucket = Bucket {
        path: "backups/berlin".into(),
        endpoint: "https://s3.example.org".into(),
        region: "us-east-1".into(),
        access_key: secret("key"),
        secret_key: secret("secret"),
        authorities: Some("PEM".into()),
        reads_earlier_versions: false,
    };
    let window = Some(TimeWindow { from_minute: 1320, to_minute: 360, time_zone: "UTC".into() });
    NewRepository {
        id: REPOSITORY,
        name: "offsite".into(),
        location: Location::Bucket(bucket),
        key: secret("master"),
        key_file: ID,
        writer: WRITER,
        limits: Limits { bytes_per_s: Some(1 << 20), window },
        protection: Some(Protection::Protected),
        off_site: None,
    }
}

fn put_schedule() -> BackupChange {
    let settings = ScheduleSettings {
        at_minutes: [120].into(),
        time_zone: "Europe/Berlin".into(),
        project: Some("default".into()),
        vms: [vm()].into(),
        keep: Retention { last: 1, daily: 14, weekly: 2, monthly: 6 },
        max_pause_s: 60,
        check_bytes: 1 << 20,
        drill_every_s: 86_400,
    };
    BackupChange::PutSchedule { name: "nightly".into(), repository: REPOSITORY, settings, replace: true }
}

fn backup() -> Backup {
    let content = Content {
        cluster: Some(ClusterId(uuid(203))),
        vm: Some(SavedVm { id: vm(), name: "web".into(), project: "default".into() }),
        schedule: Some("nightly".into()),
        taken_at: Timestamp(5),
        date: Some(DATE),
        data_bytes: 3,
        read_bytes: 2,
        uploaded_bytes: 1,
        chunk_bytes: [(vm().into(), 65_536)].into(),
        left_out: vec!["a shared volume".into()],
        is_frozen: false,
        freeze_problem: None,
        paused_ms: None,
        series: Vec::new(),
        volume: None,
    };
    Backup { id: ID, repository: REPOSITORY, sequence: 0, content, damage: Some("a pack is missing".into()) }
}

fn command(change: BackupChange) -> Command {
    Command::ChangeBackups(Box::new(change))
}

pub fn commands() -> Vec<Command> {
    vec![command(BackupChange::CreateRepository(new_repository()))]
}

fn changes() -> Vec<BackupChange> {
    let (expected, name, text, ids) =
        (Some(Revision(3)), || "nightly".to_owned(), || "text".to_owned(), || vec![ID]);
    let checked = Checked {
        cursor: Some(ID),
        damaged_packs: ids(),
        damaged_backups: vec![(ID, text())],
        problem: Some(text()),
        protection: Some(Protection::NotVersioned),
        stored_bytes: 9,
        summary: text(),
    };
    let ends = [
        TurnEnd::Saved { snapshot: ID, content: backup().content.into() },
        TurnEnd::Skipped(text()),
        TurnEnd::Deferred,
        TurnEnd::Yielded,
        TurnEnd::Failed(text()),
        TurnEnd::StoreFailed(text()),
        TurnEnd::Checked(checked),
        TurnEnd::Pruned { forgotten: ids(), dropped_packs: ids(), stored_bytes: 9, summary: text() },
        TurnEnd::Drilled { summary: text() },
        TurnEnd::Scanned { indexes: ids(), missing: ids(), summary: text() },
    ];
    let reports = [
        BackupReport::Index(ID),
        BackupReport::ReplaceIndexes { added: ids(), removed: ids() },
        BackupReport::Found {
            backups: vec![backup()],
            saved_vms: Some(SavedVms { sequence: 1, ids: [vm()].into_iter().collect() }),
        },
    ];
    let requests = [
        BackupRequest::SaveVms { vms: vec![vm()], max_pause_s: 60 },
        BackupRequest::SaveAll { max_pause_s: 60 },
        BackupRequest::Check { read_bytes: 1, suspect: Some(ID) },
        BackupRequest::Prune,
        BackupRequest::Drill { backup: ID },
        BackupRequest::Scan { writer: WRITER },
    ];
    let mut changes = vec![
        BackupChange::UpdateRepository {
            id: REPOSITORY,
            location: Some(Location::Directory("/mnt/backup".into())),
            key_file: Some(ID),
            limits: Some(new_repository().limits),
            protection: Some(Protection::CanDeleteVersions),
            expected,
            off_site: None,
        },
        BackupChange::DeleteRepository { id: REPOSITORY, expected },
        put_schedule(),
        BackupChange::DeleteSchedule { name: name(), expected },
        BackupChange::Forget { repository: REPOSITORY, backup: ID, force: true },
        BackupChange::BeginTurn { operation: OPERATION, node: NodeId(1) },
    ];
    let causes = [ScheduleCause::Slot(Timestamp(5)), ScheduleCause::Retry, ScheduleCause::Request];
    changes.extend(causes.map(|cause| BackupChange::RunSchedule { name: name(), cause, date: DATE }));
    changes.extend(requests.map(|request| BackupChange::BeginRun { repository: REPOSITORY, request }));
    let reports = reports.into_iter().chain(ends.map(BackupReport::End));
    changes.extend(reports.map(|report| BackupChange::ReportTurn {
        operation: OPERATION,
        sequence: 1,
        report,
    }));
    changes
}

#[test]
fn every_change_needs_version_7_and_is_written_unchanged() {
    let kinds = [AlertKind::BackupFailed, AlertKind::BackupCheckFailed, AlertKind::DrillFailed];
    let raise = kinds.map(|kind| ((kind, Subject::Repository(REPOSITORY)), "failed".into())).into();
    let backups = Some(BackupAge { oldest_at: Some(Timestamp(5)), vms_without_backup: 1 });
    let Some(Command::ReportCell(report)) = super::samples().into_iter().find(|it| it.name() == "ReportCell")
    else {
        unreachable!()
    };
    let additions = [
        Command::ChangeAlerts(ChangeAlerts { leadership: Revision(2), raise, resolve: Vec::new() }),
        Command::ReportCell(ReportCell {
            summary: Some(CellSummary { backups, ..Default::default() }),
            ..report
        }),
        command(BackupChange::ReportTurn {
            operation: OPERATION,
            sequence: 1,
            report: BackupReport::End(TurnEnd::Saved {
                snapshot: ID,
                content: Box::new(Content {
                    is_frozen: true,
                    freeze_problem: Some("no reply".into()),
                    ..backup().content
                }),
            }),
        }),
    ];
    for (number, command) in changes().into_iter().map(command).chain(additions).enumerate() {
        assert_eq!(command.needs_version(), 7);
        let (name, entry) = (format!("entry-{}-backups-{number}.mp", command.name()), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
}

#[test]
fn snapshot_with_backups_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let vms = [networks::disk_image(), vm_actions::create(), volumes::local_volume(16)];
    let mut state = state_under(8, cluster.chain(vms).chain(commands()).chain([command(put_schedule())]));
    let (id, at, text) = (*state.vms.keys().next().unwrap(), Some(Timestamp(6)), || Some("text".to_owned()));
    let vault = &mut state.vault;
    let repository = vault.repositories.get_mut(&REPOSITORY).unwrap();
    repository.indexes.insert(ID, Some(id));
    (repository.check_cursor, repository.stored_bytes, repository.checked_at, repository.pruned_at) =
        (Some(ID), Some(9), at, at);
    repository.forgotten.insert(Digest([8; 32]));
    repository.damaged_packs.insert(ID);
    repository.problems =
        Problems { backup: text(), check: text(), prune: text(), is_unreadable: true, ..Problems::default() };
    let schedule = vault.schedules.get_mut("nightly").unwrap();
    (schedule.doubts_clock, schedule.last_run, schedule.completed_at, schedule.drilled_at) =
        (true, Some(OPERATION), at, at);
    schedule.retry = Some(Retry { vms: vec![id], at: Timestamp(7), failures: 1 });
    vault.catalog.insert((REPOSITORY, ID), backup());
    let failures = [(REPOSITORY, "text".to_owned())].into();
    vault.results.insert(
        id,
        VmResults {
            failures,
            drill_attempted_at: at,
            drill_passed_at: at,
            proved_backup: Some(ID),
            drill_failure: text(),
        },
    );
    vault.drill_vms.insert(id, OPERATION);
    let save = Save {
        pending: vec![Item { vm: Some(id), deferrals: 1 }].into(),
        date: Some(DATE),
        failed: vec![id].into(),
        problem: text(),
        omissions: vec![Omission { message: codes::omitted_cells(), is_failure: true }].into(),
        ..Save::default()
    };
    let drill = Drill { backup: ID, source: id, source_name: "web".into(), vm: id };
    let tasks = [
        Task::Save(save),
        Task::Check { read_bytes: 1, suspect: Some(ID) },
        Task::Prune,
        Task::Drill(drill),
        Task::Scan { writer: WRITER },
    ];
    for (task, number) in tasks.into_iter().zip(210..) {
        let turn = (number == 210).then_some(Turn { node: NodeId(1), sequence: 1 });
        let run = Run {
            repository: REPOSITORY,
            schedule: text(),
            is_requested: true,
            is_cluster_wide: true,
            task,
            turn,
            summary: "text".into(),
        };
        let operation = Operation {
            id: OperationId(uuid(number)),
            project: "default".into(),
            target: Target { kind: Kind::Repository, id: REPOSITORY.0, name: "offsite".into() },
            work: Work::Backup(Box::new(run)),
            actor: "admin".into(),
            node: None,
            is_committing: false,
            starts_vm: false,
            start_failure: None,
            began: Revision(4),
            started_at: Timestamp(5),
            end: None,
            revision: Revision(4),
        };
        state.operations.insert(operation.id, operation);
    }
    check("snapshot-backups.mp", &state);
}

/// Snapshots in repositories hold this form.
#[test]
fn description_of_a_backup_is_read_and_written_unchanged() {
    let json = serde_json::to_vec(&backup().content).unwrap();
    let committed = committed("backup-content.json", &json);
    assert_eq!((serde_json::from_slice::<Content>(&committed).unwrap(), json), (backup().content, committed));
}
