//! Finds the node that holds a VM. This node's own copy of the state is used if possible, so that an operator can
//! reach a guest while the cluster has no leader.

use holm_api::Code;
use holm_model::node::Node;
use holm_model::{State as Model, VmId};
use holm_node_base::app::App;

use crate::{Failure, Project, READ_TIMEOUT, Result};

/// The node that holds a VM.
pub enum Place {
    Here(VmId),
    There(Box<Node>),
}

/// Finds the VM's node, in this node's own state if that has it.
pub async fn place(app: &App, project: &Project, name: &str) -> Result<Place> {
    let local = app.raft.state();
    if project.find_vm(&local.state, name).is_ok_and(|vm| vm.claim.is_some()) {
        return placed(app, &local.state, project, name);
    }
    placed(app, &app.raft.read(READ_TIMEOUT).await?.state, project, name)
}

fn placed(app: &App, state: &Model, project: &Project, name: &str) -> Result<Place> {
    let vm = project.find_vm(state, name)?;
    let Some(claim) = &vm.claim else {
        return Err(Failure::new(Code::WrongState, format!("VM `{}` is not placed on a node", vm.name))
            .hint(format!("run `holm vm explain {}` to see the reason", vm.name)));
    };
    if claim.node == app.raft.node_id() {
        return Ok(Place::Here(vm.id));
    }
    match state.nodes.get(&claim.node) {
        Some(node) => Ok(Place::There(Box::new(node.clone()))),
        None => Err(Failure::new(Code::Internal, format!("VM `{}` is on a node that was removed", vm.name))),
    }
}
