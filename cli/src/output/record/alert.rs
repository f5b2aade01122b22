//! The output for alerts, their targets and their policy.

use std::time::Duration;

use holm_api::alert::{SmtpTls, WebhookFormat};
use holm_api::{Alert, AlertPolicy, AlertTarget, AlertTest};

use super::{Record, field, name_among_all, optional};
use crate::output::table;
use crate::output::text::{Now, count};

impl Record for Alert {
    const COLUMNS: &'static [&'static str] = &["ID", "STATE", "KIND", "SUBJECT", "AGE", "MESSAGE"];
    const SPARE: &'static [&'static str] = &["ID", "SUBJECT"];

    fn name(&self) -> String {
        self.id.map(|id| id.to_string()).unwrap_or_default()
    }

    fn row(&self, now: Now) -> Vec<String> {
        let subject =
            self.project.as_ref().map_or_else(|| self.name.clone(), |it| name_among_all(it, &self.name));
        let message = self.resolution.as_ref().unwrap_or(&self.message).clone();
        vec![self.name(), self.state.to_string(), self.kind.clone(), subject, now.age(&self.since), message]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

impl Record for AlertTarget {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "KIND", "DESTINATION", "STATUS", "UNDELIVERED", "LAST-SENT"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            self.kind.clone(),
            if self.to.is_empty() {
                self.server.clone()
            } else {
                format!("{} via {}", self.to.join(", "), self.server)
            },
            status(self).to_owned(),
            self.undelivered.to_string(),
            self.delivered_at.as_ref().map(|at| now.age(at)).unwrap_or_default(),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let ago = |at: &holm_api::Timestamp| format!("{} ago ({at})", now.age(at));
        let format = self.format.map(|format| match format {
            WebhookFormat::Json => "json",
            WebhookFormat::Slack => "slack",
        });
        let tls = self.tls.map(|tls| match tls {
            SmtpTls::Starttls => "starttls",
            SmtpTls::Implicit => "implicit",
            SmtpTls::None => "none",
        });
        table::fields(&[
            field("Name", &self.name),
            field("Kind", &self.kind),
            field("Server", &self.server),
            optional("Format", format),
            field("To", self.to.join(", ")),
            optional("From", self.from.as_ref()),
            optional("TLS", tls),
            optional("User", self.user.as_ref()),
            field("Status", status(self)),
            optional("Problem", self.problem.as_ref()),
            optional("Problem since", self.problem_since.as_ref().map(ago)),
            field("Undelivered", count(usize::try_from(self.undelivered).unwrap_or(usize::MAX), "alert")),
            optional("Last sent", self.delivered_at.as_ref().map(ago)),
            field("Created", ago(&self.created_at)),
            field("Revision", self.revision),
        ])
    }
}

fn status(target: &AlertTarget) -> &'static str {
    match (&target.problem, &target.delivered_at) {
        (Some(_), _) => "FAILING",
        (None, Some(_)) => "ok",
        (None, None) => "no alerts sent yet",
    }
}

impl Record for AlertTest {
    const COLUMNS: &'static [&'static str] = &["TARGET", "NODE", "RESULT"];

    fn name(&self) -> String {
        self.target.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![
            self.target.clone(),
            self.node.clone(),
            self.problem.clone().unwrap_or_else(|| "accepted".into()),
        ]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

impl Record for AlertPolicy {
    const COLUMNS: &'static [&'static str] = &["Delay", "Group", "Disk percent", "Backup max age"];

    fn name(&self) -> String {
        "policy".into()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        let duration = |s: u32| humantime::format_duration(Duration::from_secs(s.into())).to_string();
        let backup =
            if self.backup_max_age_s == 0 { "never".into() } else { duration(self.backup_max_age_s) };
        vec![duration(self.delay_s), duration(self.group_s), self.disk_percent.to_string(), backup]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&Vec::from_iter(
            Self::COLUMNS.iter().zip(self.row(now)).map(|(label, value)| field(label, value)),
        ))
    }
}
