//! The output for backups, their repositories and their schedules.

use std::time::Duration;

use holm_api::Timestamp;
use holm_api::backups::{Backup, BackupRepository, BackupSchedule, BackupStatus, Protection, Retention};
use holm_api::restore::shell_word;
use holm_api::text::{self, Now};
use serde::Serialize;

use super::{Record, field};
use crate::output::table;

const STATE: &str = "(cluster state)";

fn ago(now: Now, at: Option<&Timestamp>) -> String {
    at.map_or_else(|| "never".to_owned(), |at| format!("{} ago", now.age(at)))
}

fn or_dash(text: Option<impl ToString>) -> String {
    text.map_or_else(|| "-".to_owned(), |text| text.to_string())
}

impl Record for Backup {
    const COLUMNS: &'static [&'static str] =
        &["ID", "VM", "TAKEN", "DATA", "UPLOADED", "REPOSITORY", "SCHEDULE", "STATUS"];
    const SPARE: &'static [&'static str] = &["SCHEDULE", "UPLOADED", "DATA", "REPOSITORY"];

    fn name(&self) -> String {
        self.id.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        let status = match (&self.damage, self.left_out.is_empty()) {
            (Some(_), _) => "damaged",
            (None, _) if self.store_unreadable => "unknown",
            (None, false) => "partial",
            (None, true) => "ok",
        };
        vec![
            self.short_id().to_owned(),
            self.vm.clone().unwrap_or_else(|| STATE.to_owned()),
            format!("{}Z", self.taken_at.0.split(['.', 'Z']).next().unwrap_or_default()),
            text::bytes(self.data_bytes),
            text::bytes(self.uploaded_bytes),
            self.repository.clone(),
            or_dash(self.schedule.as_ref()),
            status.to_owned(),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let mut fields = vec![
            field("Id", &self.id),
            field("VM", self.vm.as_deref().unwrap_or(STATE)),
            field("VM id", or_dash(self.vm_id)),
            field("Project", or_dash(self.project.as_ref())),
            field("Repository", &self.repository),
            field("Schedule", self.schedule.as_deref().unwrap_or("none, so it stays until you delete it")),
            field("Taken", format!("{} ({})", self.taken_at, ago(now, Some(&self.taken_at)))),
            field("Data", text::bytes(self.data_bytes)),
            field("Read", text::bytes(self.read_bytes)),
            field("Uploaded", text::bytes(self.uploaded_bytes)),
        ];
        fields.extend(
            self.vm.as_ref().map(|_| {
                field("Frozen", super::vm_backup::frozen(self.frozen, self.freeze_problem.as_deref()))
            }),
        );
        fields.extend(self.left_out.iter().map(|part| field("Left out", part)));
        fields.extend(self.damage.iter().map(|damage| field("Damaged", damage)));
        table::fields(&fields)
    }

    fn footer(backups: &[Self]) -> Vec<String> {
        let is_marked = backups.iter().any(|backup| backup.damage.is_some() || !backup.left_out.is_empty());
        let hints = [
            (is_marked, "`holm backup show ID` explains why a backup is partial or damaged"),
            (
                backups.iter().any(|backup| backup.store_unreadable),
                "The latest check could not read a repository. `holm backup repository list` has the cause",
            ),
        ];
        hints.into_iter().filter(|(applies, _)| *applies).map(|(_, hint)| hint.to_owned()).collect()
    }
}

impl Record for BackupStatus {
    const COLUMNS: &'static [&'static str] = &["VM", "SCHEDULES", "LAST BACKUP", "LAST DRILL"];

    fn name(&self) -> String {
        self.name.clone()
    }

    fn row(&self, now: Now) -> Vec<String> {
        let schedules = if self.schedules.is_empty() { "none".to_owned() } else { self.schedules.join(", ") };
        vec![
            self.name.clone(),
            schedules,
            ago(now, self.last_backup_at.as_ref()),
            ago(now, self.last_drill_at.as_ref()),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let labels = ["VM", "Schedules", "Last backup", "Last drill"];
        table::fields(
            &labels
                .into_iter()
                .zip(self.row(now))
                .map(|(label, cell)| field(label, cell))
                .collect::<Vec<_>>(),
        )
    }

    fn footer(vms: &[Self]) -> Vec<String> {
        vms.iter().flat_map(|vm| vm.problems.clone()).collect()
    }
}

fn access(repository: &BackupRepository) -> &'static str {
    match (repository.earlier_versions, repository.read_only) {
        (true, _) => "earlier versions",
        (false, true) => "read-only",
        (false, false) => "read-write",
    }
}

pub fn bandwidth(repository: &BackupRepository) -> String {
    repository.bandwidth_bytes_per_s.map_or_else(|| "unlimited".to_owned(), text::rate)
}

