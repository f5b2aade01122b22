//! The updates of hosts: a sample of each new command, and snapshots with every new field.

use holm_model::command::*;
use holm_model::host_software::{HostSoftware, PendingUpdates};
use holm_model::host_update::*;
use holm_model::rolling_reboot::{RebootOptions, RebootResult};
use holm_model::*;

use super::rolling_reboot::{OPTIONS, advance, ended, report};
use super::{cells, committed, entry, uuid, vm};

const RESTARTING: RebootOptions = RebootOptions { allows_restart: true, ..OPTIONS };

fn versions() -> Versions {
    let packages = std::collections::BTreeMap::from([("sudo".to_owned(), ("2".to_owned(), true))]);
    Versions([("debian 13 amd64".to_owned(), packages)].into_iter().collect())
}

fn order() -> UpdateOrder {
    UpdateOrder {
        id: uuid(1),
        retries_kernel: true,
        failed_kernels: vec!["6.2".into()],
        is_waiting: true,
        proved: Some(versions()),
    }
}

fn work() -> UpdateWork {
    UpdateWork {
        needs_turn: true,
        packages: Some(2),
        kernel: Some("6.2".into()),
        omissions: vec!["held".into()],
    }
}

fn software() -> HostSoftware {
    HostSoftware {
        system: "Debian".into(),
        running_kernel: "6.1".into(),
        installed_kernel: Some("6.2".into()),
        default_kernel: Some("6.1".into()),
        failed_kernels: vec!["6.2".into()],
        is_enabled: true,
        is_simulated: true,
        needs_reboot: true,
        pending: Some(PendingUpdates {
            all: 2,
            security: 1,
            security_since: Some(Timestamp(3)),
            as_of: Timestamp(4),
        }),
        unknown: Some("a".into()),
        obstacle: Some("b".into()),
        risks: vec!["c".into()],
        failure: Some("d".into()),
    }
}

#[test]
fn commands_need_version_10_and_are_written_unchanged() {
    let mut commands = vec![
        Command::BeginReboot(BeginReboot {
            nodes: vec![NodeId(1)],
            options: OPTIONS,
            update: Some(order().into()),
        }),
        Command::ResumeReboot(ResumeReboot { run: Revision(4), options: RESTARTING }),
    ];
    commands.extend([RebootDecision::Proceed, RebootDecision::Approve, RebootDecision::Restore].map(advance));
    let reports = [
        UpdateReport::Prepared { work: work(), versions: versions() },
        UpdateReport::Unavailable("a".into()),
        UpdateReport::Installed,
        UpdateReport::Booted { is_on_trial: true },
        UpdateReport::Passed,
        UpdateReport::Rejected("b".into()),
        UpdateReport::Failed("c".into()),
    ];
    commands.extend(reports.map(|it| report(RebootReport::Update { id: uuid(1), report: it.into() })));
    let (cell, issued) = (ClusterId(uuid(2)), cell::AsOf { generation: 1, revision: Revision(2) });
    let changes = [
        RolloutChange::PauseFor { cell, issued, progress: Default::default() },
        RolloutChange::Prove {
            cell,
            soak_since: Timestamp(5),
            proof: rollout::Proof::Given,
            problems: [].into(),
            versions: versions(),
        },
    ];
    commands.extend(
        changes.map(|change| Command::ChangeFleet(FleetChange::Rollout { number: 1, change }.into())),
    );
    for name in ["ReportNode", "ReportCell"] {
        let mut command =
            super::samples().into_iter().chain(cells::commands()).find(|it| it.name() == name).unwrap();
        match &mut command {
            Command::ReportNode(it) => it.report.software = Some(software().into()),
            Command::ReportCell(it) => {
                it.summary.as_mut().unwrap().software = Some([("n1".into(), Some(software()))].into())
            }
            _ => unreachable!(),
        }
        commands.push(command);
    }
    for (number, command) in commands.into_iter().enumerate() {
        assert_eq!(command.needs_version(), 10, "{command:?}");
        let (name, entry) = (format!("entry-{}-updates-{number}.mp", command.name()), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
}

#[test]
fn records_are_read_and_written_unchanged() {
    use UpdateStage::*;
    let stages = [Prepared, Installed, Booted { is_on_trial: true }, Approved, Passed, Rejected, Failed];
    let nodes = (1..)
        .map(NodeId)
        .zip(stages.map(|stage| NodeUpdate { stage, work: work(), reason: Some("why".into()) }))
        .collect();
    let mut run = ended(RebootResult::Cancelled { by: "admin".into() });
    run.update =
        Some(HostUpdate { order: order(), nodes, versions: versions(), lacks_versions: true }.into());
    let turn = run.turn.as_mut().unwrap();
    (turn.loses_quorum, turn.guests) = (true, [(vm(), true)].into());
    let mut state = snapshot::decode(&committed("snapshot-cancelled-rollout.mp", &[])).unwrap();
    state.reboot = Some(run.into());
    state.fleet.rollouts.get_mut(&1).unwrap().versions = versions();
    cells::check("snapshot-host-updates.mp", &state);
}
