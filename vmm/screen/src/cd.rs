//! A read-only CD and DVD drive behind USB's bulk-only transport, without I/O or USB descriptors.
//!
//! ```text
//! Command ─► DataIn or DataOut, if the guest announced data ─► Status ─► Command
//! any phase ─ invalid or unexpected wrapper ─► Halted ─ reset ─► Command
//! ```
//!
//! The data phase always has the announced length. The drive pads or discards the excess, and reports it as
//! the residue. The specification also allows a stall there, but each stall costs the guest an endpoint reset.

mod configuration;
mod disc;
mod inquiry;
mod mode;
mod scsi;
mod source;
#[cfg(test)]
mod tests;
mod unit;
mod wrapper;

use serde::{Deserialize, Serialize};

use disc::Disc;
use scsi::{Reply, Sense};
use source::Source;
use unit::Unit;
use wrapper::{Command, Outcome, Status};

/// The limit for one [`Drive::bulk_in`] and for one [`Read`]. It exceeds the length of any xHCI TRB.
pub const MAX_TRANSFER_BYTES: usize = 128 * 1024;

/// The endpoint stalls until [`Drive::reset`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stall;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BulkIn {
    /// Fewer bytes than requested are a short packet, which ends the transfer.
    Data(Vec<u8>),
    /// Try again after the next call that changes the drive.
    Wait,
    Stall,
}

