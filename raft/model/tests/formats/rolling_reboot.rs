//! Rolling reboots: a sample of each command and variant, and a snapshot of a record with every field.

use holm_model::command::*;
use holm_model::node::HypervisorKind;
use holm_model::rolling_reboot::*;
use holm_model::*;

use super::{committed, entry, uuid, vm};

pub const OPTIONS: RebootOptions = RebootOptions {
    return_vms: true,
    timeout_s: 1_800,
    settle_s: 15,
    max_pause_ms: 5_000,
    allows_restart: false,
};

pub fn advance(decision: RebootDecision) -> Command {
    Command::AdvanceReboot(AdvanceReboot { leadership: Revision(40), expected: Revision(42), decision })
}

pub fn report(report: RebootReport) -> Command {
    let (boot_id, incarnation) = (BootId(uuid(9)), Incarnation(uuid(10)));
    Command::ReportReboot(ReportReboot { node: NodeId(2), boot_id, incarnation, report })
}

pub fn commands() -> Vec<Command> {
    vec![
        Command::BeginReboot(BeginReboot {
            nodes: vec![NodeId(2), NodeId(1)],
            options: OPTIONS,
            update: None,
        }),
        Command::ResumeReboot(ResumeReboot { run: Revision(41), options: OPTIONS }),
        Command::CancelReboot(CancelReboot { run: Revision(41) }),
        advance(RebootDecision::Fail(codes::reboot_not_back(&"node2"))),
        report(RebootReport::Accepted { request: Revision(43) }),
    ]
}

#[test]
fn a_failed_reboot_command_is_read_and_written_unchanged() {
    let entry = entry(report(RebootReport::Failed { reason: "access denied".into() }));
    let committed = committed("entry-ReportReboot-failed.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), committed), (entry.clone(), entry.encode()));
}

#[test]
fn an_ended_rolling_reboot_is_read_and_written_unchanged() {
    let failed = RebootResult::Failed { reason: codes::reboot_not_back(&"node2") };
    for (name, result) in [("failed", failed), ("cancelled", RebootResult::Cancelled { by: "admin".into() })]
    {
        let run = ended(result);
        let state = State { reboot: Some(run.into()), ..State::default() };
        let bytes = snapshot::encode(&state);
        let committed = committed(&format!("snapshot-reboot-{name}.mp"), &bytes);
        assert_eq!((snapshot::decode(&committed).unwrap(), committed), (state, bytes), "{name}");
    }
}

pub fn ended(result: RebootResult) -> RollingReboot {
    let turn = Turn {
        node: NodeId(2),
        step: RebootStep::Rebooting,
        since: Timestamp(7),
        step_revision: Revision(44),
        boot_id: BootId(uuid(9)),
        accepted_by: Some(Incarnation(uuid(10))),
        has_command_failed: true,
        healthy_since: Some(Timestamp(8)),
        before: Baseline {
            enabled: false,
            disabled_reason: Some("new fan".into()),
            hypervisor: HypervisorKind::CloudHypervisor,
            conditions: ["DiskLow".to_owned()].into(),
        },
        vms: [vm()].into(),
        loses_quorum: false,
        guests: [].into(),
    };
    RollingReboot {
        began: Revision(41),
        started_at: Timestamp(5),
        actor: "admin".into(),
        options: OPTIONS,
        done: vec![NodeId(3)],
        turn: Some(turn),
        pending: vec![NodeId(1)],
        end: Some(RebootEnd { at: Timestamp(9), result }),
        revision: Revision(45),
        update: None,
    }
}
