//! The output for backup repositories.

use std::time::Duration;

use holm_api::backups::{BackupRepository, Protection};
use holm_api::text::{self, Now};

use super::{ago, or_dash};
use crate::output::record::{Record, field};
use crate::output::table;

const UNPROVEN: &str = "the store did not prove that the credentials cannot delete versions";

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

pub fn grace(repository: &BackupRepository) -> String {
    match repository.grace_s {
        0 => "none".to_owned(),
        seconds => text::span(Duration::from_secs(seconds.into())),
    }
}

pub fn off_site(repository: &BackupRepository) -> &'static str {
    match repository.off_site {
        Some(true) => "yes",
        Some(false) => "no",
        None => "not stated",
    }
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
    let (verb, cause) = match repository.protection? {
        Protection::Protected => return None,
        Protection::NotVersioned => ("is not", "the bucket has no versioning"),
        Protection::CanDeleteVersions => ("may not be", UNPROVEN),
    };
    Some(format!(
        "the repository {verb} protected against ransomware, because {cause}. The manual's page on backup repositories has the settings"
    ))
}

impl Record for BackupRepository {
    const COLUMNS: &'static [&'static str] = &["NAME", "LOCATION", "ACCESS", "BACKUPS", "SIZE", "CHECKED"];
    const SPARE: &'static [&'static str] = &["SIZE", "CHECKED"];

    name_from_field!();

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
            Some(Protection::CanDeleteVersions) => UNPROVEN,
            None => "not tested",
        };
        fields.extend([
            field("Access", access(self)),
            field("Off site", off_site(self)),
            field("Protection", protection),
            field("Bandwidth", bandwidth(self)),
            field("Window", hours(self)),
            field("Backups", format!("{}, of which {} damaged", self.backups, self.damaged_backups)),
            field("Deleted", format!("{} in the grace period", self.deleted_backups)),
            field("Grace", grace(self)),
            field("Sheet", if self.sheet_confirmed { "confirmed" } else { "not confirmed" }),
            field("Size", or_dash(self.stored_bytes.map(text::bytes))),
            field("Checked", ago(now, self.checked_at.as_ref())),
            field("Pruned", ago(now, self.pruned_at.as_ref())),
        ]);
        fields.extend((self.unlisted_backups > 0).then(|| field("Unlisted", self.unlisted_backups)));
        fields.extend(self.problems.iter().map(|problem| field("Problem", problem)));
        fields.extend(self.warnings.iter().map(|warning| field("Warning", warning)));
        table::fields(&fields)
    }

    fn footer(repositories: &[Self]) -> Vec<String> {
        repositories.iter().flat_map(|it| it.problems.iter().chain(&it.warnings)).cloned().collect()
    }
}
