//! The question about a connection, and the steps of its answer.

use std::net::IpAddr;

use crate::records::security_group::Family;
use crate::values::id::{NetworkId, SecurityGroupId, VmId};
use crate::values::message::Message;

/// One end of a connection. An address can also be that of a VM or a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    Vm(VmId),
    Address(IpAddr),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    pub from: Endpoint,
    pub to: Endpoint,
    /// The number of an IP protocol. `ICMP` also stands for ICMPv6.
    pub protocol: u8,
    /// The destination port, if the protocol has ports.
    pub port: u16,
    /// The family of the addresses among the endpoints, if there are any.
    pub family: Family,
    /// The network to use, where a VM has several.
    pub network: Option<NetworkId>,
    /// The only project whose VMs and rules the answer may reveal. None for all projects.
    pub project: Option<String>,
}

/// Ordered so that the greatest verdict of the steps is the overall one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Allowed,
    /// The result depends on a fact that the cluster does not have.
    Unknown,
    Blocked,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Route,
    Egress,
    Ingress,
    /// The state of a VM or its node.
    Condition,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub stage: Stage,
    pub verdict: Verdict,
    pub message: Message,
    /// The group and the number of the rule that the step depends on.
    pub rule: Option<(SecurityGroupId, u32)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The route comes first, so the list is never empty.
    pub steps: Vec<Step>,
}

impl Step {
    pub(super) fn new(stage: Stage, verdict: Verdict, message: Message) -> Self {
        Self { stage, verdict, message, rule: None }
    }
}

impl Explanation {
    pub fn verdict(&self) -> Verdict {
        self.steps.iter().map(|step| step.verdict).max().unwrap_or(Verdict::Unknown)
    }

    /// The first step that stops the connection. For one that passes, the last rule that it needs, or else its route.
    pub fn deciding(&self) -> &Step {
        let found = match self.verdict() {
            Verdict::Allowed => self.steps.iter().rfind(|step| step.rule.is_some()),
            verdict => self.steps.iter().find(|step| step.verdict == verdict),
        };
        found.unwrap_or(&self.steps[0])
    }
}
