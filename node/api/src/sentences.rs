//! Sentences about records that appear both in the findings of a check and in the output of other commands.

use std::time::Duration;

use holm_model::screen;

use crate::replication::state;
use crate::text::{self, Now};
use crate::{Freeze, Node, Replication, SnapshotSchedule, Upgrade, Vm};

/// The members that hold up the upgrade to the next version.
pub fn upgrade_state(next: &Upgrade) -> String {
    match next.waits_for.as_slice() {
        [] => format!(
            "Every node supports version {}. Run `holm cluster upgrade` to finish the upgrade",
            next.version
        ),
        laggards => {
            let laggards: Vec<&str> = laggards.iter().map(|laggard| laggard.message.as_str()).collect();
            format!(
                "Version {} becomes available when every node supports it: {}",
                next.version,
                laggards.join("; ")
            )
        }
    }
}

/// Duration of a freeze, with its effects and costs.
pub fn freeze_state(freeze: &Freeze, now: Now) -> String {
    if let Some(extension_ms) = freeze.extension_ms {
        let state = if freeze.over { "ending" } else { "active" };
        let delay = text::span(Duration::from_millis(extension_ms));
        return format!("{state}. If a node fails, its VMs fail over {delay} later than usual");
    }
    // An older node does not report the time left; the clock here may differ from the cluster's.
    let until = || text::unix_ms(&freeze.until).map_or(0, |until| until - now.0);
    let left_ms = freeze.left_ms.or_else(|| u64::try_from(until()).ok()).filter(|left_ms| *left_ms > 0);
    let left = left_ms.map(|ms| text::span(Duration::from_millis(ms)));
    match (freeze.over, left) {
        (false, Some(left)) => format!(
            "active for another {left}. No node is fenced, and failover VMs keep running on nodes that lose \
             contact. If a node fails during the freeze, its VMs fail over only after the freeze ends"
        ),
        (true, Some(left)) => {
            format!(
                "cancelled. Fencing resumes in at most {left}, when the leases granted during the freeze \
                 have expired"
            )
        }
        (_, None) => "over. Fencing resumes when the leases granted during the freeze have expired".into(),
    }
}

/// A sentence for each feature that the guests of a node lack, with the remedy.
pub fn guest_limits(node: &Node) -> Vec<String> {
    let has = |capability: &str| node.capabilities.get(capability).map(String::as_str);
    let firmware = (has("firmware") == Some("none")).then(|| {
        "disk images cannot boot, because the firmware CLOUDHV.fd is missing. Run `holmd install-hypervisor` on \
         the node, or install the Debian package cloudhv-efi-x86-64"
            .to_owned()
    });
    let landlock = has("landlock").filter(|landlock| *landlock != "yes");
    let landlock = landlock
        .map(|why| format!("Cloud Hypervisor runs without one of its safeguards, because Landlock {why}"));
    let root = has("vm_users").filter(|users| *users != "yes").map(|why| {
        format!("Cloud Hypervisor runs as root, because {why}. Run holmd directly on the host, with its shipped unit")
    });
    firmware.into_iter().chain(root).chain(landlock).collect()
}

/// Why the VMs of a node cannot have a screen, with the remedy. None for a node that is not meant to provide screens.
pub fn screen_limit(node: &Node) -> Option<String> {
    let is_meant = !node.witness && node.capabilities.get("arch").is_none_or(|arch| arch == "x86_64");
    let why = node.capabilities.get(screen::CAPABILITY).filter(|it| is_meant && *it != screen::AVAILABLE)?;
    Some(format!("VMs cannot have a screen: {why}"))
}

/// Describes the failure of the schedule of the VM that is shown as `vm`.
pub fn schedule_failure(vm: &str, schedule: &SnapshotSchedule) -> Option<String> {
    let (reason, since) = schedule.failure.as_ref().zip(schedule.failing_since.as_ref())?;
    Some(format!("the scheduled snapshots of VM {vm} have failed since {since}: {reason}"))
}

/// The state of a replicated VM, with spaces between its words.
pub fn state_in_words(replication: &Replication) -> String {
    replication.state.replace('_', " ")
}

/// Why the VM is not protected.
pub fn unprotected_reason(replication: &Replication) -> String {
    replication.reason.clone().unwrap_or_else(|| format!("its state is {}", state_in_words(replication)))
}

/// Describes a VM that should be protected and is not.
pub fn unprotected_notice(vm: &Vm) -> Option<String> {
    let replication =
        vm.replication.as_deref().filter(|of| !of.survives_failure && of.state != state::REMOVING)?;
    Some(format!(
        "VM {} would not survive the failure of a node: {}",
        vm.full_name(),
        unprotected_reason(replication)
    ))
}
