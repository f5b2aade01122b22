//! Transfer request blocks (6.4), and the rings from which the controller reads them (4.9).

use std::sync::atomic::{Ordering, fence};

use serde::{Deserialize, Serialize};

use super::memory::{join, split};
use super::{Fatal, Fault, Memory};

pub const TRB_BYTES: u64 = 16;
const CONTROL_OFFSET: u64 = 12;
const MAX_CONSECUTIVE_LINKS: u8 = 32;

const CYCLE: u32 = 1;
const TOGGLE_CYCLE: u32 = 1 << 1;
pub const INTERRUPT_ON_COMPLETION: u32 = 1 << 5;

pub mod kind {
    pub const NORMAL: u32 = 1;
    pub const SETUP_STAGE: u32 = 2;
    pub const DATA_STAGE: u32 = 3;
    pub const STATUS_STAGE: u32 = 4;
    pub const LINK: u32 = 6;
    pub const EVENT_DATA: u32 = 7;
    pub const NO_OP: u32 = 8;
    pub const ENABLE_SLOT: u32 = 9;
    pub const DISABLE_SLOT: u32 = 10;
    pub const ADDRESS_DEVICE: u32 = 11;
    pub const CONFIGURE_ENDPOINT: u32 = 12;
    pub const EVALUATE_CONTEXT: u32 = 13;
    pub const RESET_ENDPOINT: u32 = 14;
    pub const STOP_ENDPOINT: u32 = 15;
    pub const SET_DEQUEUE: u32 = 16;
    pub const RESET_DEVICE: u32 = 17;
    pub const GET_PORT_BANDWIDTH: u32 = 21;
    pub const NO_OP_COMMAND: u32 = 23;
    pub const TRANSFER_EVENT: u32 = 32;
    pub const COMMAND_EVENT: u32 = 33;
    pub const PORT_EVENT: u32 = 34;
    pub const CONTROLLER_EVENT: u32 = 37;
    pub const WRAP_EVENT: u32 = 39;
}

/// A completion code (6.4.5).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    Success = 1,
    Babble = 3,
    TransactionError = 4,
    TrbError = 5,
    Stall = 6,
    NoSlots = 9,
    SlotNotEnabled = 11,
    ShortPacket = 13,
    ParameterError = 17,
    ContextStateError = 19,
    EventRingFull = 21,
    CommandRingStopped = 24,
    Stopped = 26,
    StoppedLengthInvalid = 27,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trb {
    pub parameter: u64,
    pub status: u32,
    pub control: u32,
}

impl Trb {
    pub fn event(kind: u32, parameter: u64, code: Code) -> Self {
        Self { parameter, status: (code as u32) << 24, control: kind << 10 }
    }

    pub fn with_source(self, slot: u8, endpoint: u8) -> Self {
        Self { control: self.control | u32::from(slot) << 24 | u32::from(endpoint) << 16, ..self }
    }

    pub fn kind(self) -> u32 {
        self.control >> 10 & 0x3f
    }

    pub fn has(self, any_flag: u32) -> bool {
        self.control & any_flag != 0
    }

    pub fn slot(self) -> u8 {
        (self.control >> 24) as u8
    }

    pub fn endpoint(self) -> u8 {
        (self.control >> 16 & 0x1f) as u8
    }

    pub fn pointer(self) -> u64 {
        self.parameter & !(TRB_BYTES - 1)
    }

    /// The size of the data buffer.
    pub fn length(self) -> usize {
        let has_buffer = matches!(self.kind(), kind::NORMAL | kind::SETUP_STAGE | kind::DATA_STAGE);
        if has_buffer { self.status as usize & 0x1_ffff } else { 0 }
    }

    /// Writes the cycle bit last, because it hands the event and its data to the guest.
    pub fn publish(self, memory: &mut dyn Memory, address: u64, cycle: bool) -> Result<(), Fault> {
        let [low, high] = split(self.parameter);
        memory.write_words(address, 0, [low, high, self.status])?;
        fence(Ordering::Release);
        memory.write_words(address, CONTROL_OFFSET, [self.control | u32::from(cycle)])
    }
}

/// The controller's position in a ring of commands or transfers.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Ring {
    pub address: u64,
    cycle: bool,
    consecutive_links: u8,
}

impl Ring {
    /// The lowest bit of `dequeue` is the cycle state.
    pub fn new(dequeue: u64) -> Self {
        Self { address: dequeue & !(TRB_BYTES - 1), cycle: dequeue & 1 != 0, consecutive_links: 0 }
    }

    pub fn dequeue(self) -> u64 {
        self.address | u64::from(self.cycle)
    }

    /// Reads the cycle bit first, because another processor can still be writing the other fields.
    pub fn peek(self, memory: &mut dyn Memory) -> Result<Option<Trb>, Fault> {
        let [control] = memory.read_words(self.address, CONTROL_OFFSET)?;
        if (control & CYCLE != 0) != self.cycle {
            return Ok(None);
        }
        fence(Ordering::Acquire);
        let [low, high, status] = memory.read_words(self.address, 0)?;
        Ok(Some(Trb { parameter: join([low, high]), status, control }))
    }

    /// Returns the TRB after `current` that is not a link.
    pub fn peek_after(mut self, mut current: Trb, memory: &mut dyn Memory) -> Result<Option<Trb>, Fatal> {
        loop {
            self.advance(current)?;
            match self.peek(memory)? {
                Some(next) if next.kind() == kind::LINK => current = next,
                next => return Ok(next),
            }
        }
    }

    pub fn advance(&mut self, current: Trb) -> Result<(), Fatal> {
        if current.kind() != kind::LINK {
            self.address = self.address.wrapping_add(TRB_BYTES);
            self.consecutive_links = 0;
        } else if self.consecutive_links < MAX_CONSECUTIVE_LINKS {
            self.address = current.pointer();
            self.cycle ^= current.has(TOGGLE_CYCLE);
            self.consecutive_links += 1;
        } else {
            return Err(Fatal::Ring);
        }
        Ok(())
    }
}
