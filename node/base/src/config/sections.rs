//! The sections of `holmd.toml`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::access::web_origin::WebOrigin;

/// Settings for requests from browsers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct WebConfig {
    /// Origins whose pages may send requests, in addition to the node's own addresses: `https://holm.example.com`.
    pub allowed_origins: Vec<WebOrigin>,
    /// A further address for the web page and the API, with a certificate for browsers.
    pub listen: Option<SocketAddr>,
    /// The certificate chain for `listen`, in PEM format. A relative path begins in the data directory.
    pub certificate: Option<PathBuf>,
    /// The private key of `certificate`, in PEM format.
    pub key: Option<PathBuf>,
}

impl WebConfig {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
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
    /// The option ROM of screens, if it is not in a usual place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub screen_rom: Option<PathBuf>,
    /// The first id for the users and groups of VMs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_user_id: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_id_count: Option<u32>,
}

impl HypervisorConfig {
    /// # Errors
    /// A text that continues the name of the setting.
    pub fn users(&self) -> Result<holm_vmm::confinement::UserRange, String> {
        holm_vmm::confinement::UserRange::new(self.first_user_id, self.user_id_count)
            .map_err(|why| format!("and `user_id_count` {why}"))
    }
}

/// Choice of the driver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum HypervisorChoice {
    /// Use Cloud Hypervisor. If it does not work, accept no VMs, and simulate only the VMs that were simulated before.
    #[default]
    Auto,
    /// Use only Cloud Hypervisor. If it does not work on this host, the node reports that and accepts no VMs.
    CloudHypervisor,
    /// Simulate VMs in memory, without running guests.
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
    pub(super) fn is_default(&self) -> bool {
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
    pub(super) fn ratios(&self) -> [(&'static str, f64); 3] {
        [
            ("inventory.cpu_allocation_ratio", self.cpu_allocation_ratio),
            ("inventory.ram_allocation_ratio", self.ram_allocation_ratio),
            ("inventory.disk_allocation_ratio", self.disk_allocation_ratio),
        ]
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
