//! Explains why a VM is on its node, or on none. The explanation uses the scheduler's own filters and weighers, so
//! it cannot differ from the decision.

use std::collections::BTreeMap;

use holm_api::{Explanation, HostVerdict, Refusal, Verdict, Weight};
use holm_model::vm::{Vm, VmStatus};
use holm_model::{NodeId, State as Model, feasible};
use holm_sched::explain::{FurtherRefusal, Verdict as SchedulerVerdict};
use holm_sched::{Policy, ignored};
use holm_wording::Worded;

use super::convert;
use crate::{Project, node_name};

/// The verdict of every node's filters and weighers on `vm`, best first.
pub fn explanation(state: &Model, project: &Project, vm: &Vm) -> Explanation {
    explanation_by(state, project, &Policy::of(&state.scheduler), vm)
}

/// The explanation by another policy than the one in force.
pub fn explanation_by(state: &Model, project: &Project, policy: &Policy, vm: &Vm) -> Explanation {
    let explained = holm_sched::explain(state, policy, vm);
    let mut hosts: Vec<HostVerdict> =
        explained.hosts.iter().map(|host| verdict(vm, host.node, &host.name, &host.verdict)).collect();
    if project.is_only() {
        // Some weights are numbers of VMs, those of other projects among them.
        hosts.iter_mut().for_each(|host| host.weights.clear());
    }
    // Sort the VM's own node first, then the nodes that fit, best first, then those that refuse; ties keep the order of
    // ids.
    hosts.sort_by(|a, b| {
        let rank = |host: &HostVerdict| match host.verdict {
            Verdict::Holds => 0,
            Verdict::Fits => 1,
            Verdict::Refuses => 2,
        };
        let score = |host: &HostVerdict| host.score.unwrap_or(f64::MIN);
        rank(a).cmp(&rank(b)).then_with(|| score(b).total_cmp(&score(a)))
    });
    Explanation {
        vm: vm.name.clone(),
        vm_id: vm.id.0,
        status: vm.status,
        task_state: vm.task_state,
        node: vm.claim.as_ref().map(|claim| node_name(state, claim.node)),
        summary: summary(state, project, vm, explained.best, &hosts),
        cells: Vec::new(),
        steps: Vec::new(),
        hosts,
        decision: vm.decision.as_ref().map(|made| convert::decision(state, project, made)),
        eviction: explained.eviction.as_ref().map(|eviction| convert::eviction(state, project, eviction)),
        advice: convert::advice(state, &explained.advice),
        migration: None,
        placements: Vec::new(),
        refused: Vec::new(),
        warnings: ignored(state, &vm.spec)
            .into_iter()
            .chain(crate::vms::screen_setting::node_warning(state, vm))
            .collect(),
        dry_run: false,
    }
}

fn verdict(vm: &Vm, node: NodeId, name: &str, outcome: &SchedulerVerdict) -> HostVerdict {
    let holds = vm.claim.as_ref().is_some_and(|claim| claim.node == node);
    let mut host = HostVerdict {
        node: name.to_owned(),
        node_id: node.0,
        verdict: if holds { Verdict::Holds } else { Verdict::Fits },
        by: None,
        message: None,
        also: Vec::new(),
        score: None,
        weights: Vec::new(),
    };
    match outcome {
        SchedulerVerdict::Refused { by, message, also } => {
            host.by = Some(by.clone());
            host.message = Some(message.worded());
            let further = |it: &FurtherRefusal| Refusal { by: it.by.clone(), message: it.message.worded() };
            host.also = also.iter().map(further).collect();
            if !holds {
                host.verdict = Verdict::Refuses;
            }
        }
        SchedulerVerdict::Fits { score_millionths, weights } => {
            host.score = Some(*score_millionths as f64 / 1e6);
            host.weights = weights
                .iter()
                .map(|weight| Weight {
                    weigher: weight.weigher.clone(),
                    raw: weight.raw,
                    normalised: weight.normalised_millionths as f64 / 1e6,
                    multiplier: weight.multiplier_thousandths as f64 / 1e3,
                    // Adding zero turns a negative zero into a plain one, which people expect.
                    score: weight.normalised_millionths as f64 / 1e6 * weight.multiplier_thousandths as f64
                        / 1e3
                        + 0.0,
                })
                .collect();
        }
    }
    host
}

