//! Alerts: a sample of each command, and a snapshot of records with every field.

use holm_model::alert::*;
use holm_model::command::*;
use holm_model::secret::Secret;
use holm_model::*;

use super::{committed, entry, vm};

fn email() -> Channel {
    Channel::Email(Email {
        to: vec!["ops@example.com".into()],
        from: "holm@example.com".into(),
        host: "mail.example.com".into(),
        port: 587,
        tls: SmtpTls::Starttls,
        login: Some(("holm".into(), Secret::new(b"password".to_vec()))),
    })
}

fn webhook() -> Channel {
    let url = Secret::new(b"https://example.com/hook".to_vec());
    Channel::Webhook(Webhook {
        url,
        format: WebhookFormat::Slack,
        token: Some(Secret::new(b"token".to_vec())),
    })
}

pub fn commands() -> Vec<Command> {
    vec![
        Command::CreateAlertTarget(CreateAlertTarget {
            name: "ops".into(),
            channel: email().into(),
            replace: true,
        }),
        Command::DeleteAlertTarget(DeleteAlertTarget { name: "ops".into(), expected: Some(Revision(12)) }),
        Command::SetAlertPolicy(SetAlertPolicy {
            delay_s: Some(1),
            group_s: Some(2),
            disk_percent: Some(3),
            backup_max_age_s: Some(4),
        }),
        Command::ChangeAlerts(ChangeAlerts {
            leadership: Revision(40),
            raise: vec![((AlertKind::NodeDown, Subject::Node(NodeId(2))), codes::alert_node_down(&"node2"))],
            resolve: vec![((AlertKind::VmFailed, Subject::Vm(vm())), codes::alert_vm_deleted(&"web"))],
        }),
        Command::ReportQuorumLoss(ReportQuorumLoss { node: NodeId(2), since: Timestamp(5) }),
        Command::ReportDelivery(ReportDelivery {
            target: "ops".into(),
            revision: Revision(12),
            delivered: Some(Delivered { through: Revision(30), dropped: 2 }),
            problem: Some("one recipient was refused".into()),
        }),
        Command::RecordBackup(RecordBackup { vm: vm() }),
    ]
}

#[test]
fn a_webhook_is_read_and_written_unchanged() {
    let create = CreateAlertTarget { name: "chat".into(), channel: webhook().into(), replace: false };
    let entry = entry(Command::CreateAlertTarget(create));
    let committed = committed("entry-CreateAlertTarget-webhook.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), committed), (entry.clone(), entry.encode()));
}

#[test]
fn alerts_are_read_and_written_unchanged() {
    let mut state = State::default();
    let target = AlertTarget {
        name: "ops".into(),
        channel: email(),
        created_at: Timestamp(1),
        created: Revision(10),
        revision: Revision(12),
        delivered: Revision(30),
        delivered_at: Some(Timestamp(2)),
        dropped: 2,
        problem: Some(DeliveryProblem { since: Timestamp(3), message: "connection refused".into() }),
    };
    let alert = Alert {
        id: 1,
        kind: AlertKind::VmFailed,
        subject: Subject::Vm(vm()),
        name: "web".into(),
        project: Some("default".into()),
        description: "the shop".into(),
        message: codes::alert_vm_failed(&"web", &"killed"),
        since: Timestamp(4),
        resolution: None,
        revision: Revision(31),
    };
    let resolution = Some(Resolution { at: Timestamp(5), message: codes::alert_vm_stopped(&"web") });
    state.alerts.targets.insert("ops".into(), target);
    state.alerts.resolved.push_back(Alert { resolution, ..alert.clone() }.into());
    state.alerts.firing.insert((alert.kind, alert.subject), Alert { id: 2, ..alert });
    state.backups.insert(vm(), Timestamp(6));
    let bytes = snapshot::encode(&state);
    let committed = committed("snapshot-alerts.mp", &bytes);
    assert_eq!((snapshot::decode(&committed).unwrap(), committed), (state, bytes));
}

#[test]
fn problems_of_version_8_are_read_and_written_unchanged() {
    let (leadership, resolve) = (Revision(40), Vec::new());
    let raise = AlertKind::ALL
        .iter()
        .filter(|kind| kind.feature().version() == 8 && **kind <= AlertKind::TaskFailing)
        .map(|kind| ((*kind, Subject::Cluster), "cause".into()))
        .collect();
    let problems = Some(cell::CellProblems {
        failing: 1,
        warnings: 2,
        headlines: vec!["node n1 is down".into()],
        nodes_down: vec!["n1".into()],
    });
    let report = ReportCell {
        leadership,
        cell: ClusterId(super::uuid(1)),
        up: true,
        summary: Some(cell::CellSummary { problems, ..Default::default() }),
        known: Revision(7),
        vms: Vec::new(),
        gone: Vec::new(),
        common: None,
    };
    for command in
        [Command::ChangeAlerts(ChangeAlerts { leadership, raise, resolve }), Command::ReportCell(report)]
    {
        assert_eq!(command.needs_version(), 8);
        let (name, entry) = (format!("entry-{}-problems.mp", command.name()), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}
