//! Nodes and VMs in the form that users see.

use holm_api as api;
use holm_model::{self as model, NodeId, State, VmId};

use crate::failure::{Failure, Result};

/// A node's name, or `removed-node-ID` after it was removed.
pub fn node_name(state: &State, id: NodeId) -> String {
    state.nodes.get(&id).map_or_else(|| format!("removed-node-{id}"), |node| node.name.clone())
}

pub fn node_ref(state: &State, id: NodeId) -> api::NodeRef {
    api::NodeRef { id: id.0, name: node_name(state, id) }
}

/// A VM's name for lists that show VMs of several projects: `PROJECT/NAME` outside the project `default`. A deleted VM
/// is shown by its id.
pub fn vm_name(state: &State, id: VmId) -> String {
    let named = |vm: &model::vm::Vm| model::names::qualified_name(&vm.project, &vm.name);
    state.vms.get(&id).map_or_else(|| id.to_string(), named)
}

/// Refuses a request for a node that had this address before.
pub fn check_is_own(own: NodeId, node: &str) -> Result<()> {
    if node == own.to_string() {
        return Ok(());
    }
    Err(Failure::new(api::Code::WrongState, format!("this is node {own}, not node {node}")))
}
