//! The protocol as a model, and the real code on a store that fails on request.

mod damage;
mod interruptions;
mod memory;
mod model;
mod records;
mod site;
mod stock_restic;
mod writing;
