//! Next steps about the hosts that refuse a VM: the filters' own advice ([`crate::Filter::fix`]), hosts with the same
//! advice together. It is worked out when a person asks; records hold the refusals only.

use std::collections::BTreeSet;

use holm_model::vm::Vm;
use holm_model::{NodeId, State};
use serde::{Deserialize, Serialize};

use crate::decide::select::Batch;
use crate::rules::host::Host;
use crate::rules::policy::Policy;
use crate::rules::request::{BatchPlacements, Request};

/// Placeholder for the host's name in a filter's advice.
const NODE: &str = "NODE";

/// A next step, and the hosts that would then pass the filter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advice {
    /// The filter that refuses.
    pub by: String,
    /// The hosts, by id.
    pub nodes: Vec<NodeId>,
    /// A clause with commands in backquotes; of a single host, with its name in them, else with `NODE`.
    pub fix: String,
}

/// Advice about the hosts that refused `vm` by its record: few, however large the cluster is.
/// [`crate::questions::explain`] gives advice about all hosts, which costs too much each time a record is only shown.
pub fn advise(state: &State, policy: &Policy, vm: &Vm) -> Vec<Advice> {
    let request = Request::new(state, &BatchPlacements::new(), vm);
    let mut hosts = Host::all(state);
    let mut gathered = AdviceCollector::default();
    for refusal in &vm.refusals {
        let Ok(at) = hosts.binary_search_by_key(&refusal.node, Host::id) else { continue };
        hosts[at].enforce_reservation();
        gathered.add(policy, &request, &hosts[at]);
    }
    gathered.told(state)
}

/// Advice about many hosts and VMs, as it is gathered.
#[derive(Debug, Default)]
pub struct AdviceCollector {
    advice: Vec<Advice>,
}

impl AdviceCollector {
    /// Adds the advice about `host`, if it refuses `request`. A witness is meant to refuse every VM, and gets none.
    pub fn add(&mut self, policy: &Policy, request: &Request<'_>, host: &Host<'_>) {
        let Some(filter) = policy.refusing(request, host).filter(|_| !host.node.witness) else { return };
        let (by, fix, node) = (filter.name(), filter.fix(request, host), host.id());
        match self.advice.iter_mut().find(|advice| advice.by == by && advice.fix == fix) {
            Some(advice) => match advice.nodes.binary_search(&node) {
                Ok(_) => {}
                Err(at) => advice.nodes.insert(at, node),
            },
            None => self.advice.push(Advice { by: by.to_owned(), nodes: vec![node], fix }),
        }
    }

    /// Adds the advice about the hosts of `batch` that refuse `vm`, except the nodes `without`.
    pub fn add_batch<'a>(&mut self, batch: &Batch<'a>, vm: &'a Vm, without: &BTreeSet<NodeId>) {
        let request = batch.request(vm);
        let hosts = batch.hosts().iter().filter(|host| !without.contains(&host.id()));
        hosts.for_each(|host| self.add(batch.policy(), &request, host));
    }

    /// The gathered advice: first that about most hosts, else in the order in which it was found.
    pub fn told(mut self, state: &State) -> Vec<Advice> {
        self.advice.sort_by_key(|advice| std::cmp::Reverse(advice.nodes.len()));
        for advice in &mut self.advice {
            if let [only] = advice.nodes[..]
                && let Some(node) = state.nodes.get(&only)
            {
                advice.fix = named(&advice.fix, &node.name);
            }
        }
        self.advice
    }
}

/// `fix` with the host's name in its commands.
fn named(fix: &str, name: &str) -> String {
    let word = |word: &str| match word.strip_prefix(NODE) {
        Some("") => name.to_owned(),
        Some(rest) if rest.starts_with('`') => format!("{name}{rest}"),
        _ => word.to_owned(),
    };
    fix.split(' ').map(word).collect::<Vec<_>>().join(" ")
}
