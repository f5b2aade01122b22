//! Real `holmd` processes on loopback, and a REST client for single nodes. Every process that is started here is ended
//! here, even after a panic: processes are found by the folder they work in, never by name.

pub mod address;
pub mod binary;
pub mod client;
mod clocks;
pub mod cluster;
pub mod daemon;
mod delay_monitor;
pub mod disk;
pub mod environment;
pub mod events;
pub mod http;
pub mod lan;
pub mod leftovers;
pub mod machine;
pub mod members;
pub mod netns;
pub mod power;
mod preload;
pub mod process;
pub mod process_monitor;
pub mod real;
pub mod scratch;
pub mod site;
mod steps;
pub mod uml;
mod unreadable;
pub mod uplink;
pub mod ups;
pub mod vms;
pub mod wait;
pub mod wire;

pub use self::unreadable::make_unreadable;
pub use client::Client;
pub use clocks::Clocks;
pub use cluster::{Cluster, Setup};
pub use daemon::{Daemon, Hypervisor};
pub use delay_monitor::DelayMonitor;
pub use process::Process;
pub use scratch::Scratch;
pub use steps::Steps;
pub use wait::{wait_closely, wait_for};
