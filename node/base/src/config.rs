//! The daemon's settings: `holmd.toml` in the data directory, overridden by environment, overridden by
//! flags. Unknown keys are refused; every value is checked before anything starts.

mod devices;
mod error;
mod power;
pub mod profile;
mod reboot;
mod sections;
mod updates;

use std::net::ToSocketAddrs;
use std::path::{Path, PathBuf};

use holm_vmm::durable::{self, Sync};
use serde::{Deserialize, Serialize};

pub use self::devices::{CpuConfig, PciConfig};
pub use self::error::Error;
pub use self::power::{ShutdownConfig, UpsConfig};
pub use self::reboot::RebootConfig;
pub use self::sections::{
    HypervisorChoice, HypervisorConfig, InventoryConfig, Listen, LogConfig, LogFormat, NetworksConfig,
    WebConfig,
};
pub use self::updates::UpdatesConfig;
use crate::access::web_origin::{OwnOrigins, Service};
use crate::diagnostics::redact::settings;

/// The default data directory, which the systemd units use.
pub const DEFAULT_DATA_DIR: &str = "/var/lib/holm";
/// Name of the settings file in the data directory.
pub const FILE: &str = "holmd.toml";

/// The settings in `holmd.toml`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Name of this node, unique in the cluster.
    pub name: String,
    pub peer: Listen,
    pub api: Listen,
    /// Directory for sockets; needs a short path, on tmpfs.
    #[serde(default = "default_run_dir")]
    pub run_dir: PathBuf,
    /// Allows an open cluster. Its traffic is not encrypted, and any client that reaches a node controls it.
    #[serde(default)]
    pub insecure: bool,
    #[serde(default)]
    pub hypervisor: HypervisorConfig,
    #[serde(default)]
    pub inventory: InventoryConfig,
    #[serde(default, skip_serializing_if = "CpuConfig::is_empty")]
    pub cpu: CpuConfig,
    /// PCI devices that VMs may have; the first entry that matches a device names it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pci: Vec<PciConfig>,
    #[serde(default, skip_serializing_if = "NetworksConfig::is_default")]
    pub networks: NetworksConfig,
    #[serde(default, skip_serializing_if = "WebConfig::is_empty")]
    pub web: WebConfig,
    #[serde(default, skip_serializing_if = "RebootConfig::is_default")]
    pub reboot: RebootConfig,
    #[serde(default, skip_serializing_if = "UpdatesConfig::is_default")]
    pub updates: UpdatesConfig,
    #[serde(default, skip_serializing_if = "ShutdownConfig::is_default")]
    pub shutdown: ShutdownConfig,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ups: Option<UpsConfig>,
    #[serde(default)]
    pub log: LogConfig,
}

fn default_run_dir() -> PathBuf {
    PathBuf::from("/run/holm")
}

impl Config {
    /// The default settings of a node.
    pub fn new(name: String, peer: Listen, api: Listen) -> Self {
        Self {
            name,
            peer,
            api,
            run_dir: default_run_dir(),
            insecure: false,
            hypervisor: HypervisorConfig::default(),
            inventory: InventoryConfig::default(),
            cpu: CpuConfig::default(),
            pci: Vec::new(),
            networks: NetworksConfig::default(),
            web: WebConfig::default(),
            reboot: RebootConfig::default(),
            updates: UpdatesConfig::default(),
            shutdown: ShutdownConfig::default(),
            ups: None,
            log: LogConfig::default(),
        }
    }

    /// Reads `<data_dir>/holmd.toml`.
    ///
    /// # Errors
    /// When it is missing or malformed.
    pub fn read(data_dir: &Path) -> Result<Self, Error> {
        let path = data_dir.join(FILE);
        let bytes = std::fs::read(&path).map_err(|error| Error::Read { path: path.clone(), error })?;
        let text = match String::from_utf8(bytes) {
            // UTF-16 without a byte order mark: every other byte of plain text is zero.
            Ok(text) if text.contains('\0') => return Err(Error::Encoding { path, encoding: UTF_16 }),
            Ok(text) => text,
            Err(error) => return Err(Error::Encoding { path, encoding: encoding(error.as_bytes()) }),
        };
        // Some editors put a byte order mark before UTF-8.
        let text = text.trim_start_matches('\u{feff}');
        toml::from_str(text)
            .map_err(|error| Error::Parse { path, source: Box::new(settings::without_values(text, &error)) })
    }

