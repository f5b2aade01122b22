//! The beginning of a new generation. It is no entry: the state that it gives is the first of a new log.

use std::collections::BTreeSet;

use crate::apply::apply;
use crate::apply::context::{Cx, some_names, wrong_state};
use crate::command::{Actor, AddNode, Command, Entry, Proposal, RaiseVersion};
use crate::records::node::orphan_runs;
use crate::records::token_expiry::ClockStep;
use crate::records::vm::{Availability, Fault, Vm, VmStatus};
use crate::state::generation::Generation;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{NodeId, Revision, Timestamp};
use crate::values::message::Message;
use crate::values::reply::{Kind, Reason};
use crate::values::secret::Digest;
use crate::values::version::{Feature, rules_of};

/// More nodes than lost entries can have admitted.
const LOST_NODES: u64 = 1_000;
/// More alerts than lost entries can have raised. Receivers must not see their ids again.
const LOST_ALERTS: u64 = 1_000_000;

/// Begins the next generation of a cluster from what `state` holds. `source` describes where that came from;
/// `is_complete`: no acknowledged entry is missing in it; `off`: nodes whose machines were stated to be off.
pub fn begin_generation(
    state: &mut State,
    at: Timestamp,
    source: &Message,
    is_complete: bool,
    off: &BTreeSet<NodeId>,
) {
    let (kept, number) = (state.revision, state.generation() + 1);
    let actor = Actor { name: "recovery".to_owned(), project: String::new() };
    if !state.supports(Feature::Generations) {
        let command = Command::RaiseVersion(RaiseVersion { to: Feature::Generations.version() });
        let proposal = Proposal { key: None, seen: kept, actor: actor.clone(), command };
        apply(state, &Entry::accepted(state, at, proposal));
    }
    let revision = state.next_beginning(at);
    state.revision = revision;
    state.window.evict(revision);
    let unseen = state.nodes.keys().copied().filter(|node| !is_complete && !off.contains(node)).collect();
    state.generations.push(Generation {
        number,
        kept,
        began: revision,
        at,
        is_complete,
        unseen,
        reservations: BTreeSet::new(),
        adopted: BTreeSet::new(),
    });
    let rules = rules_of(state.version());
    let mut cx = Cx { state, at, actor: &actor, seen: kept, revision, rules, events: Vec::new() };
    if let Some(from) = cx.state.recorded_time() {
        // The new generation continues from the clock of its only member.
        cx.step_tokens(ClockStep { from, to: at, is_agreed: at >= Timestamp::WRITTEN });
    }
    // The clock of the new generation is unrelated to that of the old one.
    cx.move_grace_periods(|_| at);
    cx.tell(number, source, kept);
    cx.end_reboot_after_recovery();
    cx.end_upgrade_after_recovery();
    cx.end_shutdown_after_recovery(is_complete);
    cx.mark_down(off);
    cx.fail_migrations_after_recovery();
    if !is_complete {
        // Lost entries may have admitted nodes, whose ids are never used again.
        cx.state.last_node_id.0 += LOST_NODES;
        if cx.state.alerts.is_enabled() {
            cx.state.alerts.last_id += LOST_ALERTS;
        }
        cx.end_jobs_after_recovery();
        cx.end_workflows_after_recovery();
        cx.distrust_trash();
        cx.stop_writing_backups();
        cx.stop_fleet_work();
        cx.end_downloads_after_recovery();
        cx.doubt_mirrors();
        cx.date_vms_before_recovery();
        cx.hold_waiting_vms();
        cx.distrust_cells();
        // A lost entry may have pinned a VM, whose node then runs it on without a lease.
        let unseen = cx.state.generations.last().map(|lost| lost.unseen.clone()).unwrap_or_default();
        cx.pin_claims(|node| unseen.contains(&node));
    }
    let events = cx.events;
    events.into_iter().for_each(|event| state.events.push(event));
}

/// Begins the next generation of a cluster from a backup, with a new first node; returns its id. Nobody has said which machines of
/// before still run: their nodes stay, and no VM leaves them without a statement.
///
/// # Errors
/// If the new node's name is that of a node of before, or something of it is invalid.
pub fn restore(
    state: &mut State,
    at: Timestamp,
    source: &Message,
    node: &AddNode,
    key: Option<Digest>,
) -> Result<NodeId, Reason> {
    begin_generation(state, at, source, false, &BTreeSet::new());
    let (revision, actor) = (state.revision, Actor { name: "recovery".to_owned(), project: String::new() });
    let rules = rules_of(state.version());
    let mut cx = Cx { state, at, actor: &actor, seen: revision, revision, rules, events: Vec::new() };
    cx.make_way(node);
    let id = cx.enter(node, None)?;
    let mut added = cx.state.nodes.get(&id).cloned().expect("it was added");
    added.key = key;
    cx.state.nodes.insert(id, added);
    cx.pin_claims(|_| true);
    Ok(id)
}

