//! Signed releases of Holm on one host. See README.md.

pub mod archive;
pub mod crashes;
mod directories;
mod error;
pub mod fallback;
pub mod guard;
mod host;
pub mod host_files;
mod hypervisors;
mod installation;
pub mod launch;
pub mod signature;
pub mod trial;
pub mod version;

pub use error::Error;
pub use installation::Installation;
