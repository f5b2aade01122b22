//! Rules for judging one host: its record and its aggregates, the request of a VM, filters, weighers, and the policy
//! that names them. Nothing here chooses between hosts.

pub mod candidates;
pub mod extra_specs;
pub mod filter;
pub mod filters;
pub mod host;
pub mod host_aggregates;
pub mod policy;
pub mod queue_order;
pub mod request;
pub mod reservation;
pub(crate) mod standby;
pub mod weigher;
pub mod weighers;
