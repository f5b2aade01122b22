//! N+1: whether the cluster would still hold its failover VMs with any one node gone. Pinned VMs do not count,
//! except for the room they take: they wait for their node.
//!
//! First all open requests are taken as done: a running VM that is to fail over does, a VM that is to leave its node
//! has left, a VM with a reservation has migrated, and the waiting VMs get the hosts they would get. Then each node is lost by itself. Usually a count of the
//! free room proves that its failover VMs all find a host (`n_plus_one/proof.rs`); otherwise they are placed on the
//! other nodes in the order of the queue, by the same filters and weighers as after a real loss. A VM that is off stays
//! with its node, whose room it takes, until it is started.
//!
//! A replicated VM needs capacity on the node with its other copy. The state of that copy does not count, because a
//! resynchronisation ends by itself.

mod demands;
mod proof;

use holm_model::command::Command;
use holm_model::reply::Reason;
use holm_model::vm::Vm;
use holm_model::{
    Actor, Message, NodeId, Proposal, Reply, Resources, State, Timestamp, VmId, apply_hypothetically, codes,
};
use holm_wording::Worded;
use serde::{Deserialize, Serialize};

use self::demands::Demands;
use self::proof::Proof;
use crate::decide::copies::place_missing;
use crate::decide::hypothetical_state::fulfil;
use crate::decide::relocate::{Relocation, displace_all, moves_by_itself, without_nodes};
use crate::decide::settle::settle;
use crate::rules::policy::Policy;

/// Most VMs that are named in a sentence.
const NAMES_MAX: usize = 5;

/// The verdict about a state: what N+1 lacks there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NPlusOne {
    /// Number of failover VMs that run, or are to run.
    pub vms: usize,
    /// Failover VMs that fit nowhere even with every node there.
    pub waiting: Vec<VmId>,
    /// Nodes whose loss would leave failover VMs without a host, by id.
    pub losses: Vec<Loss>,
}

/// One node that the cluster cannot do without.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub node: NodeId,
    /// Number of failover VMs on the node.
    pub vms: usize,
    /// Failover VMs of the node that would fit nowhere, in the order of the queue.
    pub stuck: Vec<VmId>,
    /// Resources that the VMs of `stuck` claim together.
    pub missing: Resources,
}

impl NPlusOne {
    pub fn holds(&self) -> bool {
        self.waiting.is_empty() && self.losses.is_empty()
    }

    /// The failures of N+1 that are not in the verdict `before`, so that a change has brought them.
    pub fn beyond(mut self, before: &Self) -> Self {
        self.waiting.retain(|vm| !before.waiting.contains(vm));
        let stuck_before = |node: NodeId| before.losses.iter().find(|loss| loss.node == node);
        self.losses.retain(|loss| {
            let before = stuck_before(loss.node).map_or(&[][..], |loss| &loss.stuck);
            loss.stuck.iter().any(|vm| !before.contains(vm))
        });
        self
    }

    /// A sentence for each failure of N+1, with names from `state`; none when N+1 holds.
    pub fn sentences(&self, state: &State) -> Vec<String> {
        self.failures(state).iter().map(Worded::worded).collect()
    }

    /// [`NPlusOne::sentences`] as codes.
    pub fn failures(&self, state: &State) -> Vec<Message> {
        let waiting = self.waiting.len();
        let names = |vms: &[VmId]| some_names(state, vms);
        let now = (waiting > 0).then(|| {
            let (all, names) = (self.vms, names(&self.waiting));
            codes::failover_vms_waiting(&waiting, &all, &names)
        });
        let loss = |loss: &Loss| {
            let name =
                state.nodes.get(&loss.node).map_or_else(|| loss.node.to_string(), |node| node.name.clone());
            let missing = loss.missing.0.iter().filter(|(_, amount)| **amount > 0);
            let missing: Vec<Message> =
                missing.map(|(class, amount)| codes::amount_of(&amount, &class)).collect();
            codes::failover_vms_stranded(&name, &loss.stuck.len(), &loss.vms, &names(&loss.stuck), &missing)
        };
        now.into_iter().chain(self.losses.iter().map(loss)).collect()
    }
}

