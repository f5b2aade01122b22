//! The faults of the `disks` test. The first faults of a run are one of each kind in quick succession. Later ones are rarer.

mod generation;
mod inject;

use std::sync::Arc;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

pub use self::inject::LostDisk;
use crate::harness::Cluster;
use crate::history::{Fault, FaultKind, Journal};
use crate::workload::disks::files::Storage;

/// Each kind of fault, with its number among the later faults of one series.
pub const KINDS: [(FaultKind, usize); 7] = [
    (FaultKind::Restart, 8),
    (FaultKind::DiskFileLost, 4),
    (FaultKind::OtherFileLost, 4),
    (FaultKind::Unmount, 2),
    (FaultKind::DiskFull, 2),
    (FaultKind::Recover, 1),
    (FaultKind::Rewind, 1),
];

/// Decides which fault comes next, and when.
pub struct Schedule {
    rng: StdRng,
    series: Vec<FaultKind>,
    is_first_series: bool,
    calm_batches: u32,
}

impl Schedule {
    pub fn new(mut rng: StdRng) -> Self {
        let mut series = KINDS.map(|(kind, _)| kind).to_vec();
        series.shuffle(&mut rng);
        Self { rng, series, is_first_series: true, calm_batches: 5 }
    }

    /// Whether each kind of fault has been scheduled.
    pub fn has_covered_all(&self) -> bool {
        !self.is_first_series
    }

    /// The fault of the next batch.
    pub fn next_fault(&mut self) -> Option<FaultKind> {
        if self.calm_batches > 0 {
            self.calm_batches -= 1;
            return None;
        }
        let kind = self.series.pop();
        if self.series.is_empty() {
            self.series = KINDS.iter().flat_map(|(kind, count)| vec![*kind; *count]).collect();
            self.series.shuffle(&mut self.rng);
            self.is_first_series = false;
        }
        self.calm_batches = if self.is_first_series { 0 } else { self.rng.random_range(5..15) };
        kind
    }
}

/// Injects and heals the faults.
pub struct Attack<'a> {
    pub cluster: &'a mut Cluster,
    pub storage: Storage,
    pub journal: Arc<Journal>,
    pub rng: StdRng,
}

impl Attack<'_> {
    /// Describes a fault that is about to begin on these nodes.
    ///
    /// # Errors
    /// If the cluster has no leader.
    pub async fn announce(&self, kind: FaultKind, nodes: &[usize]) -> anyhow::Result<Fault> {
        let names: Vec<_> = nodes.iter().map(|at| self.cluster.daemons[*at].name.as_str()).collect();
        let was_leader = nodes.contains(&self.cluster.leader().await?);
        Ok(Fault::new(kind, names.join(", "), was_leader, self.journal.now_ns()))
    }

    pub fn took_hold(&self, fault: &mut Fault) {
        fault.took_hold = true;
        self.journal.write(&serde_json::json!({"type": "fault", "fault": fault}));
    }

    pub fn healed(&self, mut fault: Fault) {
        fault.healed_ns = Some(self.journal.now_ns());
        self.journal.write(&serde_json::json!({"type": "healed", "fault": fault}));
    }

    pub fn random_node(&mut self) -> usize {
        self.rng.random_range(0..self.cluster.daemons.len())
    }

    /// The position of the node with this name, or of the node that has this file.
    pub fn node_of(&self, name: &str) -> usize {
        let node = name.split('/').next();
        self.cluster
            .daemons
            .iter()
            .position(|it| Some(it.name.as_str()) == node)
            .expect("the node is in the cluster")
    }
}
