//! Faults, one kind a file. A nemesis waits for the workload's progress instead of for time to pass, verifies that each
//! fault took hold, and heals it before the next.

mod choice;
pub mod copies;
pub mod disks;
pub mod faults;
mod host;
pub mod kill;
pub mod leader_restart;
mod link_faults;
pub mod migration;
mod observed;
pub mod partial;
mod progress;
pub mod small_site;

pub use choice::{Nemesis, RunLength};
pub use observed::WorstMeasurements;
pub use progress::Progress;

/// A fault that did not verifiably take hold. This is a failure of the harness, and says nothing about the product.
#[derive(Debug, thiserror::Error)]
#[error("the fault is not as wanted: {0}")]
pub struct UnverifiedFault(pub String);
