//! `holm node …` as typed.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};

use super::access::JoinTokenVerb;
use super::value::{InventoryOptions, Wait, duration, key_change, milliseconds};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List the nodes.
    List,
    /// Show a node.
    Show(Target),
    /// Print the history of a node's CPU, memory, disk and network use.
    Usage(super::usage::NodeHistory),
    /// Stop placing new VMs on a node. Its VMs keep running.
    Cordon(Cordon),
    /// Allow new VMs on a node again.
    Uncordon(Target),
    /// Set or remove the labels by which VMs select a node.
    ///
    /// For example, `disk=nvme` sets a label, and `disk-` removes it.
    Label(Label),
    /// Set or remove the taints of a node.
    ///
    /// A taint keeps VMs off the node unless they tolerate it. For example, `gpu=yes:NoSchedule` sets a taint, and
    /// `gpu-` or `gpu:NoSchedule-` removes it.
    Taint(Taint),
    /// Add or remove custom traits of a node.
    ///
    /// The node also keeps the traits that it reports itself. For example, `CUSTOM_QUIET` adds a trait, and
    /// `CUSTOM_QUIET-` removes it.
    Trait(Trait),
    /// Override the amount of a resource class that a node reports.
    SetInventory(SetInventory),
    /// Empty a node, and wait until its VMs have left.
    ///
    /// The node is cordoned. Running failover VMs migrate with their disks, live if possible. A VM that cannot move keeps
    /// running. For pinned VMs, use --migrate to move them too, or --pinned to stop or keep them. If the node is already
    /// being drained, the command waits for that drain. It exits with 1 if the node must stay on, and the drain then stays
    /// in effect.
    Drain(Drain),
    /// Start or end maintenance of a node.
    ///
    /// `on` cordons and drains the node, and prevents it from being fenced while it is off or rebooting. It exits
    /// with 0 only if you can switch the node off. `off` uncordons the node and starts the VMs that the drain stopped.
    Maintenance(Maintenance),
    /// List the system, the kernels and the pending updates of each host.
    ///
    /// On a top, the list includes the hosts of every cell. The command downloads nothing, and CHECKED is the age of a host's package
    /// lists. To install the updates, run `holm cluster reboot --update` or `holm rollout start --update`.
    Updates,
    /// List the VMs that exist on nodes but not in the cluster state.
    ///
    /// Holm does not stop or delete these VMs. `holm orphan` adopts or deletes them, and also covers volumes and snapshots.
    Orphans {
        /// Show only the orphans on this node, given by name or id.
        node: Option<String>,
    },
    /// Let a node use the file system that it has now, after its disk for VMs was replaced.
    ///
    /// Do not use this while the former file system is only unmounted. The disks that the new one lacks are reported as missing.
    AcceptStorage {
        /// The name or id of the node.
        node: String,
    },
    /// Permanently remove a node from the cluster.
    Remove(Remove),
    /// Replace a node that has failed permanently with a new machine.
    ///
    /// The command shows which VMs and data you will lose, and prints the command with which the new machine joins
    /// under the old name. The old node is removed when the new machine joins. Until then, the old node stays in the
    /// cluster.
    Replace(Replace),
    /// List the spare machines on the cluster's network.
    Spares {
        /// Look only at this IP address or IP:PORT, instead of sending a broadcast.
        #[arg(long, value_name = "IP")]
        address: Option<String>,
    },
    /// Replace a node that has failed permanently with a spare machine, without a command on that machine.
    ///
    /// The spare gets the cluster's release, and the name, labels, settings, storage layout and copies of the old node. The old node
    /// is removed only after the spare has passed its checks.
    Adopt(super::spare::Adopt),
    /// Manage the join tokens with which new nodes join a closed cluster.
    #[command(subcommand)]
    Token(JoinTokenVerb),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the node.
    pub node: String,
}

#[derive(Debug, Args)]
pub struct Cordon {
    /// The name or id of the node.
    pub node: String,
    /// The reason, which other administrators can see.
    #[arg(long)]
    pub reason: Option<String>,
}

#[derive(Debug, Args)]
pub struct Label {
    /// The name or id of the node.
    pub node: String,
    /// `KEY=VALUE` sets a label, and `KEY-` removes it.
    #[arg(required = true, value_name = "CHANGE", value_parser = key_change)]
    pub changes: Vec<(String, Option<String>)>,
}

#[derive(Debug, Args)]
pub struct Taint {
    /// The name or id of the node.
    pub node: String,
    /// `KEY=VALUE:EFFECT` or `KEY:EFFECT` sets a taint. `KEY-` or `KEY:EFFECT-` removes it. The effect `NoSchedule`
    /// keeps VMs off the node, and `PreferNoSchedule` only lowers the node's rank.
    #[arg(required = true, value_name = "CHANGE", value_parser = taint_change)]
    pub changes: Vec<TaintChange>,
}

/// A taint to set, or taints to remove.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaintChange {
    Set(holm_api::Taint),
    Remove { key: String, effect: Option<holm_api::Effect> },
}

