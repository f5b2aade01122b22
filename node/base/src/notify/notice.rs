//! Composes the messages about alerts.

use std::fmt::Write;

use holm_api::check::statement;
use holm_api::{Alert, AlertNotice, AlertState, Timestamp};
use holm_model::alert::{self as model, AlertKind, AlertTarget, Channel, Subject, WebhookFormat};
use holm_model::names::qualified_name;
use holm_model::{Message, NodeId, State, codes};
use holm_wording::{Topic, Worded};

use crate::diagnostics::problems::identify;
use crate::host::clock::timestamp;

/// Most alerts that one message describes.
pub const ALERTS_MAX: usize = 50;
/// Most alerts that a summary names.
const NAMED_MAX: usize = 2;
/// Most VMs that the alert about a failed daemon names.
const VMS_MAX: usize = 30;

/// An alert as REST and the messages show it.
pub fn shown(alert: &model::Alert) -> Alert {
    let (subject_kind, subject_id) = identify(alert.subject);
    let topic = Topic {
        kind: alert.kind,
        subject: alert.subject,
        name: &alert.name,
        project: alert.project.as_deref(),
    };
    let resolution = alert.resolution.as_ref();
    Alert {
        id: Some(alert.id),
        kind: alert.kind.as_str().to_owned(),
        state: if resolution.is_some() { AlertState::Resolved } else { AlertState::Firing },
        headline: if resolution.is_some() { topic.resolved_headline() } else { topic.headline() },
        subject_kind: subject_kind.to_owned(),
        subject_id,
        name: alert.name.clone(),
        project: alert.project.clone(),
        description: alert.description.clone(),
        message: alert.message.worded(),
        since: timestamp(alert.since),
        resolved_at: resolution.map(|resolution| timestamp(resolution.at)),
        resolution: resolution.map(|resolution| resolution.message.worded()),
        next_actions: Vec::new(),
    }
}

/// The messages with the changes that `target` has yet to receive. A program gets every alert, and people get one message.
pub fn of_changes(state: &State, sender: NodeId, target: &AlertTarget) -> Vec<AlertNotice> {
    let mut alerts = state.alerts.awaited_by(target);
    let Some(latest) = alerts.iter().map(|alert| alert.revision).max() else { return Vec::new() };
    let is_for_program = matches!(&target.channel, Channel::Webhook(it) if it.format == WebhookFormat::Json);
    match is_for_program {
        // An alert that has ended comes before a later one about the same problem, so the last state is the current one.
        true => alerts.sort_by_key(|alert| alert.id),
        false => alerts.sort_by_key(|it| {
            (matches!(it.subject, Subject::Vm(_)), it.resolution.is_some(), it.kind, it.id)
        }),
    }
    let described = if is_for_program { alerts.len() } else { alerts.len().min(ALERTS_MAX) };
    let omitted = (alerts.len() - described) as u64 + target.dropped;
    let page = |(n, alerts): (usize, &[&model::Alert])| {
        let alerts = alerts.iter().map(|alert| shown(alert)).collect();
        notice(
            state,
            sender,
            &format!("{}-{latest}-{n}", target.created),
            alerts,
            if n == 0 { omitted } else { 0 },
        )
    };
    alerts[..described].chunks(ALERTS_MAX).enumerate().map(page).collect()
}

/// The message in which `sender` reports that it has had no quorum `since` then.
pub fn of_quorum_loss(state: &State, sender: NodeId, since: holm_model::Timestamp) -> AlertNotice {
    let (kind, name) = (AlertKind::NoQuorum, node_name(state, sender));
    let headline = Topic { kind, subject: Subject::Node(sender), name: &name, project: None }.headline();
    let alert =
        about_sender(state, sender, kind.as_str(), (headline, codes::alert_no_quorum(&name).worded()), since);
    notice(state, sender, &format!("quorum-{sender}-{}", since.0), vec![alert], 0)
}

