//! The records of cluster version 11 about the backups of detached volumes.

use super::*;

fn saved() -> SavedVolume {
    SavedVolume {
        id: VolumeId(uuid(208)),
        name: "data".into(),
        project: "default".into(),
        size_gib: 2,
        serial: "data".into(),
        node: NodeId(1),
        series: DiskId(uuid(209)),
    }
}

#[test]
fn detached_volumes_are_written_unchanged() {
    let restore = Box::new(VolumeRestore { backup: ID, position: 1, volume: saved() });
    let content = Content { volume: Some(Box::new(saved())), ..Content::default() };
    let end =
        |end| BackupChange::ReportTurn { operation: OPERATION, sequence: 1, report: BackupReport::End(end) };
    let begin = |request| BackupChange::BeginRun { repository: REPOSITORY, request };
    for (name, change) in [
        ("restore", begin(BackupRequest::RestoreVolume(restore.clone()))),
        ("saved", end(TurnEnd::Saved { snapshot: ID, content: Box::new(content) })),
        ("restored", end(TurnEnd::VolumeRestored)),
    ] {
        let entry = Entry { rules: 12, ..entry(command(change)) };
        assert_eq!(entry.proposal.command.needs_version(), 11);
        let committed = committed(&format!("entry-ChangeBackups-volume-{name}.mp"), &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }

    let prune = command(begin(BackupRequest::Prune));
    let mut state = state_under(12, crate::samples().into_iter().take(1).chain(commands()).chain([prune]));
    state.vault.repositories.get_mut(&REPOSITORY).unwrap().problems.volumes.insert(saved().id, "text".into());
    state.networks.get_mut(&NetworkId::default()).unwrap().settings = Default::default();
    let sample = state.operations.values().next().unwrap().clone();
    let save = Save { volumes: [saved().id].into_iter().collect(), saved_volumes: 1, ..Save::default() };
    for (task, number) in [Task::Save(save), Task::RestoreVolume(restore)].into_iter().zip(210..) {
        let work = Work::Backup(Box::new(Run { task, ..sample.backup_run().unwrap().clone() }));
        let id = OperationId(uuid(number));
        state.operations.insert(id, Operation { id, work, ..sample.clone() });
    }
    check("snapshot-backups-volumes.mp", &state);
}