fn taint_change(text: &str) -> Result<TaintChange, String> {
    let Some(removed) = text.strip_suffix('-') else {
        return text.parse().map(TaintChange::Set).map_err(|error: holm_api::scheduling::ShortFormError| {
            format!("{error}. To remove a taint, use KEY- or KEY:EFFECT-")
        });
    };
    let removed: Option<holm_api::Toleration> = removed.parse().ok();
    match removed {
        Some(holm_api::Toleration { key: Some(key), value: None, effect }) => {
            Ok(TaintChange::Remove { key, effect })
        }
        _ => Err(format!("`{text}` does not name a taint to remove. Use KEY- or KEY:EFFECT-")),
    }
}

#[derive(Debug, Args)]
pub struct Trait {
    /// The name or id of the node.
    pub node: String,
    /// `NAME` adds a trait, and `NAME-` removes it.
    #[arg(required = true, value_name = "CHANGE")]
    pub changes: Vec<String>,
}

#[derive(Debug, Args)]
pub struct SetInventory {
    /// The name or id of the node.
    pub node: String,
    #[command(flatten)]
    pub inventory: InventoryOptions,
}

#[derive(Debug, Args)]
pub struct Drain {
    /// The name or id of the node.
    pub node: String,
    #[command(flatten)]
    pub how: DrainOptions,
    /// Show the step and the downtime of each VM, without starting the drain.
    #[arg(long)]
    pub dry_run: bool,
    /// Cancel the drain. VMs that have moved stay on their new nodes, and the others keep running. Its migrations are
    /// cancelled unless they have been handed over. The node stays cordoned.
    #[arg(long, conflicts_with_all = ["timeout", "pinned", "dry_run", "migrate"])]
    pub cancel: bool,
    #[command(flatten)]
    pub wait: Wait,
}

/// How a node is emptied.
#[derive(Clone, Copy, Debug, Args)]
pub struct DrainOptions {
    /// How long each guest has to shut down before it is powered off [default: 60s, or 5m if the node has a Windows VM].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub timeout: Option<Duration>,
    /// Whether to stop or keep the node's pinned VMs. Required if the node has any. With --migrate, this is optional and
    /// applies to every VM that cannot migrate.
    #[arg(long, value_enum, value_name = "WHAT")]
    pub pinned: Option<Pinned>,
    /// Also migrate the pinned and the stopped VMs. No guest is stopped unless you add
    /// --allow-cold or `--pinned stop`.
    #[arg(long)]
    pub migrate: bool,
    /// If a VM cannot migrate live, stop it, migrate it cold, and start it again.
    #[arg(long, requires = "migrate")]
    pub allow_cold: bool,
    /// The longest pause of a guest in a live migration [default: 2s].
    #[arg(long, value_name = "DURATION", value_parser = milliseconds, requires = "migrate")]
    pub max_pause: Option<u64>,
}

/// Treatment of pinned VMs in a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Pinned {
    /// Shut them down, and start them again when the node is uncordoned.
    Stop,
    /// Keep them running. The machine must then stay on, so the command exits with 1.
    Keep,
}

#[derive(Debug, Args)]
pub struct Maintenance {
    /// The name or id of the node.
    pub node: String,
    /// Whether to start or end the maintenance.
    #[arg(value_enum)]
    pub switch: Switch,
    /// The reason, which other administrators can see.
    #[arg(long)]
    pub reason: Option<String>,
    #[command(flatten)]
    pub how: DrainOptions,
    /// With `on`, show the effect on each VM and whether you could switch the node off, without changing it.
    #[arg(long)]
    pub dry_run: bool,
    /// With `off`, migrate the VMs that have left back to the node, one at a time. This also works after the maintenance has
    /// ended.
    #[arg(long, conflicts_with_all = ["dry_run", "no_wait"])]
    pub return_vms: bool,
    #[command(flatten)]
    pub wait: Wait,
}

/// Begins or ends something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Switch {
    On,
    Off,
}

#[derive(Debug, Args)]
pub struct Remove {
    /// The name or id of the node.
    pub node: String,
    /// Confirm that the machine is off and will stay off. Its VMs are abandoned. If the machine is still on, they
    /// keep running with their disks and addresses, outside the cluster's control.
    #[arg(long)]
    pub confirm_node_off: bool,
}

#[derive(Debug, Args)]
pub struct Replace {
    /// The name or id of the node that has failed.
    #[arg(value_name = "OLD")]
    pub node: String,
    /// Confirm that the old machine is off and will stay off. Its VMs are abandoned, and their local disks are lost.
    /// If the machine is still on, they keep running outside the cluster's control.
    #[arg(long)]
    pub confirm_node_off: bool,
    /// How long the new machine has to join a closed cluster. The maximum is 30d.
    #[arg(long, value_name = "DURATION", default_value = "1d", value_parser = duration)]
    pub ttl: Duration,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn taints_are_set_and_removed() {
        let remove = |key: &str, effect| Ok(TaintChange::Remove { key: key.to_owned(), effect });
        assert_eq!(taint_change("gpu-"), remove("gpu", None));
        assert_eq!(taint_change("gpu:NoSchedule-"), remove("gpu", Some(holm_api::Effect::NoSchedule)));
        assert!(matches!(taint_change("gpu=yes:NoSchedule"), Ok(TaintChange::Set(_))));
        for text in ["gpu", "gpu=yes", "gpu:Never", "-", "*-", "gpu=yes-"] {
            assert!(taint_change(text).is_err(), "{text}");
        }
    }
}