fn summary(state: &Model, project: &Project, vm: &Vm, best: Option<NodeId>, hosts: &[HostVerdict]) -> String {
    let fits = hosts.iter().filter(|host| host.verdict == Verdict::Fits).count();
    if let Some(claim) = &vm.claim {
        let name = node_name(state, claim.node);
        return match state.nodes.get(&claim.node) {
            Some(node) if !node.up => {
                format!("placed on {name}, which is down. The VM is waiting for that node")
            }
            _ if vm.status == VmStatus::Error => {
                let why =
                    vm.fault.as_ref().map_or("no reason was recorded".into(), |fault| fault.message.worded());
                format!("placed on {name}, in ERROR: {why}. Start the VM to try again on that node")
            }
            _ => format!("placed on {name} at revision {}", claim.epoch),
        };
    }
    let all = hosts.len();
    if vm.spec.node.is_some_and(|asked| !state.nodes.contains_key(&asked)) {
        return "the VM is restricted to a node that was removed. Delete the VM and create it again".into();
    }
    match (vm.status, best) {
        (VmStatus::Error, _) => {
            let why =
                vm.fault.as_ref().map_or("no reason was recorded".into(), |fault| fault.message.worded());
            format!("not placed: {why}. Start the VM to try again ({fits} of {all} nodes fit now)")
        }
        (VmStatus::Shutoff, Some(best)) => {
            let best = node_name(state, best);
            format!("off, and not placed on a node. {fits} of {all} nodes fit now, and {best} is the best")
        }
        (_, Some(_)) if vm.batch.is_some() => {
            let why = vm
                .fault
                .as_ref()
                .map_or("the scheduler has not made a decision yet".into(), |fault| fault.message.worded());
            format!("waiting with its batch: {why}. The scheduler tries again whenever the cluster changes")
        }
        (_, Some(best)) => {
            format!("waiting. {fits} of {all} nodes fit now, and {} is the best", node_name(state, best))
        }
        (VmStatus::Shutoff, None) => format!("off, and not placed on a node: {}", none_fits(hosts)),
        (_, None) => {
            let lost =
                vm.recovery.lost_host.as_ref().map(|why| format!(". The VM lost its node: {}", why.worded()));
            format!(
                "waiting: {}{}. {}",
                none_fits(hosts),
                lost.unwrap_or_default(),
                waits_for(state, project, vm)
            )
        }
    }
}

/// Sums up how many nodes each filter refuses.
pub fn none_fits(hosts: &[HostVerdict]) -> String {
    let mut counts = BTreeMap::new();
    for by in hosts.iter().filter_map(|host| host.by.clone()) {
        *counts.entry(by).or_default() += 1;
    }
    feasible::no_node_fits(&counts).worded()
}

/// Describes what a VM that fits nowhere waits for.
fn waits_for(state: &Model, project: &Project, vm: &Vm) -> String {
    let Some(reserved) = &vm.reserved else {
        return "The scheduler tries again whenever the cluster changes".to_owned();
    };
    let node = node_name(state, reserved.node);
    let leaving =
        reserved.evicted.iter().filter(|id| state.vms.get(*id).is_some_and(|vm| vm.claim.is_some()));
    let leaving: Vec<String> = leaving.map(|id| project.vm_name(state, *id)).collect();
    if leaving.is_empty() {
        format!("Node {node} is reserved for the VM until it has enough capacity")
    } else {
        format!(
            "Node {node} is reserved for the VM, and these VMs are being evicted from it: {}",
            leaving.join(", ")
        )
    }
}
