//! Checks, prunes and scans a repository.

use holm_api::text;
use holm_model::WriterId;
use holm_model::backup::{Backup, Protection, SavedVms};
use holm_model::command::{BackupChange, BackupReport, BackupRequest, Checked, TurnEnd};
use holm_model::secret::Digest;
use holm_restic::{Folder, Id, Log, Sample, Step};
use holm_wording::Worded;

use super::turn::{Ending, IDS_MAX, Turn, digests};
use crate::ops::backups::command;
use crate::ops::backups::layout::Description;
use crate::propose::propose;

/// A prune rewrites at most this much data of partly used packs.
const REPACK_BYTES: u64 = 256 << 20;
/// Reports stay below the size limit of the log with this many backups or reasons.
const TEXTS_MAX: usize = 200;

pub async fn check(turn: &Turn, read_bytes: u64, suspect: Option<Digest>) -> Ending {
    turn.on_thread(move |turn, repository| {
        let (it, id) = (turn.repository(), |digest: Digest| Id(digest.0));
        let sample = Sample {
            cursor: it.check_cursor.map(id),
            bytes: read_bytes,
            suspect: suspect.map(id),
            key_file: id(it.key_file),
        };
        let rechecks = suspect.is_some()
            || read_bytes == 0
            || read_bytes == u64::MAX
            || turn.state().vault.in_repository(it.id).any(|backup| backup.damage.is_some());
        let checked = holm_restic::check(repository, &turn.records(), sample, rechecks, turn)?;
        // A full store cannot take the probe, and its backups report that.
        let protection = it.writer.and_then(|_| turn.connection.test_protection().ok()?);
        let has_lost_protection =
            it.expects_protection && protection.or(it.protection) != Some(Protection::Protected);
        let reason = |(at, (id, error)): (usize, (&Id, &holm_restic::Error))| {
            (Digest(id.0), if at < TEXTS_MAX { error.to_string() } else { "data is lost".to_owned() })
        };
        Ok(TurnEnd::Checked(Checked {
            cursor: checked.cursor.map(|id| Digest(id.0)),
            damaged_packs: digests(checked.damaged_files.iter().take(IDS_MAX / 2)),
            damaged_backups: checked.damaged_backups.iter().take(IDS_MAX).enumerate().map(reason).collect(),
            problem: problem(&checked, has_lost_protection, &it.name),
            protection,
            stored_bytes: checked.stored_bytes,
            summary: format!(
                "Checked the list of files, and read {} of {}",
                text::bytes(checked.read_bytes),
                text::bytes(checked.stored_bytes.max(checked.read_bytes))
            ),
        }))
    })
    .await
}

fn problem(checked: &holm_restic::Checked, has_lost_protection: bool, name: &str) -> Option<String> {
    let mut problems = Vec::new();
    if let Some(first) = checked.findings.first().or(checked.damaged_backups.values().next()) {
        let more = checked.findings.len().saturating_sub(1);
        let more = if more > 0 {
            format!(
                ", and {} affected too",
                text::count(more, "more file") + if more > 1 { " are" } else { " is" }
            )
        } else {
            String::new()
        };
        problems.push(match checked.damaged_backups.len() {
            0 => format!("{first}{more}. All backups can still be restored, and `holm backup prune` cleans up"),
            count => format!(
                "{first}{more}. {} cannot be restored. The next backup uploads the lost data again if the VM still has it. Delete the backups that stay damaged",
                text::count(count, "backup")
            ),
        });
    }
    if checked.has_lost_key {
        problems.push(format!(
            "the key file of the recovery sheet is missing or damaged, so its passphrase no longer works. Bring the file back. If you \
             have changed the passphrase, run `holm backup repository set {name} --test-passphrase`"
        ));
    }
    if has_lost_protection {
        problems.push(format!(
            "the credentials can now destroy backups permanently. Correct the bucket's versioning and policy, or accept this with \
             `holm backup repository set {name} --credentials`"
        ));
    }
    Some(problems.join(". Also, ")).filter(|text| !text.is_empty())
}

pub async fn prune(turn: &Turn) -> Ending {
    turn.on_thread(|turn, repository| {
        let records = turn.records();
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
        // While a backup is marked as damaged, every check reads the trees.
        if pruned.lacks_data
            && turn.state().vault.in_repository(turn.run.repository).all(|it| it.damage.is_none())
        {
            let request = BackupRequest::Check { read_bytes: 0, suspect: None };
            let check = command(BackupChange::BeginRun { repository: turn.run.repository, request });
            turn.block_on(propose(&turn.app.raft, check))?;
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

pub async fn scan(turn: &Turn, writer: Option<WriterId>) -> Ending {
    let scanned = turn.on_thread(move |turn, repository| {
        let (records, listed) = (turn.records(), repository.list(Folder::Snapshots)?);
        let missing = digests(records.backups.iter().filter(|id| !listed.contains_key(id)).take(IDS_MAX));
        if listed.is_empty() && !missing.is_empty() {
            return Ok(Err(TurnEnd::Failed(
                "the store has none of the listed backups. Check that it is complete".to_owned(),
            )));
        }
        let (mut found, mut saved_vms, mut unusable) = (Vec::new(), None::<SavedVms>, 0);
        for &id in listed.keys().filter(|id| !records.backups.contains(id) && !records.forgotten.contains(id))
        {
            turn.progress(Step::ReadingIndex, 0, 0)?;
            let snapshot = match repository.snapshot(id) {
                Err(error) if error.is_damage() => None,
                snapshot => Some(snapshot?),
            };
            // This cluster's own unlisted snapshots come from turns that failed.
            if snapshot
                .as_ref()
                .and_then(|it| it.holm.as_ref())
                .is_some_and(|origin| origin.writer == records.writer)
            {
                continue;
            }
            let Some((sequence, Description { content, vms, .. })) = snapshot.and_then(Description::of)
            else {
                unusable += 1;
                continue;
            };
            if content.vm.is_none() && saved_vms.as_ref().is_none_or(|newest| newest.sequence < sequence) {
                saved_vms = Some(SavedVms { sequence, ids: vms.into_iter().collect() });
            }
            found.push(Backup {
                id: Digest(id.0),
                repository: turn.run.repository,
                sequence,
                content,
                damage: None,
            });
        }
        for backups in found.chunks(TEXTS_MAX) {
            let report = BackupReport::Found { backups: backups.to_vec(), saved_vms: saved_vms.take() };
            if let Err(reason) = turn.block_on(turn.report(report))? {
                return Ok(Err(TurnEnd::Failed(reason.worded())));
            }
        }
        let mut indexes = Vec::new();
        if let Some(writer) = writer {
            repository.take_over(&writer.to_string(), &turn.cluster_name())?;
            indexes = digests(repository.list(Folder::Index)?.keys().take(IDS_MAX));
        }
        let mut summary =
            vec![format!("Found {} that the cluster did not list", text::count(found.len(), "backup"))];
        summary.extend(
            (!missing.is_empty())
                .then(|| format!("The store no longer has {}", text::count(missing.len(), "listed backup"))),
        );
        summary.extend((unusable > 0).then(|| {
            format!("Skipped {} that Holm did not write or cannot read", text::count(unusable, "snapshot"))
        }));
        summary.extend(writer.map(|_| "This cluster now writes to the repository".to_owned()));
        Ok(Ok(TurnEnd::Scanned { indexes, missing, summary: summary.join(". ") }))
    });
    scanned.await?
}
