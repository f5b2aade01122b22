//! Checks and prunes a repository.

use holm_api::text;
use holm_model::backup::Protection;
use holm_model::command::{Checked, TurnEnd};
use holm_model::secret::Digest;
use holm_restic::{Error, Id, Log, Records, Sample, Step, Survey};

use super::turn::{Ending, IDS_MAX, Turn, digests};

/// A prune rewrites at most this much data of partly used packs.
const REPACK_BYTES: u64 = 256 << 20;
/// Reports stay below the size limit of the log with this many backups or reasons.
pub const TEXTS_MAX: usize = 200;

pub async fn check(turn: &Turn, read_bytes: u64, suspect: Option<Digest>) -> Ending {
    turn.on_thread(move |turn, repository| {
        let _yielding = holm_vmm::background::yielding();
        let (it, id) = (turn.repository(), |digest: Digest| Id(digest.0));
        let sample = Sample {
            cursor: it.check_cursor.map(id),
            bytes: read_bytes,
            suspect: suspect.map(id),
            key_file: id(it.key_file),
        };
        let rechecks =
            suspect.is_some() || read_bytes == 0 || read_bytes == u64::MAX || has_damaged_backups(turn);
        let records = turn.records();
        let checked = holm_restic::check(repository, &records, sample, rechecks, turn)?;
        if it.writer.is_some() {
            turn.record_survey(&checked.survey)?;
        }
        let protection = it.writer.and_then(|_| match turn.connection.test_protection() {
            Ok(protection) => protection,
            // A full store cannot take the probe, and its backups report that.
            Err(Error::Store { cause, .. }) if cause.kind() == std::io::ErrorKind::StorageFull => None,
            Err(error) => {
                tracing::warn!(%error, "the protection of a backup repository could not be tested");
                it.protection
                    .filter(|was| *was == Protection::Protected)
                    .map(|_| Protection::CanDeleteVersions)
            }
        });
        let has_lost_protection =
            it.expects_protection && protection.or(it.protection) != Some(Protection::Protected);
        let reason = |(at, (id, error)): (usize, (&Id, &Error))| {
            (Digest(id.0), if at < TEXTS_MAX { error.to_string() } else { "data is lost".to_owned() })
        };
        let damage = match checked.survey.is_ahead {
            true => Some(turn.ahead_problem()),
            false => damage(&checked, &records),
        };
        // Before cluster version 8, any result of a scheduled check expires backups, and the damaged ones first.
        if let Some(damage) =
            damage.clone().filter(|_| !turn.has_backup_series() && turn.run.schedule.is_some())
        {
            turn.request_check(checked.damaged_files.first().map(|id| Digest(id.0)))?;
            return Ok(TurnEnd::Failed(damage));
        }
        Ok(TurnEnd::Checked(Checked {
            cursor: checked.cursor.map(|id| Digest(id.0)),
            damaged_packs: digests(checked.damaged_files.iter().take(IDS_MAX / 2)),
            damaged_backups: checked.damaged_backups.iter().take(IDS_MAX).enumerate().map(reason).collect(),
            problem: problem(damage, &checked, has_lost_protection, &it.name),
            protection,
            stored_bytes: checked.stored_bytes,
            summary: summary(&checked, &records, &it.name),
        }))
    })
    .await
}

/// While a backup is marked as damaged, every check reads the trees.
fn has_damaged_backups(turn: &Turn) -> bool {
    let (vault, id) = (&turn.state().vault, turn.run.repository);
    vault.in_repository(id).chain(vault.removed_from(id).map(|it| &it.backup)).any(|it| it.damage.is_some())
}

fn summary(checked: &holm_restic::Checked, records: &Records, name: &str) -> String {
    let (read, stored) =
        (text::bytes(checked.read_bytes), text::bytes(checked.stored_bytes.max(checked.read_bytes)));
    let mut summary = format!("Checked the list of files, and read {read} of {stored}");
    let affected = checked.damaged_backups.keys().chain(&checked.without_images);
    let others: Vec<_> = affected.filter(|id| !records.backups.contains(id)).collect();
    if let Some(first) = others.first() {
        let count = text::count(others.len(), "expired, deleted or unlisted snapshot");
        summary += &format!(". Data is lost from {count}, such as {}", first.short());
    }
    if !checked.survey.unlisted.is_empty() && !checked.survey.is_ahead {
        let count = text::count(checked.survey.unlisted.len(), "backup");
        summary += &format!(
            ". The store has {count} that the cluster does not list. Run `holm backup repository scan {name}`"
        );
    }
    summary
}