/// The message in which `sender` reports that its daemon cannot run, or that this has ended.
pub fn of_failure(
    state: &State,
    sender: NodeId,
    cause: &str,
    since: holm_model::Timestamp,
    ended_at: Option<holm_model::Timestamp>,
) -> AlertNotice {
    let name = node_name(state, sender);
    let wanted = state.vms_on(sender).filter(|vm| vm.is_on());
    let mut vms: Vec<String> = wanted.map(|vm| qualified_name(&vm.project, &vm.name)).collect();
    vms.sort();
    let affected = match vms.len() {
        0 => String::new(),
        1..=VMS_MAX => format!(" This affects the VMs {}.", vms.join(", ")),
        all => format!(" This affects the VMs {} and {} more.", vms[..VMS_MAX].join(", "), all - VMS_MAX),
    };
    let headline = format!("holmd cannot run on node {name}");
    let message =
        format!("{headline}: {cause}.{affected} Run `journalctl -u holmd` and `journalctl -k` on that host");
    let mut alert = about_sender(state, sender, "daemon-failed", (headline, message), since);
    if let Some(at) = ended_at {
        alert.state = AlertState::Resolved;
        alert.headline = format!("holmd could not run on node {name} (resolved)");
        alert.resolved_at = Some(timestamp(at));
        alert.resolution = Some(format!("holmd runs again on node {name}"));
    }
    let key = format!("daemon-{sender}-{}-{}", since.0, alert.state);
    notice(state, sender, &key, vec![alert], 0)
}

/// The message in which `sender` reports that it cannot record changes, or that this has ended.
pub fn of_stall(
    state: &State,
    sender: NodeId,
    cause: &Message,
    since: holm_model::Timestamp,
    ended_at: Option<holm_model::Timestamp>,
) -> AlertNotice {
    let (kind, name) = (AlertKind::WritesStalled, node_name(state, sender));
    let topic = Topic { kind, subject: Subject::Node(sender), name: &name, project: None };
    let message = codes::problem_writes_stalled(&name, cause).worded();
    let mut alert = about_sender(state, sender, kind.as_str(), (topic.headline(), message), since);
    if let Some(at) = ended_at {
        (alert.state, alert.headline) = (AlertState::Resolved, topic.resolved_headline());
        (alert.resolved_at, alert.resolution) =
            (Some(timestamp(at)), Some(codes::problem_ended(&name).worded()));
    }
    let key = format!("stall-{sender}-{}-{}", since.0, alert.state);
    notice(state, sender, &key, vec![alert], 0)
}

pub fn of_test(state: &State, sender: NodeId, now: holm_model::Timestamp) -> AlertNotice {
    let headline = format!("node {} sent a test", node_name(state, sender));
    let message = format!("{headline}. No action is needed");
    let alert = about_sender(state, sender, "test", (headline, message), now);
    notice(state, sender, &format!("test-{sender}-{}", now.0), vec![alert], 0)
}

fn about_sender(
    state: &State,
    sender: NodeId,
    kind: &str,
    (headline, message): (String, String),
    since: holm_model::Timestamp,
) -> Alert {
    Alert {
        id: None,
        kind: kind.to_owned(),
        state: AlertState::Firing,
        headline,
        subject_kind: "node".to_owned(),
        subject_id: sender.to_string(),
        name: node_name(state, sender),
        project: None,
        description: String::new(),
        message,
        since: timestamp(since),
        resolved_at: None,
        resolution: None,
        next_actions: Vec::new(),
    }
}

fn node_name(state: &State, node: NodeId) -> String {
    state.nodes.get(&node).map_or_else(|| node.to_string(), |node| node.name.clone())
}

fn notice(state: &State, sender: NodeId, key: &str, alerts: Vec<Alert>, omitted: u64) -> AlertNotice {
    let (id, cluster) = state.cluster.as_ref().map(|it| (it.id, it.name.clone())).unwrap_or_default();
    let summary = format!("[Holm {cluster}] {}", summary(&alerts, omitted));
    AlertNotice {
        id: format!("{id}-{key}"),
        cluster,
        node: node_name(state, sender),
        summary,
        alerts,
        omitted,
    }
}

fn summary(alerts: &[Alert], omitted: u64) -> String {
    let named =
        alerts.iter().take(NAMED_MAX).map(|alert| alert.headline.as_str()).collect::<Vec<_>>().join(", ");
    match alerts.len().saturating_sub(NAMED_MAX) as u64 + omitted {
        0 => named,
        more => format!("{named}, and {more} more"),
    }
}

