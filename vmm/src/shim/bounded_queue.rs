//! A bounded queue before a receiver that may be slow: a console reader, the pipe to the log. Bytes that do
//! not fit are left out, counted and reported; the sender never waits.

use std::io::{self, Write};

/// A receiver of bytes, and the bytes that wait for it.
pub struct BoundedQueue<W> {
    to: W,
    queue: Vec<u8>,
    limit_bytes: usize,
    /// Bytes left out since the queue was full.
    missed: u64,
    /// Name of the receiver, for the note about bytes that it missed.
    who: &'static str,
}

impl<W: Write> BoundedQueue<W> {
    /// `to` must not block.
    pub fn new(to: W, limit_bytes: usize, who: &'static str) -> Self {
        Self { to, queue: Vec::new(), limit_bytes, missed: 0, who }
    }

    /// Queues `bytes` as far as there is room, and sends what goes out at once.
    pub fn offer(&mut self, bytes: &[u8]) {
        if self.missed > 0 || self.queue.len() + bytes.len() > self.limit_bytes {
            self.missed += bytes.len() as u64;
        } else {
            self.queue.extend_from_slice(bytes);
        }
        self.flush();
    }

    /// Sends as much as the receiver takes; false when the receiver is gone.
    pub fn flush(&mut self) -> bool {
        while !self.queue.is_empty() {
            match self.to.write(&self.queue) {
                Ok(n) => drop(self.queue.drain(..n)),
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => return true,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return false,
            }
            if self.queue.is_empty() && self.missed > 0 {
                let note = format!(
                    "\r\n[holm: {} bytes were dropped because {} was too slow]\r\n",
                    self.missed, self.who
                );
                self.missed = 0;
                self.queue.extend_from_slice(note.as_bytes());
            }
        }
        true
    }

    /// Whether bytes wait to be sent.
    pub fn waits(&self) -> bool {
        !self.queue.is_empty()
    }

    /// The receiver.
    pub fn get(&self) -> &W {
        &self.to
    }

    /// As [`get`](Self::get), to read from it.
    pub fn get_mut(&mut self) -> &mut W {
        &mut self.to
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A receiver that takes `room` bytes.
    struct SlowReceiver {
        room: usize,
        taken: Vec<u8>,
    }

    impl Write for SlowReceiver {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let n = bytes.len().min(self.room);
            if n == 0 {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            self.room -= n;
            self.taken.extend_from_slice(&bytes[..n]);
            Ok(n)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn bytes_that_do_not_fit_are_left_out_and_reported_once_there_is_room() {
        let mut queue = BoundedQueue::new(SlowReceiver { room: 3, taken: Vec::new() }, 4, "the disk");
        queue.offer(b"abc");
        queue.offer(b"defg");
        queue.offer(b"h");
        queue.offer(b"ij");
        assert!(queue.waits());
        queue.get_mut().room = 1000;
        assert!(queue.flush());
        queue.offer(b"k");
        let said = String::from_utf8_lossy(&queue.get().taken).into_owned();
        assert_eq!(said, "abcdefg\r\n[holm: 3 bytes were dropped because the disk was too slow]\r\nk");
        assert!(!queue.waits());
    }
}
