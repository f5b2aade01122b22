//! Finds the interfaces that systemd-networkd or NetworkManager configures. Such a service ties DNS servers to the
//! interface and restores its own configuration when it restarts, so Holm cannot safely put it into a bridge.
//!
//! Both services keep one state file per interface index below `/run`. Reading those needs neither D-Bus nor their
//! programs, and also works while the service restarts.

use std::fmt;
use std::path::{Path, PathBuf};

use crate::observe::ObservedHost;

/// A service that configures interfaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Manager {
    Networkd,
    NetworkManager,
}

impl fmt::Display for Manager {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Networkd => "systemd-networkd",
            Self::NetworkManager => "NetworkManager",
        })
    }
}

/// The root of the file system in which the services keep their state and configuration.
#[derive(Clone, Debug)]
pub struct Managers(pub PathBuf);

impl Default for Managers {
    fn default() -> Self {
        Self("/".into())
    }
}

impl Managers {
    /// Sets the manager of each interface.
    pub fn mark(&self, observed: &mut ObservedHost) {
        for (index, interface) in &mut observed.interfaces {
            interface.manager = self.of(*index);
        }
    }

    fn of(&self, index: u32) -> Option<Manager> {
        let is_configured = |state| matches!(state, "configuring" | "configured" | "failed");
        if values(&self.networkd_state(index), "ADMIN_STATE").any(is_configured) {
            return Some(Manager::Networkd);
        }
        let is_managed =
            values(&self.network_manager_state(index), "managed").any(|managed| managed == "true");
        is_managed.then_some(Manager::NetworkManager)
    }

    pub(crate) fn networkd_state(&self, index: u32) -> String {
        self.read(format!("/run/systemd/netif/links/{index}"))
    }

    pub(crate) fn networkd_lease(&self, index: u32) -> String {
        self.read(format!("/run/systemd/netif/leases/{index}"))
    }

    pub(crate) fn network_manager_state(&self, index: u32) -> String {
        self.read(format!("/run/NetworkManager/devices/{index}"))
    }

    /// The text of a `.network` file, followed by its drop-ins in the order in which networkd reads them.
    pub(crate) fn network_file(&self, path: &str) -> String {
        let name = path.rsplit('/').next().unwrap_or_default();
        let mut drop_ins = std::collections::BTreeMap::new();
        for base in ["usr/lib", "run", "etc"] {
            let entries = std::fs::read_dir(self.0.join(format!("{base}/systemd/network/{name}.d")));
            let entries = entries.into_iter().flatten().flatten();
            let entries = entries.filter(|entry| entry.path().extension().is_some_and(|it| it == "conf"));
            drop_ins.extend(entries.map(|entry| (entry.file_name(), entry.path())));
        }
        let drop_ins = drop_ins.values().filter_map(|path| std::fs::read_to_string(path).ok());
        drop_ins.fold(self.read(path), |text, more| format!("{text}\n{more}"))
    }

    /// The text of a file; empty if it is missing.
    fn read(&self, path: impl AsRef<Path>) -> String {
        let path = path.as_ref();
        std::fs::read_to_string(self.0.join(path.strip_prefix("/").unwrap_or(path))).unwrap_or_default()
    }
}

/// The values of all lines `key=value`.
pub(crate) fn values<'a>(text: &'a str, key: &'a str) -> impl Iterator<Item = &'a str> {
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    pairs.filter(move |(name, _)| name.trim() == key).map(|(_, value)| value.trim())
}
