//! The workload of the `disks` test. It plays the guests by writing markers into their disk files, and mixes all commands that
//! create, copy, move, replace or delete a disk.

mod advice;
pub mod backup_faults;
mod cli;
pub mod defaults;
mod execute;
pub mod files;
mod observe;
mod plan;
mod repository;
mod setup;

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use tokio::task::JoinSet;

pub use self::cli::Cli;
pub use self::observe::Observer;
pub use self::plan::{Focus, Planner};
use super::Target;
use crate::checker::disk_contents::{BASE_CONTENT, Model};
use crate::history::Recorder;
use crate::history::disks::{Call, Change, GIB, Saved, Step};

/// Sends commands. All steps of a batch share it.
pub struct Clients {
    pub targets: Vec<Target>,
    pub cli: Cli,
    /// The directory that has one directory for each backup.
    pub backups: PathBuf,
    /// Held while the repository is created, taken over, pruned, or read by restic.
    pub repository_lock: tokio::sync::Mutex<()>,
    pub recorder: Recorder<Call, Option<Saved>>,
}

impl Clients {
    /// Begins all `calls` at once, each through a random node.
    pub fn begin(self: &Arc<Self>, calls: Vec<Call>, rng: &mut StdRng) -> JoinSet<Step> {
        let mut steps = JoinSet::new();
        for (lane, call) in (0..).zip(calls) {
            let (clients, first) = (Arc::clone(self), rng.random_range(0..self.targets.len()));
            steps.spawn(async move { clients.step(lane, first, call).await });
        }
        steps
    }

    async fn step(&self, lane: u64, first: usize, call: Call) -> Step {
        let op = self.recorder.invoke(lane, &self.targets[first].node, call.clone());
        let outcome = Box::pin(execute::run(self, first, &call)).await;
        self.recorder.complete(op, outcome.clone());
        Step { op, call, outcome, completed_ns: self.recorder.journal.now_ns() }
    }
}

/// The guests of all VMs.
pub struct Guests {
    last_marker: u64,
}

impl Default for Guests {
    fn default() -> Self {
        Self { last_marker: BASE_CONTENT[0].1 }
    }
}

impl Guests {
    /// Writes a new marker to most disks of the running VMs. Some writes zero a block instead.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(
        &mut self,
        model: &Model,
        storage: &files::Storage,
        rng: &mut StdRng,
    ) -> Result<Vec<Change>> {
        let mut changes = Vec::new();
        for disk in model.world.vms.values().filter(|vm| vm.is_running()).flat_map(|vm| vm.disks()) {
            let Some(mut content) = disk.content.clone().filter(|_| rng.random_bool(0.7)) else { continue };
            // Few regions have data, because a backup compresses each of them.
            let last = disk.size_gib * GIB / files::BLOCK_BYTES - 1;
            let block = *[0, 1, 2, 17, 300, 301, 900, last].choose(rng).expect("the list is not empty");
            self.last_marker += 1;
            let marker = rng.random_bool(0.9).then_some(self.last_marker);
            files::write_block(&storage.path(&disk.file), block, marker)?;
            content.retain(|(at, _)| *at != block);
            content.extend(marker.map(|marker| (block, marker)));
            content.sort_unstable();
            changes.push(Change { file: disk.file.clone(), content: Some(content) });
        }
        Ok(changes)
    }
}
