//! MessagePack with named fields: old values can still be read after fields were added.

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Most entries fit into this, so their buffer is not grown and copied six times.
const USUAL_BYTES: usize = 512;

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_BYTES);
    rmp_serde::encode::write_named(&mut bytes, value).expect("plain data always encodes into memory");
    bytes
}

/// The value in `bytes`; an error names `what` it should have been.
pub(crate) fn decode<T: DeserializeOwned>(what: &str, bytes: &[u8]) -> io::Result<T> {
    rmp_serde::from_slice(bytes)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("{what}: {error}")))
}
