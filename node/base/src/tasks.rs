//! Runs and repeats the daemon's background work.
//!
//! A [`Supervisor`] keeps one task per key. A loop that repeats its own work uses a [`Retry`]. Both pause according to a
//! [`Backoff`], and list the work that keeps failing in [`Health`], which becomes a condition of the node.
//!
//! Leases, fences and DRBD have their own timing, which their models check.

mod backoff;
mod health;
mod retry;
mod supervisor;
#[cfg(test)]
mod tests;

pub use self::backoff::Backoff;
pub use self::health::Health;
pub use self::retry::{Attempt, Retry, Setback};
pub use self::supervisor::Supervisor;
