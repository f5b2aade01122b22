//! The commands and records of a VM with an installer, an initramfs, a console password or no seed.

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

#[test]
fn vm_with_an_initramfs_or_without_a_seed_needs_version_8_and_is_written_unchanged() {
    let (plain, initramfs) = (samples::steered(GroupId(uuid(8))), Some(ImageId(uuid(6))));
    for one in [CreateVm { initramfs, ..plain.clone() }, CreateVm { has_no_seed: true, ..plain.clone() }] {
        assert_eq!(Command::CreateVm(one.clone()).needs_version(), 8);
        assert_eq!(Command::CreateVms(CreateVms { items: vec![one], atomic: false }).needs_version(), 8);
    }
    let entry = entry(Command::CreateVm(CreateVm { initramfs, has_no_seed: true, ..plain }));
    let committed = committed("entry-CreateVm-initramfs.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));

    let mut state = State::default();
    for command in trouble::in_trouble() {
        let mut entry = Entry { rules: 2, ..super::entry(command) };
        entry.proposal.key = None;
        apply(&mut state, &entry);
    }
    let spec = &mut state.vms.get_mut(&VmId(uuid(2))).unwrap().spec;
    (spec.initramfs, spec.has_no_seed) = (initramfs, true);
    cells::check("snapshot-initramfs.mp", &state);
}
