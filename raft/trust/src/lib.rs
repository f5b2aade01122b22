//! The certificate authority of a cluster, certificates of its nodes, and TLS between them. See README.md.

mod certificate;
mod holder;
mod members;
mod owner;
pub mod pairing;
mod peer;
mod read_ahead;
mod slots;
mod stream;
mod tls;
pub mod token;
mod trust;

pub use certificate::{NodeKey, new_authority, next_authority};
pub use holder::{holder, holder_of};
pub use members::Members;
pub use owner::{NotOwner, check_owner};
pub use peer::{Peer, PeerRelation};
pub use slots::{BusyGuard, ConnectionSlot, ConnectionSlots};
pub use stream::{Socket, Stream};
pub use trust::{MemberWatcher, Trust, connect_pinned, connect_with_key};
