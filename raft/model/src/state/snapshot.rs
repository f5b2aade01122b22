//! Encoding of the state for snapshots, and its hash. MessagePack with named fields: a field can be
//! added with a default, and an old snapshot still reads.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::records::guest::GuestSeed;
use crate::records::vm::Vm;
use crate::state::port_index::PortIndex;
use crate::state::replicated::State;
use crate::values::message_pack;

/// First field of every snapshot, which tells snapshots from other files.
pub const MAGIC: &str = "holm-snapshot";
/// Format of the bytes after the header.
pub const FORMAT: u32 = 1;

/// Header of a snapshot, before the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    pub magic: String,
    pub format: u32,
    pub cluster_version: u32,
}

/// A snapshot that cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the data is not a Holm snapshot. It begins with `{0}`")]
    Magic(String),
    #[error(
        "the snapshot has format {0}, but this release supports only format {FORMAT}. Install the release that wrote it"
    )]
    Format(u32),
    #[error(
        "the snapshot has cluster version {found}, but this release supports only version {known}. Install the release that wrote it"
    )]
    Version { found: u32, known: u32 },
    #[error("the snapshot cannot be decoded")]
    Decode(#[from] message_pack::Error),
}

/// Header and state as bytes. Equal states give equal bytes, on every binary that knows the cluster's version.
pub fn encode(state: &State) -> Vec<u8> {
    let header = Header { magic: MAGIC.to_owned(), format: FORMAT, cluster_version: state.version() };
    message_pack::encode(&(header, state))
}

/// The state that [`encode`] wrote.
///
/// # Errors
/// When the bytes are not a snapshot this binary can read.
pub fn decode(bytes: &[u8]) -> Result<State, Error> {
    // The pair is an array of two, so its first element can be read before the second is understood.
    let (header, _): (Header, serde::de::IgnoredAny) = message_pack::decode(bytes)?;
    if header.magic != MAGIC {
        return Err(Error::Magic(header.magic));
    }
    if header.format > FORMAT {
        return Err(Error::Format(header.format));
    }
    if header.cluster_version > crate::values::version::CLUSTER_VERSION {
        let known = crate::values::version::CLUSTER_VERSION;
        return Err(Error::Version { found: header.cluster_version, known });
    }
    let (_, mut state): (Header, State) = message_pack::decode(bytes)?;
    state.building = state.vms.values().filter_map(Vm::building).collect();
    state.group_hosts = state.seats();
    state.port_index = PortIndex::of(&state.ports);
    state.seed_bytes = state.seeds.values().map(GuestSeed::bytes).sum();
    state.odd_host_names = state.index_host_names();
    state.cells.rebuild();
    state.count_free_capacity();
    state.flavor_names = state.index_flavor_names();
    Ok(state)
}

/// SHA-256 of the encoded state, in lower-case hex: equal on replicas at equal revisions.
pub fn hash(state: &State) -> String {
    hex::encode(Sha256::digest(encode(state)))
}
