//! `holm node …` as typed.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};

use super::access::JoinTokenVerb;
use super::value::{InventoryOptions, Wait, duration, key_change};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the nodes.
    List,
    /// Shows a node.
    Show(Target),
    /// Closes a node to new VMs; its VMs keep running.
    Cordon(Cordon),
    /// Opens a node to new VMs again.
    Uncordon(Target),
    /// Sets labels of a node (`disk=nvme`) and removes them (`disk-`); VMs select nodes by them.
    Label(Label),
    /// Taints a node (`gpu=yes:NoSchedule`) so that only VMs that tolerate it are placed there, and removes
    /// taints (`gpu-`, `gpu:NoSchedule-`).
    Taint(Taint),
    /// Adds traits to the ones that a node reports (`CUSTOM_QUIET`), and removes them (`CUSTOM_QUIET-`).
    Trait(Trait),
    /// Overrides the amount of a resource class that a node reports.
    SetInventory(SetInventory),
    /// Empties a node, and waits until its VMs have left.
    ///
    /// The node is cordoned. Failover VMs move a few at a time, each as soon as another node has room; a VM that fits
    /// nowhere keeps running. Pinned VMs cannot move: `--pinned` says whether they are stopped or kept. Repeated, the
    /// command waits for the drain that is under way.
    Drain(Drain),
    /// Begins or ends maintenance of a machine. `on` cordons and drains the node, and it is not fenced while it is off or
    /// reboots. `off` opens it again and starts the VMs that the drain stopped.
    Maintenance(Maintenance),
    /// Lists VMs that run on nodes though this cluster never placed them there. Holm leaves them alone.
    Orphans {
        /// Only on this node, by name or id.
        node: Option<String>,
    },
    /// Removes a node from the cluster for good.
    Remove(Remove),
    /// Gives the place of a machine that died for good to a new one.
    ///
    /// Says what is lost, and prints the command that makes the new machine join under the old name. When it joins, the old node
    /// is removed in the same moment; until then nothing changes.
    Replace(Replace),
    /// Tokens that admit new nodes to a closed cluster.
    #[command(subcommand)]
    Token(JoinTokenVerb),
}

#[derive(Debug, Args)]
pub struct Target {
    /// Name or id.
    pub node: String,
}

#[derive(Debug, Args)]
pub struct Cordon {
    /// Name or id.
    pub node: String,
    /// The reason, shown to other administrators.
    #[arg(long)]
    pub reason: Option<String>,
}

#[derive(Debug, Args)]
pub struct Label {
    /// Name or id.
    pub node: String,
    /// `KEY=VALUE` sets a label, `KEY-` removes one.
    #[arg(required = true, value_name = "CHANGE", value_parser = key_change)]
    pub changes: Vec<(String, Option<String>)>,
}

#[derive(Debug, Args)]
pub struct Taint {
    /// Name or id.
    pub node: String,
    /// `KEY=VALUE:EFFECT` or `KEY:EFFECT` sets a taint, `KEY-` or `KEY:EFFECT-` removes; the effect is
    /// `NoSchedule`, or `PreferNoSchedule` for a mere preference.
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
            format!("{error}; KEY- or KEY:EFFECT- removes one")
        });
    };
    let removed: Option<holm_api::Toleration> = removed.parse().ok();
    match removed {
        Some(holm_api::Toleration { key: Some(key), value: None, effect }) => {
            Ok(TaintChange::Remove { key, effect })
        }
        _ => Err(format!("`{text}` does not name a taint to remove; write KEY- or KEY:EFFECT-")),
    }
}

#[derive(Debug, Args)]
pub struct Trait {
    /// Name or id.
    pub node: String,
    /// `NAME` gives a trait, `NAME-` takes one away.
    #[arg(required = true, value_name = "CHANGE")]
    pub changes: Vec<String>,
}

#[derive(Debug, Args)]
pub struct SetInventory {
    /// Name or id.
    pub node: String,
    #[command(flatten)]
    pub inventory: InventoryOptions,
}

#[derive(Debug, Args)]
pub struct Drain {
    /// Name or id.
    pub node: String,
    #[command(flatten)]
    pub how: DrainOptions,
    /// Change nothing; say what the drain would do with each VM.
    #[arg(long)]
    pub dry_run: bool,
    /// Cancel the drain. VMs that have left stay where they are, the others keep running, and the node stays cordoned.
    #[arg(long, conflicts_with_all = ["timeout", "pinned", "dry_run"])]
    pub cancel: bool,
    #[command(flatten)]
    pub wait: Wait,
}

/// How a node is emptied.
#[derive(Clone, Copy, Debug, Args)]
pub struct DrainOptions {
    /// How long each guest may take to shut down before its power is cut [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub timeout: Option<Duration>,
    /// Stop or keep the node's pinned VMs; required if it has any.
    #[arg(long, value_enum, value_name = "WHAT")]
    pub pinned: Option<Pinned>,
}

/// Treatment of pinned VMs in a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Pinned {
    /// Shut them down, and start them again when the node is uncordoned.
    Stop,
    /// Keep them running; the machine must then stay on.
    Keep,
}

#[derive(Debug, Args)]
pub struct Maintenance {
    /// Name or id.
    pub node: String,
    #[arg(value_enum)]
    pub switch: Switch,
    /// The reason, shown to other administrators.
    #[arg(long)]
    pub reason: Option<String>,
    #[command(flatten)]
    pub how: DrainOptions,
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
    /// Name or id.
    pub node: String,
    /// You state that the machine is off and will stay off. Its VMs are given up. If the machine is on, they keep running
    /// unseen, with their disks and addresses.
    #[arg(long)]
    pub confirm_node_off: bool,
}

#[derive(Debug, Args)]
pub struct Replace {
    /// Name or id of the node whose machine is gone.
    #[arg(value_name = "OLD")]
    pub node: String,
    /// You state that the old machine is off and will stay off. Its VMs are given up with their local disks. If the machine is
    /// on, they keep running unseen.
    #[arg(long)]
    pub confirm_node_off: bool,
    /// How long the new machine may take to join a closed cluster; at most 30d.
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
