//! A relay in front of a top that forgets idle connections. It then discards their bytes, and informs neither end. TCP still
//! acknowledges those bytes, so this is harder to detect than a router that drops packets.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::daemon::{Daemon, address};

#[derive(Default)]
pub struct Nat {
    pub forgotten: AtomicUsize,
    pub bytes: AtomicUsize,
    /// The number of times that two bytes have passed alone.
    pub beats: AtomicUsize,
}

impl Nat {
    /// Starts an open top that advertises the relay's address.
    pub async fn with_top(idle_limit: Duration) -> (Arc<Self>, Daemon) {
        let listener = TcpListener::bind((address(), 0)).await.unwrap();
        let advertised = listener.local_addr().unwrap().to_string();
        let words = ["init", "--cluster", "test", "--api-advertise", &advertised];
        let top = Daemon::joined_by("n1", None, &words).await.unwrap();
        let nat = Arc::<Self>::default();
        let (own, api) = (nat.clone(), top.api.clone());
        tokio::spawn(async move {
            while let Ok((cell, _)) = listener.accept().await {
                tokio::spawn(own.clone().relay(cell, api.clone(), idle_limit));
            }
        });
        (nat, top)
    }

    async fn relay(
        self: Arc<Self>,
        mut cell: TcpStream,
        api: String,
        idle_limit: Duration,
    ) -> io::Result<()> {
        let mut top = TcpStream::connect(api).await?;
        let (mut up, mut down) = (vec![0; 16_384], vec![0; 16_384]);
        loop {
            let (bytes, to) = tokio::select! {
                count = cell.read(&mut up) => (&up[..count?], &mut top),
                count = top.read(&mut down) => (&down[..count?], &mut cell),
                () = tokio::time::sleep(idle_limit) => break,
            };
            if bytes.is_empty() {
                return Ok(());
            }
            self.bytes.fetch_add(bytes.len(), SeqCst);
            self.beats.fetch_add(usize::from(bytes.len() == 2), SeqCst);
            to.write_all(bytes).await?;
        }
        self.forgotten.fetch_add(1, SeqCst);
        std::future::pending().await
    }

    pub async fn until_more_beats(&self, top: &Daemon, count: usize) {
        let goal = self.beats.load(SeqCst) + count;
        top.until("beats have passed", async |_| (self.beats.load(SeqCst) >= goal).then_some(())).await;
    }
}
