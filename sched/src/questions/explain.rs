//! Explains why a VM is where it is, or is nowhere: for each host the filter that refuses and its message, or the score
//! by weigher. Computed from the state as it is, with the same filters and weighers as the decision; the VM's own claim
//! counts as free, so a placed VM is explained too.

use std::collections::BTreeSet;

use holm_model::feasible::Refusal;
use holm_model::vm::Vm;
use holm_model::{NodeId, State, VmId, screen, usb};
use serde::{Deserialize, Serialize};

use crate::decide::hypothetical_state::place;
use crate::decide::preempt::Eviction;
use crate::decide::queue;
use crate::decide::select::Batch;
use crate::decide::shape::draw;
use crate::decide::weight_columns::Column;
use crate::questions::advice::{Advice, AdviceCollector};
use crate::rules::host::Host;
use crate::rules::policy::Policy;
use crate::rules::request::{BatchPlacements, Request};
use crate::rules::weigher::{Range, weighted};

/// Every host's answer for one VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    pub vm: VmId,
    /// The node that the VM is placed on, if it is placed.
    pub placed_on: Option<NodeId>,
    /// The host that a decision made now would choose.
    pub best: Option<NodeId>,
    /// The eviction that a decision made now would order for the VM, if it fits nowhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub eviction: Option<Eviction>,
    /// The answer of each host, by node id.
    pub hosts: Vec<HostVerdict>,
    /// Next steps about the hosts that refuse.
    #[serde(default)]
    pub advice: Vec<Advice>,
}

/// One host's answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostVerdict {
    pub node: NodeId,
    pub name: String,
    pub verdict: Verdict,
}

/// Yes with a score, or no with a reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Refused {
        by: String,
        message: Refusal,
        /// Filters that would refuse the host next, in the order they are asked: an operator should see them before
        /// mending the first.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        also: Vec<FurtherRefusal>,
    },
    Fits {
        /// Sum of the weighted weights, in millionths.
        score_millionths: i64,
        weights: Vec<Weight>,
    },
}

/// A filter that refuses a host which another one refuses before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FurtherRefusal {
    pub by: String,
    pub message: Refusal,
}

/// One weigher's part in a score.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weight {
    pub weigher: String,
    /// The raw weight, in the weigher's unit: MiB, vCPUs …
    pub raw: i64,
    /// The weight between 0 and 1 over the hosts that fit, in millionths.
    pub normalised_millionths: i64,
    /// Negative where the weight counts against the host.
    pub multiplier_thousandths: i64,
}

/// Explains `vm` over all hosts of `state`, by `policy` (the one in force is
/// `Policy::of(&state.scheduler)`).
pub fn explain(state: &State, policy: &Policy, vm: &Vm) -> Explanation {
    let request = Request::new(state, &BatchPlacements::new(), vm);
    let mut hosts = Host::all(state);
    hosts.iter_mut().for_each(|host| {
        host.without(vm);
        if vm.claim.is_none() {
            host.enforce_reservation();
        }
    });
    let columns: Vec<Column<'_>> = Column::all(policy, state, &hosts)
        .into_iter()
        .filter(|column| column.weigher.applies(&request))
        .collect();
    let mut ranges = vec![Range::EMPTY; columns.len()];
    let mut advice = AdviceCollector::default();
    let answers: Vec<_> = hosts
        .iter()
        .map(|host| {
            let mut refusals = policy.refusals(&request, host).into_iter();
            if let Some(first) = refusals.next() {
                advice.add(policy, &request, host);
                return Err(refused(first, refusals));
            }
            let raw: Vec<i64> = columns.iter().map(|column| column.weigher.weigh(&request, host)).collect();
            ranges.iter_mut().zip(&raw).for_each(|(range, raw)| range.include(*raw));
            Ok(raw)
        })
        .collect();
    let verdicts = answers.into_iter().enumerate().map(|(at, answer)| match answer {
        Err(refused) => refused,
        Ok(raw) => score(at, &columns, &ranges, &raw),
    });
    let mut hosts: Vec<HostVerdict> = hosts
        .iter()
        .zip(verdicts)
        .map(|(host, verdict)| HostVerdict { node: host.id(), name: host.node.name.clone(), verdict })
        .collect();
    pass_over_lack_of_usb(state, vm, &mut hosts);
    pass_over_screenless(state, vm, &mut hosts);
    let best = best(&hosts, vm);
    let seeks = vm.claim.is_none() && best.is_none();
    let eviction = seeks.then(|| Batch::new(state, policy).eviction(&[vm])).flatten();
    let placed_on = vm.claim.as_ref().map(|claim| claim.node);
    let (eviction, advice) = (eviction.map(|(_, eviction)| eviction), advice.told(state));
    Explanation { vm: vm.id, placed_on, best, eviction, hosts, advice }
}

