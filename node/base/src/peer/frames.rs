//! Frames on a connection between a cell and its top, so that two bytes can show that it still works.
//!
//! Each frame begins with a big-endian `u16`: [`BEAT`], [`PING`], [`ROUND_TRIP`], or the length of the HTTP bytes that follow. TCP keepalive
//! cannot do this job, because proxies acknowledge it themselves, and so does the kernel of a daemon that hangs.

use std::io;
use std::os::fd::AsFd;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering::Relaxed};
use std::time::Duration;

use futures::future::{BoxFuture, try_join};
use nix::sys::socket::{setsockopt, sockopt};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;

const BEAT: u16 = 0;
/// The receiver responds with a beat.
const PING: u16 = u16::MAX;
/// A beat with a round trip, whose milliseconds are added to this value. A top before 0.7.0 does not know it.
const ROUND_TRIP: u16 = 0x8000;
const HEAD_BYTES: usize = 2;
/// A frame fits into one TLS record.
const FRAME_BYTES: usize = 16 << 10;
const BUFFER_BYTES: usize = 64 << 10;
/// The time between two beats of an end that is receiving data. Well below the time limit of a ping.
const RECEIPT_PERIOD: Duration = Duration::from_secs(3);
/// The silence that a connection survives at least, so that a transfer outlasts a short outage.
pub const SILENCE_LIMIT: Duration = Duration::from_secs(120);

pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// The kernel's probes would cost more than the beats.
pub fn disable_tcp_keepalive(socket: &impl AsFd) {
    if let Err(error) = setsockopt(socket, sockopt::KeepAlive, &false) {
        tracing::debug!(%error, "cannot turn TCP keepalive off");
    }
}

/// One end of a connection with frames.
pub struct Frames {
    heard_at: watch::Sender<Instant>,
    sent_at: Mutex<Instant>,
    /// False while a slow local reader blocks the connection, and after its last frame.
    is_listening: AtomicBool,
    beat: Notify,
    next_beat: AtomicU16,
    round_trip: watch::Sender<Duration>,
    ping: Notify,
    /// Cancelled when this end has no more to send.
    pub closed: CancellationToken,
}

impl Frames {
    /// Also returns the stream for HTTP, and the future that moves its bytes until both directions have ended.
    pub fn over(socket: Box<dyn Socket>) -> (Arc<Self>, DuplexStream, BoxFuture<'static, io::Result<()>>) {
        let frames = Arc::new(Self {
            heard_at: watch::Sender::new(Instant::now()),
            sent_at: Mutex::new(Instant::now()),
            is_listening: AtomicBool::new(true),
            beat: Notify::new(),
            next_beat: AtomicU16::new(BEAT),
            round_trip: watch::Sender::default(),
            ping: Notify::new(),
            closed: CancellationToken::new(),
        });
        let (own, (http, local)) = (frames.clone(), duplex(BUFFER_BYTES));
        let driver = async move {
            let ((from_peer, to_peer), (from_http, to_http)) = (split(socket), split(local));
            try_join(own.receive(from_peer, to_http), own.send(from_http, to_peer)).await.map(drop)
        };
        (frames, http, Box::pin(driver))
    }

    pub fn heard_at(&self) -> Instant {
        *self.heard_at.borrow()
    }

    pub fn sent_at(&self) -> Instant {
        *self.sent_at.lock()
    }

    pub fn beat(&self) {
        *self.sent_at.lock() = Instant::now();
        self.beat.notify_one();
    }

    /// Returns when the next frame arrives.
    pub async fn ping(&self) {
        let mut heard = self.heard_at.subscribe();
        *self.sent_at.lock() = Instant::now();
        self.ping.notify_one();
        heard.changed().await.expect("`self` has the sender");
    }

    /// Sends a beat that carries this end's measurement.
    pub fn announce(&self, round_trip: Duration) {
        let ms = u16::try_from(round_trip.as_millis()).unwrap_or(u16::MAX);
        self.next_beat.store(ROUND_TRIP.saturating_add(ms).min(PING - 1), Relaxed);
        self.beat();
    }

    /// Measures the round trip once, and then reports those that the other end announces. Never returns.
    pub async fn measure(&self, report: impl Fn(Duration)) {
        let (sent, mut announced) = (Instant::now(), self.round_trip.subscribe());
        self.ping().await;
        report(sent.elapsed());
        // This carries the ACK. After a delayed one, Linux would acknowledge the cell's first ping in a separate packet.
        self.beat();
        while announced.changed().await.is_ok() {
            report(*announced.borrow_and_update());
        }
    }

