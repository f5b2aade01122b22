//! Services that a member needs from its host: files, connections, threads, room on the disk, and the end of its
//! process.

pub(crate) mod blocking;
pub(crate) mod durable;
pub mod fatal;
pub(crate) mod files;
pub(crate) mod real_files;
pub(crate) mod reserve;
pub(crate) mod runtime;
pub(crate) mod wire;
