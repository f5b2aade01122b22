//! An image on its way between nodes: its data, and how long each hole is instead of the zeros.
//!
//! ```text
//! 1 byte: 0 data, 1 hole, 2 data in zstd │ 8 bytes: length, little-endian │ the data
//! ```

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};

use crate::disk_image::next_data;

/// The media type of an image that is sent like this.
pub const MEDIA_TYPE: &str = "application/vnd.holm.sparse";
/// A receiver that accepts this type too gets compressed pieces.
pub const COMPRESSED_MEDIA_TYPE: &str = "application/vnd.holm.sparse+zstd";

const HEADER: usize = 9;
const DATA: u8 = 0;
const HOLE: u8 = 1;
const COMPRESSED: u8 = 2;
const ZSTD_LEVEL: i32 = 3;
/// Most data in one piece.
const DATA_BYTES: u64 = 256 << 10;
/// Longest hole in one piece, so that progress is reported while its zeros are hashed.
const HOLE_BYTES: u64 = 256 << 20;

/// A part of an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Piece {
    Data(Bytes),
    /// A hole of this many zeros.
    Hole(u64),
}

impl Piece {
    /// Number of the image's bytes in this piece.
    pub fn len(&self) -> u64 {
        match self {
            Self::Data(bytes) => bytes.len() as u64,
            Self::Hole(len) => *len,
        }
    }

    /// Whether the piece has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// An image that a peer sends.
pub struct IncomingImage<S> {
    /// Most disk space that the image will take.
    pub data_bytes: u64,
    pub pieces: S,
}

/// Reads the file at `path` from byte `from` on, for [`receive`]. Also returns how many bytes of data the file has, at
/// most.
pub fn send(path: &Path, from: u64) -> io::Result<(u64, impl Stream<Item = io::Result<Bytes>> + use<>)> {
    send_file(File::open(path)?, from)
}

/// Compresses the frames of [`send`], each on its own, so that a transfer can resume at any of them.
pub fn compress(frames: impl Stream<Item = io::Result<Bytes>>) -> impl Stream<Item = io::Result<Bytes>> {
    frames.and_then(|frame| async move {
        if frame[0] != DATA {
            return Ok(frame);
        }
        let compressed = move || {
            let packed = zstd::bulk::compress(&frame[HEADER..], ZSTD_LEVEL)?;
            Ok(match HEADER + packed.len() < frame.len() {
                true => [&[COMPRESSED][..], &(packed.len() as u64).to_le_bytes(), &packed].concat().into(),
                false => frame,
            })
        };
        crate::task::spawn_blocking(compressed).await?
    })
}

/// As [`send`], for a file that is open.
pub(super) fn send_file(
    file: File,
    from: u64,
) -> io::Result<(u64, impl Stream<Item = io::Result<Bytes>> + use<>)> {
    let meta = file.metadata()?;
    let len = meta.len();
    let file = Arc::new(file);
    let frames = stream::try_unfold(from, move |at| {
        let file = Arc::clone(&file);
        async move {
            if at >= len {
                return Ok(None);
            }
            crate::task::spawn_blocking(move || frame(&file, at, len).map(Some)).await?
        }
    });
    Ok((len.saturating_sub(from).min(meta.blocks() * 512), frames))
}

/// The piece at `at`, encoded, and where the next one begins.
fn frame(file: &File, at: u64, len: u64) -> io::Result<(Bytes, u64)> {
    let (start, end) = next_data(file, at, len)?.unwrap_or((len, len));
    let header = |kind, len: u64| [&[kind][..], &len.to_le_bytes()].concat();
    if start > at {
        let hole = (start - at).min(HOLE_BYTES);
        return Ok((header(HOLE, hole).into(), at + hole));
    }
    let data = (end - at).min(DATA_BYTES);
    let mut frame = header(DATA, data);
    frame.resize(HEADER + data as usize, 0);
    file.read_exact_at(&mut frame[HEADER..], at)?;
    Ok((frame.into(), at + data))
}

/// Decodes the pieces of a stream that [`send`] made, in whatever parts it arrives.
pub fn receive<S>(parts: S) -> impl Stream<Item = io::Result<Piece>> + Unpin + use<S>
where
    S: Stream<Item = io::Result<Bytes>> + Unpin,
{
    let decoder = Decoder { parts, part: Bytes::new(), header: Vec::new(), left: 0, packed: None };
    Box::pin(stream::try_unfold(decoder, |mut decoder| async move {
        Ok(decoder.next().await?.map(|piece| (piece, decoder)))
    }))
}

struct Decoder<S> {
    parts: S,
    /// Received bytes that are not decoded yet.
    part: Bytes,
    header: Vec<u8>,
    /// Bytes of the present piece's data that are still to come.
    left: u64,
    /// The beginning of the present piece, if that is compressed.
    packed: Option<Vec<u8>>,
}

impl<S: Stream<Item = io::Result<Bytes>> + Unpin> Decoder<S> {
    async fn next(&mut self) -> io::Result<Option<Piece>> {
        loop {
            if self.part.is_empty() {
                match self.parts.next().await {
                    Some(part) => self.part = part?,
                    None if self.header.is_empty() && self.left == 0 => return Ok(None),
                    None => return Err(io::ErrorKind::UnexpectedEof.into()),
                }
                continue;
            }
            if self.left > 0 {
                let data =
                    self.part.split_to(self.part.len().min(usize::try_from(self.left).unwrap_or(usize::MAX)));
                self.left -= data.len() as u64;
                let Some(packed) = &mut self.packed else { return Ok(Some(Piece::Data(data))) };
                packed.extend_from_slice(&data);
                if self.left > 0 {
                    continue;
                }
                let plain = zstd::bulk::decompress(packed, DATA_BYTES as usize)?;
                self.packed = None;
                return Ok(Some(Piece::Data(plain.into())));
            }
            let missing = HEADER - self.header.len();
            self.header.extend_from_slice(&self.part.split_to(missing.min(self.part.len())));
            let Some((kind, len)) = self.header.split_first().filter(|(_, len)| len.len() == HEADER - 1)
            else {
                continue;
            };
            let len = u64::from_le_bytes(len.try_into().expect("eight bytes"));
            let kind = *kind;
            self.header.clear();
            match kind {
                DATA => self.left = len,
                COMPRESSED if (1..=DATA_BYTES).contains(&len) => {
                    (self.left, self.packed) = (len, Some(Vec::new()))
                }
                HOLE => return Ok(Some(Piece::Hole(len))),
                _ => {
                    return Err(io::Error::new(io::ErrorKind::InvalidData, "received unexpected data"));
                }
            }
        }
    }
}
