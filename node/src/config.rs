//! The daemon's settings: `holmd.toml` in the data directory, overridden by environment, overridden by
//! flags. Unknown keys are refused; every value is checked before anything starts.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use holm_model::Reason;
use holm_vmm::durable::{self, Sync};
use serde::{Deserialize, Serialize};

use crate::web_origin::{OwnOrigins, WebOrigin};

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
    /// Listen beyond loopback although the cluster is open: nothing is encrypted, and whoever reaches a node controls the
    /// cluster.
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
    #[serde(default)]
    pub log: LogConfig,
}

/// Settings for requests from browsers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct WebConfig {
    /// Origins whose pages may send requests, in addition to the node's own addresses: `https://holm.example.com`.
    pub allowed_origins: Vec<WebOrigin>,
}

impl WebConfig {
    fn is_empty(&self) -> bool {
        self.allowed_origins.is_empty()
    }
}

/// Addresses of one service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Listen {
    pub listen: SocketAddr,
    /// `host:port` by which others reach the service; the listen address unless given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise: Option<String>,
}

impl Listen {
    /// The address that other nodes and clients get.
    pub fn advertised(&self) -> String {
        self.advertise.clone().unwrap_or_else(|| self.listen.to_string())
    }
}

/// Choice of the hypervisor, and the paths of its parts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HypervisorConfig {
    #[serde(default)]
    pub kind: HypervisorChoice,
    /// Path of the VMM's binary; searched on PATH unless given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub binary: Option<PathBuf>,
    /// Firmware for disk images that come without a kernel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub firmware: Option<PathBuf>,
}

/// Choice of the driver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum HypervisorChoice {
    /// Cloud Hypervisor if it can run here, else the simulated one, with the reason shown.
    #[default]
    Auto,
    /// Cloud Hypervisor only: if it cannot run here, the node reports that and takes no VMs.
    CloudHypervisor,
    /// Simulates VMs in memory; no guest runs.
    Simulated,
}

/// Settings for the networks of VMs on this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NetworksConfig {
    /// Whether the daemon makes bridges, taps and firewall rules. If not, VMs start without a network.
    pub enabled: bool,
}

impl Default for NetworksConfig {
    fn default() -> Self {
        Self { enabled: true }
    }
}

impl NetworksConfig {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Overcommit ratios: how many times over VMs may claim the host's resources. Names and defaults are Nova's.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct InventoryConfig {
    pub cpu_allocation_ratio: f64,
    pub ram_allocation_ratio: f64,
    pub disk_allocation_ratio: f64,
}

impl Default for InventoryConfig {
    fn default() -> Self {
        Self { cpu_allocation_ratio: 4.0, ram_allocation_ratio: 1.0, disk_allocation_ratio: 1.0 }
    }
}

impl InventoryConfig {
    /// Each ratio with its name.
    fn ratios(&self) -> [(&'static str, f64); 3] {
        [
            ("inventory.cpu_allocation_ratio", self.cpu_allocation_ratio),
            ("inventory.ram_allocation_ratio", self.ram_allocation_ratio),
            ("inventory.disk_allocation_ratio", self.disk_allocation_ratio),
        ]
    }
}

/// Linux supports no higher CPU numbers.
const CPUS_MAX: u32 = 8192;

/// Settings for the CPUs of the host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CpuConfig {
    /// CPUs for VMs with `hw:cpu_policy=dedicated`, such as `4-15,20`; the other VMs share the rest.
    pub dedicated: String,
}

impl CpuConfig {
    fn is_empty(&self) -> bool {
        self.dedicated.is_empty()
    }

    /// Numbers of the dedicated CPUs; none if the text cannot be read.
    pub fn dedicated_cpus(&self) -> Option<BTreeSet<u32>> {
        if self.dedicated.is_empty() {
            return Some(BTreeSet::new());
        }
        let small = |number: &str| number.parse::<u32>().is_ok_and(|number| number < CPUS_MAX);
        let readable = self.dedicated.split([',', '-']).all(small);
        readable.then(|| holm_vmm::host::cpu_list(&self.dedicated)).flatten()
    }
}

/// PCI devices under one name. A device must match all given fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PciConfig {
    /// Name by which VMs ask for a device: `pci_passthrough:alias=gpu:1`.
    pub alias: String,
    /// Vendor id of four hexadecimal digits, as `lspci -n` shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub product: Option<String>,
    /// PCI address as `lspci -D` shows it, or its beginning and a `*`: `0000:65:*`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

impl PciConfig {
    /// Whether the entry matches this device.
    pub fn matches(&self, address: &str, vendor: &str, product: &str) -> bool {
        let is = |wanted: &Option<String>, found: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted.eq_ignore_ascii_case(found))
        };
        let address = self.address.as_ref().is_none_or(|wanted| match wanted.strip_suffix('*') {
            Some(beginning) => {
                address.get(..beginning.len()).is_some_and(|found| found.eq_ignore_ascii_case(beginning))
            }
            None => wanted.eq_ignore_ascii_case(address),
        });
        address && is(&self.vendor, vendor) && is(&self.product, product)
    }

    fn check(&self) -> Result<(), String> {
        let hex = |text: &Option<String>| {
            text.as_ref().is_none_or(|text| text.len() == 4 && text.bytes().all(|b| b.is_ascii_hexdigit()))
        };
        if self.alias.is_empty() || self.alias.contains([',', ':', ' ']) {
            return Err(format!("alias {:?}: use letters, digits, `-` and `_`", self.alias));
        }
        if !hex(&self.vendor) || !hex(&self.product) {
            return Err(format!(
                "{}: vendor and product are four hexadecimal digits, such as 10de",
                self.alias
            ));
        }
        if self.vendor.is_none() && self.product.is_none() && self.address.is_none() {
            return Err(format!(
                "{}: give a vendor, a product or an address, or it would mean every device",
                self.alias
            ));
        }
        Ok(())
    }
}

