//! Replays the journal in the scratch file with `e2fsck`.
//!
//! After the replay, `e2fsck` opens the file system again and releases orphans. That changes no visible file, but would
//! download the bitmaps of the whole disk. So it is stopped when it reads a superblock that needs no recovery.

use crate::error::{Error, Result, reported};
use crate::sandbox::{Access, Budget, Event, Sandbox};
use crate::scratch::Scratch;

const SUPERBLOCK: Access = Access { offset: 1024, bytes: 1024, is_write: false };
const MESSAGE_BYTES_MAX: usize = 4096;

pub(crate) fn replay(scratch: &mut Scratch) -> Result<()> {
    if !scratch.needs_recovery()? {
        return Ok(());
    }
    let mut e2fsck = Sandbox::start("e2fsck", &["-p", "-E", "journal_only"], scratch)?;
    let (mut budget, mut messages, mut is_replayed) = (Budget::default(), Vec::new(), false);
    while !is_replayed && messages.len() < MESSAGE_BYTES_MAX {
        match e2fsck.next_event(scratch, &mut budget)? {
            Event::Output(text) | Event::Errors(text) => messages.extend(text),
            Event::Paused(access) => is_replayed = access == SUPERBLOCK && !scratch.needs_recovery()?,
            Event::Ended => break,
        }
    }
    // It continues after some kinds of damage, but reports them.
    let lines = messages.split(|byte| *byte == b'\n');
    let mut problems = lines.filter(|line| !line.is_empty() && !line.ends_with(b": recovering journal"));
    match problems.next() {
        Some(problem) => Err(reported(problem)),
        None if is_replayed => Ok(()),
        None => Err(Error::Damaged("its journal cannot be replayed")),
    }
}
