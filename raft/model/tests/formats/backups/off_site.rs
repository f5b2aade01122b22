//! The statement that a repository is off site.

use super::*;

fn create() -> Command {
    command(BackupChange::CreateRepository(NewRepository { off_site: Some(true), ..new_repository() }))
}

fn update(location: Option<Location>, off_site: Option<bool>) -> Command {
    command(BackupChange::UpdateRepository {
        id: REPOSITORY,
        location,
        key_file: None,
        limits: None,
        protection: None,
        expected: None,
        off_site,
    })
}

#[test]
fn commands_need_version_9_and_are_written_unchanged() {
    for (name, command) in [("create", create()), ("update", update(None, Some(false)))] {
        assert_eq!(command.needs_version(), 9);
        let entry = entry(command);
        let committed = committed(&format!("entry-ChangeBackups-off-site-{name}.mp"), &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn statement_is_stored_until_the_repository_moves() {
    let at = |location| {
        state_under(10, crate::samples().into_iter().take(1).chain([create(), update(Some(location), None)]))
    };
    let states = [new_repository().location, Location::Directory("/mnt/backup".into())].map(at);
    assert_eq!(states.each_ref().map(|it| it.vault.repositories[&REPOSITORY].off_site), [Some(true), None]);
    check("snapshot-backups-off-site.mp", &states[0]);
}
