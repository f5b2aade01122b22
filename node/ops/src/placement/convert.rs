//! Converts placement constraints and decisions between the API's types and the model. The API's decimal numbers
//! become thousandths in the model.

use std::collections::BTreeMap;

use holm_api as api;
use holm_model::{self as model, State, VmId};
use holm_wording::Worded;

use crate::{Failure, Project, Result, node_name, timestamp};

pub fn host_reason(state: &State, reason: &model::vm::HostReason) -> api::vm::HostReason {
    api::vm::HostReason {
        node: node_name(state, reason.node),
        node_id: reason.node.0,
        by: reason.by.clone(),
        message: reason.message.worded(),
    }
}

pub fn scheduling(
    state: &State,
    project: &Project,
    asked: &model::scheduling::Scheduling,
) -> api::Scheduling {
    // VMs of the same project are shown by their plain names.
    let visible = |id: &VmId| project.visible(state.vms.get(id), |vm| &vm.project);
    let name = |id: &VmId| visible(id).map_or_else(|| id.to_string(), |vm| vm.name.clone());
    let names = |ids: &std::collections::BTreeSet<VmId>| ids.iter().map(name).collect();
    let group = asked
        .group
        .map(|id| state.groups.get(&id).map_or_else(|| id.to_string(), |group| group.name.clone()));
    api::Scheduling {
        availability_zone: asked.availability_zone.clone(),
        node_selector: asked.node_selector.iter().map(requirement).collect(),
        tolerations: asked.tolerations.iter().map(toleration).collect(),
        group,
        different_host: names(&asked.different_host),
        same_host: names(&asked.same_host),
        near: asked.near.clone(),
        priority: asked.priority,
        preemptible: asked.preemptible,
    }
}

pub fn requirement(requirement: &model::scheduling::Requirement) -> api::Requirement {
    api::Requirement {
        key: requirement.key.clone(),
        operator: requirement.operator,
        values: requirement.values.clone(),
    }
}

pub fn to_requirement(requirement: &api::Requirement) -> model::scheduling::Requirement {
    model::scheduling::Requirement {
        key: requirement.key.clone(),
        operator: requirement.operator,
        values: requirement.values.clone(),
    }
}

fn toleration(toleration: &model::scheduling::Toleration) -> api::Toleration {
    let model::scheduling::Toleration { key, value, effect } = toleration.clone();
    api::Toleration { key, value, effect }
}

pub fn to_toleration(toleration: &api::Toleration) -> model::scheduling::Toleration {
    let api::Toleration { key, value, effect } = toleration.clone();
    model::scheduling::Toleration { key, value, effect }
}

pub fn taint(taint: &model::scheduling::Taint) -> api::Taint {
    api::Taint { key: taint.key.clone(), value: taint.value.clone(), effect: taint.effect }
}

pub fn to_taint(taint: &api::Taint) -> model::scheduling::Taint {
    model::scheduling::Taint { key: taint.key.clone(), value: taint.value.clone(), effect: taint.effect }
}

pub fn advice(state: &State, advice: &[holm_sched::Advice]) -> Vec<api::Advice> {
    let one = |advice: &holm_sched::Advice| api::Advice {
        by: advice.by.clone(),
        nodes: advice.nodes.iter().map(|node| node_name(state, *node)).collect(),
        fix: advice.fix.clone(),
    };
    advice.iter().map(one).collect()
}

pub fn eviction(state: &State, project: &Project, eviction: &holm_sched::preempt::Eviction) -> api::Eviction {
    api::Eviction {
        node: node_name(state, eviction.node),
        victims: eviction.victims.iter().map(|vm| project.vm_name(state, *vm)).collect(),
    }
}

pub fn decision(state: &State, project: &Project, decision: &model::vm::Decision) -> api::Decision {
    api::Decision {
        at: timestamp(decision.at),
        revision: decision.revision.0,
        seen: decision.seen.0,
        policy: decision.policy.0,
        chosen: decision.scores.first().map(|score| node_name(state, score.node)),
        candidates: decision.candidates,
        evicted: decision.evicted.iter().map(|vm| project.vm_name(state, *vm)).collect(),
        withheld: decision.withheld.iter().map(|node| node_name(state, *node)).collect(),
        scores: decision.scores.iter().map(|score| self::score(state, score)).collect(),
    }
}

fn score(state: &State, score: &model::vm::Score) -> api::Score {
    api::Score {
        node: node_name(state, score.node),
        node_id: score.node.0,
        score: score.score_millionths as f64 / 1e6,
    }
}

/// A decimal number in thousandths. A number with more than three decimals is refused, not rounded.
pub fn thousandths(field: &str, number: f64) -> Result<i64> {
    const MOST: f64 = 1e12;
    let scaled = number * 1000.0;
    if !scaled.is_finite() || scaled.abs() > MOST {
        return Err(Failure::invalid(field, format!("{number:e} is too large")));
    }
    let rounded = scaled.round();
    if (scaled - rounded).abs() > 1e-6 * scaled.abs().max(1.0) {
        return Err(Failure::invalid(field, format!("{number} has more than three decimal places")));
    }
    Ok(rounded as i64)
}

/// Amounts by class name.
pub fn amounts(amounts: &model::Resources) -> BTreeMap<String, u64> {
    amounts.0.iter().map(|(class, amount)| (class.name().to_owned(), *amount)).collect()
}
