//! The addresses between which DRBD may connect to other nodes, as this host has prepared them.

use std::collections::BTreeMap;
use std::net::IpAddr;

use holm_model::NodeId;
use holm_model::replication::Transport;
use tokio::sync::watch;

/// The local and the remote address, or the reason why there are none.
pub type Ends = Result<(IpAddr, IpAddr), String>;

/// The ends for each peer, with the transport for which they are valid.
pub type Prepared = BTreeMap<NodeId, (Transport, Ends)>;

/// The result of the latest check of the host.
#[derive(Default)]
pub struct ReplicationLinks(watch::Sender<Prepared>);

impl ReplicationLinks {
    /// None until the host has been checked for this peer and transport.
    pub fn ends(&self, peer: NodeId, transport: Transport) -> Option<Ends> {
        let prepared = self.0.borrow();
        prepared.get(&peer).filter(|(valid_for, _)| *valid_for == transport).map(|(_, ends)| ends.clone())
    }

    /// Notifies of every change.
    pub fn watch(&self) -> watch::Receiver<Prepared> {
        self.0.subscribe()
    }

    pub fn publish(&self, prepared: Prepared) {
        self.0.send_if_modified(|latest| std::mem::replace(latest, prepared) != *latest);
    }
}
