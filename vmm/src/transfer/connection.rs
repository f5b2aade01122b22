//! The task that moves frames between a link and two queues. It sends keep-alives while this side works or is idle, and
//! gives up when the other side is silent.
//!
//! ```text
//! stream: PREAMBLE, frames
//! frame:  header length, payload length, checksum of both (u32 each), check (32 bytes), header, payload
//! ```
//!
//! A keep-alive is a frame without a header that ends after the lengths.

use std::io;
use std::pin::pin;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, BufWriter};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::Error;
use crate::link::Link;

/// The name of the protocol and its version.
const PREAMBLE: [u8; 12] = *b"holm-disks\0\x01";
const KEEP_ALIVE: Duration = Duration::from_secs(2);
const SILENCE_LIMIT: Duration = Duration::from_secs(30);
/// The limit for a node that sends keep-alives, but whose work does not advance.
pub const STALL_LIMIT: Duration = Duration::from_secs(300);
/// The time for the other side to read the last frame. Closing a socket with unread data could discard that frame.
const LINGER: Duration = Duration::from_secs(5);
/// The limit for a header and for a payload.
pub const MAX_PART_BYTES: usize = 1 << 20;
const QUEUED_FRAMES: usize = 8;
const BUFFER_BYTES: usize = 64 << 10;

pub struct Frame {
    pub check: [u8; 32],
    pub header: Vec<u8>,
    pub payload: Vec<u8>,
}

/// Dropping it closes the link and both queues.
pub struct Connection(JoinHandle<()>);

pub struct Queues {
    pub outgoing: mpsc::Sender<Frame>,
    /// An error is the last entry.
    pub incoming: mpsc::Receiver<Result<Frame, Error>>,
}

impl Connection {
    pub fn start(link: Link) -> (Self, Queues) {
        let (outgoing, to_write) = mpsc::channel(QUEUED_FRAMES);
        let (read, incoming) = mpsc::channel(QUEUED_FRAMES);
        let task = tokio::spawn(async move {
            let error = exchange(link, to_write, &read).await;
            let _ = read.send(Err(error)).await;
        });
        (Self(task), Queues { outgoing, incoming })
    }

    /// Waits until the queued frames are delivered. Drop the queues first.
    pub async fn close(mut self) {
        let _ = timeout(2 * LINGER, &mut self.0).await;
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Returns the reason why the exchange has ended.
async fn exchange(
    link: Link,
    mut outgoing: mpsc::Receiver<Frame>,
    incoming: &mpsc::Sender<Result<Frame, Error>>,
) -> Error {
    let (reader, writer) = tokio::io::split(link);
    let mut writer = BufWriter::with_capacity(BUFFER_BYTES, writer);
    if let Err(error) = write(&mut writer, &[&PREAMBLE], true).await {
        return error;
    }
    let mut reading = pin!(read_frames(BufReader::with_capacity(BUFFER_BYTES, reader), incoming));
    tokio::select! {
        Err(error) = &mut reading => error,
        written = write_frames(&mut writer, &mut outgoing) => {
            // After a failed write, a refusal may still be on its way.
            let read = timeout(LINGER, reading).await.ok().and_then(Result::err);
            written.err().or(read).unwrap_or(Error::Closed)
        }
    }
}

async fn write_frames(
    writer: &mut (impl AsyncWrite + Unpin),
    outgoing: &mut mpsc::Receiver<Frame>,
) -> Result<(), Error> {
    loop {
        match timeout(KEEP_ALIVE, outgoing.recv()).await {
            Ok(Some(Frame { check, header, payload })) => {
                let lengths = lengths(header.len() as u32, payload.len() as u32);
                write(writer, &[lengths.as_flattened(), &check, &header, &payload], outgoing.is_empty())
                    .await?;
            }
            Ok(None) => {
                return timeout(LINGER, writer.shutdown()).await.unwrap_or(Ok(())).map_err(Error::Link);
            }
            Err(_) => write(writer, &[lengths(0, 0).as_flattened()], true).await?,
        }
    }
}

async fn write(writer: &mut (impl AsyncWrite + Unpin), parts: &[&[u8]], flush: bool) -> Result<(), Error> {
    let written = async {
        for part in parts {
            writer.write_all(part).await?;
        }
        if flush { writer.flush().await } else { io::Result::Ok(()) }
    };
    timeout(STALL_LIMIT, written).await.map_err(|_| Error::Stalled(STALL_LIMIT))?.map_err(Error::Link)
}

async fn read_frames(
    mut reader: impl AsyncRead + Unpin,
    incoming: &mpsc::Sender<Result<Frame, Error>>,
) -> Result<std::convert::Infallible, Error> {
    let mut preamble = [0; PREAMBLE.len()];
    fill(&mut reader, &mut preamble).await?;
    if preamble != PREAMBLE {
        return Err(Error::Version);
    }
    loop {
        let mut words = [[0; 4]; 3];
        fill(&mut reader, words.as_flattened_mut()).await?;
        let [header_bytes, payload_bytes, _] = words.map(u32::from_le_bytes);
        if words != lengths(header_bytes, payload_bytes) {
            return Err(Error::Damaged);
        }
        if header_bytes.max(payload_bytes) as usize > MAX_PART_BYTES {
            return Err(Error::Invalid("the message is too long"));
        }
        if header_bytes == 0 {
            continue;
        }
        let (header, payload) = (vec![0; header_bytes as usize], vec![0; payload_bytes as usize]);
        let mut frame = Frame { check: [0; 32], header, payload };
        for part in [&mut frame.check[..], &mut frame.header, &mut frame.payload] {
            fill(&mut reader, part).await?;
        }
        // After this side has ended, frames are discarded so that the other side can read the reason.
        let _ = incoming.send(Ok(frame)).await;
    }
}

/// The deadline applies to each read, so a slow link does not count as a silent one.
async fn fill(reader: &mut (impl AsyncRead + Unpin), mut buffer: &mut [u8]) -> Result<(), Error> {
    while !buffer.is_empty() {
        let read = timeout(SILENCE_LIMIT, reader.read(buffer)).await;
        match read.map_err(|_| Error::Silent(SILENCE_LIMIT))?.map_err(Error::Link)? {
            0 => return Err(Error::Closed),
            count => buffer = &mut buffer[count..],
        }
    }
    Ok(())
}

/// The lengths have their own checksum, because a damaged length would make the reader wait for data that never comes.
fn lengths(header_bytes: u32, payload_bytes: u32) -> [[u8; 4]; 3] {
    [header_bytes, payload_bytes, !header_bytes ^ payload_bytes.rotate_left(16)].map(u32::to_le_bytes)
}
