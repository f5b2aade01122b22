//! Host health: problems of this host, as conditions of its node. Facts are gathered by a thin shell ([`HostProbe`])
//! and evaluated by a pure function ([`evaluate`]); a condition keeps its start time and ends by itself when its cause does.
//! Effects of conditions on placement are in `holm_model::condition`.

mod binary;
mod clock;
mod disk;
mod evaluate;
mod facts;
mod links;
mod memory;
mod probe;
mod smart;
mod trial;
mod watchdog;

pub use evaluate::{NIC_DOWN, VM_DEVICE_FAILED, conditions, evaluate};
pub use facts::{Facts, Watchdog};
pub use links::{HostAddress, host_addresses};
pub use probe::{HostProbe, ProbePaths};
pub use smart::{SmartSource, SmartWatch};
pub use trial::{compares_hosts, defer_during_trial, excuse_for_rollout};