/// The message as plain text, without its summary.
pub fn text(notice: &AlertNotice) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    for alert in &notice.alerts {
        let _ = match (&alert.resolution, &alert.resolved_at) {
            (Some(resolution), Some(until)) => writeln!(
                text,
                "RESOLVED: {resolution}.\n  The alert was: {}.\n  From {} to {}",
                alert.message,
                time(&alert.since),
                time(until)
            ),
            _ => {
                let message = statement(&alert.kind, &alert.headline, &alert.message);
                writeln!(text, "FIRING: {message}.\n  Since {}", time(&alert.since))
            }
        };
        if !alert.description.is_empty() {
            let _ = writeln!(text, "  Description of the VM: {}", alert.description);
        }
        text.push('\n');
    }
    if notice.omitted > 0 {
        let omitted = notice.omitted;
        let _ = writeln!(
            text,
            "{omitted} more alerts began or ended. `holm alert list --all` shows the latest.\n"
        );
    }
    text + &format!("Sent by node {} of the Holm cluster {}.\n", notice.node, notice.cluster)
}

/// `2027-01-31 02:00:00 UTC`
fn time(at: &Timestamp) -> String {
    format!("{} UTC", at.0.split('.').next().unwrap_or_default().replace('T', " "))
}

#[cfg(test)]
pub(super) mod tests {
    use holm_model::alert::{Resolution, Webhook};
    use holm_model::secret::Secret;
    use holm_model::{Revision, VmId};

    use super::*;

    /// The messages about `count` failed VMs, of which the first runs again.
    pub fn failures(count: u64, dropped: u64, format: WebhookFormat) -> Vec<AlertNotice> {
        let mut state = State::default();
        for id in 1..=count {
            let (name, at) = (format!("vm{id}"), holm_model::Timestamp(1_000));
            let mut alert = model::Alert {
                id,
                kind: AlertKind::VmFailed,
                subject: Subject::Vm(VmId(uuid::Uuid::from_u128(id.into()))),
                project: Some("shop".into()),
                description: if id == 2 { "<!channel> <img src=x> & co".into() } else { String::new() },
                message: codes::alert_vm_failed(&format!("shop/{name}"), &"killed"),
                name,
                since: at,
                resolution: None,
                revision: Revision(5),
            };
            if id == 1 {
                let message = codes::alert_vm_runs(&"vm1", &"n1");
                alert.resolution = Some(Resolution { at: at.after_ms(60_000), message });
                state.alerts.resolved.push_back(alert.into());
            } else {
                state.alerts.firing.insert((alert.kind, alert.subject), alert);
            }
        }
        state.alerts.changed = Revision(5);
        let webhook = Webhook { url: Secret::new(Vec::new()), format, token: None };
        let target = AlertTarget {
            name: "ops".into(),
            channel: Channel::Webhook(webhook),
            created_at: Default::default(),
            created: Revision(1),
            revision: Revision(1),
            delivered: Revision(0),
            delivered_at: None,
            dropped,
            problem: None,
        };
        of_changes(&state, NodeId(1), &target)
    }

    #[test]
    fn text_describes_each_alert() {
        let notice = &failures(2, 0, WebhookFormat::Json)[0];
        assert_eq!(notice.summary, "[Holm ] VM shop/vm1 had failed (resolved), VM shop/vm2 has failed");
        let expected = "RESOLVED: VM vm1 runs again, on node n1.
  The alert was: VM shop/vm1 has failed: killed. Run `holm vm show shop/vm1`.
  From 1970-01-01 00:00:01 UTC to 1970-01-01 00:01:01 UTC

FIRING: VM shop/vm2 has failed: killed. Run `holm vm show shop/vm2`.
  Since 1970-01-01 00:00:01 UTC
  Description of the VM: <!channel> <img src=x> & co

";
        assert!(text(notice).starts_with(expected), "{}", text(notice));
    }

    #[test]
    fn people_get_one_message_that_counts_the_rest() {
        let [notice] = &failures(60, 5, WebhookFormat::Slack)[..] else { panic!("there is not one message") };
        assert_eq!((notice.alerts.len(), notice.omitted), (50, 15));
        assert!(notice.summary.ends_with("VM shop/vm3 has failed, and 63 more"), "{}", notice.summary);
        assert!(text(notice).contains("\n15 more alerts began or ended."));
    }

    #[test]
    fn programs_get_every_alert() {
        let pages = failures(60, 5, WebhookFormat::Json);
        assert_eq!(
            Vec::from_iter(pages.iter().map(|page| (page.alerts.len(), page.omitted))),
            [(50, 5), (10, 0)]
        );
        assert_ne!(pages[0].id, pages[1].id);
    }
}
