//! Decisions about many VMs and hosts: selection, the queue, reserved hosts, preemption, and what N+1 admits.

pub mod admissible_prefix;
pub mod admission;
pub mod cells;
pub(crate) mod copies;
pub(crate) mod hold_back;
pub(crate) mod hypothetical_state;
pub mod migrating_drain;
pub mod migration;
pub mod n_plus_one;
pub(crate) mod other_copy;
pub mod preempt;
pub mod queue;
pub mod reasons;
pub mod reboot;
pub(crate) mod relocate;
pub mod replay;
pub mod reserve;
pub mod select;
pub(crate) mod settle;
pub(crate) mod shape;
pub(crate) mod weight_columns;
