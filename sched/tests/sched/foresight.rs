//! Questions about a VM that does not exist yet, asked as a dry run asks them.

use holm_model::command::{Command, CreateVm};
use holm_model::{Actor, NodeId, Proposal, Reason, Reply, State, Timestamp, apply_hypothetically};
use holm_sched::explain::{HostVerdict, Verdict};
use holm_sched::{CheckedState, Explanation, NPlusOneChecker, Policy, at_its_turn, explain};

/// The hosts that are as good as the best, by id: the VM's id draws one of them. A VM that is explained before it
/// exists gets another id when it is created, so all that can be said of it is that it will be one of these.
pub fn equal_best(it: &Explanation) -> Vec<NodeId> {
    let score = |host: &HostVerdict| match host.verdict {
        Verdict::Fits { score_millionths, .. } => Some(score_millionths),
        Verdict::Refused { .. } => None,
    };
    let best = it.hosts.iter().find(|host| Some(host.node) == it.best).and_then(score);
    let greatest = it.hosts.iter().filter_map(score).max();
    match best {
        // A moved VM takes the host it was moved to before better ones.
        Some(_) if best < greatest => it.best.into_iter().collect(),
        Some(_) => it.hosts.iter().filter(|host| score(host) == best).map(|host| host.node).collect(),
        None => Vec::new(),
    }
}

/// Explains a VM that does not exist: it is created in a copy of `state`, so a dry run is refused exactly
/// when the creation would be, quota included. [`equal_best`] has the hosts it may go to.
///
/// # Errors
/// The refusal of the creation.
pub fn explain_request(
    state: &State,
    at: Timestamp,
    actor: &Actor,
    request: &CreateVm,
) -> Result<Explanation, Reason> {
    let mut after = state.clone();
    let command = Command::CreateVm(request.clone());
    let proposal = Proposal { key: None, seen: state.revision, actor: actor.clone(), command };
    match apply_hypothetically(&mut after, at, proposal) {
        Reply::Rejected(reason) => Err(reason),
        Reply::Done(_) | Reply::Duplicate(_) => {
            let after = at_its_turn(&after, request.id);
            let vm = after.vms.get(&request.id).expect("apply has just created it");
            Ok(explain(&after, &Policy::of(&after.scheduler), vm))
        }
    }
}

/// [`NPlusOneChecker::judge_after`] once.
///
/// # Errors
/// The reason for which the command would be refused.
pub fn n_plus_one_after(
    state: &State,
    at: Timestamp,
    actor: &Actor,
    command: &Command,
) -> Result<CheckedState, Reason> {
    NPlusOneChecker::default().judge_after(state, at, actor, command)
}
