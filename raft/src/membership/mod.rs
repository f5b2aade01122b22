//! The members of the cluster: joining, the steps that make Raft's membership match the state, and the search for another
//! host that is the same node.

pub(crate) mod address_overrides;
pub(crate) mod admission;
pub(crate) mod contacts;
pub mod credentials;
pub(crate) mod erase;
pub mod join;
mod join_request;
pub(crate) mod keys;
pub(crate) mod members;
mod new_addresses;
pub(crate) mod next_step;
pub(crate) mod other_host;
mod voters;
