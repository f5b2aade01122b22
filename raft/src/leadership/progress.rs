//! The progress of operations. It changes all the time, so it stays out of the log. Each node keeps the progress of its own work,
//! and the leader keeps the latest report of each node.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use holm_model::operation::Progress;
use holm_model::{NodeId, OperationId};
use parking_lot::Mutex;

/// The leader drops a node's report after this long.
const REPORT_TTL_MS: u64 = 10_000;
/// An idle node sends this many empty reports, because a report can be lost or overtaken.
const EMPTY_REPORTS: u32 = 3;

/// The operations that one node is working on.
pub(crate) type Report = BTreeMap<OperationId, Progress>;

/// This node's work on one operation. The node reports its progress until the tracker is dropped.
#[derive(Debug)]
pub struct ProgressTracker(Arc<Mutex<Progress>>);

impl ProgressTracker {
    /// Changes the progress in memory, which is cheap enough for every chunk of data.
    pub fn update(&self, change: impl FnOnce(&mut Progress)) {
        change(&mut self.0.lock());
    }
}

#[derive(Debug, Default)]
struct OwnWork {
    trackers: Vec<(OperationId, Weak<Mutex<Progress>>)>,
    reports_left: u32,
}

/// The progress that this node holds.
#[derive(Debug, Default)]
pub(crate) struct ProgressBoard {
    own: Mutex<OwnWork>,
    /// Each report with the time of its arrival, on this host's clock since its boot.
    received: Mutex<BTreeMap<NodeId, (u64, Report)>>,
}

impl ProgressBoard {
    pub(crate) fn track(&self, operation: OperationId, progress: Progress) -> ProgressTracker {
        let shared = Arc::new(Mutex::new(progress));
        let mut own = self.own.lock();
        own.trackers.push((operation, Arc::downgrade(&shared)));
        own.reports_left = EMPTY_REPORTS;
        ProgressTracker(shared)
    }

    /// This node's progress. If an operation has several trackers, the latest one counts.
    pub(crate) fn own(&self) -> Report {
        let mut report = Report::new();
        self.own.lock().trackers.retain(|(operation, tracker)| {
            let Some(progress) = tracker.upgrade() else { return false };
            report.insert(*operation, *progress.lock());
            true
        });
        report
    }

    /// The report for the next heartbeat. None if this node has been idle for a while.
    pub(crate) fn next_report(&self) -> Option<Report> {
        let report = self.own();
        let mut own = self.own.lock();
        own.reports_left = if report.is_empty() { own.reports_left.checked_sub(1)? } else { EMPTY_REPORTS };
        Some(report)
    }

    pub(crate) fn receive(&self, node: NodeId, report: Report, now_ms: u64) {
        self.received.lock().insert(node, (now_ms, report));
    }

    /// The current reports of all nodes, including this node, `me`.
    pub(crate) fn all(&self, me: NodeId, now_ms: u64) -> BTreeMap<NodeId, Report> {
        let mut all = BTreeMap::from([(me, self.own())]);
        let mut received = self.received.lock();
        received.retain(|_, (at_ms, _)| now_ms.saturating_sub(*at_ms) < REPORT_TTL_MS);
        all.extend(received.iter().map(|(node, (_, report))| (*node, report.clone())));
        all
    }
}

#[cfg(test)]
mod tests {
    use holm_model::operation::Step;

    use super::*;

    const RECEIVING: Progress = Progress { step: Step::ReceivingDisk, done_bytes: 7, total_bytes: Some(9) };

    #[test]
    fn node_stops_reporting_soon_after_its_work_ends() {
        let (board, operation) = (ProgressBoard::default(), OperationId::default());
        assert_eq!(board.next_report(), None);
        let tracker = board.track(operation, RECEIVING);
        tracker.update(|progress| progress.done_bytes = 8);
        assert_eq!(board.next_report().unwrap()[&operation].done_bytes, 8);
        drop(tracker);
        assert_eq!(std::iter::from_fn(|| board.next_report()).collect::<Vec<_>>(), vec![Report::new(); 3]);
    }

    #[test]
    fn end_of_an_earlier_upload_keeps_the_later_progress() {
        let (board, operation) = (ProgressBoard::default(), OperationId::default());
        let earlier = board.track(operation, Progress::at(Step::WaitingForClient));
        let _later = board.track(operation, RECEIVING);
        assert_eq!(board.own()[&operation], RECEIVING);
        drop(earlier);
        assert_eq!(board.own()[&operation], RECEIVING);
    }

    #[test]
    fn report_of_a_silent_node_expires() {
        let board = ProgressBoard::default();
        board.receive(NodeId(2), [(OperationId::default(), RECEIVING)].into(), 1_000);
        assert!(board.all(NodeId(1), 10_999).contains_key(&NodeId(2)));
        assert!(!board.all(NodeId(1), 11_000).contains_key(&NodeId(2)));
    }
}
