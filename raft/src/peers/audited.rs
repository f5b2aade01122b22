//! Calls of other hosts that belong in an audit log. This crate keeps none: the daemon takes them from the [`Handle`].
//!
//! [`Handle`]: crate::Handle

use std::net::SocketAddr;

use tokio::sync::broadcast;

/// Number of calls that wait for a slow reader, which then learns how many it has missed.
const WAITING: usize = 1024;

/// A join of a node, or a call that this member refused because of its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditedCall {
    pub from: SocketAddr,
    /// What the caller says it is. Proven only if the call was accepted.
    pub caller: Option<String>,
    /// `join NAME`, `call` or `connect`.
    pub what: String,
    /// Why the call was refused; none if it was accepted.
    pub refused: Option<String>,
}

/// Reports audited calls to all readers, and drops them while there is none.
#[derive(Clone, Debug)]
pub(crate) struct AuditSender(broadcast::Sender<AuditedCall>);

impl Default for AuditSender {
    fn default() -> Self {
        Self(broadcast::Sender::new(WAITING))
    }
}

impl AuditSender {
    pub(crate) fn report(&self, call: AuditedCall) {
        let _ = self.0.send(call);
    }

    pub(crate) fn watch(&self) -> broadcast::Receiver<AuditedCall> {
        self.0.subscribe()
    }
}
