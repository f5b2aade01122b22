//! A snapshot that another member sends in chunks.

use bytes::Bytes;
use uuid::Uuid;

use crate::peers::rpc::{CallRefusal, CallResult, Chunk};

/// Largest snapshot accepted, in bytes.
const SNAPSHOT_BYTES: u64 = 1 << 30;

/// A snapshot of which chunks are still arriving.
pub(crate) struct IncomingSnapshot {
    transfer: Uuid,
    bytes: Vec<u8>,
}

/// Adds a chunk; returns the whole snapshot when it is complete.
pub(crate) fn receive(incoming: &mut Option<IncomingSnapshot>, chunk: Chunk) -> CallResult<Option<Bytes>> {
    if chunk.total > SNAPSHOT_BYTES {
        return Err(CallRefusal::Failed(format!("a snapshot of {} bytes is too large", chunk.total)));
    }
    if chunk.offset == 0 {
        *incoming = Some(IncomingSnapshot { transfer: chunk.transfer, bytes: Vec::new() });
    }
    let received = incoming
        .as_mut()
        .filter(|incoming| incoming.transfer == chunk.transfer && incoming.bytes.len() as u64 == chunk.offset)
        .ok_or_else(|| {
            CallRefusal::Failed(
                "a snapshot chunk arrived out of order, so the transfer must restart".to_owned(),
            )
        })?;
    received.bytes.extend_from_slice(&chunk.bytes);
    if (received.bytes.len() as u64) < chunk.total {
        return Ok(None);
    }
    Ok(incoming.take().map(|incoming| incoming.bytes.into()))
}
