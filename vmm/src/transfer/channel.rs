//! Verified messages for a blocking thread. The check of a frame covers its position in the stream, its header and its
//! payload, so a damaged, lost or repeated frame is noticed before it has any effect.

use std::io;

use blake3::{Hash, Hasher};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Error;
use super::connection::{Frame, MAX_PART_BYTES, Queues};

pub struct Channel {
    queues: Queues,
    sent_frames: u64,
    received_frames: u64,
}

/// Bytes with their hash, which is computed only once.
pub struct Payload {
    pub bytes: Vec<u8>,
    pub hash: Hash,
}

impl Payload {
    pub fn new(bytes: Vec<u8>) -> Self {
        Self { hash: blake3::hash(&bytes), bytes }
    }
}

impl Channel {
    pub fn new(queues: Queues) -> Self {
        Self { queues, sent_frames: 0, received_frames: 0 }
    }

    pub fn send(&mut self, message: &impl Serialize) -> Result<(), Error> {
        self.send_with(message, Payload::new(Vec::new()))
    }

    /// Queues a message. Fails with [`Error::Closed`] if the connection has ended, and `receive` then returns the reason.
    pub fn send_with(&mut self, message: &impl Serialize, payload: Payload) -> Result<(), Error> {
        let header = serde_json::to_vec(message).map_err(io::Error::other)?;
        if header.len() > MAX_PART_BYTES {
            return Err(io::Error::other("the VM has too many files").into());
        }
        let check = check(self.sent_frames, &header, &payload.hash);
        self.sent_frames += 1;
        self.queues
            .outgoing
            .blocking_send(Frame { check, header, payload: payload.bytes })
            .map_err(|_| Error::Closed)
    }

    /// Waits for the next message and its payload.
    pub fn receive<T: DeserializeOwned>(&mut self) -> Result<(T, Vec<u8>), Error> {
        let frame = self.queues.incoming.blocking_recv().ok_or(Error::Closed)??;
        if frame.check != check(self.received_frames, &frame.header, &blake3::hash(&frame.payload)) {
            return Err(Error::Damaged);
        }
        self.received_frames += 1;
        let message =
            serde_json::from_slice(&frame.header).map_err(|_| Error::Invalid("the message is unknown"))?;
        Ok((message, frame.payload))
    }

    /// Whether a message has arrived or the connection has ended.
    pub fn needs_attention(&self) -> bool {
        !self.queues.incoming.is_empty() || self.is_closed()
    }

    pub fn is_closed(&self) -> bool {
        self.queues.outgoing.is_closed()
    }
}

fn check(position: u64, header: &[u8], payload: &Hash) -> [u8; 32] {
    Hasher::new().update(&position.to_le_bytes()).update(payload.as_bytes()).update(header).finalize().into()
}
