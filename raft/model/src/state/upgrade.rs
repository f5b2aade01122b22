//! Lookups of the upgrade, and of the releases that the nodes run.

use std::collections::BTreeSet;

use crate::records::cell::HostSummary;
use crate::records::node::Node;
use crate::records::upgrade::{Upgrade, UpgradeStop};
use crate::state::replicated::State;
use crate::values::id::Timestamp;
use crate::values::message::Message;

impl State {
    pub fn running_upgrade(&self) -> Option<&Upgrade> {
        self.upgrade.as_deref().filter(|run| run.is_running())
    }

    /// The upgrade that may have nodes on trial.
    pub fn switching_upgrade(&self) -> Option<&Upgrade> {
        self.upgrade.as_deref().filter(|run| run.is_switching())
    }

    /// The failure of an upgrade that had begun a trial, until it is acknowledged or the nodes get the release in another way.
    pub fn upgrade_failure(&self) -> Option<(&Upgrade, &Message)> {
        let run = self.upgrade.as_deref().filter(|run| run.has_switched() && !run.is_dismissed)?;
        let Some(UpgradeStop::Failed(reason)) = &run.stop else { return None };
        (run.is_running() || !self.runs_release(&run.order.release)).then_some((run, reason))
    }

    /// Whether hosts are about to reboot or to power off, so that no trial may begin.
    pub fn are_hosts_busy(&self, now: Timestamp) -> bool {
        self.running_reboot().is_some()
            || self.node_about_to_reboot(now).is_some()
            || self.holding_shutdown().is_some()
    }

    /// Whether all nodes have reported this release.
    pub fn runs_release(&self, release: &str) -> bool {
        self.nodes.values().all(|node| node.release() == Some(release))
    }

    pub fn host_summary(&self) -> HostSummary {
        let releases: BTreeSet<&str> = self.nodes.values().filter_map(Node::release).collect();
        let pending = self.nodes.values().filter(|node| node.is_reboot_pending());
        HostSummary {
            releases: releases.into_iter().map(str::to_owned).collect(),
            pending_reboots: pending.map(|node| node.name.clone()).collect(),
        }
    }
}
