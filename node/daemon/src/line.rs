//! The daemon's side of this node's own line to its top.
//!
//! A separate process, `holmd line`, holds the line, so that it outlasts a daemon that hangs, restarts or refuses to start. Each
//! [`Start`] of the daemon describes itself in [`files`] on tmpfs, and keeps that process running.

pub mod files;
mod start;

pub use self::start::Start;
