//! The frames of the peer service: a length, and a message in MessagePack without field names.

use std::io;
use std::pin::Pin;

use bytes::{Bytes, BytesMut};
use holm_model::message_pack;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tarpc::tokio_util::codec::{Framed, LengthDelimitedCodec};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_serde::{Deserializer, Serializer};

/// Longest frame. Entries of 1 MiB and ranges of 256 KiB fit with room to spare; snapshots go in chunks.
const FRAME_BYTES: usize = 8 << 20;

/// Splits `stream` into frames.
pub(crate) fn framed<S: AsyncRead + AsyncWrite>(stream: S) -> Framed<S, LengthDelimitedCodec> {
    LengthDelimitedCodec::builder().max_frame_length(FRAME_BYTES).new_framed(stream)
}

pub(crate) fn encode(message: &impl Serialize) -> io::Result<Bytes> {
    Ok(rmp_serde::to_vec(message).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?.into())
}

pub(crate) fn decode<T: DeserializeOwned>(frame: &[u8]) -> io::Result<T> {
    message_pack::decode_unnamed(frame).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// The client's codec. The server has its own, which also accepts [unknown calls](crate::peers::calls).
pub(crate) struct ClientCodec;

impl<T: Serialize> Serializer<T> for ClientCodec {
    type Error = io::Error;

    fn serialize(self: Pin<&mut Self>, message: &T) -> io::Result<Bytes> {
        encode(message)
    }
}

impl<T: DeserializeOwned> Deserializer<T> for ClientCodec {
    type Error = io::Error;

    fn deserialize(self: Pin<&mut Self>, frame: &BytesMut) -> io::Result<T> {
        decode(frame)
    }
}
