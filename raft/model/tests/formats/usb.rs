//! The commands and the records of USB devices and SMBIOS identities.

use holm_model::command::*;
use holm_model::smbios::Smbios;
use holm_model::usb::{
    Attachment, Controller, PluggedDevice, Refusal, Selector, UsbDevice, UsbReport, UsbRun,
};
use holm_model::*;

use super::{cells, committed, entry, report, trouble, uuid, vm};

fn selector() -> Selector {
    Selector {
        id: Some("04b8:0e15".into()),
        serial: Some("A1".into()),
        ports: vec!["n1=0000:00:14.0/3".into()],
    }
}

pub fn identity() -> Option<Box<Smbios>> {
    let mut identity = Smbios::default();
    for key in Smbios::KEYS {
        *identity.value_mut(key).unwrap() =
            Some(if key == "uuid" { uuid(9).to_string() } else { key.into() });
    }
    Some(Box::new(identity))
}

fn found() -> Option<Box<UsbReport>> {
    use Attachment::*;
    use Refusal::*;
    let plugged =
        [Hub, DiskInUse, NetworkAdapter, Ups, OpenInProgram, OtherVm].map(|refusal| PluggedDevice {
            port: "0000:00:14.0/3".into(),
            id: "04b8:0e15".into(),
            serial: Some("A1".into()),
            product: Some("TM-T20".into()),
            refusal: Some(refusal),
        });
    let (attached, failed) = (Attached { port: "0000:00:14.0/3".into() }, Failed { cause: "gone".into() });
    let states = [Pending, attached, Missing, Ambiguous, Refused(Hub), failed, NeedsRestart];
    let run = |(number, controller)| {
        let devices = (0..).map(|it| format!("d{it}")).zip(states.clone()).collect();
        (VmId(uuid(number)), UsbRun { epoch: Epoch(Revision(7)), run: 2, controller, devices })
    };
    let runs = [(1, Controller::Unknown), (2, Controller::Removable), (3, Controller::Held)].map(run);
    Some(Box::new(UsbReport { plugged: plugged.into(), runs: runs.into() }))
}

pub fn commands() -> Vec<Command> {
    let name = String::from("printer");
    let create =
        CreateUsbDevice { name: name.clone(), selector: selector(), is_optional: true, replaces: true };
    vec![
        Command::CreateUsbDevice(create),
        Command::DeleteUsbDevice(DeleteUsbDevice { name, expected: Some(Revision(5)) }),
    ]
}

#[test]
fn commands_need_version_10_and_are_written_unchanged() {
    let (names, set) = (|| ["printer".to_owned()].into(), SetVmPolicies::default);
    let report = ReportNode {
        node: NodeId(1),
        sequence: 77,
        peer_addr: "10.0.0.1:7461".into(),
        api_addr: "10.0.0.1:7460".into(),
        report: node::NodeReport { usb: found(), ..report() },
    };
    for (name, command) in [
        ("usb", Command::CreateVm(CreateVm { usb: names(), ..CreateVm::default() })),
        ("smbios", Command::CreateVm(CreateVm { smbios: identity(), ..CreateVm::default() })),
        ("add-usb", Command::SetVmPolicies(SetVmPolicies { vm: vm(), add_usb: names(), ..set() })),
        ("remove-usb", Command::SetVmPolicies(SetVmPolicies { vm: vm(), remove_usb: names(), ..set() })),
        ("smbios", Command::SetVmPolicies(SetVmPolicies { vm: vm(), smbios: identity(), ..set() })),
        ("usb", Command::ReportNode(report)),
    ] {
        assert_eq!(command.needs_version(), 10, "{name}");
        let (file, entry) = (format!("entry-{}-{name}.mp", command.name()), entry(command));
        let committed = committed(&file, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
    assert!(commands().iter().all(|command| command.needs_version() == 10));
}

#[test]
fn records_are_read_and_written_unchanged() {
    let mut state = State::default();
    for command in trouble::in_trouble() {
        let mut entry = Entry { rules: 2, ..entry(command) };
        entry.proposal.key = None;
        apply(&mut state, &entry);
    }
    let vm = state.vms.get_mut(&VmId(uuid(2))).unwrap();
    (vm.spec.usb, vm.spec.smbios) = (["printer".to_owned()].into(), identity());
    let device = UsbDevice {
        name: "printer".into(),
        project: vm.project.clone(),
        selector: selector(),
        is_optional: true,
        created_at: Timestamp(3),
        revision: Revision(4),
    };
    state.usb_devices.insert(device.name.clone(), device);
    cells::check("snapshot-usb.mp", &state);
}
