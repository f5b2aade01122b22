//! The features of a VM with two copies, through the CLI and on real DRBD. The `copies` run covers faults.

mod features;
mod refusals;
mod repair;
mod shop;
