//! A node whose host has lost its address, for example to a new router (FENCING.md, rule 24e).
//!
//! A cloned disk lacks its address too, so only the recorded [`hardware`] may [`start`] without it. The node then takes the
//! address that has replaced the old one, as `holmd set-address` would, and restarts. [`members`] find each other by broadcast.

mod hardware;
pub mod members;
mod record;
mod settings;
pub mod start;
pub mod watch;

use std::path::PathBuf;
use std::time::Duration;

pub use self::record::FILE;
pub use self::settings::store;

/// How often the addresses of the host are read.
const PERIOD: Duration = Duration::from_secs(1);

/// The options of `holmd run` that concern the identity of the host.
#[derive(Clone, Debug)]
pub struct Options {
    /// The operator has confirmed that no other host uses the data directory.
    pub moved: bool,
    /// An absence of the address that is shorter than this changes nothing.
    pub wait: Duration,
    /// `/sys/class`
    pub hardware_dir: PathBuf,
}