/// `state` as the next decision has it when it comes to `vm`, which waits: waiting VMs that are ahead of it and fit
/// have their hosts by then.
pub fn at_its_turn(state: &State, vm: VmId) -> State {
    let offered = queue::without_held_back(state);
    let mut at_turn = state.clone();
    for placement in queue::run(&offered, &Policy::of(&state.scheduler), &BTreeSet::new()).placements {
        if placement.vm == vm {
            break;
        }
        place(&mut at_turn, placement.vm, placement.node);
    }
    at_turn
}

/// Shows the hosts that lack more of the VM's USB devices than another fitting host as refused.
fn pass_over_lack_of_usb(state: &State, vm: &Vm, hosts: &mut [HostVerdict]) {
    let devices = Vec::from_iter(usb::devices_of(state, vm));
    let fitting = |host: &HostVerdict| {
        state.nodes.get(&host.node).filter(|_| matches!(host.verdict, Verdict::Fits { .. }))
    };
    let least = hosts.iter().filter_map(fitting).map(|node| usb::lack(&devices, node)).min();
    for host in hosts.iter_mut().filter(|host| vm.recovery.move_to != Some(host.node)) {
        if let Some(node) = fitting(host).filter(|node| Some(usb::lack(&devices, node)) > least) {
            let message = usb::describe_lack(&devices, node);
            host.verdict = Verdict::Refused { by: "Usb".to_owned(), message, also: Vec::new() };
        }
    }
}

/// Shows the hosts that cannot provide the VM's screen as refused, if another host fits.
fn pass_over_screenless(state: &State, vm: &Vm, hosts: &mut [HostVerdict]) {
    let fits = |host: &HostVerdict| matches!(host.verdict, Verdict::Fits { .. });
    let lack = |host: &HostVerdict| screen::lack_on(vm, state.nodes.get(&host.node)?);
    if !vm.spec.has_screen || !hosts.iter().any(|host| fits(host) && lack(host).is_none()) {
        return;
    }
    for host in hosts.iter_mut().filter(|host| fits(host) && vm.recovery.move_to != Some(host.node)) {
        if let Some(message) = lack(host) {
            host.verdict = Verdict::Refused { by: "Screen".to_owned(), message, also: Vec::new() };
        }
    }
}

fn best(hosts: &[HostVerdict], vm: &Vm) -> Option<NodeId> {
    let candidate = |host: &HostVerdict| match host.verdict {
        Verdict::Fits { score_millionths, .. } => {
            let preferred = vm.recovery.move_to == Some(host.node);
            Some((preferred, score_millionths, draw(vm.id, host.node), host.node))
        }
        Verdict::Refused { .. } => None,
    };
    hosts.iter().filter_map(candidate).max().map(|(.., node)| node)
}

/// The verdict of a host that this filter refuses, and further ones.
fn refused<'f>(first: (&str, Refusal), further: impl Iterator<Item = (&'f str, Refusal)>) -> Verdict {
    let (by, message) = first;
    let also = further.map(|(by, message)| FurtherRefusal { by: by.to_owned(), message }).collect();
    Verdict::Refused { by: by.to_owned(), message, also }
}

fn score(host: usize, columns: &[Column<'_>], ranges: &[Range], raw: &[i64]) -> Verdict {
    let weight = |((column, range), raw): ((&Column<'_>, &Range), &i64)| Weight {
        weigher: column.weigher.name().to_owned(),
        raw: *raw,
        normalised_millionths: range.from(column.weigher.floor()).scale().normalise(*raw),
        multiplier_thousandths: column.multiplier(host),
    };
    let weights: Vec<Weight> = columns.iter().zip(ranges).zip(raw).map(weight).collect();
    let score_millionths = weights
        .iter()
        .map(|weight| weighted(weight.multiplier_thousandths, weight.normalised_millionths))
        .fold(0i64, i64::saturating_add);
    Verdict::Fits { score_millionths, weights }
}
