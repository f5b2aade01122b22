//! A TCP socket whose writes keep to a [`Window`] and to the user's bandwidth limit.

use std::io::{self, IoSlice};
use std::os::fd::AsRawFd;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use holm_trust::Socket;
use nix::libc;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;

use super::window::Window;

/// The kernel does not report acknowledgements, so a full window is polled.
const POLL: Duration = Duration::from_millis(1);
/// The bandwidth limit can be exceeded for this long, which makes up for late timers.
const BURST: Duration = Duration::from_millis(50);

/// The bandwidth limit that the connections of one migration share.
#[derive(Clone)]
pub struct Pacer {
    rate_bytes_per_s: Option<u64>,
    /// The time at which the limit has paid for all bytes written so far.
    paid_until: Arc<Mutex<Instant>>,
}

impl Pacer {
    pub fn new(rate_bytes_per_s: Option<u64>) -> Self {
        Self { rate_bytes_per_s, paid_until: Arc::new(Mutex::new(Instant::now())) }
    }

    pub(super) fn wrap(&self, socket: TcpStream) -> Paced {
        Paced { socket, pacer: self.clone(), window: Window::new(Instant::now()), written: 0, pause: None }
    }

    /// The largest single write.
    fn burst_bytes(&self) -> u64 {
        self.rate_bytes_per_s.map_or(u64::MAX, |rate| ((rate as f64 * BURST.as_secs_f64()) as u64).max(1))
    }

    /// Counts a write, and returns the time until which its connection must wait. Connections thus take turns.
    fn charge(&self, now: Instant, bytes: usize) -> Option<Instant> {
        let cost = Duration::from_secs_f64(bytes as f64 / self.rate_bytes_per_s? as f64);
        let mut paid_until = self.paid_until.lock();
        *paid_until = now.max(*paid_until) + cost;
        paid_until.checked_sub(BURST).filter(|until| *until > now)
    }
}

pub(super) struct Paced {
    socket: TcpStream,
    pacer: Pacer,
    window: Window,
    written: u64,
    pause: Option<Pin<Box<Sleep>>>,
}

impl Paced {
    /// Waits until some bytes may be written, and returns their number.
    fn poll_allowance(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        loop {
            if let Some(pause) = &mut self.pause {
                ready!(pause.as_mut().poll(cx));
                self.pause = None;
            }
            // A connection that has failed acknowledges no more bytes. The next write reports the reason.
            let Some((unacknowledged, round_trip)) = measure(&self.socket)? else {
                return Poll::Ready(Ok(1));
            };
            let delivered = self.written.saturating_sub(unacknowledged);
            match self.window.allowance(Instant::now(), self.written, delivered, round_trip) {
                0 => self.pause = Some(Box::pin(tokio::time::sleep(POLL))),
                bytes => return Poll::Ready(Ok(bytes.min(self.pacer.burst_bytes()) as usize)),
            }
        }
    }
}

/// The unacknowledged bytes and the round-trip time of an established connection.
fn measure(socket: &TcpStream) -> io::Result<Option<(u64, Duration)>> {
    const ESTABLISHED: u8 = 1;
    let fd = socket.as_raw_fd();
    let mut queued: libc::c_int = 0;
    // SAFETY: the structure consists of integers, for which zero is valid.
    let mut info: libc::tcp_info = unsafe { std::mem::zeroed() };
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: `fd` is open, and each pointer refers to a value of the type and length that its call writes.
    let has_failed = unsafe {
        libc::ioctl(fd, libc::TIOCOUTQ, &raw mut queued) < 0
            || libc::getsockopt(
                fd,
                libc::IPPROTO_TCP,
                libc::TCP_INFO,
                (&raw mut info).cast(),
                &raw mut length,
            ) < 0
    };
    if has_failed {
        return Err(io::Error::last_os_error());
    }
    let round_trip = Duration::from_micros(info.tcpi_rtt.into());
    Ok((info.tcpi_state == ESTABLISHED).then_some((queued.unsigned_abs().into(), round_trip)))
}

impl Socket for Paced {
    async fn first_byte(&mut self) -> io::Result<Option<u8>> {
        self.socket.first_byte().await
    }
}

impl AsyncWrite for Paced {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut left = ready!(self.poll_allowance(cx))?;
        let allowed = slices.iter().map(|slice| {
            let length = slice.len().min(left);
            left -= length;
            IoSlice::new(&slice[..length])
        });
        let allowed: Vec<_> = allowed.collect();
        let count = ready!(Pin::new(&mut self.socket).poll_write_vectored(cx, &allowed))?;
        self.written += count as u64;
        let until = self.pacer.charge(Instant::now(), count);
        self.pause = until.map(|until| Box::pin(tokio::time::sleep_until(until.into())));
        Poll::Ready(Ok(count))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

impl AsyncRead for Paced {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(cx, buffer)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    async fn pair() -> (Paced, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (Pacer::new(None).wrap(socket), listener.accept().await.unwrap().0)
    }

    #[test]
    fn connections_share_the_bandwidth_limit() {
        let (pacer, now) = (Pacer::new(Some(1_000_000)), Instant::now());
        let other = pacer.clone();
        assert_eq!(pacer.charge(now, 50_000), None);
        assert_eq!(other.charge(now, 250_000), Some(now + Duration::from_millis(250)));
        assert_eq!(pacer.charge(now, 500_000), Some(now + Duration::from_millis(750)));
    }

    #[tokio::test]
    async fn bytes_arrive_unchanged() {
        let (mut paced, mut receiver) = pair().await;
        let sent: Vec<u8> = (0..3_000_000u32).map(|n| (n % 251) as u8).collect();
        let mut received = vec![0; sent.len()];
        tokio::try_join!(paced.write_all(&sent), receiver.read_exact(&mut received)).unwrap();
        assert!(sent == received);
    }

    #[tokio::test]
    async fn write_fails_when_the_receiver_is_gone() {
        let (mut paced, receiver) = pair().await;
        drop(receiver);
        assert!(paced.write_all(&vec![0; 16 << 20]).await.is_err());
    }
}
