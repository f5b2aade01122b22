//! The wording of jobs.

use holm_model::operation::Job;

pub fn description(job: &Job, vm: &str) -> String {
    match job {
        Job::Snapshot(job) => format!("Take snapshot {} of VM {vm}", job.name),
        Job::Revert(job) => format!("Restore snapshot {} of VM {vm}", job.name),

        Job::Clone(job) => format!("Clone VM {} as {vm}", job.source_name),
        Job::Rebuild(job) => format!("Rebuild VM {vm} from image {}", job.image_name),
        Job::Image(job) => format!("Create image {} from VM {vm}", job.image_name),
        Job::RestoreTrash(_) => format!("Restore VM {vm} from the trash"),
    }
}

pub fn details(job: &Job) -> Vec<(&'static str, Option<String>)> {
    match job {
        Job::Snapshot(job) => {
            vec![("snapshot", Some(job.name.clone())), ("snapshot_id", Some(job.snapshot.to_string()))]
        }
        Job::Revert(job) => {
            let names = |volumes: &[String]| (!volumes.is_empty()).then(|| volumes.join(","));
            vec![
                ("snapshot", Some(job.name.clone())),
                ("snapshot_id", Some(job.snapshot.to_string())),
                ("skipped_volumes", names(&job.skipped_volumes)),
                ("newer_volumes", names(&job.newer_volumes)),
                ("shared_volumes", names(&job.shared_volumes)),
                ("excluded_volumes", names(&job.excluded_volumes)),
            ]
        }

        Job::Clone(job) => vec![
            ("source", Some(job.source_name.clone())),
            ("source_id", Some(job.source.to_string())),
            ("snapshot", job.snapshot.as_ref().map(|snapshot| snapshot.name.clone())),
        ],
        Job::Rebuild(job) => {
            vec![("image", Some(job.image_name.clone())), ("image_id", Some(job.image.to_string()))]
        }
        Job::RestoreTrash(job) => vec![("item", Some(job.item.to_string()))],
        Job::Image(job) => vec![
            ("image", Some(job.image_name.clone())),
            ("image_id", Some(job.image.to_string())),
            ("snapshot", job.snapshot.as_ref().map(|snapshot| snapshot.name.clone())),
        ],
    }
}

/// The words that follow the VM's name if the job succeeded, and if it did not.
pub fn outcomes(job: &Job, is_committing: bool) -> (&'static str, &'static str) {
    let undone =
        if is_committing { "has either its previous disks or the new ones" } else { "keeps its disks" };
    match job {
        Job::Snapshot { .. } => ("has a new snapshot", "has no new snapshot"),
        Job::Revert { .. } => ("has the disks of the snapshot", undone),

        Job::Clone { .. } => ("has its disks", "had no data yet, and was deleted"),
        Job::Rebuild { .. } => ("has a new root disk", undone),
        Job::RestoreTrash(job) if job.creates_vm => {
            ("is back from the trash", "was not restored, and its disks stay in the trash")
        }
        Job::RestoreTrash(_) => ("has the disks from the trash", undone),
        Job::Image(_) => ("was stored as an image", "is unchanged, and no image was created"),
    }
}
