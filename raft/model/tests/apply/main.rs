//! The refusals and effects of apply, by subject. They share one program, which compiles faster than one per subject.

mod access;
mod boots;
mod downloads;
mod fleet;
mod grants;
mod members;
mod mirrors;
mod networks;
mod openstack;
mod people;
mod projects;
mod reports;
mod restores;
mod rules;
mod site_orders;
mod token_expiry;
mod top_link;
mod volumes;
mod wanted;
mod withdrawals;
