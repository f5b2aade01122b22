//! The other members: connections to them, the calls that members make, and the answers to those calls.

pub(crate) mod audited;
pub(crate) mod calls;
mod commit_notices;
mod connections;
mod frames;
pub(crate) mod hosts;
pub(crate) mod incoming;
pub(crate) mod network;
pub(crate) mod outbox;
mod refusal;
pub(crate) mod rpc;
pub(crate) mod server;

pub(crate) use connections::{CallError, Lane, Peers, connect, context, open, prepare, within};
