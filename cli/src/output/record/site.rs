//! The output for site files, their plans, and the site's link.

use holm_api::site::{Action, Effect, Link, LinkInterval, SiteChange, SitePlan, SiteStatus, label};

use super::{Record, field, optional, project};
use crate::output::table;
use crate::output::text::{self, Now};

impl Record for SitePlan {
    const COLUMNS: &'static [&'static str] = &["NAME", "CHANGES"];

    name_from_field!();

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.changes.len().to_string()]
    }

    /// Empty if nothing differs.
    fn detail(&self, _: Now) -> String {
        self.changes.iter().map(|change| line(change) + "\n").collect()
    }
}

/// For example `~ VM db: memory 2G -> 4G (live)`.
pub(super) fn line(change: &SiteChange) -> String {
    let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "(default)".to_owned());
    let what = match change.setting.as_deref() {
        None => label(&change.record),
        Some("user_data") => change.subject(),
        // The plan omits the values of secrets.
        Some(_) if change.from.is_none() && change.to.is_none() => change.subject(),
        Some(_) => format!("{} {} -> {}", change.subject(), value(&change.from), value(&change.to)),
    };
    let what = crate::in_cell::verbatim(&what);
    let effect = match (change.action, change.effect) {
        (Action::Keep, _) => "kept",
        (_, Effect::DoesNotFit) => "does not fit",
        (_, Effect::Refused) => "refused",
        (Action::Rebuild, _) => "destroys data: replaces the root disk",
        (Action::Replace, _) => "destroys data: replaces the VM",
        (_, Effect::DestroysData) => "destroys data",
        (_, Effect::Restart) => "needs a restart",
        (_, Effect::Live) => "live",
    };
    let sign = match change.action {
        Action::Create => '+',
        Action::Delete => '-',
        Action::Keep => '=',
        Action::Update | Action::Rebuild | Action::Replace => '~',
    };
    let edit = if change.is_local_edit { "local edit, " } else { "" };
    let approved = if change.is_approved { ", already approved" } else { "" };
    let reason = change.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    // A value must not pose as another line, or move the cursor.
    format!("{sign} {what} ({edit}{effect}{approved}{reason})").replace(char::is_control, " ")
}

impl Record for SiteStatus {
    const COLUMNS: &'static [&'static str] = &["NAME", "STATUS", "RECORDS", "REQUESTED", "BY"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        let requested = format!("{} ago", now.age(&self.requested_at));
        vec![
            self.name(),
            self.stage.as_str().to_owned(),
            self.records.to_string(),
            requested,
            self.actor.clone(),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let mut fields = vec![
            field("Name", &self.name),
            project(&self.project),
            field("Status", self.stage.as_str()),
            field("Message", &self.message),
            field("Records", self.records),
            optional("Rollout", self.rollout),
            field("Requested", format!("{} ago, by {}", now.age(&self.requested_at), self.actor)),
            optional("Ended", self.ended_at.as_ref()),
        ];
        fields.extend(self.warnings.iter().map(|warning| field("Warning", warning)));
        table::fields(&fields)
    }
}

#[derive(Debug, serde::Serialize)]
pub struct LinkStatus {
    #[serde(flatten)]
    pub link: Link,
    #[serde(flatten)]
    pub interval: Option<LinkInterval>,
}

fn interval_text(interval: &LinkInterval) -> String {
    let in_use =
        interval.in_use_s.map_or_else(|| "not confirmed".to_owned(), |seconds| format!("{seconds}s"));
    match &interval.reason {
        Some(reason) => format!("{in_use} (set to {}s): {reason}", interval.interval_s),
        None => in_use,
    }
}

impl Record for LinkStatus {
    const COLUMNS: &'static [&'static str] = &["BANDWIDTH", "WINDOW", "INTERVAL"];

    fn name(&self) -> String {
        "link".to_owned()
    }

    fn row(&self, _: Now) -> Vec<String> {
        let window = self
            .link
            .window
            .as_ref()
            .map(|window| format!("{window} {}", self.link.time_zone.as_deref().unwrap_or("UTC")));
        vec![
            self.link.bandwidth_bytes_per_s.map_or_else(|| "unlimited".to_owned(), text::rate),
            window.unwrap_or_else(|| "any time".to_owned()),
            self.interval.as_ref().map_or_else(|| "-".to_owned(), interval_text),
        ]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&Vec::from_iter(
            ["Bandwidth", "Window", "Interval"]
                .into_iter()
                .zip(self.row(now))
                .map(|(label, cell)| field(label, cell)),
        ))
    }
}
