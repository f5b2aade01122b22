//! The part of nftables that Holm uses, over netlink: needs no program and no C library. A table is replaced as a
//! whole, in one transaction, so that no packet ever meets half of it.

mod attributes;
pub mod conntrack;
pub mod expression;
pub mod foreign;
pub mod ruleset;
pub mod simulate;
mod socket;
pub mod table;

pub use socket::Nftables;
