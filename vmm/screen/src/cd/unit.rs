//! The logical unit: the tray, the conditions that the guest has yet to collect, and the table of commands.
//!
//! A new medium is reported twice, as a unit attention and as an event, because a guest may poll either.

use serde::{Deserialize, Serialize};

use super::disc::{self, Disc};
use super::scsi::{Cdb, Reply, Sense, op, with_length};
use super::{configuration, inquiry, mode};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum MediaEvent {
    #[default]
    Unchanged = 0,
    Arrived = 2,
    Removed = 3,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unit {
    pub is_polled: bool,
    index: usize,
    disc: Option<Disc>,
    is_open: bool,
    is_locked: bool,
    /// A medium that arrives before the first command is not a change.
    was_used: bool,
    /// Lasts until the guest has fetched its sense data, so that a reset cannot hide a change.
    has_attention: bool,
    /// Only the latest event. Some Linux versions respond to a removal by ejecting, which would hit the new disc.
    event: MediaEvent,
    sense: Option<Sense>,
}

impl Unit {
    pub fn new(index: usize) -> Self {
        Self { index, ..Self::default() }
    }

    pub fn loaded_disc(&self) -> Result<Disc, Sense> {
        if self.is_open { Err(Sense::TRAY_OPEN) } else { self.disc.ok_or(Sense::NO_MEDIUM) }
    }

    pub fn replace_disc(&mut self, disc: Option<Disc>) {
        self.move_tray(disc, false);
    }

    pub fn reset(&mut self) {
        self.is_locked = false;
        self.sense = None;
    }

    pub fn set_sense(&mut self, sense: Sense) {
        self.sense = Some(sense);
    }

    pub fn select_mode(&self, parameters: &[u8]) -> Result<(), Sense> {
        mode::select(parameters, self.is_locked)
    }

    pub fn execute(&mut self, cdb: Cdb) -> Result<Reply, Sense> {
        self.was_used = true;
        let previous_sense = self.sense.take();
        let disc = self.loaded_disc();
        Ok(match cdb.byte(0) {
            op::REQUEST_SENSE => cdb.reply(4..5, self.collect_sense(previous_sense).encode()),
            op::INQUIRY => {
                cdb.reply(3..5, inquiry::respond(cdb, self.index, self.is_polled && disc.is_ok())?)
            }
            op::REPORT_LUNS => cdb.reply(6..10, [8, 0, 0, 0].map(u32::to_be_bytes).concat()),
            op::GET_CONFIGURATION => cdb.reply(7..9, configuration::respond(cdb, disc.ok())?),
            op::GET_EVENT_STATUS => cdb.reply(7..9, self.collect_event(cdb)?),
            _ if self.has_attention => return Err(Sense::MEDIUM_CHANGED),

            op::MODE_SENSE_6 => cdb.reply(4..5, mode::sense_6(cdb, self.is_locked)?),
            op::MODE_SENSE_10 => cdb.reply(7..9, mode::sense_10(cdb, self.is_locked)?),
            op::MODE_SELECT_10 => Reply::ModeParameters(cdb.number(7..9) as usize),
            op::START_STOP_UNIT => self.start_or_stop(cdb)?,
            op::PREVENT_ALLOW_REMOVAL => self.prevent_or_allow(cdb),
            op::MECHANISM_STATUS => cdb.reply(8..10, vec![0, u8::from(self.is_open) << 4, 0, 0, 0, 0, 0, 0]),
            op::READ_FORMAT_CAPACITIES => cdb.reply(7..9, disc::format_capacities(disc.ok())),
            op::SET_CD_SPEED => Reply::Done,

            op::TEST_UNIT_READY | op::SYNCHRONIZE_CACHE | op::SET_READ_AHEAD => disc.and(Ok(Reply::Done))?,
            op::READ_CAPACITY => Reply::Data(disc?.capacity()),
            // The address has 21 bits, and a count of 0 means 256.
            op::READ_6 => {
                disc?.read(cdb.number(1..4) & 0x1f_ffff, u32::from(cdb.byte(4).wrapping_sub(1)) + 1)?
            }
            op::READ_10 => disc?.read(cdb.number(2..6), cdb.number(7..9))?,
            op::READ_12 => disc?.read(cdb.number(2..6), cdb.number(6..10))?,
            op::READ_CD | op::READ_CD_MSF => disc?.read_cd(cdb)?,
            op::SEEK => disc?.read(cdb.number(2..6), 0)?,
            op::READ_SUB_CHANNEL => cdb.reply(7..9, disc.and(disc::sub_channel(cdb))?),
            op::READ_TOC => cdb.reply(7..9, disc?.table_of_contents(cdb)?),
            op::READ_DISC_INFORMATION => cdb.reply(7..9, disc?.information(cdb)?),
            op::READ_TRACK_INFORMATION => cdb.reply(7..9, disc?.track_information(cdb)?),
            op::READ_DISC_STRUCTURE => cdb.reply(8..10, disc?.structure(cdb)?),
            _ => return Err(Sense::INVALID_OPERATION),
        })
    }

    fn move_tray(&mut self, disc: Option<Disc>, is_open: bool) {
        let was_loaded = self.loaded_disc().is_ok();
        (self.disc, self.is_open) = (disc, is_open);
        self.has_attention = self.was_used && self.loaded_disc().is_ok();
        if self.has_attention {
            self.event = MediaEvent::Arrived;
        } else if self.was_used && was_loaded {
            self.event = MediaEvent::Removed;
        }
    }

    fn collect_sense(&mut self, previous: Option<Sense>) -> Sense {
        let sense = previous.unwrap_or(if self.has_attention { Sense::MEDIUM_CHANGED } else { Sense::NONE });
        self.has_attention &= sense != Sense::MEDIUM_CHANGED;
        sense
    }

    fn collect_event(&mut self, cdb: Cdb) -> Result<Vec<u8>, Sense> {
        const POLLED: u8 = 1;
        const MEDIA_CLASS: u8 = 4;
        const SUPPORTED_CLASSES: u8 = 1 << MEDIA_CLASS;
        const NO_EVENT_AVAILABLE: u8 = 0x80;
        const HEADER_BYTES: u32 = 4;
        if cdb.byte(1) & POLLED == 0 {
            return Err(Sense::INVALID_FIELD);
        }
        if cdb.byte(4) & SUPPORTED_CLASSES == 0 {
            return Ok(with_length(&[&[NO_EVENT_AVAILABLE, SUPPORTED_CLASSES]]));
        }
        let event =
            if cdb.number(7..9) > HEADER_BYTES { std::mem::take(&mut self.event) } else { self.event };
        let status = u8::from(self.is_open) | (u8::from(self.loaded_disc().is_ok()) << 1);
        Ok(with_length(&[&[MEDIA_CLASS, SUPPORTED_CLASSES, event as u8, status, 0, 0]]))
    }

    fn start_or_stop(&mut self, cdb: Cdb) -> Result<Reply, Sense> {
        const POWER_CONDITION: u8 = 0xf0;
        const START: u8 = 1;
        const EJECT: u8 = 2;
        const LOAD: u8 = 3;
        match cdb.byte(4) & (POWER_CONDITION | LOAD) {
            START => return self.loaded_disc().and(Ok(Reply::Done)),
            EJECT if self.is_locked => return Err(Sense::REMOVAL_PREVENTED),
            EJECT => self.move_tray(self.disc, true),
            LOAD if self.is_open => self.move_tray(self.disc, false),
            // There is no motor to stop, and a power condition overrides the other bits.
            _ => {}
        }
        Ok(Reply::Done)
    }

    fn prevent_or_allow(&mut self, cdb: Cdb) -> Reply {
        const PREVENT: u8 = 1;
        // This variant only disables the eject button, which the drive lacks.
        const PERSISTENT: u8 = 2;
        if cdb.byte(4) & PERSISTENT == 0 {
            self.is_locked = cdb.byte(4) & PREVENT != 0;
        }
        Reply::Done
    }
}
