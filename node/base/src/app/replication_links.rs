//! The addresses between which DRBD may connect to other nodes, as this host has prepared them, and the health of the mesh.

use std::collections::BTreeMap;
use std::net::IpAddr;

use holm_model::NodeId;
use holm_model::replication::Transport;
use parking_lot::Mutex;
use tokio::sync::watch;

/// The local and the remote address, or the reason why there are none.
pub type Ends = Result<(IpAddr, IpAddr), String>;

/// The ends for each peer, with the transport for which they are valid.
pub type Prepared = BTreeMap<NodeId, (Transport, Ends)>;

/// The state of the WireGuard mesh, while encrypted networks need it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MeshHealth {
    /// Why this host cannot set up its interface.
    pub failure: Option<String>,
    /// The text of the node's condition, if any other node is out of reach.
    pub problem: Option<String>,
}

/// The result of the latest check of the host.
#[derive(Default)]
pub struct ReplicationLinks {
    prepared: watch::Sender<Prepared>,
    health: Mutex<MeshHealth>,
}

impl ReplicationLinks {
    /// None until the host has been checked for this peer and transport.
    pub fn ends(&self, peer: NodeId, transport: Transport) -> Option<Ends> {
        let prepared = self.prepared.borrow();
        prepared.get(&peer).filter(|(valid_for, _)| *valid_for == transport).map(|(_, ends)| ends.clone())
    }

    /// Notifies of every change.
    pub fn watch(&self) -> watch::Receiver<Prepared> {
        self.prepared.subscribe()
    }

    pub fn mesh_health(&self) -> MeshHealth {
        self.health.lock().clone()
    }

    pub fn publish(&self, prepared: Prepared, health: MeshHealth) {
        *self.health.lock() = health;
        self.prepared.send_if_modified(|latest| std::mem::replace(latest, prepared) != *latest);
    }
}
