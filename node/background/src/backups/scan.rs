//! Adds the backups of a store to the catalogue, and takes the repository over.

use holm_api::text;
use holm_model::WriterId;
use holm_model::backup::{Backup, SavedVms};
use holm_model::command::{BackupReport, TurnEnd};
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_node_ops::backups::description::Describer;
use holm_node_ops::backups::layout::Description;
use holm_restic::{Error, Folder, Id, Log, Repository, Step, Survey};
use holm_wording::Worded;

use super::maintenance::TEXTS_MAX;
use super::turn::{Ending, IDS_MAX, Turn, digests};

pub async fn run(turn: &Turn, writer: Option<WriterId>) -> Ending {
    turn.on_thread(move |turn, repository| scan(turn, repository, writer)).await
}

fn scan(turn: &Turn, repository: &Repository, writer: Option<WriterId>) -> Result<TurnEnd, Error> {
    let (records, trusted) = (turn.records(), turn.repository().trusted_after_theft.clone());
    if trusted.is_some() && writer.is_some() {
        return Ok(TurnEnd::Failed(
            "its key was stolen, so it stays read-only. `holm check` names the next step".to_owned(),
        ));
    }
    let survey = Survey::take(repository, &records, &|| turn.progress(Step::ReadingIndex, 0, 0))?;
    if survey.present.is_empty() && !records.backups.is_empty() && !survey.is_ahead {
        return Ok(TurnEnd::Failed(
            "the store has none of the listed backups. Check that it is complete".to_owned(),
        ));
    }
    turn.record_survey(&survey)?;
    let (unknown, untrusted): (Vec<Id>, Vec<Id>) = survey
        .present
        .keys()
        .filter(|id| !records.contains(id))
        .partition(|id| trusted.as_ref().is_none_or(|only| only.contains(&Digest(id.0))));
    let (found, mut saved_vms) = read(turn, repository, &unknown)?;
    for backups in found.chunks(TEXTS_MAX) {
        let report = BackupReport::Found { backups: backups.to_vec(), saved_vms: saved_vms.take() };
        if let Err(reason) = turn.block_on(turn.report(report))? {
            return Ok(TurnEnd::Failed(reason.worded()));
        }
    }
    let mut indexes = Vec::new();
    if let Some(writer) = writer {
        repository.take_over(&writer.to_string(), &turn.cluster_name())?;
        indexes = digests(repository.list(Folder::Index)?.keys().take(IDS_MAX));
    }
    let missing =
        survey.missing.len() + survey.unlisted.iter().filter(|id| !survey.present.contains_key(id)).count();
    let counted = |count: usize, noun| (count > 0).then(|| text::count(count, noun));
    let mut summary =
        vec![format!("Found {} that the cluster did not list", text::count(found.len(), "backup"))];
    summary.extend(
        counted(survey.pruned.len(), "listed backup").map(|it| format!("The store no longer has {it}")),
    );
    summary.extend(counted(missing, "backup").map(|it| {
        format!("The snapshot file of {it} is missing without having been pruned, so Holm keeps the data")
    }));
    summary.extend(
        counted(unknown.len() - found.len(), "snapshot")
            .map(|it| format!("Skipped {it} that Holm did not write or cannot read")),
    );
    summary.extend(
        counted(untrusted.len(), "snapshot").map(|it| format!("Skipped {it} that a thief may have written")),
    );
    summary.extend(writer.map(|_| "This cluster now writes to the repository".to_owned()));
    // A snapshot from an interrupted turn may be incomplete.
    let has_adopted = turn.repository().writer.is_some() && (!found.is_empty() || survey.is_ahead);
    if (has_adopted || missing > 0) && turn.request_check(None)? {
        summary.push("A check has begun".to_owned());
    }
    Ok(TurnEnd::Scanned {
        indexes,
        missing: digests(survey.pruned.iter().take(IDS_MAX)),
        summary: summary.join(". "),
    })
}

/// The backups among the snapshots `ids`, and the VMs in the newest cluster state.
fn read(turn: &Turn, repository: &Repository, ids: &[Id]) -> Result<(Vec<Backup>, Option<SavedVms>), Error> {
    let (mut describer, mut described) = (Describer::new(repository), Vec::new());
    for &id in ids {
        turn.progress(Step::ReadingIndex, 0, 0)?;
        match describer.describe(id) {
            Err(error) if error.is_damage() => {}
            result => described.extend(
                result?.map(|(sequence, Description { content, vms, .. })| (id, sequence, content, vms)),
            ),
        }
    }
    described.sort_by_key(|(_, _, content, _)| content.taken_at);
    let (mut found, mut saved_vms) = (Vec::<Backup>::new(), None::<SavedVms>);
    for (id, sequence, mut content, vms) in described {
        if content.volume.is_some() && !turn.state().supports(Feature::DetachedBackups) {
            continue;
        }
        // A copy of a snapshot of Holm 0.4.0 has only its time.
        let sequence = sequence.unwrap_or_else(|| {
            let known = turn.state().vault.in_repository(turn.run.repository).chain(&found);
            known
                .filter(|it| it.content.taken_at <= content.taken_at)
                .map(|it| it.sequence.saturating_add(1))
                .max()
                .unwrap_or(1)
        });
        if content.item().is_none() && saved_vms.as_ref().is_none_or(|newest| newest.sequence < sequence) {
            saved_vms = Some(SavedVms { sequence, ids: vms.into_iter().collect() });
        }
        if !turn.has_backup_series() {
            content.series.clear();
        }
        // Only the cluster that makes a backup needs this, and an older cluster cannot store it.
        content.paused_ms = None;
        found.push(Backup {
            id: Digest(id.0),
            repository: turn.run.repository,
            sequence,
            content,
            damage: None,
        });
    }
    Ok((found, saved_vms))
}