/// The names of the first few VMs, and how many more there are.
fn some_names(state: &State, vms: &[VmId]) -> Vec<Message> {
    let name = |vm: &VmId| state.vms.get(vm).map_or_else(|| vm.to_string(), |vm| vm.name.clone());
    let mut names: Vec<Message> = vms.iter().take(NAMES_MAX).map(name).map(Message::Text).collect();
    if vms.len() > NAMES_MAX {
        names.push(codes::more(&(vms.len() - NAMES_MAX)));
    }
    names
}

/// Judges one state after another, and keeps counts in between: a judgement then costs only the VMs that have changed,
/// and a count of the room on each node.
#[derive(Default)]
pub struct NPlusOneChecker {
    demands: Demands,
}

impl NPlusOneChecker {
    /// The verdict about `state`.
    pub fn judge(&mut self, state: &State) -> NPlusOne {
        self.judge_with(state, |proof, node| proof.all_fit_without(node))
    }

    /// `fits` answers whether all VMs of a node find a host when it is lost; if it says no, the VMs are placed.
    fn judge_with(&mut self, state: &State, fits: impl Fn(&Proof<'_>, NodeId) -> bool) -> NPlusOne {
        self.demands.follow(state);
        if !self.demands.any() {
            return NPlusOne::default();
        }
        let mut settled = state.clone();
        fulfil(&mut settled, &self.demands.unfulfilled);
        place_missing(&mut settled, &self.demands.without_second_node);
        let policy = Policy::of(&settled.scheduler).ignoring_copy_state();
        settle(&mut settled, &policy);
        self.demands.follow(&settled);
        let waits = |id: &&VmId| settled.vms.get(*id).is_some_and(moves_by_itself);
        let waiting: Vec<VmId> = settled.waiting.iter().filter(waits).copied().collect();
        let proof = Proof::of(&settled, &policy, &self.demands);
        let may_strand = settled.nodes.keys().filter(|node| !fits(&proof, **node));
        NPlusOne {
            vms: waiting.len() + self.demands.vms(),
            losses: may_strand.filter_map(|node| loss(&settled, &policy, *node)).collect(),
            waiting,
        }
    }

    /// The verdict about `state` with `command` applied.
    ///
    /// # Errors
    /// The reason for which the command would be refused.
    pub fn judge_after(
        &mut self,
        state: &State,
        at: Timestamp,
        actor: &Actor,
        command: &Command,
    ) -> Result<CheckedState, Reason> {
        let mut after = state.clone();
        let proposal =
            Proposal { key: None, seen: state.revision, actor: actor.clone(), command: command.clone() };
        match apply_hypothetically(&mut after, at, proposal) {
            Reply::Rejected(reason) => Err(reason),
            Reply::Done(_) | Reply::Duplicate(_) => {
                Ok(CheckedState { verdict: self.judge(&after), state: after })
            }
        }
    }
}

/// The verdict about `state`.
pub fn n_plus_one(state: &State) -> NPlusOne {
    NPlusOneChecker::default().judge(state)
}

/// The same verdict by placing the VMs of every node, to check the quick way against.
pub fn n_plus_one_by_placing(state: &State) -> NPlusOne {
    NPlusOneChecker::default().judge_with(state, |_, _| false)
}

fn loss(state: &State, policy: &Policy, node: NodeId) -> Option<Loss> {
    let free: Vec<&Vm> = state.vms_on(node).filter(|vm| moves_by_itself(vm)).collect();
    if free.is_empty() {
        return None;
    }
    let vms = free.len();
    let mut after = without_nodes(state, &[node]);
    let waiting = state.waiting.iter().filter_map(|id| state.vms.get(id));
    let displaced = displace_all(&mut after, free.into_iter().chain(waiting).collect());
    let relocated = Relocation::find(&after, policy, &displaced).vms;
    let stuck = relocated.into_iter().filter(|(_, _, to)| to.is_none());
    let claims = stuck.filter_map(|(vm, ..)| Some((vm.id, vm.claim.as_ref()?)));
    let (mut stuck, mut missing) = (Vec::new(), Resources::default());
    for (vm, claim) in claims {
        stuck.push(vm);
        missing.add(&claim.resources);
    }
    (!stuck.is_empty()).then_some(Loss { node, vms, stuck, missing })
}

/// The verdict and the state after a change.
pub struct CheckedState {
    pub verdict: NPlusOne,
    /// The state with the change applied.
    pub state: State,
}
