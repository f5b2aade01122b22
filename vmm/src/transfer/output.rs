//! Reads the changed parts of a file and queues them for the destination. The work stops at the next piece when the
//! destination refuses or the connection ends.

use std::fs::File;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::Error;
use super::channel::{Channel, Payload};
use super::message::{Request, Response};
use super::pieces::{self, Digests, Piece};
use crate::storage::Progress;
use crate::storage::extents::{Changes, append};

pub const UNEXPECTED: Error = Error::Invalid("the response does not match the request");
/// The largest message with changed extents. Larger ones would make progress coarse on a slow link.
const CHUNK_BYTES: u64 = 256 << 10;

/// The measurements of one round.
#[derive(Clone, Copy, Default)]
pub struct Work {
    pub sent_bytes: u64,
    pub cloning: Duration,
}

pub struct Output {
    pub channel: Channel,
    pub progress: Arc<Progress>,
    pub work: Work,
}

impl Output {
    pub fn send(&mut self, request: &Request) -> Result<(), Error> {
        self.send_with(request, Payload::new(Vec::new()))
    }

    pub fn response(&mut self) -> Result<(Response, Vec<u8>), Error> {
        match self.channel.receive()? {
            (Response::Refused { reason, is_interruption }, _) => {
                Err(Error::Refused { reason, is_interruption })
            }
            response => Ok(response),
        }
    }

    /// Fetches the digests of a file that the destination already has.
    pub fn list(&mut self, index: usize, data_bytes: u64) -> Result<Digests, Error> {
        let mut digests = Digests::new(data_bytes);
        self.send(&Request::List { file: index, piece_bytes: digests.piece_bytes })?;
        loop {
            let (Response::Pieces { is_last }, entries) = self.response()? else { return Err(UNEXPECTED) };
            let before = digests.pieces.len();
            digests.decode(&entries);
            self.count((digests.pieces.len() - before) as u64 * digests.piece_bytes);
            if is_last {
                return Ok(digests);
            }
        }
    }

    /// Sends the ranges in `changes`. With `has_data`, the destination's file may have data in them.
    pub fn send_changes(
        &mut self,
        index: usize,
        file: &File,
        changes: &Changes,
        has_data: bool,
    ) -> Result<(), Error> {
        self.erase(index, &changes.erased)?;
        for written in &changes.written {
            for start in written.clone().step_by(CHUNK_BYTES as usize) {
                let range = start..written.end.min(start + CHUNK_BYTES);
                let piece = self.read(file, &range)?;
                self.write(index, &range, piece, has_data)?;
            }
        }
        Ok(())
    }

    /// Reads all data, and sends the pieces that differ from `old`. Returns the digests of the data as it was read, so a
    /// piece that the guest changes meanwhile differs again in the next round.
    pub fn send_differences(
        &mut self,
        index: usize,
        file: &File,
        len: u64,
        mut old: Digests,
    ) -> Result<Digests, Error> {
        let piece_bytes = old.piece_bytes;
        let mut new = Digests { piece_bytes, pieces: Default::default() };
        for number in pieces::with_data(file, len, piece_bytes)? {
            let range = pieces::range_of(number, piece_bytes, len);
            let piece = self.read(file, &range)?;
            let Some(digest) = piece.digest() else { continue };
            new.pieces.insert(number, digest);
            let before = old.pieces.remove(&number);
            if before != Some(digest) {
                self.write(index, &range, piece, before.is_some())?;
            }
        }
        let mut holes = Vec::new();
        for number in old.pieces.into_keys() {
            append(&mut holes, pieces::range_of(number, piece_bytes, len));
        }
        self.erase(index, &holes)?;
        Ok(new)
    }

    fn read(&mut self, file: &File, range: &Range<u64>) -> Result<Piece, Error> {
        if self.channel.needs_attention() {
            return Err(self.reason_of_end());
        }
        let piece = Piece::read(file, range.clone())?;
        self.count(range.end - range.start);
        Ok(piece)
    }

    fn write(&mut self, index: usize, range: &Range<u64>, piece: Piece, has_data: bool) -> Result<(), Error> {
        if has_data {
            self.erase(index, &piece.gaps(range))?;
        }
        if piece.runs.is_empty() {
            return Ok(());
        }
        self.work.sent_bytes += piece.payload.bytes.len() as u64;
        self.send_with(&Request::Write { file: index, runs: piece.runs }, piece.payload)
    }

    fn erase(&mut self, index: usize, ranges: &[Range<u64>]) -> Result<(), Error> {
        ranges.iter().try_for_each(|range| self.send(&Request::Erase { file: index, range: range.clone() }))
    }

    fn send_with(&mut self, request: &Request, payload: Payload) -> Result<(), Error> {
        match self.channel.send_with(request, payload) {
            Err(Error::Closed) => Err(self.reason_of_end()),
            sent => sent,
        }
    }

    fn reason_of_end(&mut self) -> Error {
        self.response().err().unwrap_or(UNEXPECTED)
    }

    /// The total is an estimate, so it grows if necessary. Otherwise the progress would seem to stand still.
    fn count(&self, bytes: u64) {
        let done_bytes = self.progress.done_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        self.progress.total_bytes.fetch_max(done_bytes, Ordering::Relaxed);
    }
}