/// None if only snapshots outside the catalogue are affected. A prune keeps their files, so it could not clear the problem.
fn damage(checked: &holm_restic::Checked, records: &Records) -> Option<String> {
    let damaged: Vec<_> =
        checked.damaged_backups.iter().filter(|(id, _)| records.backups.contains(id)).collect();
    let without_images: Vec<_> =
        checked.without_images.intersection(&records.backups).map(|id| id.short()).take(10).collect();
    let affects_others = !checked.damaged_backups.is_empty() || !checked.without_images.is_empty();
    let next = match (damaged.len(), without_images.len()) {
        (0, 0) if checked.findings.is_empty() || affects_others && !checked.has_lost_index => {
            return None;
        }
        (0, 0) => "All backups can still be restored, and `holm backup prune` cleans up".to_owned(),
        (0, _) => format!(
            "All disks can still be restored, but these backups have lost an image: {}. Bring the file back, make a new \
             backup, or delete them",
            without_images.join(", ")
        ),
        (count, _) => format!(
            "{} cannot be restored. Bring the file back if you can. The next backup uploads the lost data again if the VM \
             still has it. Delete the backups that stay damaged in `holm backup list --all-projects`",
            text::count(count, "backup")
        ),
    };
    let first = checked.findings.first().or(damaged.first().map(|(_, error)| *error));
    let more = match checked.findings.len() {
        0 | 1 => String::new(),
        2 => ", and 1 more file is affected too".to_owned(),
        count => format!(", and {} more files are affected too", count - 1),
    };
    Some(format!(
        "{}{more}. {next}",
        first.map_or_else(|| "data is missing from the store".to_owned(), Error::to_string)
    ))
}

fn problem(
    damage: Option<String>,
    checked: &holm_restic::Checked,
    has_lost_protection: bool,
    name: &str,
) -> Option<String> {
    let mut problems = Vec::from_iter(damage);
    if checked.has_lost_key {
        problems.push(format!(
            "the key file of the recovery sheet is missing or damaged, so its passphrase no longer works. Bring the file back, or \
             issue a new sheet with `holm backup repository sheet {name}`. If you \
             have changed the passphrase, run `holm backup repository set {name} --test-passphrase`"
        ));
    }
    if has_lost_protection {
        problems.push(format!(
            "the store no longer proves that its credentials cannot destroy backups. Correct the bucket's versioning and policy, or accept this with \
             `holm backup repository set {name} --credentials`"
        ));
    }
    Some(problems.join(". Also, "))
        .filter(|text| !text.is_empty())
        .map(|text| text + ". No backup expires until a check has passed")
}

pub async fn prune(turn: &Turn) -> Ending {
    turn.on_thread(|turn, repository| {
        let _yielding = holm_vmm::background::yielding();
        let records = turn.records();
        let survey = Survey::take(repository, &records, &|| turn.progress(Step::ReadingIndex, 0, 0))?;
        turn.record_survey(&survey)?;
        let records = Records { unlisted: survey.unlisted, is_ahead: survey.is_ahead, ..records };
        let pruned = holm_restic::prune(repository, &records, REPACK_BYTES, turn)?;
        let mut summary = format!(
            "Removed {}, and freed {}. The repository holds {}",
            text::count(pruned.removed_snapshots, "snapshot"),
            text::bytes(pruned.freed_bytes),
            text::bytes(pruned.stored_bytes)
        );
        if pruned.foreign_snapshots > 0 {
            summary += &format!(
                ". It keeps {} that this cluster does not list",
                text::count(pruned.foreign_snapshots, "snapshot")
            );
        }
        if !records.removed.is_empty() {
            let count = text::count(records.removed.len(), "backup");
            summary +=
                &format!(". It keeps {count} for the grace period, which `holm backup list --deleted` shows");
        }
        if pruned.lacks_data && !has_damaged_backups(turn) && turn.request_check(None)? {
            summary += ". The store lacks data that a snapshot needs, so a check has begun";
        }
        Ok(TurnEnd::Pruned {
            forgotten: digests(records.forgotten.iter().take(IDS_MAX)),
            dropped_packs: digests(records.damaged.intersection(&pruned.removed_files)),
            stored_bytes: pruned.stored_bytes,
            summary,
        })
    })
    .await
}
