//! The additions of cluster version 8.

use holm_model::backup::{Loss, SiteEnd, SiteRestore, SiteVm, SiteVmState};
use holm_model::command::{SiteRestoreChange, SiteRestoreStep};

use super::*;

#[test]
fn every_addition_needs_version_8_and_is_written_unchanged() {
    let content = Content { series: vec![vm().into()], ..backup().content };
    let reports = [
        BackupReport::Surveyed { unlisted: vec![ID], last_sequence: 4, is_ahead: true },
        BackupReport::End(TurnEnd::StoreFull("text".into())),
        BackupReport::End(TurnEnd::Saved { snapshot: ID, content: content.clone().into() }),
        BackupReport::Found { backups: vec![Backup { content, ..backup() }], saved_vms: None },
    ];
    let changes = [
        BackupChange::Undelete { repository: REPOSITORY, backup: ID },
        BackupChange::SetGrace { id: REPOSITORY, grace_s: 60, expected: Some(Revision(3)) },
        BackupChange::IssueSheet { id: REPOSITORY, key_file: ID },
    ];
    let reports =
        reports.map(|report| BackupChange::ReportTurn { operation: OPERATION, sequence: 1, report });
    let BackupChange::PutSchedule { name, repository, settings, .. } = put_schedule() else { panic!() };
    let changed = BackupChange::ChangeSchedule { name, repository, settings, expected: Revision(3) };
    for (number, command) in
        changes.into_iter().chain(reports).chain([changed]).chain(losses()).map(command).enumerate()
    {
        assert_eq!(command.needs_version(), 8);
        let (name, entry) = (format!("entry-ChangeBackups-grace-{number}.mp"), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
}

#[test]
fn snapshot_with_a_grace_period_is_read_and_written_unchanged() {
    let cluster = crate::samples().into_iter().take(1).chain([networks::disk_image(), vm_actions::create()]);
    let run = BackupChange::BeginRun {
        repository: REPOSITORY,
        request: BackupRequest::SaveAll { max_pause_s: 60 },
    };
    let mut state = state_under(9, cluster.chain(commands()).chain([put_schedule(), run].map(command)));
    let (id, vault) = (*state.vms.keys().next().unwrap(), &mut state.vault);
    let it = vault.repositories.get_mut(&REPOSITORY).unwrap();
    (it.chosen_grace_s, it.is_sheet_confirmed) = (Some(60), true);
    (it.problems.is_ahead, it.problems.needs_space) = (true, true);
    it.open_turns.insert(1, Timestamp(5));
    it.unlisted.insert(Digest([8; 32]));
    it.unchecked.insert(ID);
    vault.schedules.get_mut("nightly").unwrap().names.insert("web".into(), id);
    let removed = Removed {
        backup: backup(),
        cause: RemovalCause::Expired,
        since: Timestamp(5),
        removed_in: Revision(3),
    };
    vault.removed.insert((REPOSITORY, ID), removed);
    vault.series.insert(id.into(), Series { id: DiskId(uuid(204)), is_restored: true });
    vault.exported_at.insert(id, Timestamp(5));
    let operation = *state.operations.keys().next().unwrap();
    let Work::Backup(run) = &mut state.operations.get_mut(&operation).unwrap().work else { panic!() };
    run.task =
        Task::Save(Save { released_backups: 1, full_at: Some(holm_model::Timestamp(1)), ..Save::default() });
    check("snapshot-backups-grace.mp", &state);
}

fn site_vm() -> SiteVm {
    SiteVm {
        project: "default".into(),
        name: "web".into(),
        vm: Some(vm()),
        backup: Some((REPOSITORY, ID)),
        operation: Some(OPERATION),
        state: SiteVmState::Failed,
        messages: vec!["text".into()],
    }
}

fn losses() -> impl Iterator<Item = BackupChange> {
    let (id, expected) = (OPERATION, Some(Revision(3)));
    let advance = |step| SiteRestoreChange::Advance { id, seen: Revision(3), step };
    let changes = [
        SiteRestoreChange::Begin { repository: Some(REPOSITORY), off: true },
        advance(SiteRestoreStep::Record(vec![site_vm()])),
        advance(SiteRestoreStep::Finish),
        advance(SiteRestoreStep::Fail("text".into())),
        SiteRestoreChange::Cancel { id, expected },
    ];
    changes
        .into_iter()
        .map(BackupChange::RestoreSite)
        .chain([BackupChange::AcceptLoss { vm: vm(), expected }])
}

#[test]
fn snapshot_with_a_lost_vm_is_read_and_written_unchanged() {
    let cluster = crate::samples().into_iter().take(1).chain([networks::disk_image(), vm_actions::create()]);
    let mut state = state_under(9, cluster);
    let (id, at) = (*state.vms.keys().next().unwrap(), Timestamp(5));
    state.vault.lost.insert(
        id,
        Loss {
            revision: None,
            at,
            had_data: true,
            has_new_disk: true,
            new_series: [DiskId(uuid(204))].into(),
        },
    );
    let site = SiteRestore {
        id: OPERATION,
        actor: "admin".into(),
        repository: Some(REPOSITORY),
        off: true,
        scans: vec![OPERATION],
        vms: [("web".to_owned(), site_vm())].into_iter().collect(),
        began: Revision(2),
        started_at: at,
        end: Some((at, SiteEnd::Finished { awaiting: ["web".to_owned()].into() })),
        revision: Revision(3),
        operator: None,
    };
    state.vault.site_restores.insert(OPERATION, site);
    check("snapshot-backups-lost.mp", &state);
}
