//! Pulls an image from a peer: resumable, because images are large and links break; verified as a whole,
//! because nothing else says that the parts fit together.

use std::fs::{File, OpenOptions};
use std::io::{self, Read};
use std::path::Path;

use futures::{Stream, StreamExt};
use sha2::{Digest, Sha256};

use super::{Error, ImageStore, IncomingImage, Piece, Sink, StoredImage, blocking, check_name, io_error};
use crate::disk_floor;

impl ImageStore {
    /// Pulls an image from a peer. `fetch(offset)` gives its bytes from `offset` on; `progress` gets the
    /// number of bytes that have come. A pull that broke goes on where it stopped; its bytes are thrown away
    /// if they do not match, or if there is no room for the rest. The caller must prevent two pulls of one
    /// image at a time.
    pub async fn pull<F, R, S, E>(
        &self,
        sha256: &str,
        size_bytes: u64,
        fetch: F,
        progress: impl FnMut(u64),
    ) -> Result<StoredImage, Error>
    where
        F: FnMut(u64) -> R,
        R: Future<Output = Result<IncomingImage<S>, E>>,
        S: Stream<Item = Result<Piece, E>> + Unpin,
        E: std::fmt::Display,
    {
        check_name(sha256)?;
        let stored = StoredImage { sha256: sha256.to_owned(), size_bytes };
        if self.contains(sha256) {
            return Ok(stored);
        }
        let path = self.partial(sha256);
        let pulled = self.pull_to(&path, stored, fetch, progress).await;
        if let Err(Error::NoSpace(_)) = pulled {
            let _ = std::fs::remove_file(&path);
        }
        pulled
    }

    async fn pull_to<F, R, S, E>(
        &self,
        path: &Path,
        stored: StoredImage,
        mut fetch: F,
        mut progress: impl FnMut(u64),
    ) -> Result<StoredImage, Error>
    where
        F: FnMut(u64) -> R,
        R: Future<Output = Result<IncomingImage<S>, E>>,
        S: Stream<Item = Result<Piece, E>> + Unpin,
        E: std::fmt::Display,
    {
        let size_bytes = stored.size_bytes;
        let mut sink = resume(path, size_bytes).await?;
        progress(sink.size_bytes);
        if sink.size_bytes < size_bytes {
            let broken = |at_bytes, why: String| Error::Transfer { at_bytes, why };
            let incoming =
                fetch(sink.size_bytes).await.map_err(|e| broken(sink.size_bytes, e.to_string()))?;
            disk_floor::admit(path, incoming.data_bytes.min(size_bytes - sink.size_bytes))?;
            let mut pieces = incoming.pieces;
            while sink.size_bytes < size_bytes {
                let at = sink.size_bytes;
                let piece = match pieces.next().await {
                    Some(piece) => piece.map_err(|e| broken(at, e.to_string()))?,
                    None => {
                        return Err(broken(
                            at,
                            format!("the sender stopped {} bytes early", size_bytes - at),
                        ));
                    }
                };
                let got_bytes = at.saturating_add(piece.len());
                if got_bytes > size_bytes {
                    let _ = std::fs::remove_file(path);
                    return Err(Error::WrongSize { expected_bytes: size_bytes, got_bytes });
                }
                sink = match piece {
                    Piece::Data(bytes) => sink.append(bytes, path).await?,
                    Piece::Hole(len) => sink.append_hole(len, path).await?,
                };
                progress(sink.size_bytes);
            }
        }
        let got = hex::encode(sink.hash.finalize());
        if got != stored.sha256 {
            let _ = std::fs::remove_file(path);
            return Err(Error::WrongChecksum { expected: stored.sha256, got });
        }
        let (store, file) = (self.clone(), sink.file);
        let from = path.to_owned();
        blocking(path, move || store.publish(file, &from, &stored.sha256).map(|()| stored)).await
    }
}

/// Opens what was pulled before and hashes it again: only the bytes on disk count.
async fn resume(path: &Path, size_bytes: u64) -> Result<Sink, Error> {
    let owned = path.to_owned();
    blocking(path, move || {
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&owned)
            .map_err(io_error("cannot open", &owned))?;
        let sink = hash_of(&mut file).map_err(io_error("cannot read", &owned))?;
        if sink.1 <= size_bytes {
            return Ok(Sink { file, hash: sink.0, size_bytes: sink.1 });
        }
        // The partial file is longer than the image: begin again.
        file.set_len(0)
            .and_then(|()| io::Seek::rewind(&mut file))
            .map_err(io_error("cannot truncate", &owned))?;
        Ok(Sink { file, hash: Sha256::new(), size_bytes: 0 })
    })
    .await
}

/// Digest and length of a file; leaves it at its end.
fn hash_of(file: &mut File) -> io::Result<(Sha256, u64)> {
    let (mut hash, mut len) = (Sha256::new(), 0);
    let mut buffer = vec![0; 1 << 20];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok((hash, len)),
            n => {
                hash.update(&buffer[..n]);
                len += n as u64;
            }
        }
    }
}
