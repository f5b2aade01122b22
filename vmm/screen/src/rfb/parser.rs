//! Splits a viewer's bytes into messages. Lists and texts are consumed as they arrive, and are never stored.

use super::Error;
use super::format::Format;
use super::tiles::Rectangle;

pub const SECURITY_NONE: u8 = 1;

pub const RAW: i32 = 0;
pub const ZRLE: i32 = 16;
pub const DESKTOP_SIZE: i32 = -223;
pub const EXTENDED_KEYS: i32 = -258;
pub const EXTENDED_DESKTOP_SIZE: i32 = -308;

const SET_PIXEL_FORMAT: u8 = 0;
const SET_ENCODINGS: u8 = 2;
const UPDATE_REQUEST: u8 = 3;
const KEY: u8 = 4;
const POINTER: u8 = 5;
const CLIPBOARD: u8 = 6;
const SET_DESKTOP_SIZE: u8 = 251;
const QEMU: u8 = 255;
const QEMU_KEY: u8 = 0;

const LONGEST_BYTES: usize = 20;
const MONITOR_BYTES: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Version {
    V3_3,
    V3_7,
    V3_8,
}

/// The encodings that both sides support.
#[derive(Clone, Copy, Default)]
pub struct Encodings {
    /// The encoding of pixels that the viewer listed first.
    pub preferred: Option<i32>,
    pub has_desktop_size: bool,
    pub has_extended_desktop_size: bool,
    pub has_extended_keys: bool,
}

impl Encodings {
    fn with(self, encoding: i32) -> Self {
        match encoding {
            RAW | ZRLE => Self { preferred: self.preferred.or(Some(encoding)), ..self },
            DESKTOP_SIZE => Self { has_desktop_size: true, ..self },
            EXTENDED_DESKTOP_SIZE => Self { has_extended_desktop_size: true, ..self },
            EXTENDED_KEYS => Self { has_extended_keys: true, ..self },
            _ => self,
        }
    }
}

pub enum Message {
    Version(Version),
    NeedsSecurityResult,
    ClientInit,
    Format(Format),
    Encodings(Encodings),
    Request { lost: Option<Rectangle> },
    Resize,
    Key { keysym: u32, scancode: Option<u32>, is_down: bool },
    Pointer { x: u16, y: u16, mask: u8 },
}

#[derive(Clone, Copy, Default)]
enum Expected {
    #[default]
    Version,
    Security(Version),
    ClientInit,
    Message,
    Encoding {
        remaining: u16,
        found: Encodings,
    },
}

#[derive(Default)]
pub struct Parser {
    expected: Expected,
    buffer: [u8; LONGEST_BYTES],
    filled: usize,
    bytes_to_skip: usize,
}

impl Parser {
    /// Consumes at least one of the `bytes`, and returns the message that this completes.
    pub fn consume(&mut self, bytes: &mut &[u8]) -> Result<Option<Message>, Error> {
        let skipped = self.bytes_to_skip.min(bytes.len());
        self.bytes_to_skip -= skipped;
        *bytes = &bytes[skipped..];
        let Some(&byte) = bytes.split_off_first() else { return Ok(None) };
        self.buffer[self.filled] = byte;
        if self.filled + 1 < self.expected_bytes()? {
            self.filled += 1;
            return Ok(None);
        }
        self.filled = 0;
        match std::mem::replace(&mut self.expected, Expected::Message) {
            Expected::Version => self.version().map(Some),
            Expected::Security(version) if byte == SECURITY_NONE => {
                self.expected = Expected::ClientInit;
                Ok((version == Version::V3_8).then_some(Message::NeedsSecurityResult))
            }
            Expected::Security(_) => Err(Error::Security(byte)),
            Expected::ClientInit => Ok(Some(Message::ClientInit)),
            Expected::Message => self.message(),
            Expected::Encoding { remaining, found } => {
                Ok(self.encodings(remaining - 1, found.with(i32::from_be_bytes(self.field(0)))))
            }
        }
    }

    fn expected_bytes(&self) -> Result<usize, Error> {
        Ok(match self.expected {
            Expected::Version => 12,
            Expected::Security(_) | Expected::ClientInit => 1,
            Expected::Encoding { .. } => 4,
            Expected::Message => match self.buffer[0] {
                SET_PIXEL_FORMAT => LONGEST_BYTES,
                SET_ENCODINGS => 4,
                UPDATE_REQUEST => 10,
                KEY | CLIPBOARD | SET_DESKTOP_SIZE => 8,
                POINTER => 6,
                QEMU => 12,
                unknown => return Err(Error::Message(unknown)),
            },
        })
    }

    fn field<const N: usize>(&self, offset: usize) -> [u8; N] {
        std::array::from_fn(|index| self.buffer[offset + index])
    }

    fn version(&mut self) -> Result<Message, Error> {
        let version = match &self.field(0) {
            b"RFB 003.008\n" => Version::V3_8,
            b"RFB 003.007\n" => Version::V3_7,
            // Viewers that report other numbers use the oldest handshake.
            other if other.starts_with(b"RFB 003.") => Version::V3_3,
            _ => return Err(Error::Version),
        };
        self.expected =
            if version == Version::V3_3 { Expected::ClientInit } else { Expected::Security(version) };
        Ok(Message::Version(version))
    }

    fn message(&mut self) -> Result<Option<Message>, Error> {
        let short = |offset| u16::from_be_bytes(self.field(offset));
        let long = |offset| u32::from_be_bytes(self.field(offset));
        Ok(match self.field(0) {
            [SET_PIXEL_FORMAT, _] => Some(Message::Format(Format::parse(self.field(4))?)),
            [SET_ENCODINGS, _] => self.encodings(short(2), Encodings::default()),
            [UPDATE_REQUEST, incremental] => {
                let area = Rectangle { x: short(2), y: short(4), width: short(6), height: short(8) };
                Some(Message::Request { lost: (incremental == 0).then_some(area) })
            }
            [KEY, down] => Some(Message::Key { keysym: long(4), scancode: None, is_down: down != 0 }),
            [QEMU, QEMU_KEY] => {
                Some(Message::Key { keysym: long(4), scancode: Some(long(8)), is_down: short(2) != 0 })
            }
            [POINTER, mask] => Some(Message::Pointer { x: short(2), y: short(4), mask }),
            [CLIPBOARD, _] => {
                // The extended clipboard negates its length.
                self.bytes_to_skip = long(4).cast_signed().unsigned_abs() as usize;
                None
            }
            [SET_DESKTOP_SIZE, _] => {
                self.bytes_to_skip = usize::from(self.buffer[6]) * MONITOR_BYTES;
                Some(Message::Resize)
            }
            [unknown, _] => return Err(Error::Message(unknown)),
        })
    }

    fn encodings(&mut self, remaining: u16, found: Encodings) -> Option<Message> {
        if remaining == 0 {
            return Some(Message::Encodings(found));
        }
        self.expected = Expected::Encoding { remaining, found };
        None
    }
}
