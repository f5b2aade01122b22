//! The command and the record of upgrades, the profiles of nodes, and the releases that cells report.

use holm_model::alert::{AlertKind, Subject};
use holm_model::backup::TimeWindow;
use holm_model::cell::{AsOf, CellSummary, HostSummary};
use holm_model::command::{
    ChangeAlerts, ChangeUpgrade, ReportCell, ReportNode, UpgradeDecision, UpgradeReport, UpgradeStep,
};
use holm_model::node::{HypervisorKind, NodeReport};
use holm_model::node_profile::{NodeProfile, StorageLayout};
use holm_model::operation::Target;
use holm_model::rolling_reboot::Baseline;
use holm_model::site::Ticket;
use holm_model::upgrade::{
    NodeStage, NodeUpgrade, Upgrade, UpgradeOptions, UpgradeOrder, UpgradePhase, UpgradeStop,
};
use holm_model::workflow::{Task, Workflow};
use holm_model::{
    ClusterId, Command, Entry, ImageId, Kind, NodeId, OperationId, Revision, State, Timestamp, codes,
};

use super::{cells, committed, entry, report, uuid, vm};

fn order() -> UpgradeOrder {
    let issued = AsOf { generation: 1, revision: Revision(3) };
    UpgradeOrder {
        release: "0.9.0".into(),
        image: ImageId(uuid(5)),
        options: UpgradeOptions {
            timeout_s: 120,
            settle_s: 15,
            soak_s: 600,
            allows_downgrade: true,
            keeps_version: true,
        },
        ticket: Some(Ticket { top: ClusterId(uuid(91)), rollout: 1, issued, id: Some(uuid(8)) }),
        window: Some(TimeWindow { from_minute: 120, to_minute: 240, time_zone: "UTC".into() }),
        is_held: true,
    }
}

fn command(step: UpgradeStep) -> Command {
    Command::ChangeUpgrade(ChangeUpgrade { id: uuid(7), step })
}

pub fn commands() -> Vec<Command> {
    vec![command(UpgradeStep::Begin(Box::new(order())))]
}

