//! How full the disks of a cell are, for its reports to the top.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use holm_model::NodeId;
use holm_model::alerts::DISK_MARGIN_PERCENT;

/// A busy cell reports many times per second.
pub const MEASURE_PERIOD: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct DiskLevels {
    pub percent: BTreeMap<NodeId, u8>,
    measured_at: Option<Instant>,
}

impl DiskLevels {
    pub fn is_due(&self) -> bool {
        self.measured_at.is_none_or(|at| at.elapsed() >= MEASURE_PERIOD)
    }

    /// A level stays if it falls only slightly or was not measured. Otherwise the top's alert would come and go.
    pub fn record(&mut self, measured: BTreeMap<NodeId, u8>) {
        for (node, percent) in measured {
            let level = self.percent.entry(node).or_default();
            if percent > *level || *level - percent >= DISK_MARGIN_PERCENT {
                *level = percent;
            }
        }
        self.measured_at = Some(Instant::now());
    }
}