impl fmt::Display for PciConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let given = [("vendor", &self.vendor), ("product", &self.product), ("address", &self.address)];
        let given: Vec<String> =
            given.iter().filter_map(|(name, value)| Some(format!("{name} {}", value.as_ref()?))).collect();
        write!(f, "`[[pci]] alias = {:?}` ({})", self.alias, given.join(", "))
    }
}

/// Level and format of the log, which goes to stderr.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogConfig {
    /// A `tracing` filter: `info`, `holm_node=debug,info` …
    pub level: String,
    #[serde(default)]
    pub format: LogFormat,
}

impl Default for LogConfig {
    fn default() -> Self {
        Self { level: "info".to_owned(), format: LogFormat::Text }
    }
}

/// Each event is one line of text, or one JSON object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogFormat {
    #[default]
    Text,
    Json,
}

fn default_run_dir() -> PathBuf {
    PathBuf::from("/run/holm")
}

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

impl Config {
    /// Reads `<data_dir>/holmd.toml`.
    ///
    /// # Errors
    /// When it is missing or malformed.
    pub fn read(data_dir: &Path) -> Result<Self, Error> {
        let path = data_dir.join(FILE);
        let bytes = std::fs::read(&path).map_err(|source| Error::Read { path: path.clone(), source })?;
        let text = match String::from_utf8(bytes) {
            // UTF-16 without a byte order mark: every other byte of plain text is zero.
            Ok(text) if text.contains('\0') => return Err(Error::Encoding { path, encoding: UTF_16 }),
            Ok(text) => text,
            Err(error) => return Err(Error::Encoding { path, encoding: encoding(error.as_bytes()) }),
        };
        // Some editors put a byte order mark before UTF-8.
        toml::from_str(text.trim_start_matches('\u{feff}'))
            .map_err(|source| Error::Parse { path, source: Box::new(source) })
    }

    /// Writes `<data_dir>/holmd.toml`, durably: a node that lost it to a power cut would not start again.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write(&self, data_dir: &Path) -> Result<(), Error> {
        let path = data_dir.join(FILE);
        let text = toml::to_string_pretty(self)
            .map_err(|e| Error::Invalid { field: "holmd.toml", message: e.to_string() })?;
        durable::replace(&path, text.as_bytes(), 0o644, Sync::Yes)
            .map_err(|source| Error::Write { path, source })
    }

    /// The origins whose web pages may send requests to this node.
    pub fn own_origins(&self) -> OwnOrigins {
        let configured = self.web.allowed_origins.clone();
        OwnOrigins { listen: self.api.listen, advertised: self.api.advertised(), configured }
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
        holm_model::limits::name("name", &self.name).map_err(|reason| match reason {
            Reason::Invalid { message, .. } => Error::Invalid { field: "name", message },
            other => Error::Invalid { field: "name", message: other.to_string() },
        })?;
        for (field, service) in [("peer", &self.peer), ("api", &self.api)] {
            if !service.listen.ip().is_loopback() && !self.insecure && !is_closed {
                return Err(Error::Insecure { field, address: service.listen });
            }
            let advertised = service.advertised();
            match advertised.to_socket_addrs() {
                Ok(mut addresses) => {
                    if addresses.any(|a| a.ip().is_unspecified() || a.port() == 0) {
                        return Err(Error::Unreachable { field, address: advertised });
                    }
                }
                Err(e) => {
                    let message = format!("{advertised:?} must be HOST:PORT and resolve ({e})");
                    return Err(Error::Invalid { field: "advertise", message });
                }
            }
        }
        for (field, ratio) in self.inventory.ratios() {
            if !(0.001..=1000.0).contains(&ratio) {
                let message = format!("is {ratio}, must be 0.001 to 1000");
                return Err(Error::Invalid { field, message });
            }
        }
        if self.cpu.dedicated_cpus().is_none() {
            let message = format!("is {:?}, write it as 4-15,20", self.cpu.dedicated);
            return Err(Error::Invalid { field: "cpu.dedicated", message });
        }
        for pci in &self.pci {
            pci.check().map_err(|message| Error::Invalid { field: "pci", message })?;
        }
        if self.peer.listen == self.api.listen {
            let message =
                format!("is {}, the address of the peer service too: give each its own", self.api.listen);
            return Err(Error::Invalid { field: "api.listen", message });
        }
        if let Some(firmware) = self.hypervisor.firmware.as_ref().filter(|firmware| !firmware.is_file()) {
            let message = format!("there is no file {}", firmware.display());
            return Err(Error::Invalid { field: "hypervisor.firmware", message });
        }
        // sockaddr_un holds 108 bytes; a VM's sockets need room below.
        if self.run_dir.as_os_str().len() > 60 {
            let message = "is too long for Unix sockets below it, use at most 60 bytes".to_owned();
            return Err(Error::Invalid { field: "run_dir", message });
        }
        Ok(())
    }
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
#[path = "config_tests.rs"]
mod tests;
