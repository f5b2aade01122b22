//! Dry runs. The command is applied to a copy of the state, so a dry run gets the same refusals as the real
//! request. The scheduler then explains the result.

use holm_api::{Eviction, Explanation, PlannedPlacement};
use holm_model::vm::OnNoHost;
use holm_model::{Actor, Command, NodeId, Outcome, State, VmId};
use holm_sched::reasons::Reasons;
use holm_wording::Worded;

use super::explain::{explanation, none_fits};
use super::trial_state::state_after;
use super::{convert, refusals};
use crate::{Failure, Project, Result, admission, node_name, vm_name};

/// Explains the first VM on every node and, with several VMs, the placement of each: `ids` in the order of `names`.
///
/// # Errors
/// The refusal that the request would get.
pub fn explain(
    state: &State,
    actor: Actor,
    project: &Project,
    command: Command,
    ids: &[VmId],
    names: &[String],
) -> Result<Explanation> {
    let batch = matches!(command, Command::CreateVms(_));
    let command = holm_sched::admission::admitted_at(command, state.revision);
    let (command, warnings) = admission::assess_dry_run(state, &actor, project, command)?;
    let (after, outcome) = state_after(state, actor, command)?;
    if let Outcome::Vms { created, refused } = &outcome
        && created.is_empty()
    {
        return Err(refusals::none_created(refused, names));
    }
    let vms: Vec<VmId> = ids.iter().copied().filter(|id| after.vms.contains_key(id)).collect();
    let Some(first) = vms.first().and_then(|id| after.vms.get(id)) else {
        return Err(Failure::new(holm_api::Code::Internal, "the request would not create a VM"));
    };
    let mut explanation = explanation(&holm_sched::at_its_turn(&after, first.id), project, first);
    explanation.dry_run = true;
    explanation.warnings.splice(0..0, warnings);
    explanation.summary = summary(&explanation, first.spec.on_no_host);
    if batch {
        let forecast = holm_sched::forecast(&after, &vms);
        explanation.placements =
            forecast.vms.iter().map(|(vm, outcome)| planned(&after, *vm, outcome)).collect();
        if let Outcome::Vms { refused, .. } = &outcome {
            let name = |id: &VmId| ids.iter().position(|other| other == id).and_then(|at| names.get(at));
            explanation.refused = refused.iter().map(|of| refusals::refused_vm(of, name(&of.0))).collect();
        }
        explanation.eviction =
            forecast.eviction.as_ref().map(|(_, eviction)| convert::eviction(&after, project, eviction));
        explanation.summary = summary_of_batch(&explanation, first.spec.on_no_host);
    }
    Ok(explanation)
}

/// Describes what happens to a VM that fits nowhere.
fn without_host(on_no_host: OnNoHost) -> &'static str {
    match on_no_host {
        OnNoHost::Queue => "would wait",
        OnNoHost::Fail => "would end in ERROR",
    }
}

fn summary(explanation: &Explanation, on_no_host: OnNoHost) -> String {
    let hosts = &explanation.hosts;
    let fits = hosts.iter().filter(|host| host.verdict == holm_api::Verdict::Fits);
    let (count, best) = (fits.clone().count(), fits.clone().next());
    let all = explanation.hosts.len();
    match best {
        Some(best) => {
            // The VM's id selects one of them, and the VM that is really created has another id.
            let equal: Vec<&str> =
                fits.filter(|host| host.score == best.score).map(|host| host.node.as_str()).collect();
            let best = match equal.as_slice() {
                [] | [_] => format!("and {} is the best", best.node),
                equal => format!("and {} are equally good", equal.join(", ")),
            };
            format!("{count} of {all} nodes fit, {best}. No VM was created")
        }
        None => match &explanation.eviction {
            Some(Eviction { node, victims }) => {
                let victims = victims.join(", ");
                format!("{}. The VM would evict {victims} from {node}. No VM was created", none_fits(hosts))
            }
            None => format!("{}. The VM {}. No VM was created", none_fits(hosts), without_host(on_no_host)),
        },
    }
}

fn planned(state: &State, vm: VmId, outcome: &std::result::Result<NodeId, Reasons>) -> PlannedPlacement {
    let (node, why) = match outcome {
        Ok(node) => (Some(node_name(state, *node)), None),
        Err(reasons) => (None, Some(reasons.message().worded())),
    };
    PlannedPlacement { vm: vm_name(state, vm), node, why }
}

fn summary_of_batch(explanation: &Explanation, on_no_host: OnNoHost) -> String {
    let (planned, refused) = (&explanation.placements, &explanation.refused);
    let nowhere: Vec<&PlannedPlacement> = planned.iter().filter(|planned| planned.node.is_none()).collect();
    let (all, placed) = (planned.len() + refused.len(), planned.len() - nowhere.len());
    let mut parts = vec![format!(
        "{placed} of {all} VMs would be placed now. A VM's id breaks the tie between equally good nodes"
    )];
    if let Some(first) = nowhere.first() {
        let end = without_host(on_no_host);
        let why = first.why.as_deref().unwrap_or_default();
        parts.push(format!("{} {end}, including `{}`: {why}", nowhere.len(), first.vm));
    }
    if let Some(Eviction { node, victims }) = &explanation.eviction {
        parts.push(format!("{} would be evicted from {node}", victims.join(", ")));
    }
    if let Some(first) = refused.first() {
        parts.push(format!(
            "{} would not be created, including `{}`: {}",
            refused.len(),
            first.name,
            first.detail
        ));
    }
    parts.push("No VM was created".to_owned());
    parts.join(". ")
}
