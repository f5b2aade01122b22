//! The times at which the recorded host of each node was last heard, so that a copy of the node's data can be told from
//! the same host after a reboot (FENCING.md, rule 24). Pure: the caller passes the time, in milliseconds of
//! `CLOCK_BOOTTIME`.

use std::collections::BTreeMap;

use holm_model::{BootId, NodeId, Revision, State};

/// The hosts heard in one leadership. A new leadership begins without any.
#[derive(Debug, Default)]
pub(crate) struct Hosts {
    leadership: Option<Revision>,
    nodes: BTreeMap<NodeId, HostRecord>,
}

/// The host in a node's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HostRecord {
    pub(crate) boot_id: BootId,
    /// Since when this leadership has listened to the host.
    pub(crate) since: u64,
    /// When the host last asked for its lease.
    pub(crate) heard: Option<u64>,
}

impl Hosts {
    /// Follows the nodes' records: the leader listens to a newly recorded host from now on.
    pub(crate) fn follow(&mut self, state: &State, now: u64) {
        let leadership = state.leadership.map(|leadership| leadership.revision);
        if self.leadership != leadership {
            *self = Self { leadership, nodes: BTreeMap::new() };
        }
        self.nodes.retain(|node, _| state.nodes.contains_key(node));
        for node in state.nodes.values() {
            let Some(report) = &node.report else { continue };
            let listened_to = self.nodes.get(&node.id).is_some_and(|host| host.boot_id == report.boot_id);
            if !listened_to {
                let host = HostRecord { boot_id: report.boot_id, since: now, heard: None };
                self.nodes.insert(node.id, host);
            }
        }
    }

    /// Notes that the host of `boot_id` asks for the lease of `node`.
    pub(crate) fn heard(&mut self, node: NodeId, boot_id: BootId, now: u64) {
        if let Some(host) = self.nodes.get_mut(&node).filter(|host| host.boot_id == boot_id) {
            host.heard = Some(now);
        }
    }

    /// The recorded host; `None` if no host has reported as `node` yet.
    pub(crate) fn recorded(&self, node: NodeId) -> Option<HostRecord> {
        self.nodes.get(&node).copied()
    }
}
