//! The targets of alerts, the progress of their delivery, and the policy.

use crate::apply::context::{Cx, check_expected, invalid, not_found};
use crate::command::{CreateAlertTarget, DeleteAlertTarget, ReportDelivery, SetAlertPolicy};
use crate::records::alert::{
    AlertPolicy, AlertTarget, BACKUP_AGE_S_MAX, Channel, DeliveryProblem, RECIPIENTS_MAX, TARGETS_MAX,
    TEXT_MAX, WAIT_S_MAX,
};
use crate::values::id::Revision;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Secret;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_alert_target(&mut self, c: &CreateAlertTarget) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        check_channel(&c.channel)?;
        let alerts = &mut self.state.alerts;
        let (channel, revision) = ((*c.channel).clone(), self.revision);
        let (target, what) = match alerts.targets.get(&c.name) {
            Some(old) if c.replace => {
                (AlertTarget { channel, revision, problem: None, ..old.clone() }, "replaced")
            }
            Some(_) => return Err(Reason::NameTaken { kind: Kind::AlertTarget, name: c.name.clone() }),
            None if alerts.targets.len() >= TARGETS_MAX => {
                return Err(Reason::Limit { message: codes::too_many_alert_targets(&TARGETS_MAX) });
            }
            None => {
                let target = AlertTarget {
                    name: c.name.clone(),
                    channel,
                    created_at: self.at,
                    created: revision,
                    revision,
                    delivered: Revision::default(),
                    delivered_at: None,
                    dropped: 0,
                    problem: None,
                };
                (target, "created")
            }
        };
        if !alerts.is_enabled() {
            alerts.enabled_at = self.at;
        }
        alerts.targets.insert(c.name.clone(), target);
        self.event(Kind::AlertTarget, &c.name, &c.name, what, "");
        Ok(Outcome::AlertTarget(c.name.clone()))
    }

    pub(super) fn delete_alert_target(&mut self, c: &DeleteAlertTarget) -> Result<Outcome, Reason> {
        let alerts = &mut self.state.alerts;
        let target = alerts.targets.get(&c.name).ok_or_else(|| not_found(Kind::AlertTarget, &c.name))?;
        check_expected(c.expected, target.revision)?;
        alerts.targets.remove(&c.name);
        if !alerts.is_enabled() {
            alerts.firing.clear();
        }
        self.event(Kind::AlertTarget, &c.name, &c.name, "deleted", "");
        Ok(Outcome::AlertTarget(c.name.clone()))
    }

    pub(super) fn report_delivery(&mut self, c: &ReportDelivery) -> Result<Outcome, Reason> {
        let target = self.state.alerts.targets.get(&c.target).filter(|target| target.revision == c.revision);
        let mut target = target.cloned().ok_or(Reason::StaleReport)?;
        if let Some(delivered) = c.delivered {
            if delivered.through < target.delivered || delivered.through >= self.revision {
                return Err(Reason::StaleReport);
            }
            // A repeated report must not count the dropped alerts twice.
            if delivered.through > target.delivered {
                target.dropped = target.dropped.saturating_sub(delivered.dropped);
            }
            (target.delivered, target.delivered_at) = (delivered.through, Some(self.at));
        }
        let since = target.problem.as_ref().map_or(self.at, |problem| problem.since);
        let problem = c.problem.as_deref().map(limits::clip);
        let what = if c.delivered.is_some() { "notified" } else { "failed" };
        self.event(Kind::AlertTarget, &c.target, &c.target, what, problem.clone().unwrap_or_default());
        target.problem = problem.map(|message| DeliveryProblem { since, message });
        self.state.alerts.targets.insert(c.target.clone(), target);
        Ok(Outcome::Nothing)
    }

    pub(super) fn set_alert_policy(&mut self, c: &SetAlertPolicy) -> Result<Outcome, Reason> {
        let old = self.state.alerts.policy;
        let policy = AlertPolicy {
            delay_s: c.delay_s.unwrap_or(old.delay_s),
            group_s: c.group_s.unwrap_or(old.group_s),
            disk_percent: c.disk_percent.unwrap_or(old.disk_percent),
            backup_max_age_s: c.backup_max_age_s.unwrap_or(old.backup_max_age_s),
        };
        let durations = [
            ("delay_s", policy.delay_s, WAIT_S_MAX),
            ("group_s", policy.group_s, WAIT_S_MAX),
            ("backup_max_age_s", policy.backup_max_age_s, BACKUP_AGE_S_MAX),
        ];
        if let Some((field, value_s, max_s)) = durations.into_iter().find(|(_, value, max)| value > max) {
            return Err(invalid(field, codes::duration_too_long(&value_s, &max_s)));
        }
        if !(1..=100).contains(&policy.disk_percent) {
            return Err(invalid("disk_percent", codes::out_of_range(&policy.disk_percent, &1, &100)));
        }
        self.state.alerts.policy = policy;
        self.event(Kind::Alert, "policy", "policy", "changed", "");
        Ok(Outcome::Nothing)
    }
}

/// Checks the sizes. The node that receives the request checks the syntax.
fn check_channel(channel: &Channel) -> Result<(), Reason> {
    let text = |field, text: &str| limits::text(field, text, TEXT_MAX);
    let secret = |field, secret: &Secret| text(field, &String::from_utf8_lossy(secret.reveal()));
    match channel {
        Channel::Webhook(webhook) => {
            secret("url", &webhook.url)?;
            webhook.token.iter().try_for_each(|token| secret("token", token))
        }
        Channel::Email(email) => {
            if email.to.is_empty() {
                return Err(invalid("to", codes::empty()));
            }
            if email.to.len() > RECIPIENTS_MAX {
                return Err(invalid("to", codes::too_many_entries(&email.to.len(), &RECIPIENTS_MAX)));
            }
            email.to.iter().try_for_each(|to| text("to", to))?;
            text("from", &email.from)?;
            text("server", &email.host)?;
            email
                .login
                .iter()
                .try_for_each(|(user, password)| text("user", user).and(secret("password", password)))
        }
    }
}
