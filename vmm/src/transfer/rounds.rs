//! The blocking work of the source: tracks the content of each file on the destination, and updates it in rounds.
//!
//! | File | The changes are found by |
//! | --- | --- |
//! | On XFS and btrfs, unless it is compressed | Comparing extents with those of the previous round or snapshot |
//! | Any other, and any that an earlier connection has left | Reading all data and comparing digests |

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::Error;
use super::channel::Channel;
use super::departure::Sources;
use super::message::{Request, Response};
use super::output::{Output, UNEXPECTED, Work};
use super::pieces::Digests;
use crate::storage::extents::{self, Map};
use crate::storage::{Progress, files};

/// The content of one file on the destination.
enum Held {
    Absent,
    /// An earlier connection has left a file with this much data.
    Unlisted(u64),
    Extents {
        map: Map,
        /// The reflink of a running guest's disk that keeps the addresses in use.
        clone: Option<File>,
    },
    Digests(Digests),
    /// The file cannot change any more.
    Final,
}

pub struct Rounds {
    sources: Sources,
    output: Output,
    held: Vec<Held>,
    /// The length of each file on the destination, once this connection has set it.
    lens: Vec<Option<u64>>,
    can_reflink_there: bool,
    is_first: bool,
}

impl Rounds {
    /// Offers the files. Returns `None` if the destination has them complete.
    pub fn begin(sources: Sources, channel: Channel, progress: Arc<Progress>) -> Result<Option<Self>, Error> {
        let mut output = Output { channel, progress, work: Work::default() };
        output.send(&Request::Offer(sources.offer()))?;
        match output.response()?.0 {
            Response::Complete => Ok(None),
            Response::Accepted { can_reflink, held_bytes } if held_bytes.len() == sources.files.len() => {
                let held =
                    held_bytes.iter().map(|bytes| bytes.map_or(Held::Absent, Held::Unlisted)).collect();
                let lens = vec![None; held_bytes.len()];
                Ok(Some(Self { sources, output, held, lens, can_reflink_there: can_reflink, is_first: true }))
            }
            _ => Err(UNEXPECTED),
        }
    }

    /// Sends one round, and waits until it is durable. The disks must not change during the last one.
    pub fn send(&mut self, is_last: bool) -> Result<Work, Error> {
        self.output.progress.begin_pass((0..self.held.len()).map(|index| self.expected_bytes(index)).sum());
        for index in 0..self.held.len() {
            if self.is_first || self.can_change(index) {
                self.send_file(index, is_last)?;
            }
        }
        self.sources.check_unchanged()?;
        self.output.send(&Request::Sync { is_last })?;
        let Response::Synced = self.output.response()?.0 else { return Err(UNEXPECTED) };
        self.is_first = false;
        let progress = &self.output.progress;
        progress.done_bytes.fetch_max(progress.bytes().1, Ordering::Relaxed);
        Ok(std::mem::take(&mut self.output.work))
    }

    fn can_change(&self, index: usize) -> bool {
        let item = self.sources.files[index].offered.item;
        item.is_replaceable() || item.is_writable_disk() && self.sources.departure.is_running
    }

    /// The bytes that the next round will read for a file, as far as they are known before it.
    fn expected_bytes(&self, index: usize) -> u64 {
        let source = &self.sources.files[index];
        let has_extents = || source.file.as_ref().is_some_and(extents::are_comparable);
        match &self.held[index] {
            Held::Absent => source.offered.needed_bytes(self.can_reflink_there && has_extents()),
            Held::Unlisted(bytes) => source.offered.data_bytes.saturating_add(*bytes),
            Held::Digests(digests) if self.can_change(index) => {
                digests.pieces.len() as u64 * digests.piece_bytes
            }
            Held::Extents { .. } | Held::Digests(_) | Held::Final => 0,
        }
    }

    fn send_file(&mut self, index: usize, is_last: bool) -> Result<(), Error> {
        let item = self.sources.files[index].offered.item;
        if item.is_replaceable() {
            self.sources.files[index].file = self.sources.open_item(item)?;
        }
        let (clone, map) = self.map(index, is_last)?;
        let held = match std::mem::replace(&mut self.held[index], Held::Final) {
            Held::Absent => self.create(index, map.is_some())?,
            Held::Unlisted(_) => {
                Held::Digests(self.output.list(index, self.sources.files[index].offered.data_bytes)?)
            }
            held => held,
        };
        let file = clone.as_ref().or(self.sources.files[index].file.as_ref());
        let len = file.map(File::metadata).transpose()?.map_or(0, |meta| meta.len());
        if self.lens[index].replace(len) != Some(len) {
            self.output.send(&Request::Resize { file: index, len })?;
        }
        self.held[index] = match (held, file, map) {
            (Held::Extents { map: old, clone: old_clone }, Some(file), Some(map)) => {
                let changes = map.changes_since(&old, len);
                if !self.is_first {
                    self.output.progress.total_bytes.fetch_add(changes.written_bytes(), Ordering::Relaxed);
                }
                self.output.send_changes(index, file, &changes, !old.is_empty())?;
                // Freeing a reflink takes time, which the guest must not spend in its pause.
                Held::Extents { map, clone: clone.or(old_clone) }
            }
            (Held::Digests(old), Some(file), map) => {
                let digests = self.output.send_differences(index, file, len, old)?;
                map.map_or(Held::Digests(digests), |map| Held::Extents { map, clone })
            }
            (_, None, _) => Held::Digests(Digests::new(0)),
            _ => unreachable!("a file that was compared by extents is mapped in every round"),
        };
        Ok(())
    }

    /// Maps a file if its extents can be compared. The disk of a running guest is frozen in a reflink first.
    fn map(&mut self, index: usize, is_last: bool) -> Result<(Option<File>, Option<Map>), Error> {
        let source = &self.sources.files[index];
        let is_mapped = match self.held[index] {
            Held::Extents { .. } => true,
            _ => self.is_first && !source.offered.item.is_replaceable(),
        };
        let Some(file) = source.file.as_ref().filter(|file| is_mapped && extents::are_comparable(file))
        else {
            return Ok((None, None));
        };
        let mut clone = None;
        if self.can_change(index) && !is_last {
            // The guest's writes wait during a reflink, which first writes all cached data.
            file.sync_data()?;
            let (target, begin) = (files::nameless(self.sources.storage.root())?, Instant::now());
            match files::reflink(file, &target) {
                Ok(()) => clone = Some(target),
                // For example, XFS was formatted without reflinks.
                Err(_) if self.is_first => return Ok((None, None)),
                Err(error) => return Err(error.into()),
            }
            self.output.work.cloning += begin.elapsed();
        }
        let file = clone.as_ref().unwrap_or(file);
        let map = Map::of(file, file.metadata()?.len())?;
        Ok(if map.is_compressed && self.is_first { (None, None) } else { (clone, Some(map)) })
    }

    /// Has the destination create a file, if possible as a reflink of the previous snapshot.
    fn create(&mut self, index: usize, is_mapped: bool) -> Result<Held, Error> {
        let source = &self.sources.files[index];
        let base = (source.has_base && self.can_reflink_there).then(|| index - 1);
        let base = base.filter(|base| is_mapped || matches!(self.held[*base], Held::Digests(_)));
        self.output.send(&Request::Create { file: index, base })?;
        Ok(match base {
            Some(base) => std::mem::replace(&mut self.held[base], Held::Final),
            None if is_mapped => Held::Extents { map: Map::default(), clone: None },
            None => Held::Digests(Digests::new(source.offered.data_bytes)),
        })
    }
}
