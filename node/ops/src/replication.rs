//! VMs whose disks have two copies: the checks of `copies`, verification, and the choice of a copy.

pub mod policy;
pub mod status;

use holm_api::replication::COPIES;
use holm_api::{Availability, CreateVm, KeepCopy};
use holm_model::access::AccessRole;
use holm_model::mirror::Mirror;
use holm_model::replication::{Transport, transport, waiting_reason};
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::vm::{DiskLoss, Vm};
use holm_model::{Command, NodeId, State, command};
use holm_node_base::app::{App, Shared};
use holm_wording::Worded;

use super::admission::{Admitted, perform_admitted};
use super::{Accepted, Basis, Failure, Intent, Result, node_name, perform, require_feature, vm_name};

/// Checks the number of copies of a request, and the availability that the same request has.
pub fn check_copies(copies: Option<u32>, availability: Option<Availability>) -> Result<()> {
    match copies {
        None | Some(1) => Ok(()),
        Some(0) => Err(Failure::invalid("copies", "must be 1 or 2, not 0, because a disk needs at least one copy")),
        Some(COPIES) if availability == Some(Availability::Pinned) => Err(Failure::invalid(
            "availability",
            "cannot be `pinned` for a VM with two copies, because only one of them may run while the nodes have no contact",
        )
        .hint("omit `availability`. A VM with two copies always fails over")),
        Some(COPIES) => Ok(()),
        Some(more) => Err(Failure::invalid(
            "copies",
            format!("must be 1 or 2, not {more}, because DRBD 8.4 replicates a disk between only two nodes"),
        )
        .hint("keep further copies of the data as backups, with `holm vm backup`")),
    }
}

/// Refuses the fields of a new VM that contradict its copies.
pub fn check_creation(body: &CreateVm) -> Result<()> {
    check_copies(body.copies, body.availability)?;
    if body.copies == Some(COPIES) && body.node.is_some() {
        return Err(Failure::invalid(
            "node",
            "cannot be used for a VM with two copies, because the VM must be able to run on both of its nodes",
        )
        .hint("omit `node`. To limit the VM to some nodes, give them a label and use `node_selector`"));
    }
    Ok(())
}

/// The availability of a new VM. Two copies imply failover.
pub fn availability_of(body: &CreateVm) -> Availability {
    let implied = if body.copies == Some(COPIES) { Availability::Failover } else { Availability::default() };
    body.availability.unwrap_or(implied)
}

/// A warning if `vm` is replicated without encryption.
pub fn plain_text_warning(state: &State, vm: &Vm) -> Option<String> {
    let route = match transport(state) {
        _ if !vm.spec.policies.is_replicated => return None,
        Transport::WireGuard => return None,
        Transport::TrustedLink => "over the trusted link",
        Transport::Plain => "because the cluster is open. To encrypt them, run `holm access close`",
    };
    Some(format!("the disks of replicated VMs are sent between the nodes in plain text, {route}"))
}

/// A warning if `vm` has a setting that does not apply to a replicated VM.
pub fn disk_loss_warning(vm: &Vm) -> Option<String> {
    let policies = &vm.spec.policies;
    (policies.is_replicated && policies.disk_loss == DiskLoss::Recreate).then(|| {
        format!(
            "the disk loss `recreate` has no effect while VM `{}` has two copies. Without a current copy, the VM waits",
            vm.name
        )
    })
}

/// Begins the operation that compares the copies of the VM `name`.
pub async fn verify(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::of(Kind::Vm, name), |state| {
        let vm = intent.project.find_vm(state, name)?;
        require_feature(state, Feature::SavedBlocks, "a verification that keeps the differing blocks")?;
        Ok(Command::VerifyCopies(command::VerifyCopies { vm: vm.id }))
    })
    .await
}

/// Declares one copy of the VM `name` to be the current one.
pub async fn keep(app: &Shared, intent: &Intent, name: &str, body: &KeepCopy) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| {
        let vm = intent.project.find_vm(state, name)?.id;
        let node = state.find_node(&body.node);
        let node = node.ok_or_else(|| Failure::unknown_reference("node", Kind::Node, &body.node))?.id;
        let (accept_data_loss, expected) = (body.accept_data_loss, intent.expected);
        Ok(Command::KeepCopy(command::KeepCopy { vm, node, accept_data_loss, expected }))
    };
    let basis = Basis::of_all([(Kind::Vm, name), (Kind::Node, body.node.as_str())]);
    perform_admitted(app, intent, basis, &build).await.map_err(|failure| {
        // The reason for the wait describes the possible loss more exactly than the refusal.
        let state = &app.raft.state().state;
        let vm = intent.project.find_vm(state, name).ok().filter(|_| !body.accept_data_loss);
        match vm.and_then(|vm| waiting_reason(state, vm)) {
            Some(reason) if failure.field.as_deref() == Some("accept_data_loss") => {
                failure.hint(reason.worded())
            }
            _ => failure,
        }
    })
}

/// Describes the copies that the removal of `node` drops, one warning per VM.
pub fn removal_warnings(state: &State, node: NodeId) -> Vec<String> {
    let warning = |(vm, mirror): (&Vm, &Mirror)| {
        let name = vm_name(state, vm.id);
        let other =
            mirror.other_than(node).map(|other| other.node).filter(|other| state.nodes.contains_key(other));
        let Some(other) = other.filter(|other| mirror.is_established || mirror.record.owner == Some(*other))
        else {
            return format!("VM {name} has lost the last copy of its disks");
        };
        let (removed, kept) = (node_name(state, node), node_name(state, other));
        match mirror.stands_alone(other) {
            true => format!(
                "VM {name} has lost its copy on {removed}. It has only the copy on {kept} until Holm has built a new one"
            ),
            false => format!(
                "VM {name} has lost its copy on {removed}, and the copy on {kept} may be outdated. To continue with that \
                 copy, run `holm vm copies keep {name} --node {kept} --accept-data-loss`"
            ),
        }
    };
    state.mirrors_on(node).map(warning).collect()
}

#[cfg(test)]
mod test_states;
#[cfg(test)]
mod tests;
