//! Errors in the settings.

use std::net::SocketAddr;
use std::path::PathBuf;

/// Why the settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {}: run `holmd init` (first node) or `holmd join` first", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{} is written in {encoding}: save it as UTF-8", path.display())]
    Encoding { path: PathBuf, encoding: &'static str },
    #[error("{} is not a valid configuration", path.display())]
    Parse {
        path: PathBuf,
        #[source]
        source: Box<toml::de::Error>,
    },
    #[error("cannot write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error(
        "`{field}.listen` in holmd.toml is {address}, beyond loopback, and this cluster is open: anyone who reaches it controls \
         the cluster. Use a loopback address, or give --insecure on a network you trust; `holm access close` closes the cluster"
    )]
    Insecure { field: &'static str, address: SocketAddr },
    #[error(
        "{field} would be advertised to other nodes as {address}, which they cannot reach: give --{field}-advertise, or set {field}.advertise in holmd.toml"
    )]
    Unreachable { field: &'static str, address: String },
    #[error("{field}: {message}")]
    Invalid { field: &'static str, message: String },
}