    /// The run directory according to settings that may have mistakes in other lines.
    pub fn run_dir_of(data_dir: &Path) -> PathBuf {
        let bytes = std::fs::read(data_dir.join(FILE)).unwrap_or_default();
        let named =
            |line: &str| Some(toml::from_str::<toml::Table>(line).ok()?.get("run_dir")?.as_str()?.into());
        String::from_utf8_lossy(&bytes).lines().find_map(named).unwrap_or_else(default_run_dir)
    }

    /// Writes `<data_dir>/holmd.toml`, durably: a node that lost it to a power cut would not start again.
    /// Only its owner can read it, because it can contain passwords.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write(&self, data_dir: &Path) -> Result<(), Error> {
        let path = data_dir.join(FILE);
        let text = toml::to_string_pretty(self)
            .map_err(|error| Error::Write { path: path.clone(), source: std::io::Error::other(error) })?;
        durable::replace(&path, text.as_bytes(), 0o600, Sync::Yes)
            .map_err(|source| Error::Write { path, source })
    }

    /// The origins whose web pages may send requests to this node.
    pub fn own_origins(&self) -> OwnOrigins {
        let api = Service { listen: self.api.listen, advertised: self.api.advertised() };
        let web = self.web.listen.map(|listen| match listen.ip().is_unspecified() {
            true => Service { listen, advertised: format!("{}:{}", api.host(), listen.port()) },
            false => Service { listen, advertised: listen.to_string() },
        });
        OwnOrigins { api, web, configured: self.web.allowed_origins.clone() }
    }

    /// The permission to power this host off, which has the same rules as that for a reboot.
    pub fn power_off(&self) -> RebootConfig {
        let ShutdownConfig { enabled, command } = self.shutdown.clone();
        RebootConfig { enabled, command, ..self.reboot }
    }

    /// The settings in TOML, without the arguments of commands, which can be passwords.
    pub fn without_secrets(&self) -> String {
        settings::shown(self)
    }

    /// Nodes for development and tests must leave the disks, the packages and the settings of the machine that they share alone.
    pub fn shares_host(&self) -> bool {
        self.reboot.is_development
            || std::env::var_os("HOLMD_SIMULATE_DISKS").is_some_and(|value| value == "true")
    }

    /// Whether a service listens where other hosts reach it.
    pub fn is_exposed(&self) -> bool {
        [&self.peer, &self.api].into_iter().any(|service| !service.listen.ip().is_loopback())
    }

    /// Checks what can be checked without starting anything. `is_closed`: the cluster asks for credentials.
    ///
    /// # Errors
    /// Names the field and the fix.
    pub fn check(&self, is_closed: bool) -> Result<(), Error> {
        if holm_model::limits::name("name", &self.name).is_err() {
            return Err(Error::Invalid { field: "name", message: invalid_name(&self.name) });
        }
        for (field, advertise, service) in
            [("peer", "peer.advertise", &self.peer), ("api", "api.advertise", &self.api)]
        {
            if !service.listen.ip().is_loopback() && !self.insecure && !is_closed {
                return Err(Error::Insecure { field, address: service.listen });
            }
            let address = service.advertised();
            let resolved = address.to_socket_addrs();
            let message = match resolved
                .map(|mut all| all.any(|one| one.ip().is_unspecified() || one.port() == 0))
            {
                Ok(false) => continue,
                Ok(true) if service.advertise.is_none() => return Err(Error::Unreachable { field, address }),
                Ok(true) => {
                    format!("is {address}, which other nodes cannot connect to. Use a specific host and port")
                }
                Err(error) => {
                    format!("is {address:?}, which cannot be resolved ({error}). Use the form HOST:PORT")
                }
            };
            return Err(Error::Invalid { field: advertise, message });
        }
        for (field, ratio) in self.inventory.ratios() {
            if !(0.001..=1000.0).contains(&ratio) {
                let message = format!("is {ratio}, but must be between 0.001 and 1000");
                return Err(Error::Invalid { field, message });
            }
        }
        if self.cpu.dedicated_cpus().is_none() {
            let message = format!(
                "is {:?}, which is not a valid list of CPUs. Use numbers and ranges, for example 4-15,20",
                self.cpu.dedicated
            );
            return Err(Error::Invalid { field: "cpu.dedicated", message });
        }
        self.hypervisor
            .users()
            .map_err(|message| Error::Invalid { field: "hypervisor.first_user_id", message })?;
        for pci in &self.pci {
            pci.check().map_err(|message| Error::Invalid { field: "pci", message })?;
        }
        if self.reboot.command.first().is_none_or(String::is_empty) {
            let message = r#"names no program. Use a list such as ["systemctl", "reboot"]"#.to_owned();
            return Err(Error::Invalid { field: "reboot.command", message });
        }
        self.shutdown.check()?;
        self.ups.as_ref().map_or(Ok(()), UpsConfig::check)?;
        if self.peer.listen == self.api.listen {
            let message = format!(
                "is {}, which is also the address for other nodes. Use a different port for the REST API",
                self.api.listen
            );
            return Err(Error::Invalid { field: "api.listen", message });
        }
        if let Some(firmware) = self.hypervisor.firmware.as_ref().filter(|firmware| !firmware.is_file()) {
            let message = format!(
                "is {}, but that file does not exist. Correct the path, or remove the setting",
                firmware.display()
            );
            return Err(Error::Invalid { field: "hypervisor.firmware", message });
        }
        self.check_web(is_closed)?;
        // The sockets of real guests allow 57 bytes, which their driver checks. Simulated nodes with up to 60 keep working.
        if self.run_dir.as_os_str().len() > 60 {
            let message =
                "is too long for the Unix sockets in that directory. Use a path of at most 57 bytes"
                    .to_owned();
            return Err(Error::Invalid { field: "run_dir", message });
        }
        Ok(())
    }

    fn check_web(&self, is_closed: bool) -> Result<(), Error> {
        let invalid = |field, message: &str| Err(Error::Invalid { field, message: message.to_owned() });
        match (self.web.listen, &self.web.certificate, &self.web.key) {
            (_, Some(_), None) => {
                invalid("web.key", "is missing. Set it to the file with the certificate's private key")
            }
            (_, None, Some(_)) => invalid("web.certificate", "is missing. Set it, or remove `web.key`"),
            (None, Some(_), _) => invalid(
                "web.listen",
                "is missing. Set the address that uses the certificate, such as \"0.0.0.0:443\"",
            ),
            (Some(address), ..) if !address.ip().is_loopback() && !self.insecure && !is_closed => {
                Err(Error::Insecure { field: "web", address })
            }
            (Some(address), ..) if address == self.api.listen || address == self.peer.listen => invalid(
                "web.listen",
                "is the same as `api.listen` or `peer.listen`. Use another port, such as 443",
            ),
            _ => Ok(()),
        }
    }
}

/// Describes an invalid name of a node or cluster, in a sentence that begins with its setting or option.
pub fn invalid_name(name: &str) -> String {
    format!(
        "is {name:?}, which is not a valid name. Use 1 to {} letters, digits, `-`, `_` and `.`, and begin with a letter \
         or digit. A number or UUID is not allowed",
        holm_model::limits::NAME_MAX
    )
}

const UTF_16: &str = "UTF-16 (some editors call it \"Unicode\")";

/// Name of the encoding of a text that is not UTF-8.
fn encoding(bytes: &[u8]) -> &'static str {
    match bytes {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => UTF_16,
        _ => "an encoding other than UTF-8",
    }
}

#[cfg(test)]
mod tests;