    /// Returns when the other end has sent no frame for `limit`, which can change meanwhile.
    pub async fn until_silent(&self, limit: impl Fn() -> Duration) {
        loop {
            let end =
                if self.is_listening.load(Relaxed) { self.heard_at() } else { Instant::now() } + limit();
            if end <= Instant::now() {
                return;
            }
            sleep_until(end).await;
        }
    }

    async fn receive(
        &self,
        mut peer: impl AsyncRead + Unpin,
        mut http: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        loop {
            match peer.read_u16().await {
                Ok(BEAT) => {}
                Ok(PING) => self.beat(),
                Ok(head @ ROUND_TRIP..) => {
                    _ = self.round_trip.send_replace(Duration::from_millis((head - ROUND_TRIP).into()))
                }
                Ok(length) => {
                    let mut data = vec![0; length.into()];
                    peer.read_exact(&mut data).await?;
                    self.is_listening.store(false, Relaxed);
                    if self.deliver(&data, &mut http).await.is_err() {
                        // The refusal of an upload may still have to be sent.
                        return Ok(());
                    }
                    self.is_listening.store(true, Relaxed);
                }
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    self.is_listening.store(false, Relaxed);
                    return http.shutdown().await;
                }
                Err(error) => return Err(error),
            }
            self.heard_at.send_replace(Instant::now());
        }
    }

    /// Sends beats meanwhile, because a slow link or reader can keep a ping behind the data for any time.
    async fn deliver(&self, data: &[u8], mut http: impl AsyncWrite + Unpin) -> io::Result<()> {
        let mut written = pin!(http.write_all(data));
        loop {
            if self.sent_at().elapsed() >= RECEIPT_PERIOD {
                self.beat();
            }
            if let Ok(outcome) = timeout_at(self.sent_at() + RECEIPT_PERIOD, written.as_mut()).await {
                return outcome;
            }
        }
    }

    async fn send(
        &self,
        mut http: impl AsyncRead + Unpin,
        mut peer: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let mut frame = vec![0; FRAME_BYTES];
        loop {
            let (head, length) = tokio::select! {
                biased;
                () = self.ping.notified() => (PING, 0),
                () = self.beat.notified() => (self.next_beat.swap(BEAT, Relaxed), 0),
                read = http.read(&mut frame[HEAD_BYTES..]) => match read? {
                    0 => break,
                    length => (u16::try_from(length).expect("FRAME_BYTES is below ROUND_TRIP"), length),
                },
            };
            frame[..HEAD_BYTES].copy_from_slice(&head.to_be_bytes());
            peer.write_all(&frame[..HEAD_BYTES + length]).await?;
            peer.flush().await?;
            *self.sent_at.lock() = Instant::now();
        }
        self.closed.cancel();
        peer.shutdown().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn ping_returns_while_a_reader_blocks_the_connection() {
        let (near, far) = duplex(1_000);
        let (frames, mut cell, cell_driver) = Frames::over(Box::new(near));
        let (_, mut top, top_driver) = Frames::over(Box::new(far));
        // This fills the buffers of both ends.
        let sent = vec![7; 2 * BUFFER_BYTES + 1];
        let download = async move {
            cell.write_all(&sent).await.unwrap();
            timeout_at(Instant::now() + RECEIPT_PERIOD * 3, frames.ping()).await.unwrap();
            drop(cell);
            let mut received = Vec::new();
            top.read_to_end(&mut received).await.unwrap();
            assert_eq!(received, sent);
        };
        let ((), ended) = tokio::join!(download, try_join(cell_driver, top_driver));
        ended.unwrap();
    }

    #[tokio::test]
    async fn bytes_pass_between_beats_and_after_a_half_close() {
        let (near, far) = duplex(1_000);
        let (frames, mut cell, cell_driver) = Frames::over(Box::new(near));
        let (_, mut top, top_driver) = Frames::over(Box::new(far));
        let sent: Vec<u8> = (0..=u8::MAX).cycle().take(300_000).collect();
        let request = async {
            for part in sent.chunks(70_000) {
                frames.beat();
                cell.write_all(part).await.unwrap();
                frames.ping().await;
            }
            cell.shutdown().await.unwrap();
            let mut returned = Vec::new();
            cell.read_to_end(&mut returned).await.unwrap();
            returned
        };
        let echo = async move {
            let mut all = Vec::new();
            top.read_to_end(&mut all).await.unwrap();
            top.write_all(&all).await.unwrap();
        };
        let (returned, (), ended) = tokio::join!(request, echo, try_join(cell_driver, top_driver));
        ended.unwrap();
        assert_eq!(returned, sent);
    }
}
