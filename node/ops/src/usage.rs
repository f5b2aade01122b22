//! The resource use of VMs and nodes. It is not in the replicated state, so any node requests it from the node that
//! measures it.

pub mod current;
pub mod history;
pub(super) mod remote;