/// The repository's window.
pub fn hours(repository: &BackupRepository) -> String {
    let window = repository.window.as_ref();
    window.map_or_else(
        || "any time".to_owned(),
        |it| format!("{}-{} {}", it.from, it.to, it.time_zone.as_deref().unwrap_or("UTC")),
    )
}

/// Why a thief of the credentials could destroy the backups.
pub fn protection_warning(repository: &BackupRepository) -> Option<String> {
    let cause = match repository.protection? {
        Protection::Protected => return None,
        Protection::NotVersioned => "the bucket has no versioning",
        Protection::CanDeleteVersions => "its credentials can delete versions",
    };
    Some(format!(
        "the repository is not protected against ransomware, because {cause}. The manual's page on backup repositories has the settings"
    ))
}

impl Record for BackupRepository {
    const COLUMNS: &'static [&'static str] = &["NAME", "LOCATION", "ACCESS", "BACKUPS", "SIZE", "CHECKED"];
    const SPARE: &'static [&'static str] = &["SIZE", "CHECKED"];

    fn name(&self) -> String {
        self.name.clone()
    }

    fn row(&self, now: Now) -> Vec<String> {
        let size = or_dash(self.stored_bytes.map(text::bytes));
        vec![
            self.name(),
            self.location.clone(),
            access(self).to_owned(),
            self.backups.to_string(),
            size,
            ago(now, self.checked_at.as_ref()),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let mut fields = vec![field("Name", &self.name), field("Location", &self.location)];
        fields.extend(self.endpoint.iter().map(|endpoint| field("Endpoint", endpoint)));
        fields.extend(self.region.iter().map(|region| field("Region", region)));
        let protection = match self.protection {
            Some(Protection::Protected) => "the credentials cannot delete versions",
            Some(Protection::NotVersioned) => "none, because the bucket has no versioning",
            Some(Protection::CanDeleteVersions) => "none, because the credentials can delete versions",
            None => "not tested",
        };
        fields.extend([
            field("Access", access(self)),
            field("Protection", protection),
            field("Bandwidth", bandwidth(self)),
            field("Window", hours(self)),
            field("Backups", format!("{}, of which {} damaged", self.backups, self.damaged_backups)),
            field("Size", or_dash(self.stored_bytes.map(text::bytes))),
            field("Checked", ago(now, self.checked_at.as_ref())),
            field("Pruned", ago(now, self.pruned_at.as_ref())),
        ]);
        fields.extend(self.problems.iter().map(|problem| field("Problem", problem)));
        table::fields(&fields)
    }

    fn footer(repositories: &[Self]) -> Vec<String> {
        repositories.iter().flat_map(|it| it.problems.clone()).collect()
    }
}

/// A new repository, with everything but the credentials that a restore without any node needs.
#[derive(Serialize)]
pub struct RecoverySheet {
    #[serde(flatten)]
    pub repository: BackupRepository,
    pub cluster: String,
    /// None if the user has chosen it.
    pub passphrase: Option<String>,
}

impl Record for RecoverySheet {
    const COLUMNS: &'static [&'static str] = BackupRepository::COLUMNS;

    fn name(&self) -> String {
        self.repository.name()
    }

    fn row(&self, now: Now) -> Vec<String> {
        self.repository.row(now)
    }

    fn detail(&self, _: Now) -> String {
        let BackupRepository { name, location, endpoint, region, created_at, .. } = &self.repository;
        let mut fields = vec![
            field("Cluster", &self.cluster),
            field("Repository", name),
            field("Created", created_at),
            field("Location", location),
        ];
        let mut variables = String::new();
        if let Some((endpoint, region)) = endpoint.as_ref().zip(region.as_ref()) {
            fields.extend([field("Endpoint", endpoint), field("Region", region)]);
            let (endpoint, region) = (shell_word(endpoint), shell_word(region));
            variables = format!(
                "  export AWS_ENDPOINT_URL={endpoint} AWS_REGION={region}\n  export AWS_ACCESS_KEY_ID=KEY AWS_SECRET_ACCESS_KEY=SECRET\n"
            );
        }
        let versions = if endpoint.is_some() {
            "\nIf the objects were deleted, add --earlier-versions to the first `holm` command.\n"
        } else {
            ""
        };
        fields.push(field("Passphrase", self.passphrase.as_deref().unwrap_or("the one in your file")));
        format!(
            "Holm recovery sheet\n\n{}\nPrint this sheet, and keep it away from the site. Holm cannot show the passphrase again.\n\
             After the loss of all nodes, install Holm on a new machine, and run:\n\n\
             {variables}  holm backup recover {} --to cluster.holm\n  holmd init --restore cluster.holm --name NEW_NAME --address ADDRESS --start\n  \
             holm node token create                          # for each further machine\n  \
             holm node remove OLD_NODE --confirm-node-off    # for each old node\n  holm backup restore --all\n  holm backup repository take-over {name}\n{versions}",
            table::fields(&fields),
            shell_word(location),
        )
    }
}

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

    fn name(&self) -> String {
        self.name.clone()
    }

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
