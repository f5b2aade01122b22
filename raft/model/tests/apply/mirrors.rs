//! The rules of replicated VMs, as far as apply decides them. `holm_sim::copies` checks the protocol against DRBD.

mod alerts;
mod creation;
mod disks;
mod failover;
mod healthy;
mod members;
mod readiness;
mod screens;
mod site;
mod switch_off;
