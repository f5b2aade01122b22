//! The addresses and secrets that keep a cell with its top when the top is restored, or the cell's secret is replaced.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::values::secret::Secret;

pub const STANDBY_MAX: usize = 8;
/// Most former DNS names, and most former secrets, that a cell keeps.
pub const FORMER_MAX: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopLink {
    /// On a top, the further addresses at which its cells look for it.
    pub standby: Vec<String>,
    /// In a cell.
    pub addresses: TopAddresses,
    /// In a cell.
    pub renewal: SecretRenewal,
}

/// The addresses of a cell's top, by their source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopAddresses {
    /// From the latest `holm cell reconnect`. The top may not know it, for example behind a router.
    pub given: Option<String>,
    /// Empty until the top has reported them.
    pub nodes: Vec<String>,
    pub standby: Vec<String>,
    /// The DNS names of former nodes, the latest first. They may lead to a restored top.
    pub former_names: Vec<String>,
}

impl TopAddresses {
    /// The addresses after a report of the top.
    pub fn following(&self, nodes: &[String], standby: &[String]) -> Self {
        let before = self.nodes.iter().chain(&self.former_names);
        let names = before.filter(|it| it.parse::<SocketAddr>().is_err() && !nodes.contains(it));
        Self {
            given: self.given.clone(),
            nodes: nodes.to_vec(),
            standby: standby.to_vec(),
            former_names: names.take(FORMER_MAX).cloned().collect(),
        }
    }

    /// Each address once, the most promising first.
    pub fn all(&self) -> Vec<String> {
        let mut all = Vec::new();
        for address in self.given.iter().chain(&self.nodes).chain(&self.standby).chain(&self.former_names) {
            if !all.contains(address) {
                all.push(address.clone());
            }
        }
        all
    }
}

/// The replacement of a cell's secret. The cell stores a new secret before the top learns of it, so it always has the one
/// that the top accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretRenewal {
    /// Whether a thief may know every stored secret, including `next`.
    pub is_due: bool,
    /// The top may or may not have accepted it.
    pub next: Option<Secret>,
    /// The latest first. A top that was restored from a backup knows only one of these.
    pub former: Vec<Secret>,
}

impl SecretRenewal {
    pub fn is_pending(&self) -> bool {
        self.is_due || self.next.is_some()
    }
}
