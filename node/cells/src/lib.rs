//! This cluster as the top of other clusters, or as a cell of one.
//!
//! A cell opens connections to every node of its top ([`dial`]), and the top sends its requests over them ([`client`]). A cell
//! therefore needs no address that the top can reach. The leader of the top polls each cell for [`updates`] and runs [`tasks`]
//! there ([`supervisor`]).

mod beats;
pub mod client;
mod connection;
pub mod dial;
pub mod exchange;
pub mod fetch;
mod host_exchange;
pub mod leave;
pub mod moving;
pub mod outcome;
mod poll;
pub mod prefetch;
mod secret;
pub mod shared_records;
mod site_exchange;
pub mod supervisor;
pub mod take_back;
pub mod tasks;
pub mod top_actor;
pub mod top_client;
pub mod updates;
mod wanted_image;
