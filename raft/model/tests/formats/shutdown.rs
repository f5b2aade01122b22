//! The commands and the record of a shutdown of the cluster.

use holm_model::alert::{AlertKind, Subject};
use holm_model::command::*;
use holm_model::shutdown::{Shutdown, ShutdownPhase};
use holm_model::*;

use super::{cells, committed, entry, uuid, vm};

pub fn commands() -> Vec<Command> {
    vec![Command::ChangeShutdown(ShutdownChange::Begin { limit_s: 60, powers_off: true })]
}

#[test]
fn every_change_needs_version_7_and_is_written_unchanged() {
    let (node, leadership) = (NodeId(2), Revision(2));
    let steps = [
        ShutdownStep::Stop { vms: vec![vm()], timeout_s: 30 },
        ShutdownStep::Force { vms: vec![vm()] },
        ShutdownStep::Halt,
        ShutdownStep::Resume,
        ShutdownStep::Start { vms: vec![vm()] },
        ShutdownStep::Finish,
    ];
    let others = [
        ShutdownChange::Cancel,
        ShutdownChange::BatteryLow { node, limit_s: 60 },
        ShutdownChange::PowerReturned { node },
    ];
    let changes = steps
        .map(|step| ShutdownChange::Advance { leadership, seen: Revision(3), step })
        .into_iter()
        .chain(others);
    let raise = vec![((AlertKind::OnBattery, Subject::Node(node)), "on battery".into())];
    let alert = Command::ChangeAlerts(ChangeAlerts { leadership, raise, resolve: Vec::new() });
    for (number, command) in changes.map(Command::ChangeShutdown).chain([alert]).enumerate() {
        assert_eq!(command.needs_version(), 7, "{command:?}");
        let (name, entry) = (format!("entry-{}-shutdown-{number}.mp", command.name()), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
}

#[test]
fn each_phase_is_read_and_written_unchanged() {
    for phase in [ShutdownPhase::Stopping, ShutdownPhase::Off, ShutdownPhase::Starting, ShutdownPhase::Ended]
    {
        let shutdown = Shutdown {
            began: Revision(41),
            started_at: Timestamp(5),
            actor: "admin".into(),
            is_for_battery: true,
            on_battery: [NodeId(2)].into(),
            powers_off: true,
            deadline: Timestamp(9),
            phase,
            since: Timestamp(6),
            boots: [(NodeId(2), BootId(uuid(9)))].into(),
            stopped: [(vm(), Timestamp(7))].into(),
            starting: [vm()].into(),
            problems: vec![codes::shutdown_vm_forced(&"web")],
            revision: Revision(45),
        };
        let name = format!("snapshot-shutdown-{phase:?}.mp").to_lowercase();
        cells::check(&name, &State { shutdown: Some(shutdown.into()), ..State::default() });
    }
}
