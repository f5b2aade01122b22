//! Changes the role and the fencing policy, and releases held I/O.
//!
//! DRBD 8.4 does each of these per minor. [`Session::settle`] makes the minors agree after an interruption.

use std::time::{Duration, Instant};

use super::notes::Fencing;
use super::proc_drbd::State;
use super::programs::STATE_REFUSED;
use super::session::{POLL, Session};
use super::{Error, listing, summary};

pub const FENCING_ON: &str = "--fencing=resource-and-stonith";
pub const FENCING_OFF: &str = "--fencing=dont-care";

/// How long a device may stay open for a program that only probes it, or for a VMM that is exiting.
const CLOSE_LIMIT: Duration = Duration::from_secs(3);
/// Longer than DRBD takes to detect a lost peer, because a killed VMM cannot exit until then.
const STEP_DOWN_LIMIT: Duration = Duration::from_secs(15);

impl Session {
    pub fn set_fencing(&mut self, on: bool) -> Result<(), Error> {
        self.note(|notes| notes.fencing = Fencing::Mixed)?;
        self.on_minors("disk-options", &[if on { FENCING_ON } else { FENCING_OFF }], State::has_disk)?;
        Ok(self.note(|notes| notes.fencing = if on { Fencing::On } else { Fencing::Off })?)
    }

    pub fn promote(&self) -> Result<(), Error> {
        self.require_volumes()?;
        self.on_minors("primary", &[], |state| !state.is_primary)
    }

    pub fn demote(&mut self) -> Result<(), Error> {
        self.finish_resuming()?;
        // Requests that wait for a lost disk keep the device open. They can only fail.
        let states = self.states()?;
        if summary::is_stand_alone(&states)
            && summary::is_suspended(&states)
            && summary::lacks_data(&states)
            && !self.is_held(&states)?
        {
            self.resume()?;
        }
        retry_while_open(CLOSE_LIMIT, || self.make_secondary())
    }

    pub fn demote_minor(&self, minor: u32) -> Result<(), Error> {
        retry_while_open(CLOSE_LIMIT, || self.on_minor("secondary", minor, &[]))
    }

    /// Rule 33b. A working connection stays, because the peer may be the other primary of a migration.
    pub fn step_down(&mut self) -> Result<(), Error> {
        self.finish_resuming()?;
        retry_while_open(STEP_DOWN_LIMIT, || {
            let states = self.states()?;
            if states.iter().any(|state| state.is_primary) && summary::is_suspended(&states) {
                self.disconnect()?;
                self.resume()?;
            }
            self.make_secondary()
        })
    }

    /// The first `resume-io` releases the I/O of all minors, but starts a new data generation only on its own minor.
    /// Without one, a minor's later writes would never be resynchronised. Every minor therefore gets the command.
    pub fn resume(&mut self) -> Result<(), Error> {
        if !summary::is_stand_alone(&self.states()?) {
            return Err(Error::NotStandAlone);
        }
        self.note(|notes| notes.is_resuming = true)?;
        self.on_minors("resume-io", &[], |_| true)?;
        Ok(self.note(|notes| notes.is_resuming = false)?)
    }

    /// Completes an interrupted [`Session::resume`] that has already released the I/O.
    pub fn finish_resuming(&mut self) -> Result<(), Error> {
        if !self.notes.is_resuming {
            Ok(())
        } else if summary::is_suspended(&self.states()?) {
            Ok(self.note(|notes| notes.is_resuming = false)?)
        } else {
            self.resume()
        }
    }

    /// Takes interrupted changes to their safe end: fencing is on, and the role is secondary.
    ///
    /// Failures are ignored, because they must not prevent an observation. The observation then shows the mixed state.
    pub fn settle(&mut self) {
        let _ = self.finish_resuming();
        if self.notes.attachment.is_some()
            && self.states().is_ok_and(|states| summary::is_partly_primary(&states))
        {
            let _ = self.make_secondary();
        }
        if self.notes.fencing == Fencing::Mixed {
            let _ = self.set_fencing(true);
        }
    }

    /// Whether I/O is held because the peer was lost. `/proc/drbd` does not show the reason.
    pub fn is_held(&self, states: &[State]) -> Result<bool, Error> {
        Ok(summary::is_suspended(states) && listing::read(&self.name)?.is_held_for_fencing)
    }

    fn make_secondary(&self) -> Result<(), Error> {
        self.on_minors("secondary", &[], |state| state.is_primary)
    }
}

fn retry_while_open(limit: Duration, mut attempt: impl FnMut() -> Result<(), Error>) -> Result<(), Error> {
    let deadline = Instant::now() + limit;
    loop {
        match attempt() {
            Err(error) if error.exit_code() == Some(STATE_REFUSED) && Instant::now() < deadline => {
                std::thread::sleep(5 * POLL);
            }
            outcome => return outcome,
        }
    }
}
