//! HTTP requests to other daemons: to nodes of this cluster, from a cell to its top, and from a top to its cells. Raft has its own
//! connections.

pub mod bulk;
mod cell_headers;
mod client;
pub mod frames;
mod health;
pub mod heartbeat;
mod image;
mod json;
mod kept;
pub mod line;
pub mod lines;
pub mod links;
mod transport;
pub mod uplink;

pub use self::client::{Peer, Timeouts};
pub use self::health::read_health;
pub use self::image::{Denial, REFUSED, open_distant_image, open_image};
pub use self::json::{Header, exchange_json, post_for_json, read_json};
pub use self::kept::KeptConnection;
pub use self::transport::{read_body, refusal, start_http};
