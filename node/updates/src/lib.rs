//! The updates of one host. See README.md.

pub mod apt;
pub mod attempt;
pub mod boot;
mod error;
mod host;
pub mod kernel;
mod process;
pub mod steps;

pub use error::Error;
pub use host::Host;
