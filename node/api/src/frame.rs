//! Frames for consoles, tunnels and followed logs.
//!
//! Raw bytes cannot keep an idle connection alive, and their end looks the same whether the guest stopped or a proxy cut the
//! connection. If the request and the response both have `Holm-Framing: 1`, each direction carries frames instead: one byte for
//! the kind, the length of the payload in two bytes (big-endian), and the payload. A direction that ends without [`END`] was cut.

use std::time::Duration;

/// The value of [`crate::header::FRAMING`].
pub const VERSION: &str = "1";
/// A sender that has been idle for this long sends [`KEEP_ALIVE`].
pub const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(5);
/// The frame that an idle sender sends.
pub const KEEP_ALIVE: [u8; HEAD_BYTES] = [1, 0, 0];
/// The last frame of a direction.
pub const END: [u8; HEAD_BYTES] = [2, 0, 0];

const DATA: u8 = 0;
const HEAD_BYTES: usize = 3;

/// The frames that carry `bytes`.
pub fn encode(bytes: &[u8]) -> Vec<u8> {
    let mut frames = Vec::with_capacity(bytes.len() + HEAD_BYTES);
    for payload in bytes.chunks(u16::MAX.into()) {
        let length = u16::try_from(payload.len()).expect("a chunk is at most u16::MAX bytes long");
        frames.push(DATA);
        frames.extend(length.to_be_bytes());
        frames.extend(payload);
    }
    frames
}

/// Extracts the data of one direction. Frames of unknown kinds are skipped.
#[derive(Debug, Default)]
pub struct Decoder {
    /// The beginning of an incomplete frame.
    pending: Vec<u8>,
    has_ended: bool,
}

impl Decoder {
    /// Takes received bytes, and returns the data of the frames that they complete.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.pending.extend(bytes);
        let (mut data, mut rest) = (Vec::new(), self.pending.as_slice());
        while !self.has_ended
            && let [kind, high, low, body @ ..] = rest
            && let Some((payload, next)) = body.split_at_checked(u16::from_be_bytes([*high, *low]).into())
        {
            if *kind == DATA {
                data.extend(payload);
            }
            self.has_ended = *kind == END[0];
            rest = next;
        }
        self.pending = rest.to_vec();
        data
    }

    /// Whether [`END`] has arrived.
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }
}
