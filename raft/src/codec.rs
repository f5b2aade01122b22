//! MessagePack with named fields: old values can still be read after fields were added.

use std::io;

use holm_model::message_pack;
pub(crate) use holm_model::message_pack::encode;
use serde::de::DeserializeOwned;

/// The value in `bytes`; an error names `what` it should have been.
pub(crate) fn decode<T: DeserializeOwned>(what: &str, bytes: &[u8]) -> io::Result<T> {
    message_pack::decode(bytes)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("{what}: {error}")))
}