fn check_entry(variant: &str, command: Command) {
    let name = format!("entry-{}-{variant}.mp", command.name());
    assert_eq!(command.needs_version(), 8, "{name}");
    let entry = entry(command);
    let committed = committed(&name, &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
}

#[test]
fn steps_are_read_and_written_unchanged() {
    use UpgradePhase::{Committing, Finishing, Returning, Soaking, Staging, Trying, Waiting};
    let node = NodeId(2);
    let decide =
        |decision| UpgradeStep::Decide { leadership: Revision(40), expected: Revision(42), decision };
    let report = |report| UpgradeStep::Report { node, report };
    for (name, step) in [
        ("cancel", UpgradeStep::Cancel),
        ("hold", UpgradeStep::Hold(true)),
        ("switch", decide(UpgradeDecision::Switch(node))),
        ("freeze", decide(UpgradeDecision::Freeze)),
        ("settle", decide(UpgradeDecision::Settle { is_healthy: true })),
        ("pass", decide(UpgradeDecision::Pass)),
        ("give-up", decide(UpgradeDecision::GiveUp(node))),
        ("fail", decide(UpgradeDecision::Fail(codes::upgrade_not_ready(&"node2")))),
        ("end", decide(UpgradeDecision::End)),
        ("staged", report(UpgradeReport::Staged)),
        ("ready", report(UpgradeReport::Ready)),
        ("committed", report(UpgradeReport::Committed)),
        ("undone", report(UpgradeReport::Undone("the daemon crashed".into()))),
    ] {
        check_entry(name, command(step));
    }
    for phase in [Staging, Waiting, Trying, Soaking, Committing, Finishing, Returning] {
        check_entry(&format!("enter-{}", phase.as_str()), command(decide(UpgradeDecision::Enter(phase))));
    }
}

#[test]
fn profiles_are_read_and_written_unchanged() {
    for (name, storage) in [
        ("profile-data-dir", StorageLayout::DataDir),
        ("profile-device", StorageLayout::Device),
        ("profile-file", StorageLayout::File(1 << 36)),
        ("profile-own-mount", StorageLayout::OwnMount),
    ] {
        let profile = NodeProfile {
            settings: [("reboot.allowed".to_owned(), "true".to_owned())].into(),
            left_out: vec!["PCI devices are not taken over.".into()],
            storage,
        };
        let reported = ReportNode {
            node: NodeId(1),
            sequence: 77,
            peer_addr: "10.0.0.1:7461".into(),
            api_addr: "10.0.0.1:7460".into(),
            report: NodeReport { profile: Some(Box::new(profile)), ..report() },
        };
        check_entry(name, Command::ReportNode(reported));
    }
}

#[test]
fn hosts_of_a_cell_are_read_and_written_unchanged() {
    let hosts = Some(HostSummary { releases: vec!["0.9.0".into()], pending_reboots: vec!["n1".into()] });
    let reported = ReportCell {
        leadership: Revision(40),
        cell: ClusterId(uuid(1)),
        up: true,
        summary: Some(CellSummary { hosts, ..Default::default() }),
        known: Revision(7),
        vms: Vec::new(),
        gone: Vec::new(),
        common: None,
    };
    check_entry("hosts", Command::ReportCell(reported));
}

#[test]
fn alert_is_read_and_written_unchanged() {
    let raise = std::iter::once(((AlertKind::UpgradeFailed, Subject::Cluster), "cause".into())).collect();
    let change = ChangeAlerts { leadership: Revision(40), raise, resolve: Vec::new() };
    check_entry("upgrade", Command::ChangeAlerts(change));
}

#[test]
fn records_are_read_and_written_unchanged() {
    use NodeStage::{Committed, Passed, Pending, Ready, Staged, Trying, Unconfirmed, Undone};
    let node = |stage| NodeUpgrade {
        stage,
        before: Some(Baseline {
            enabled: false,
            disabled_reason: Some("new fan".into()),
            hypervisor: HypervisorKind::CloudHypervisor,
            conditions: ["DiskLow".to_owned()].into(),
        }),
        guests: [(vm(), 1)].into(),
        reason: Some("the daemon crashed".into()),
    };
    let stages = [Pending, Staged, Trying, Ready, Passed, Committed, Undone, Unconfirmed];
    let began = Revision(41);
    for (name, stop) in [
        ("failed", UpgradeStop::Failed(codes::upgrade_not_ready(&"node2"))),
        ("cancelled", UpgradeStop::Cancelled("admin".into())),
    ] {
        let run = Upgrade {
            id: uuid(7),
            order: order(),
            began,
            started_at: Timestamp(5),
            actor: "admin".into(),
            phase: UpgradePhase::Returning,
            since: Timestamp(6),
            turn: Some(NodeId(2)),
            healthy_since: Some(Timestamp(7)),
            nodes: (1..).map(NodeId).zip(stages.map(node)).collect(),
            stop: Some(stop),
            is_dismissed: true,
            ended_at: Some(Timestamp(8)),
            revision: Revision(45),
        };
        let workflow = Workflow {
            id: OperationId(uuid(9)),
            task: Task::Upgrade(run.id),
            adoption: None,
            cell_adoption: None,
            project: None,
            target: Target { kind: Kind::Cluster, id: uuid(2), name: "ship".into() },
            actor: "admin".into(),
            began,
            started_at: Timestamp(5),
            vms: Vec::new(),
            notes: Vec::new(),
            end: None,
            revision: began,
        };
        let mut state = State { upgrade: Some(run.into()), ..State::default() };
        state.workflows.running.insert(began, workflow);
        cells::check(&format!("snapshot-upgrade-{name}.mp"), &state);
    }
}

#[test]
fn limited_freeze_is_read_and_written_unchanged() {
    let mut state = holm_model::State::default();
    for command in super::trouble::in_trouble() {
        let mut entry = super::entry(command);
        entry.proposal.key = None;
        holm_model::apply(&mut state, &entry);
    }
    state.freeze.as_mut().unwrap().extension_ms = Some(185_000);
    super::cells::check("snapshot-upgrade-freeze.mp", &state);
}
