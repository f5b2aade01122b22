//! The transfers of migrating VMs that run in this process. The agent waits for them before it changes a VM's directory,
//! and the REST service passes the connections of other nodes to the agent.

use std::sync::Arc;

use holm_model::{Epoch, VmId};
use holm_vmm::link::Link;
use tokio::sync::{Mutex, OwnedMutexGuard, broadcast, mpsc, watch};

/// The number of connections, and of ended transfers, that can wait for the agent.
const BACKLOG: usize = 64;

/// The contents of one connection between a source and a destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Channel {
    Disks,
    /// The memory and the device state of a running guest.
    Guest,
}

impl Channel {
    /// The name in the path of the route.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Disks => "disks",
            Self::Guest => "guest",
        }
    }
}

/// A connection from the source of the reservation `epoch`.
pub struct IncomingLink {
    pub vm: VmId,
    pub epoch: Epoch,
    pub channel: Channel,
    pub link: Link,
}

/// The transfers of this process.
pub struct Transfers {
    /// The VM and the reservation of each transfer. A reservation can have several.
    running: watch::Sender<Vec<(VmId, Epoch)>>,
    ends: broadcast::Sender<VmId>,
    volume_files: Arc<Mutex<()>>,
    offers: mpsc::Sender<IncomingLink>,
    offered: Mutex<mpsc::Receiver<IncomingLink>>,
}

/// Registers a transfer until it is dropped.
#[must_use]
pub struct Registration {
    transfers: Arc<Transfers>,
    key: (VmId, Epoch),
}

impl Default for Transfers {
    fn default() -> Self {
        let (offers, offered) = mpsc::channel(BACKLOG);
        Self {
            running: watch::Sender::default(),
            ends: broadcast::Sender::new(BACKLOG),
            volume_files: Arc::default(),
            offers,
            offered: Mutex::new(offered),
        }
    }
}

impl Transfers {
    /// Registers a transfer for the reservation `epoch`. Check afterwards that the reservation still exists.
    pub fn register(self: &Arc<Self>, vm: VmId, epoch: Epoch) -> Registration {
        self.running.send_modify(|running| running.push((vm, epoch)));
        Registration { transfers: Arc::clone(self), key: (vm, epoch) }
    }

    /// Waits for the transfers of `vm` whose reservation `has_ended`.
    pub async fn until_gone(&self, vm: VmId, has_ended: impl Fn(Epoch) -> bool) {
        let mut running = self.running.subscribe();
        // The sender is a field of `self`, so the channel stays open.
        let _ = running.wait_for(|running| !running.iter().any(|(of, to)| *of == vm && has_ended(*to))).await;
    }

    /// Whether a transfer for the reservation `epoch` of `vm` is still at work.
    pub fn is_running(&self, vm: VmId, epoch: Epoch) -> bool {
        self.running.borrow().contains(&(vm, epoch))
    }

    /// Receives the VM of each transfer that ends.
    pub fn watch_ends(&self) -> broadcast::Receiver<VmId> {
        self.ends.subscribe()
    }

    /// Hold this lock from reading the state until the files of volumes are changed accordingly.
    pub async fn lock_volume_files(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.volume_files).lock_owned().await
    }

    /// Passes a connection to the agent, or closes it if too many are waiting.
    pub fn offer(&self, link: IncomingLink) {
        let _ = self.offers.try_send(link);
    }

    /// The next connection that was offered.
    pub async fn accept(&self) -> Option<IncomingLink> {
        self.offered.lock().await.recv().await
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.transfers.running.send_modify(|running| {
            if let Some(index) = running.iter().position(|key| *key == self.key) {
                running.swap_remove(index);
            }
        });
        // The agent's periodic check covers a lost message.
        let _ = self.transfers.ends.send(self.key.0);
    }
}
