//! The output for backup schedules.

use std::time::Duration;

use holm_api::backups::{BackupSchedule, Retention};
use holm_api::text::{self, Now};

use super::ago;
use crate::output::record::{Record, field};
use crate::output::table;

pub fn times(schedule: &BackupSchedule) -> String {
    format!("{} {}", schedule.at.join(", "), schedule.time_zone)
}

pub fn kept(Retention { last, daily, weekly, monthly }: Retention) -> String {
    let parts = [(last, "newest"), (daily, "daily"), (weekly, "weekly"), (monthly, "monthly")];
    parts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, kind)| format!("{count} {kind}"))
        .collect::<Vec<_>>()
        .join(", ")
}

pub fn scope(schedule: &BackupSchedule) -> String {
    match (&schedule.vms[..], &schedule.project) {
        ([], None) => "all".to_owned(),
        ([], Some(project)) => format!("all of project {project}"),
        (vms, _) => vms.join(", "),
    }
}

impl Record for BackupSchedule {
    const COLUMNS: &'static [&'static str] = &["NAME", "REPOSITORY", "AT", "VMS", "KEEP", "COMPLETED"];
    const SPARE: &'static [&'static str] = &["KEEP", "VMS"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name(),
            self.repository.clone(),
            times(self),
            scope(self),
            kept(self.keep),
            ago(now, self.completed_at.as_ref()),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let span = |seconds: u32| text::span(Duration::from_secs(seconds.into()));
        let drills = if self.drill_every_s == 0 {
            "none".to_owned()
        } else {
            format!("every {}", span(self.drill_every_s))
        };
        let mut fields = vec![
            field("Name", &self.name),
            field("Repository", &self.repository),
            field("At", times(self)),
            field("VMs", scope(self)),
            field("Keep", kept(self.keep)),
            field("Longest pause", span(self.max_pause_s)),
            field("Check reads", text::bytes(self.check_bytes)),
            field("Drills", drills),
            field("Completed", ago(now, self.completed_at.as_ref())),
            field(
                "Next run",
                self.next_run_at.as_ref().map_or_else(
                    || "none, because the repository is read-only".to_owned(),
                    ToString::to_string,
                ),
            ),
        ];
        fields.extend(self.retry_at.iter().map(|at| field("Retry", at)));
        table::fields(&fields)
    }
}
