//! The vocabulary of SCSI: operation codes, command blocks, replies and sense data.

use std::ops::Range;

use serde::{Deserialize, Serialize};

pub mod op {
    pub const TEST_UNIT_READY: u8 = 0x00;
    pub const REQUEST_SENSE: u8 = 0x03;
    pub const READ_6: u8 = 0x08;
    pub const INQUIRY: u8 = 0x12;
    pub const MODE_SENSE_6: u8 = 0x1a;
    pub const START_STOP_UNIT: u8 = 0x1b;
    pub const PREVENT_ALLOW_REMOVAL: u8 = 0x1e;
    pub const READ_FORMAT_CAPACITIES: u8 = 0x23;
    pub const READ_CAPACITY: u8 = 0x25;
    pub const READ_10: u8 = 0x28;
    pub const SEEK: u8 = 0x2b;
    pub const SYNCHRONIZE_CACHE: u8 = 0x35;
    pub const READ_SUB_CHANNEL: u8 = 0x42;
    pub const READ_TOC: u8 = 0x43;
    pub const GET_CONFIGURATION: u8 = 0x46;
    pub const GET_EVENT_STATUS: u8 = 0x4a;
    pub const READ_DISC_INFORMATION: u8 = 0x51;
    pub const READ_TRACK_INFORMATION: u8 = 0x52;
    pub const MODE_SELECT_10: u8 = 0x55;
    pub const MODE_SENSE_10: u8 = 0x5a;
    pub const REPORT_LUNS: u8 = 0xa0;
    pub const SET_READ_AHEAD: u8 = 0xa7;
    pub const READ_12: u8 = 0xa8;
    pub const READ_DISC_STRUCTURE: u8 = 0xad;
    pub const READ_CD_MSF: u8 = 0xb9;
    pub const SET_CD_SPEED: u8 = 0xbb;
    pub const MECHANISM_STATUS: u8 = 0xbd;
    pub const READ_CD: u8 = 0xbe;
}

/// A command descriptor block, filled with zeros. Drivers pad theirs to various lengths.
#[derive(Clone, Copy)]
pub struct Cdb([u8; 16]);

impl Cdb {
    pub fn new(bytes: &[u8]) -> Self {
        Self(std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0)))
    }

    pub fn byte(self, at: usize) -> u8 {
        self.0[at]
    }

    /// A big-endian field of up to four bytes.
    pub fn number(self, at: Range<usize>) -> u32 {
        self.0[at].iter().fold(0, |number, &byte| (number << 8) | u32::from(byte))
    }

    /// Cuts a response to the allocation length in the given field.
    pub fn reply(self, allocation: Range<usize>, mut data: Vec<u8>) -> Reply {
        data.truncate(self.number(allocation) as usize);
        Reply::Data(data)
    }
}

pub enum Reply {
    Done,
    Data(Vec<u8>),
    /// These bytes of the disc go to the guest.
    Image(Range<u64>),
    /// The guest must send this number of bytes.
    ModeParameters(usize),
}

/// Joins the parts behind their total length in two bytes, with which most responses begin.
pub fn with_length(parts: &[&[u8]]) -> Vec<u8> {
    let body = parts.concat();
    [&(body.len() as u16).to_be_bytes()[..], &body].concat()
}

/// The sense key, the additional sense code and its qualifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sense(u8, u8, u8);

impl Sense {
    pub const NONE: Self = Self(0, 0, 0);
    // edk2 gives up at once on code 0x3a. It would retry "becoming ready" for a minute.
    pub const NO_MEDIUM: Self = Self(2, 0x3a, 1);
    pub const TRAY_OPEN: Self = Self(2, 0x3a, 2);
    pub const READ_ERROR: Self = Self(3, 0x11, 0);
    pub const INVALID_PARAMETER_LENGTH: Self = Self(5, 0x1a, 0);
    pub const INVALID_OPERATION: Self = Self(5, 0x20, 0);
    pub const OUT_OF_RANGE: Self = Self(5, 0x21, 0);
    pub const INVALID_FIELD: Self = Self(5, 0x24, 0);
    pub const NO_SUCH_UNIT: Self = Self(5, 0x25, 0);
    pub const INVALID_PARAMETER: Self = Self(5, 0x26, 0);
    pub const INCOMPATIBLE_FORMAT: Self = Self(5, 0x30, 2);
    pub const SAVING_UNSUPPORTED: Self = Self(5, 0x39, 0);
    pub const REMOVAL_PREVENTED: Self = Self(5, 0x53, 2);
    pub const ILLEGAL_TRACK_MODE: Self = Self(5, 0x64, 0);
    pub const MEDIUM_CHANGED: Self = Self(6, 0x28, 0);

    /// The fixed format. It names no block, because Linux shrinks a disc after an error near its end.
    pub fn encode(self) -> Vec<u8> {
        let Self(key, code, qualifier) = self;
        vec![0x70, 0, key, 0, 0, 0, 0, 10, 0, 0, 0, 0, code, qualifier, 0, 0, 0, 0]
    }
}
