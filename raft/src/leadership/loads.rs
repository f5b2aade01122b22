//! Loads of the hosts. They change all the time, so they stay out of the log: each node reports its own load to the
//! leader, whose reply has the loads of all nodes.

use std::collections::BTreeMap;

use holm_model::{NodeId, State};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// The latest load of a host that this node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Load {
    /// One-minute load average per CPU, in thousandths.
    pub thousandths: u32,
    /// How long ago the host measured it.
    pub age_ms: u64,
}

#[derive(Clone, Copy, Debug)]
struct LoadSample {
    thousandths: u32,
    /// Time of the measurement on this host's clock since its boot.
    at_ms: u64,
}

/// The loads that this node knows.
#[derive(Debug, Default)]
pub(crate) struct Loads(Mutex<BTreeMap<NodeId, LoadSample>>);

impl Loads {
    pub(crate) fn report(&self, node: NodeId, thousandths: u32, now_ms: u64) {
        self.0.lock().insert(node, LoadSample { thousandths, at_ms: now_ms });
    }

    /// Adds loads that another node reported, if they are younger.
    pub(crate) fn learn(&self, heard: BTreeMap<NodeId, Load>, now_ms: u64) {
        let mut known = self.0.lock();
        for (node, Load { thousandths, age_ms }) in heard {
            let at_ms = now_ms.saturating_sub(age_ms);
            if known.get(&node).is_none_or(|known| known.at_ms < at_ms) {
                known.insert(node, LoadSample { thousandths, at_ms });
            }
        }
    }

    /// The loads of all nodes in `state`.
    pub(crate) fn of_members(&self, state: &State, now_ms: u64) -> BTreeMap<NodeId, Load> {
        let mut known = self.0.lock();
        known.retain(|node, _| state.nodes.contains_key(node));
        let load =
            |of: &LoadSample| Load { thousandths: of.thousandths, age_ms: now_ms.saturating_sub(of.at_ms) };
        known.iter().map(|(node, of)| (*node, load(of))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_youngest_load_of_a_host_counts() {
        let loads = Loads::default();
        loads.report(NodeId(1), 500, 10_000);
        let heard = |thousandths, age_ms| [(NodeId(1), Load { thousandths, age_ms })].into();
        loads.learn(heard(100, 5_000), 12_000);
        assert_eq!(loads.0.lock()[&NodeId(1)].thousandths, 500, "it was measured at 7,000");
        loads.learn(heard(200, 1_000), 12_000);
        assert_eq!(loads.0.lock()[&NodeId(1)].thousandths, 200, "it was measured at 11,000");
    }

    #[test]
    fn loads_of_removed_nodes_are_forgotten() {
        let loads = Loads::default();
        loads.report(NodeId(7), 500, 10_000);
        assert_eq!(loads.of_members(&State::default(), 10_000), BTreeMap::new());
        assert!(loads.0.lock().is_empty());
    }
}
