//! The input that waits for the guest's serial port, and the pace at which it is passed on.
//!
//! Cloud Hypervisor takes all input at once, stores it without a limit, and does not show how much the guest has read. All input
//! of one boot therefore counts against one limit.
//!
//! The input goes in small pieces, at about the speed of a real port.

use std::io::Write;
use std::time::{Duration, Instant};

/// The most input of one boot, in MiB. At full speed, it takes more than 20 minutes.
pub const LIMIT_MIB: usize = 16;
/// Beyond this many waiting bytes, the writer has to wait.
const QUEUE_BYTES: usize = 4 * 1024;
/// The size of a piece, and the pause after it.
const PACE: (usize, Duration) = (64, Duration::from_millis(5));
/// v53 raises an interrupt only when input arrives. A guest that has fallen behind needs further ones, so the end of a long
/// input is spread over a second.
const FINAL_PACE: (usize, Duration) = (4, Duration::from_millis(30));
const FINAL_BYTES: usize = 128;
const BYTES_PER_INTERRUPT: usize = 256;
/// The pause after the terminal has refused a piece, because the VMM is not reading.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub struct ConsoleInput {
    queue: Vec<u8>,
    /// The bytes that were accepted since the guest's boot.
    accepted: usize,
    needs_v53_workarounds: bool,
    is_long: bool,
    next_at: Instant,
}

impl ConsoleInput {
    pub fn new(now: Instant, needs_v53_workarounds: bool) -> Self {
        Self { queue: Vec::new(), accepted: 0, needs_v53_workarounds, is_long: false, next_at: now }
    }

    pub fn has_space(&self) -> bool {
        self.queue.len() < QUEUE_BYTES
    }

    /// Queues `bytes`. Returns false if they exceed the limit of this boot, which also refuses all later input.
    pub fn accept(&mut self, bytes: &[u8]) -> bool {
        self.accepted = self.accepted.saturating_add(bytes.len());
        let fits = self.accepted <= LIMIT_MIB << 20;
        if fits {
            self.queue.extend_from_slice(bytes);
            self.is_long |= self.needs_v53_workarounds && self.queue.len() > BYTES_PER_INTERRUPT;
        }
        fits
    }

    /// A reset of the guest replaces its serial port, and frees the unread input.
    pub fn reset(&mut self) {
        self.accepted = self.queue.len();
    }

    /// When the next piece is due.
    pub fn deadline(&self) -> Option<Instant> {
        (!self.queue.is_empty()).then_some(self.next_at)
    }

    /// Writes the next piece if it is due. `terminal` must not block.
    pub fn feed(&mut self, terminal: &mut impl Write, now: Instant) {
        if self.deadline().is_none_or(|at| now < at) {
            return;
        }
        let waiting = self.queue.len();
        let (size, pause) = if self.is_long && waiting <= FINAL_BYTES { FINAL_PACE } else { PACE };
        // Cloud Hypervisor turns a line feed that arrives alone into a carriage return, so no single byte may remain.
        let size = size.min(waiting) - waiting.saturating_sub(size) % 2;
        let written = terminal.write(&self.queue[..size]).unwrap_or(0);
        self.queue.drain(..written);
        self.is_long &= !self.queue.is_empty();
        self.next_at = now + if written > 0 { pause } else { RETRY_PAUSE };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sizes of the pieces in which `length` bytes are written.
    fn pieces(length: usize) -> Vec<usize> {
        let (mut input, mut pieces) = (ConsoleInput::new(Instant::now(), true), Vec::new());
        assert!(input.accept(&vec![b'\n'; length]));
        while let Some(due) = input.deadline() {
            let mut piece = Vec::new();
            input.feed(&mut piece, due);
            input.feed(&mut piece, due);
            pieces.push(piece.len());
        }
        pieces
    }

    #[test]
    fn input_goes_in_pieces_and_leaves_no_single_byte() {
        assert_eq!(pieces(3), [3]);
        assert_eq!(pieces(129), [63, 64, 2]);
    }

    #[test]
    fn long_input_ends_with_many_small_pieces() {
        assert_eq!(pieces(320), [&[64; 3][..], &[4; 32]].concat());
    }

    #[test]
    fn limit_holds_until_the_guest_resets() {
        let mut input = ConsoleInput::new(Instant::now(), true);
        for _ in 0..16 {
            assert!(input.accept(&vec![0; 1 << 20]));
            input.queue.clear();
        }
        assert!(!input.accept(b"x"));
        assert_eq!(input.deadline(), None);
        input.reset();
        assert!(input.accept(b"x"));
    }
}
