//! The way to a store: its bandwidth limit, its patience with failures, and its cancellation.

use std::io::{self, Read};
use std::num::NonZeroU64;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The most bytes that pass at full speed.
const BURST_BYTES: usize = 32 << 10;
/// A wait notices a cancellation within this time.
const POLL: Duration = Duration::from_millis(100);

pub struct Link {
    /// How long one request is retried.
    pub retry_for: Duration,
    /// The limit for both directions together.
    pub bytes_per_s: Option<NonZeroU64>,
    warn: fn(&str),
    is_cancelled: AtomicBool,
    /// When the bytes so far have used up their share.
    free_at: Mutex<Instant>,
}

impl Default for Link {
    fn default() -> Self {
        Self::new(|_| {})
    }
}

impl Link {
    /// A link without a limit. `warn` receives the failures that do not end the work.
    pub fn new(warn: fn(&str)) -> Self {
        Self {
            retry_for: Duration::from_secs(300),
            bytes_per_s: None,
            warn,
            is_cancelled: false.into(),
            free_at: Mutex::new(Instant::now()),
        }
    }

    /// Ends all transfers of data and all retries. Small requests can still clean up.
    pub fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }

    pub fn check(&self) -> io::Result<()> {
        match self.is_cancelled.load(Ordering::Relaxed) {
            true => Err(io::Error::other("the transfer was cancelled")),
            false => Ok(()),
        }
    }

    pub(crate) fn warn(&self, text: &str) {
        (self.warn)(text);
    }

    pub(crate) fn sleep(&self, time: Duration) -> io::Result<()> {
        let end = Instant::now() + time;
        loop {
            self.check()?;
            match end.checked_duration_since(Instant::now()) {
                Some(left) => std::thread::sleep(left.min(POLL)),
                None => return Ok(()),
            }
        }
    }

    /// Waits until `bytes` more fit into the limit.
    pub(crate) fn pass(&self, bytes: usize) -> io::Result<()> {
        let Some(rate) = self.bytes_per_s else { return self.check() };
        let (now, mut free_at) = (Instant::now(), self.free_at.lock());
        let wait = free_at.saturating_duration_since(now);
        // Time that a sleep has overrun is not lost, but a long silence earns no burst.
        let begin = (*free_at).max(now.checked_sub(POLL).unwrap_or(now));
        *free_at = begin + Duration::from_secs_f64(bytes as f64 / rate.get() as f64);
        drop(free_at);
        self.sleep(wait)
    }

    /// How many of `bytes` may pass in one step.
    pub(crate) fn step(&self, bytes: usize) -> usize {
        if self.bytes_per_s.is_some() { bytes.min(BURST_BYTES) } else { bytes }
    }
}

/// Reads within the limit of a link.
pub(crate) struct Paced<L, R>(pub L, pub R);

impl<L: std::ops::Deref<Target = Link>, R: Read> Read for Paced<L, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let most = self.0.step(buffer.len());
        let length = self.1.read(&mut buffer[..most])?;
        self.0.pass(length)?;
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfer_takes_at_least_its_share_of_time() {
        let link = Link { bytes_per_s: NonZeroU64::new(1 << 20), ..Link::default() };
        let begin = Instant::now();
        io::copy(&mut Paced(&link, io::repeat(1).take(512 << 10)), &mut io::sink()).unwrap();
        assert!(begin.elapsed() >= Duration::from_millis(350), "{:?}", begin.elapsed());
    }

    #[test]
    fn cancellation_ends_a_wait() {
        let link = Link::default();
        link.cancel();
        assert!(link.sleep(Duration::from_secs(3600)).is_err());
    }
}
