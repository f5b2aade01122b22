//! Security groups on three nodes, with real packets.

mod calls;
mod connections;
mod essentials;
mod explained;
mod failures;
mod limits;
mod records;
mod site;
mod table;
