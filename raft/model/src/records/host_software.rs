//! A node's report on the operating system of its host.

use serde::{Deserialize, Serialize};

use crate::records::backup::DAY_MS;
use crate::records::node::Node;
use crate::values::id::Timestamp;
use crate::values::limits::clip;

/// Security updates are overdue, and package lists are outdated, at this age.
pub const OLD_DAYS: u64 = 14;
/// The length of each list of texts about one host.
pub const TEXTS_MAX: usize = 8;
/// The only one of [`HostSoftware::risks`] that is left on a host with a rollback.
pub const NO_BOOT_WATCHDOG: &str =
    "no watchdog is known to stay armed across the reboot, so a kernel that hangs needs a power cycle";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostSoftware {
    /// The distribution and its release.
    pub system: String,
    pub running_kernel: String,
    /// The newest kernel in `/boot`.
    pub installed_kernel: Option<String>,
    /// The kernel that Holm keeps as the default.
    pub default_kernel: Option<String>,
    /// The kernels that have failed their trials here.
    pub failed_kernels: Vec<String>,
    /// Whether the host lets Holm install updates.
    pub is_enabled: bool,
    /// Whether the node is one for development, which does not examine its host.
    pub is_simulated: bool,
    pub needs_reboot: bool,
    pub pending: Option<PendingUpdates>,
    /// Why `pending` is missing.
    pub unknown: Option<String>,
    /// Why an update cannot begin.
    pub obstacle: Option<String>,
    /// Why the host may not return from a bad kernel by itself.
    pub risks: Vec<String>,
    /// The failure of an update, while its effects last.
    pub failure: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingUpdates {
    pub all: u32,
    pub security: u32,
    /// When the node first saw the oldest of the security updates.
    pub security_since: Option<Timestamp>,
    /// When the package lists were current.
    pub as_of: Timestamp,
}

pub fn is_old(at: Timestamp, now: Timestamp) -> bool {
    now.since_ms(at) >= OLD_DAYS * DAY_MS
}

impl HostSoftware {
    /// Cuts long texts and lists.
    pub fn clip(&mut self) {
        self.failed_kernels.truncate(TEXTS_MAX);
        self.risks.truncate(TEXTS_MAX);
        let optional = [
            &mut self.installed_kernel,
            &mut self.default_kernel,
            &mut self.unknown,
            &mut self.obstacle,
            &mut self.failure,
        ];
        let texts =
            [&mut self.system, &mut self.running_kernel].into_iter().chain(optional.into_iter().flatten());
        texts.chain(&mut self.failed_kernels).chain(&mut self.risks).for_each(|text| *text = clip(text));
    }
}

impl Node {
    /// None before cluster version 10, and until the node has examined its host.
    pub fn software(&self) -> Option<&HostSoftware> {
        self.report.as_ref()?.software.as_deref()
    }
}
