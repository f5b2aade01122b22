//! How a user steers where one VM goes, in the words of Kubernetes (selectors, taints, tolerations) and Nova (zones,
//! groups, same and different host), and the labels and taints that an operator gives to nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::values::defaults::is_default;
use crate::values::id::{GroupId, VmId};

/// All requirements of a VM on its host. Each is optional, and all that are given must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Scheduling {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub availability_zone: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub node_selector: Vec<Requirement>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupId>,
    /// VMs whose hosts this VM avoids.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub different_host: BTreeSet<VmId>,
    /// VMs of which one must be on the same host.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub same_host: BTreeSet<VmId>,
    /// Network in which the node's API address must lie: `10.1.0.0/16`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub near: Option<String>,
    /// A waiting VM of greater priority is placed first.
    #[serde(skip_serializing_if = "is_zero")]
    pub priority: i32,
    /// Whether the VM may be evicted, its disks lost, for a VM of greater priority.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub preemptible: bool,
    /// Apply derives this from the VM's ports.
    #[serde(skip_serializing_if = "is_default")]
    pub network_needs: NetworkNeeds,
}

/// The features that a node needs for the interfaces of a VM.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkNeeds {
    pub security_groups: bool,
    pub encryption: bool,
}

fn is_zero(n: &i32) -> bool {
    *n == 0
}

impl Scheduling {
    /// Whether there is no requirement.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The requirements on the node alone. A clone gets these, because its node is that of its source.
    pub fn without_other_vms(&self) -> Self {
        Self {
            group: None,
            different_host: BTreeSet::new(),
            same_host: BTreeSet::new(),
            network_needs: NetworkNeeds::default(),
            ..self.clone()
        }
    }
}

/// One requirement on a node's labels (Kubernetes' `NodeSelectorRequirement`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirement {
    pub key: String,
    pub operator: Operator,
    /// At least one value for `In` and `NotIn`, one integer for `Gt` and `Lt`, otherwise none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<String>,
}

/// How a label is compared. `NotIn` and `DoesNotExist` hold where the label is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub enum Operator {
    In,
    NotIn,
    Exists,
    DoesNotExist,
    Gt,
    Lt,
}

/// A mark on a node that keeps VMs away unless they tolerate it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Taint {
    pub key: String,
    #[serde(default)]
    pub value: String,
    pub effect: Effect,
}

/// How strongly a taint keeps VMs off a node. VMs that run there already stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub enum Effect {
    NoSchedule,
    /// The scheduler prefers other nodes.
    PreferNoSchedule,
}

impl Effect {
    /// The effect with the name `text`.
    pub fn named(text: &str) -> Option<Self> {
        match text {
            "NoSchedule" => Some(Self::NoSchedule),
            "PreferNoSchedule" => Some(Self::PreferNoSchedule),
            _ => None,
        }
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoSchedule => "NoSchedule",
            Self::PreferNoSchedule => "PreferNoSchedule",
        })
    }
}

/// A statement that a VM tolerates a taint (Kubernetes' `Toleration`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Toleration {
    /// `None` tolerates every key; then there is no value either.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// `None` tolerates every value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// `None` tolerates every effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<Effect>,
}

impl Requirement {
    /// Whether a node with these labels meets the requirement. As in Kubernetes, `NotIn` and `DoesNotExist` hold where
    /// the label is missing, and `Gt` and `Lt` fail where the label is no integer.
    pub fn holds(&self, labels: &BTreeMap<String, String>) -> bool {
        let label = labels.get(&self.key);
        let number = |text: &String| text.parse::<i64>().ok();
        let compare = |holds: fn(i64, i64) -> bool| {
            let wanted = self.values.first().and_then(number);
            label.and_then(number).zip(wanted).is_some_and(|(label, wanted)| holds(label, wanted))
        };
        match self.operator {
            Operator::In => label.is_some_and(|label| self.values.contains(label)),
            Operator::NotIn => label.is_none_or(|label| !self.values.contains(label)),
            Operator::Exists => label.is_some(),
            Operator::DoesNotExist => label.is_none(),
            Operator::Gt => compare(|label, wanted| label > wanted),
            Operator::Lt => compare(|label, wanted| label < wanted),
        }
    }
}

impl Toleration {
    /// Whether the toleration covers `taint`.
    pub fn tolerates(&self, taint: &Taint) -> bool {
        self.key.as_ref().is_none_or(|key| *key == taint.key)
            && self.value.as_ref().is_none_or(|value| *value == taint.value)
            && self.effect.is_none_or(|effect| effect == taint.effect)
    }
}

/// Address and prefix length of a network such as `10.1.0.0/16` or `fd00::/8`.
pub fn parse_network(text: &str) -> Option<(std::net::IpAddr, u8)> {
    let (address, prefix) = text.split_once('/')?;
    let address: std::net::IpAddr = address.parse().ok()?;
    let prefix: u8 = prefix.parse().ok()?;
    let bits = if address.is_ipv4() { 32 } else { 128 };
    (prefix <= bits).then_some((address, prefix))
}
