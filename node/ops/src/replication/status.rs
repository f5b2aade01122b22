//! The state of copies in the API's types.

use holm_api::replication::{copy_state, state as names, transport as transports};
use holm_api::{DiskCopy, NodeReplication, Replication, Verification};
use holm_model::State;
use holm_model::disk_snapshot::Snapshot;
use holm_model::mirror::record::{CopyState, Member};
use holm_model::mirror::{Mirror, MirrorWork};
use holm_model::node::Node;
use holm_model::operation::{OperationState, Work};
use holm_model::replication::{self, ProtectionState, Transport};
use holm_model::vm::Vm;
use holm_wording::Worded;

use crate::{node_name, timestamp, vm_name};

/// None if `vm` is not replicated.
pub fn of_vm(state: &State, vm: &Vm) -> Option<Replication> {
    let protection = replication::protection(state, vm)?;
    let mirror = vm.mirror.as_deref();
    let verification = |mirror: &Mirror| {
        let last = mirror.verification?;
        // The record's own flag ends when the repair begins.
        let is_repaired = || mirror.is_redundant() || has_resynchronised_since(state, vm, last.at);
        let needs_repair = last.differing_bytes > 0 && (mirror.needs_repair || !is_repaired());
        Some(Verification { at: timestamp(last.at), differing_bytes: last.differing_bytes, needs_repair })
    };
    let name = match protection.state {
        ProtectionState::Protected => names::PROTECTED,
        ProtectionState::Resynchronising => names::RESYNCHRONISING,
        ProtectionState::Degraded => names::DEGRADED,
        ProtectionState::Waiting => names::WAITING,
        ProtectionState::RestartNeeded => names::RESTART_NEEDED,
        ProtectionState::InDoubt => names::IN_DOUBT,
        ProtectionState::Removing => names::REMOVING,
    };
    Some(Replication {
        survives_failure: protection.state == ProtectionState::Protected,
        state: name.to_owned(),
        reason: protection.reason.as_ref().map(Worded::worded),
        transport: transport(state).to_owned(),
        copies: copies(state, vm),
        refusal: mirror.and_then(|mirror| mirror.refusal.as_ref()).map(Worded::worded),
        port: mirror.map(Mirror::port),
        operation: mirror.and_then(|mirror| mirror.operation).map(|id| id.0),
        verification: mirror.and_then(verification),
    })
}

/// The copies of `vm` on members of the cluster.
pub fn copies(state: &State, vm: &Vm) -> Vec<DiskCopy> {
    let Some(mirror) = vm.mirror.as_deref() else { return Vec::new() };
    let shown = |member: Member| {
        let (node, name) = (state.nodes.get(&member.node)?, state_of(mirror, member));
        let is_source = mirror.other_than(node.id).is_some_and(|other| other.state == CopyState::Joining);
        let is_behind = name != copy_state::CURRENT && !is_source;
        let behind_since = mirror.behind_since.get(&node.id).filter(|_| is_behind);
        Some(DiskCopy {
            node: node.name.clone(),
            node_up: node.up,
            state: name.to_owned(),
            is_primary: vm.claim.as_ref().is_some_and(|claim| claim.node == node.id),
            problem: mirror.problems.get(&node.id).or(mirror.obstacles.get(&node.id)).cloned(),
            behind_since: behind_since.copied().map(timestamp),
        })
    };
    mirror.members().filter_map(shown).collect()
}

fn state_of(mirror: &Mirror, member: Member) -> &'static str {
    match member.state {
        // Lost entries may have changed every recorded state.
        _ if mirror.record.in_doubt => copy_state::UNVERIFIED,
        CopyState::Dropped => copy_state::OUTDATED,
        CopyState::Joining => copy_state::RESYNCHRONISING,
        _ if mirror.stands_alone(member.node) => copy_state::CURRENT,
        CopyState::Verified | CopyState::Unverified => copy_state::UNVERIFIED,
    }
}

pub fn transport(state: &State) -> &'static str {
    match replication::transport(state) {
        Transport::WireGuard => transports::WIREGUARD,
        Transport::TrustedLink => transports::TRUSTED_LINK,
        Transport::Plain => transports::PLAIN,
    }
}

/// None for a witness, and for a node that has not reported whether it can replicate.
pub fn of_node(state: &State, node: &Node) -> Option<NodeReplication> {
    let facts = node.replication_facts().filter(|_| !node.witness)?;
    Some(NodeReplication {
        no_drbd: facts.no_drbd.as_ref().map(Worded::worded),
        no_wireguard: facts.no_mesh.as_ref().map(Worded::worded),
        trusted_address: facts.trusted_address.map(|address| address.to_string()),
        vms: state.mirrors_on(node.id).map(|(vm, _)| vm_name(state, vm.id)).collect(),
    })
}

/// The names of the nodes that hold `snapshot`. None unless it is a finished snapshot of a replicated VM.
pub fn snapshot_holders(state: &State, snapshot: &Snapshot) -> Option<Vec<String>> {
    let holders = state.vms.get(&snapshot.vm)?.mirror.as_ref()?.snapshots.get(&snapshot.id)?;
    Some(holders.iter().map(|node| node_name(state, *node)).collect())
}

fn has_resynchronised_since(state: &State, vm: &Vm, at: holm_model::Timestamp) -> bool {
    state.operations.values().any(|operation| {
        operation.vm() == Some(vm.id)
            && matches!(operation.work, Work::Mirror(MirrorWork::Resync(_)))
            && operation.started_at >= at
            && operation.state() == OperationState::Succeeded
    })
}
