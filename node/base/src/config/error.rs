//! Errors in the settings.

use std::net::SocketAddr;
use std::path::PathBuf;

/// Why the settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {}: {error}. If this host is not a node yet, run `holmd init` or `holmd join` first. Otherwise, check --data-dir", path.display())]
    Read { path: PathBuf, error: std::io::Error },
    #[error("{} is written in {encoding}. Convert the file, or save it as UTF-8", path.display())]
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
    #[error("`{field}.listen` in holmd.toml {}", insecure(*.address))]
    Insecure { field: &'static str, address: SocketAddr },
    #[error("`{field}.listen` in holmd.toml {}", unreachable(.field, .address))]
    Unreachable { field: &'static str, address: String },
    /// `message` continues a sentence that begins with the name of the setting.
    #[error("`{field}` in holmd.toml {message}")]
    Invalid { field: &'static str, message: String },
    /// An invalid setting whose value came from the command line.
    #[error("{option} {message}")]
    InvalidOption { option: &'static str, message: String },
}

impl Error {
    /// Names the option instead of the setting, if the value came from one. `options` has pairs of a setting and its option.
    #[must_use]
    pub fn naming(self, options: &[(&str, &'static str)]) -> Self {
        let (setting, message) = match &self {
            Self::Insecure { field, address } => (format!("{field}.listen"), insecure(*address)),
            Self::Unreachable { field, address } => (format!("{field}.listen"), unreachable(field, address)),
            Self::Invalid { field, message } => ((*field).to_owned(), message.clone()),
            _ => return self,
        };
        match options.iter().find(|(name, _)| *name == setting) {
            Some(&(_, option)) => Self::InvalidOption { option, message },
            None => self,
        }
    }
}

fn insecure(address: SocketAddr) -> String {
    format!(
        "exposes an open cluster at {address}. Anyone who reaches that address would control the cluster. Use a loopback \
         address, close the cluster with `holm access close`, or add --insecure on a trusted network"
    )
}

fn unreachable(service: &str, address: &str) -> String {
    format!(
        "results in the address {address}, which other nodes cannot connect to. Set a reachable address with \
         --{service}-advertise, or with `{service}.advertise` in holmd.toml"
    )
}