impl Cx<'_> {
    /// Nodes of before are down until they report. New hardware often has the addresses of the old, which lose theirs then, for
    /// addresses at which nobody can be.
    fn make_way(&mut self, node: &AddNode) {
        let nodes: Vec<_> = self.state.nodes.values().cloned().collect();
        for mut other in nodes {
            // RFC 6666: a block of addresses that are reached by nobody.
            let nowhere = |port: u32| format!("[100::{:x}]:{port}", other.id.0);
            let [peer, api] = [nowhere(1), nowhere(2)];
            let (is_peer, is_api) = (other.peer_addr == node.peer_addr, other.api_addr == node.api_addr);
            if is_peer || is_api {
                (other.peer_addr, other.api_addr) = (peer, api);
            }
            // No node of this generation has heard from this one.
            (other.up, other.up_changed_at) = (false, self.at);
            self.state.nodes.insert(other.id, other);
        }
    }

    /// Marks the nodes that the operator confirmed to be off, so that their VMs can be evacuated at once.
    fn mark_down(&mut self, off: &BTreeSet<NodeId>) {
        for id in off {
            if let Some(mut node) = self.state.nodes.get(id).filter(|node| node.up).cloned() {
                (node.up, node.up_changed_at, node.revision) = (false, self.at, self.revision);
                self.event(Kind::Node, id, &node.name, "down", "");
                self.state.nodes.insert(*id, node);
            }
        }
    }

    /// A silent node loses its failover VMs by a fence, after its lease. The machines of before may hold leases of a cluster that
    /// still runs, so VMs on the nodes for which `is_unsure` holds are pinned until the node reports them.
    fn pin_claims(&mut self, is_unsure: impl Fn(NodeId) -> bool) {
        let vms: Vec<_> = self.state.vms.values().filter(|vm| vm.is_failover_in_force()).cloned().collect();
        for mut vm in vms {
            if let Some(claim) = vm.claim.as_mut().filter(|claim| is_unsure(claim.node)) {
                claim.availability = Availability::Pinned;
            }
            self.put_vm(vm);
        }
    }

    /// Notes that a node of before has reported, or is out of the cluster: what runs there is known now.
    pub(super) fn account_for(&mut self, node: NodeId) {
        for generation in self.state.generations.iter_mut().filter(|generation| !generation.unseen.is_empty())
        {
            generation.unseen.remove(&node);
        }
    }

    /// Refuses to place a VM that may run already, on a host that lost entries gave it. `off` was stated to be off.
    pub(super) fn check_runs_nowhere(&self, vm: &Vm, off: Option<NodeId>) -> Result<(), Reason> {
        if self.supports(Feature::ActionTable) {
            return self.state.second_run_risk(vm, off).map_or(Ok(()), |risk| Err(wrong_state(risk)));
        }
        if !self.supports(Feature::Generations) {
            return Ok(());
        }
        let runs_on = |node: &&crate::records::node::Node| {
            let orphan = node.report.as_ref().and_then(|report| report.orphans.get(&vm.id));
            node.up && orphan.is_some_and(orphan_runs)
        };
        if let Some(node) = self.state.nodes.values().find(runs_on) {
            return Err(wrong_state(codes::vm_runs_as_orphan_v4(&vm.name, &node.name)));
        }
        let lost = self.state.generations.iter().filter(|lost| vm.created_at <= lost.at);
        let unseen = lost.flat_map(|lost| &lost.unseen).filter(|node| Some(**node) != off);
        let names = some_names(unseen.filter_map(|node| Some(self.state.nodes.get(node)?.name.as_str())));
        if names.is_empty() {
            return Ok(());
        }
        Err(wrong_state(codes::vm_may_run_elsewhere_v4(&vm.name, &names)))
    }

    /// Lost entries may have given a VM to a cell, which built it, and it may have been deleted since: a request of before waits for
    /// its user, and gets a cell only when every cell has reported.
    fn distrust_cells(&mut self) {
        let requested: Vec<_> = self.state.cells.pending().filter(|vm| !vm.is_built()).cloned().collect();
        for mut vm in requested {
            let message = codes::cell_request_uncertain();
            (vm.cell, vm.chosen_at, vm.reported) = (None, None, Revision::default());
            vm.created_at = vm.created_at.min(self.at);
            (vm.status, vm.task_state, vm.updated_at) = (VmStatus::Error, None, self.at);
            (vm.fault, vm.revision) = (Some(self.stored(message.clone()).into()), self.revision);
            self.event(Kind::Vm, vm.id, vm.name(), "error", message);
            self.put_cell_vm(vm);
        }
        self.forget_moves();
        let cells: Vec<_> = self.state.cells.cells.values().cloned().collect();
        for mut cell in cells {
            (cell.up, cell.up_changed_at) = (false, self.at);
            // It is to report all its VMs anew.
            cell.known = Revision::default();
            self.state.cells.cells.insert(cell.id, cell);
        }
    }

    fn tell(&mut self, number: u32, source: &Message, kept: Revision) {
        let Some(cluster) = &self.state.cluster else { return };
        let (id, name) = (cluster.id, cluster.name.clone());
        let message = codes::generation_began(&number, &source, &kept);
        self.event(Kind::Cluster, id, &name, "recovered", message);
    }

    /// Only VMs that are not younger than the generation are guarded against a second run. If the clock is behind, their dates
    /// are therefore set back, as for any other step of the clock.
    fn date_vms_before_recovery(&mut self) {
        let younger: Vec<_> = self.state.vms.values().filter(|vm| vm.created_at > self.at).cloned().collect();
        for vm in younger {
            self.put_vm(Vm { created_at: self.at, ..vm });
        }
    }

    /// Lost entries may have given a host to a VM that waits here for one: started again, it would run twice.
    fn hold_waiting_vms(&mut self) {
        for id in std::mem::take(&mut self.state.waiting) {
            let Some(mut vm) = self.state.vms.get(&id).cloned() else { continue };
            let message = codes::placement_uncertain();
            (vm.status, vm.task_state, vm.waiting_since, vm.reserved) = (VmStatus::Error, None, None, None);
            vm.recovery.failing_over = false;
            vm.fault = Some(Fault { message: self.stored(message.clone()), node: None, at: self.at });
            self.event(Kind::Vm, id, &vm.name, "error", message);
            self.put_vm(vm);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::InitCluster;
    use crate::invariant;
    use crate::snapshot;
    use crate::values::id::{ClusterId, Epoch};

    fn cluster() -> State {
        let mut state = State::default();
        let first_node =
            AddNode { name: "a".to_owned(), peer_addr: "a:1".to_owned(), api_addr: "a:2".to_owned() };
        let command = Command::InitCluster(InitCluster {
            cluster: ClusterId::default(),
            name: "c".to_owned(),
            first_node,
        });
        let actor = Actor { name: "test".to_owned(), project: String::new() };
        let proposal = Proposal { key: None, seen: Revision(0), actor, command };
        apply(&mut state, &Entry::new(Timestamp(1), proposal));
        state
    }

    #[test]
    fn epochs_of_lost_entries_are_distinguished_from_epochs_of_kept_entries() {
        let mut state = cluster();
        let kept = state.revision;
        begin_generation(&mut state, Timestamp(2), &"node `a`".into(), false, &BTreeSet::new());
        assert_eq!((state.generation(), state.revision), (2, Revision(1_000_000_000_000)));
        let epoch = |revision| Epoch(Revision(revision));
        assert!(!state.is_lost(Epoch(kept)) && state.is_uncertain(Epoch(kept)));
        assert!(state.is_lost(epoch(kept.0 + 1)) && state.is_lost(epoch(999_999_999_999)));
        assert!(!state.is_lost(Epoch(state.revision)) && !state.is_uncertain(Epoch(state.revision)));
        invariant::check(&state).unwrap();
        assert_eq!(snapshot::decode(&snapshot::encode(&state)).unwrap(), state);
    }

    #[test]
    fn nothing_is_uncertain_after_a_loss_of_no_acknowledged_entry() {
        let mut state = cluster();
        let kept = state.revision;
        begin_generation(&mut state, Timestamp(2), &"node `a`".into(), true, &BTreeSet::new());
        begin_generation(&mut state, Timestamp(3), &"node `a`".into(), true, &BTreeSet::new());
        assert_eq!((state.generation(), state.revision), (3, Revision(2_000_000_000_000)));
        assert!(!state.is_uncertain(Epoch(kept)));
    }

    #[test]
    fn two_restores_of_a_recovered_cluster_share_no_revision() {
        let restored = |mut state: State, after_ms: u64| {
            let at = Timestamp(1_800_000_000_000 + after_ms);
            begin_generation(&mut state, at, &"a backup".into(), false, &BTreeSet::new());
            state
        };
        let backup = restored(cluster(), 0);
        let (first, second) = (restored(backup.clone(), 1_000), restored(backup, 2_000));
        assert!(second.is_lost(Epoch(first.revision)));
    }

    #[test]
    fn restored_cluster_has_a_new_first_node_beside_those_of_before() {
        let mut state = cluster();
        let add = |name: &str, port: u32| AddNode {
            name: name.to_owned(),
            peer_addr: format!("a:{port}"),
            api_addr: format!("b:{port}"),
        };
        let again = restore(&mut state.clone(), Timestamp(2), &"a backup".into(), &add("a", 9), None);
        assert!(matches!(again, Err(Reason::NameTaken { .. })), "{again:?}");
        let node = restore(&mut state, Timestamp(2), &"a backup".into(), &add("new", 1), None).unwrap();
        assert_eq!(node, NodeId(1_002), "ids that lost entries gave out are not used again");
        assert_eq!(
            state.nodes.get(&NodeId(1)).unwrap().peer_addr,
            "[100::1]:1",
            "the new node has its address"
        );
        invariant::check(&state).unwrap();
    }
}
