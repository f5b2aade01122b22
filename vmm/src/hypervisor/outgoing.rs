//! Live migration of a guest's memory and devices between two drivers. The disks travel separately.
//!
//! ```text
//! source                                                     destination
//! send ─────────── Offer, Start, Config ───────────────────► receive: starts a receiver
//! send_memory ──── Memory …, Paused (State is held back) ──►
//!      the caller completes the disks and seals the epoch
//! send_state ───── State ──────────────────────────────────► opens the disks
//!                  stops the VMM, Complete ────────────────► holds the paused guest, returns
//!      the caller commits the hand-over
//! stop or unseal                                             resume_incoming or stop
//! ```

use std::sync::Arc;

use futures::future::BoxFuture;

use super::Error;
use crate::progress::Progress;

/// The settings of [`Hypervisor::send`](crate::Hypervisor::send).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SendOptions {
    /// The longest pause that the last pass over the memory may cause, by estimate. The driver aims well below it.
    pub downtime_ms: u64,
}

/// A guest that is being sent. Call each method once, in order.
///
/// Dropping it cancels the migration, and so does an error. The guest then continues, unless
/// [`send_state`](Self::send_state) has stopped the VMM, which only `unseal` undoes.
pub trait Outgoing: Send {
    /// Copies the memory in passes while the guest runs. Returns when the guest is paused and its disks no longer
    /// change. Fails if the guest changes its memory faster than the link can carry it.
    fn send_memory(&mut self, progress: Arc<Progress>) -> BoxFuture<'_, Result<(), Error>>;

    /// Returns when the source VMM is stopped and the receiver holds the paused guest. Call it when the disks are
    /// complete on the destination. Refused unless the epoch is sealed.
    fn send_state(&mut self) -> BoxFuture<'_, Result<(), Error>>;
}
