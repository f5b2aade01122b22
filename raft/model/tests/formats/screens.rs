//! The commands and the record of screens and CDs.

use holm_model::command::*;
use holm_model::screen::{CdResult, Drive, ScreenDevices, ScreenRecord, ScreenRun};
use holm_model::*;

use super::{cells, committed, entry, trouble, uuid, vm};

fn run(devices: ScreenDevices) -> ScreenRun {
    ScreenRun { epoch: Epoch(Revision(7)), run: 2, devices }
}

fn present() -> ScreenDevices {
    ScreenDevices::Present {
        drives: [Some(CdResult { change: Revision(8), failure: Some("no holder".into()) }), None],
    }
}

fn report(devices: ScreenDevices) -> Command {
    Command::ReportScreen(ReportScreen { vm: vm(), found: run(devices) })
}

pub fn commands() -> Vec<Command> {
    let insert =
        SetCd { vm: vm(), drive: Drive::First, image: Some(ImageId(uuid(6))), expected: Some(Revision(5)) };
    vec![Command::SetCd(insert), report(present())]
}

pub fn check(name: &str, command: Command) {
    assert_eq!(command.needs_version(), 9);
    let (file, entry) = (format!("entry-{}-{name}.mp", command.name()), entry(command));
    let committed = committed(&file, &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn commands_need_version_9_and_are_written_unchanged() {
    let guest = NewGuest { second_iso: Some(ImageId(uuid(6))), ..NewGuest::default() };
    check("off", report(ScreenDevices::Off));
    check("missing", report(ScreenDevices::Missing { reason: "no ROM".into() }));
    check("eject", Command::SetCd(SetCd { vm: vm(), drive: Drive::Second, image: None, expected: None }));
    check("screen", Command::CreateVm(CreateVm { has_screen: true, ..CreateVm::default() }));
    check("second-iso", Command::CreateVm(CreateVm { guest, ..CreateVm::default() }));
    check(
        "screen",
        Command::SetVmPolicies(SetVmPolicies { has_screen: Some(false), ..SetVmPolicies::default() }),
    );
}

#[test]
fn record_is_read_and_written_unchanged() {
    let mut state = State::default();
    for command in trouble::in_trouble() {
        let mut entry = Entry { rules: 2, ..entry(command) };
        entry.proposal.key = None;
        apply(&mut state, &entry);
    }
    let vm = state.vms.get_mut(&VmId(uuid(2))).unwrap();
    (vm.spec.has_screen, vm.second_iso) = (true, Some(ImageId(uuid(6))));
    vm.screen = Some(Box::new(ScreenRecord {
        cd_changes: [Revision(8), Revision(9)],
        reported: Some(run(present())),
    }));
    cells::check("snapshot-screen.mp", &state);
}
