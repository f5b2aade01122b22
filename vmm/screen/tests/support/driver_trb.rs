//! TRBs as a guest writes and reads them. The numbers come from the specification, not from the controller's code.

pub const NORMAL: u32 = 1;
pub const SETUP: u32 = 2;
pub const DATA: u32 = 3;
pub const STATUS: u32 = 4;
pub const LINK: u32 = 6;
pub const EVENT_DATA: u32 = 7;
pub const NO_OP: u32 = 8;
pub const ENABLE_SLOT: u32 = 9;
pub const DISABLE_SLOT: u32 = 10;
pub const ADDRESS_DEVICE: u32 = 11;
pub const CONFIGURE: u32 = 12;
pub const EVALUATE: u32 = 13;
pub const RESET_ENDPOINT: u32 = 14;
pub const STOP_ENDPOINT: u32 = 15;
pub const SET_DEQUEUE: u32 = 16;
pub const RESET_DEVICE: u32 = 17;
pub const NO_OP_COMMAND: u32 = 23;
pub const TRANSFER_EVENT: u32 = 32;
pub const COMMAND_EVENT: u32 = 33;
pub const PORT_EVENT: u32 = 34;

pub const TOGGLE: u32 = 1 << 1;
pub const ISP: u32 = 1 << 2;
pub const CHAIN: u32 = 1 << 4;
pub const IOC: u32 = 1 << 5;
pub const IDT: u32 = 1 << 6;
pub const BEI: u32 = 1 << 9;
pub const BSR: u32 = 1 << 9;
pub const DECONFIGURE: u32 = 1 << 9;
pub const DIR_IN: u32 = 1 << 16;

pub const SUCCESS: u32 = 1;
pub const BABBLE: u32 = 3;
pub const TRANSACTION_ERROR: u32 = 4;
pub const TRB_ERROR: u32 = 5;
pub const STALL: u32 = 6;
pub const SHORT: u32 = 13;
pub const WRONG_STATE: u32 = 19;
pub const RING_FULL: u32 = 21;
pub const RING_STOPPED: u32 = 24;
pub const STOPPED: u32 = 26;
pub const STOPPED_IDLE: u32 = 27;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trb {
    pub parameter: u64,
    pub status: u32,
    pub control: u32,
}

pub fn trb(kind: u32, parameter: u64, length: u32, flags: u32) -> Trb {
    Trb { parameter, status: length, control: kind << 10 | flags }
}

/// `request` is `bmRequestType` followed by `bRequest`, for example 0x8006.
pub fn setup(request: u16, value: u16, index: u16, length: u16) -> Trb {
    let packet =
        [length, index, value, request.swap_bytes()].iter().fold(0, |all, each| all << 16 | u64::from(*each));
    trb(SETUP, packet, 8, IDT | if length == 0 { 0 } else { u32::from(2 + (request >> 15)) << 16 })
}

/// The wrapper of a SCSI command that reads `length` bytes.
pub fn command_wrapper(cdb: &[u8], length: u32) -> Vec<u8> {
    let mut wrapper = [b"USBCtag!", &length.to_le_bytes()[..], &[0x80, 0, cdb.len() as u8], cdb].concat();
    wrapper.resize(31, 0);
    wrapper
}

pub fn read_10(block: u32, count: u16) -> Vec<u8> {
    [&[0x28, 0], &block.to_be_bytes()[..], &[0], &count.to_be_bytes(), &[0]].concat()
}

impl Trb {
    pub fn with(self, flags: u32) -> Self {
        Self { control: self.control | flags, ..self }
    }

    pub fn to(self, slot: u8, endpoint: u8) -> Self {
        self.with(u32::from(slot) << 24 | u32::from(endpoint) << 16)
    }

    pub fn kind(self) -> u32 {
        self.control >> 10 & 63
    }

    pub fn code(self) -> u32 {
        self.status >> 24
    }

    pub fn length(self) -> u32 {
        self.status & 0xff_ffff
    }

    pub fn slot(self) -> u8 {
        (self.control >> 24) as u8
    }

    pub fn endpoint(self) -> u8 {
        (self.control >> 16 & 31) as u8
    }
}
