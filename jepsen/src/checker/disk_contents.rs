//! Every disk, snapshot, backup and trash item holds the data that the commands explain, and every loss is reported.
//!
//! The model takes the state after one batch, applies the steps of the next, and compares the result with the observation. A step
//! with an unknown outcome may or may not have had its effect. The model then continues from the observation, which adds the ids
//! and files of new disks. Violations end the check, because later states cannot be predicted.

mod compare;
mod effects;
mod model;
mod reports;
mod rewind;
mod steps;
#[cfg(test)]
mod tests;

pub use self::model::{BASE_CONTENT, BASE_IMAGE, Discarded, Model};
use super::Verdict;
use crate::history::disks::Batch;

const NAME: &str = "disk-contents";

/// Checks the batches of a run, which begins with an empty cluster.
pub fn check(batches: &[Batch]) -> Verdict {
    let disks: usize = batches.iter().map(|batch| batch.observation.all_disks().count()).sum();
    let figures = format!("{disks} disks compared in {} batches", batches.len());
    let end = batches.iter().enumerate().try_fold(Model::default(), |model, (number, batch)| {
        model.advance(batch).map_err(|all| all.iter().map(|it| format!("batch {number}: {it}")).collect())
    });
    Verdict::of(NAME, end.err().unwrap_or_default(), figures)
}