/// A range of the image that the drive needs. It never extends beyond the inserted size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read {
    pub id: u64,
    pub offset: u64,
    pub len: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Phase {
    Command,
    DataIn { remaining_bytes: usize, source: Source },
    DataOut { remaining_bytes: usize, wanted_bytes: usize, parameters: Vec<u8> },
    Status { sent_bytes: usize },
    Halted,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drive {
    unit: Unit,
    phase: Phase,
    status: Status,
    /// Changes with every command and completion, so that a late completion matches no later read.
    read_id: u64,
}

impl Drive {
    /// An empty drive. The index counts from 0, and determines the serial number.
    pub fn new(index: usize) -> Self {
        Self { unit: Unit::new(index), phase: Phase::Command, status: Status::default(), read_id: 0 }
    }

    /// Replaces the medium and closes the tray, even if the guest has locked it. A running read fails.
    pub fn insert(&mut self, size_bytes: u64) {
        self.unit.replace_disc(Some(Disc { size_bytes }));
        self.fail_read(Sense::MEDIUM_CHANGED);
    }

    /// Removes the medium, even if the guest has locked the tray. A running read fails.
    pub fn eject(&mut self) {
        self.unit.replace_disc(None);
        self.fail_read(Sense::NO_MEDIUM);
    }

    /// False also while the guest has the tray open. Keep the image then, because the guest can load it again.
    pub fn has_medium(&self) -> bool {
        self.unit.loaded_disc().is_ok()
    }

    /// Abandons the command and unlocks the tray, for any kind of reset. An open tray stays open, so that an
    /// installer that has ejected its CD does not boot again.
    pub fn reset(&mut self) {
        self.phase = Phase::Command;
        self.unit.reset();
    }

    /// Records whether the guest runs the controller without interrupts, as firmware does. A loaded drive then
    /// claims to be fixed, because edk2 would boot a removable medium before the installed disk.
    pub fn set_polled(&mut self, is_polled: bool) {
        self.unit.is_polled = is_polled;
    }

    /// Takes one complete command wrapper, or any piece of a command's data.
    pub fn bulk_out(&mut self, bytes: &[u8]) -> Result<(), Stall> {
        match &mut self.phase {
            Phase::Command => {
                self.phase = Command::parse(bytes).map_or(Phase::Halted, |command| self.begin(&command));
            }
            Phase::DataOut { remaining_bytes, wanted_bytes, parameters }
                if bytes.len() <= *remaining_bytes =>
            {
                parameters.extend(bytes.iter().take(*wanted_bytes - parameters.len()));
                *remaining_bytes -= bytes.len();
                if *remaining_bytes == 0 {
                    self.status.residue_bytes -= parameters.len();
                    if let Err(sense) = self.unit.select_mode(parameters) {
                        self.fail(sense);
                    }
                    self.phase = Phase::Status { sent_bytes: 0 };
                }
            }
            _ => self.phase = Phase::Halted,
        }
        if self.phase == Phase::Halted { Err(Stall) } else { Ok(()) }
    }

    /// Returns exactly `max` bytes, unless the phase ends sooner or `max` exceeds [`MAX_TRANSFER_BYTES`].
    pub fn bulk_in(&mut self, max: usize) -> BulkIn {
        match &mut self.phase {
            Phase::Command | Phase::DataOut { .. } => BulkIn::Wait,
            Phase::Halted => BulkIn::Stall,
            Phase::DataIn { remaining_bytes, source } => {
                let len = max.min(*remaining_bytes).min(MAX_TRANSFER_BYTES);
                let Some(mut data) = source.take(len) else { return BulkIn::Wait };
                self.status.residue_bytes -= data.len();
                data.resize(len, 0);
                *remaining_bytes -= len;
                if *remaining_bytes == 0 {
                    self.phase = Phase::Status { sent_bytes: 0 };
                }
                BulkIn::Data(data)
            }
            Phase::Status { sent_bytes } => {
                let data: Vec<u8> = self.status.encode().into_iter().skip(*sent_bytes).take(max).collect();
                *sent_bytes += data.len();
                if *sent_bytes == Status::BYTES {
                    self.phase = Phase::Command;
                }
                BulkIn::Data(data)
            }
        }
    }

    /// The same read is returned until it is completed or abandoned.
    pub fn wanted_read(&self) -> Option<Read> {
        let Phase::DataIn { source, .. } = &self.phase else { return None };
        source.wanted_read(self.read_id, self.unit.loaded_disc().ok()?)
    }

    /// `None` or a wrong length is a medium error. The completion of an abandoned read is ignored.
    pub fn complete_read(&mut self, id: u64, data: Option<Vec<u8>>) {
        let Some(read) = self.wanted_read().filter(|read| read.id == id) else { return };
        self.read_id += 1;
        match (data, &mut self.phase) {
            (Some(data), Phase::DataIn { source, .. }) if data.len() == read.len => source.supply(data),
            _ => self.fail_read(Sense::READ_ERROR),
        }
    }

    /// Runs a command, and decides the thirteen cases of section 6.7 of the transport's specification.
    fn begin(&mut self, command: &Command) -> Phase {
        let remaining_bytes = command.data_bytes;
        let (in_bytes, out_bytes) = if command.is_in { (remaining_bytes, 0) } else { (0, remaining_bytes) };
        self.read_id += 1;
        self.status = Status { tag: command.tag, residue_bytes: remaining_bytes, outcome: Outcome::Passed };
        let before = self.unit.clone();
        let (mut source, mut wanted_bytes) = (Source::default(), 0);
        match command.cdb.and_then(|cdb| self.unit.execute(cdb)) {
            Ok(Reply::Done) => {}
            Ok(Reply::Data(data)) if data.len() <= in_bytes => source = Source::response(data),
            Ok(Reply::Image(range)) if range.end - range.start <= in_bytes as u64 => {
                source = Source::image(range)
            }
            Ok(Reply::ModeParameters(len)) if len <= out_bytes => wanted_bytes = len,
            Ok(_) => {
                // The guest gets no response, so the command must not consume an event or sense data.
                self.unit = before;
                self.status.outcome = Outcome::PhaseError;
            }
            Err(sense) => self.fail(sense),
        }
        match (remaining_bytes, command.is_in) {
            (0, _) => Phase::Status { sent_bytes: 0 },
            (_, true) => Phase::DataIn { remaining_bytes, source },
            (_, false) => Phase::DataOut { remaining_bytes, wanted_bytes, parameters: Vec::new() },
        }
    }

    fn fail(&mut self, sense: Sense) {
        self.status.outcome = Outcome::Failed;
        self.unit.set_sense(sense);
    }

    fn fail_read(&mut self, sense: Sense) {
        if let Phase::DataIn { source, .. } = &mut self.phase
            && source.is_image()
        {
            *source = Source::default();
            self.fail(sense);
        }
    }
}
