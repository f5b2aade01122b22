//! Notices changes that this daemon did not make, by one connection to each running shim: each line and the end of the
//! connection send the VM's id to the channel of the trait's `changes`.

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

use holm_model::VmId;
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::shim::client::Connection;
use crate::shim::protocol::Op;

/// The VMs whose shims are watched.
pub struct Watches {
    watched: Arc<Mutex<HashSet<VmId>>>,
    changes: mpsc::UnboundedSender<VmId>,
}

impl Watches {
    /// Sends the ids of changed VMs to `changes`.
    pub fn new(changes: mpsc::UnboundedSender<VmId>) -> Self {
        Self { watched: Arc::default(), changes }
    }

    /// Watches the shim behind `socket`, unless it is watched already. A shim that cannot be reached is not reported:
    /// the next observation tries again.
    pub fn begin(&self, vm: VmId, socket: &Path) {
        self.watch(vm, socket, false);
    }

    /// As [`begin`](Self::begin), for a shim that answered a moment ago: if it cannot be reached now, that is reported.
    pub fn go_on(&self, vm: VmId, socket: &Path) {
        self.watch(vm, socket, true);
    }

    fn watch(&self, vm: VmId, socket: &Path, answered: bool) {
        if !self.watched.lock().insert(vm) {
            return;
        }
        let (watched, changes, socket) = (self.watched.clone(), self.changes.clone(), socket.to_owned());
        crate::task::spawn(async move {
            let opened = Connection::open(&socket, Op::Watch).await;
            let Ok(mut connection) = opened else {
                watched.lock().remove(&vm);
                if answered {
                    let _ = changes.send(vm);
                }
                return;
            };
            // The first line says how the VM is now, which the caller knows already.
            let mut first = true;
            while let Ok(Some(_)) = connection.next().await {
                if !std::mem::take(&mut first) {
                    let _ = changes.send(vm);
                }
            }
            watched.lock().remove(&vm);
            let _ = changes.send(vm);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A VM whose shim died between its start and the watch over it was forgotten: its worker waited for ever.
    #[tokio::test]
    async fn an_unreachable_shim_is_reported_only_if_it_answered_before() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let socket = dir.path().join("gone");
        let [never, answered] = [1, 2].map(|n| VmId(uuid::Uuid::from_u128(n)));
        let (changes, mut news) = mpsc::unbounded_channel();
        let watches = Watches::new(changes);
        watches.begin(never, &socket);
        while watches.watched.lock().contains(&never) {
            tokio::task::yield_now().await;
        }
        watches.go_on(answered, &socket);
        assert_eq!(
            news.recv().await.expect("news"),
            answered,
            "of the one that had answered, and of no other"
        );
        assert!(watches.watched.lock().is_empty(), "whoever looks next may watch again");
    }
}
