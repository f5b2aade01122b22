//! The commands and records of a VM with an installer or a console password.

use holm_model::command::*;
use holm_model::vm::StopMode;
use holm_model::*;

use super::{cells, committed, entry, samples, trouble, uuid, vm};

pub fn commands() -> Vec<Command> {
    vec![Command::EjectIso(EjectIso { vm: vm(), stop: StopMode::Force, expected: Some(Revision(5)) })]
}

#[test]
fn vm_with_an_iso_needs_version_7_and_is_written_unchanged() {
    let iso = Some(ImageId(uuid(6)));
    let mut create = samples::steered(GroupId(uuid(8)));
    create.guest.iso = iso;
    let entry = entry(Command::CreateVm(create));
    assert_eq!(entry.proposal.command.needs_version(), 7);
    let committed = committed("entry-CreateVm-iso.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));

    let mut state = State::default();
    for command in trouble::in_trouble() {
        let mut entry = Entry { rules: 2, ..super::entry(command) };
        entry.proposal.key = None;
        apply(&mut state, &entry);
    }
    state.vms.get_mut(&VmId(uuid(2))).unwrap().iso = iso;
    cells::check("snapshot-iso.mp", &state);
}

#[test]
fn vm_with_a_password_needs_version_7_and_is_written_unchanged() {
    let mut create = samples::steered(GroupId(uuid(8)));
    let password_hash = Some("$6$salt$digest".to_owned());
    create.guest.seed = Some(guest::GuestSeed { ssh_keys: Vec::new(), user_data: None, password_hash });
    let entry = entry(Command::CreateVm(create));
    assert_eq!(entry.proposal.command.needs_version(), 7);
    let committed = committed("entry-CreateVm-password.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}
