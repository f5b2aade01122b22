//! Splits MessagePack into tokens (<https://github.com/msgpack/msgpack/blob/master/spec.md>).

use std::fmt;

use rmp::Marker;

use super::Result;

/// Deepest nesting of arrays, maps and variants. It keeps damaged data from overflowing the stack.
const DEPTH_MAX: u32 = 128;

/// Bytes that are not a value of the expected type.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
#[allow(clippy::box_collection, reason = "a thin pointer keeps every result of a decoder small")]
pub struct Error(Box<String>);

impl Error {
    #[cold]
    pub(super) fn expected(what: &str) -> Self {
        Self(Box::new(format!("expected {what}")))
    }
}

impl serde::de::Error for Error {
    #[cold]
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self(Box::new(message.to_string()))
    }
}

/// A scalar, or the length of the array or map that follows.
pub(super) enum Token<'de> {
    Nil,
    Boolean(bool),
    Unsigned(u64),
    Signed(i64),
    Text(&'de [u8]),
    Binary(&'de [u8]),
    Array(u32),
    Map(u32),
    /// A float or an extension.
    Unsupported,
}

pub(super) struct Reader<'de> {
    rest: &'de [u8],
    depth: u32,
}

impl<'de> Reader<'de> {
    pub(super) fn new(bytes: &'de [u8]) -> Self {
        Self { rest: bytes, depth: 0 }
    }

    #[inline(never)]
    pub(super) fn token(&mut self) -> Result<Token<'de>> {
        let [marker] = self.array()?;
        Ok(match Marker::from_u8(marker) {
            Marker::Null => Token::Nil,
            Marker::False => Token::Boolean(false),
            Marker::True => Token::Boolean(true),
            Marker::FixPos(value) => Token::Unsigned(value.into()),
            Marker::U8 => Token::Unsigned(self.length(1)?.into()),
            Marker::U16 => Token::Unsigned(self.length(2)?.into()),
            Marker::U32 => Token::Unsigned(self.length(4)?.into()),
            Marker::U64 => Token::Unsigned(u64::from_be_bytes(self.array()?)),
            Marker::FixNeg(value) => Token::Signed(value.into()),
            Marker::I8 => Token::Signed(i8::from_be_bytes(self.array()?).into()),
            Marker::I16 => Token::Signed(i16::from_be_bytes(self.array()?).into()),
            Marker::I32 => Token::Signed(i32::from_be_bytes(self.array()?).into()),
            Marker::I64 => Token::Signed(i64::from_be_bytes(self.array()?)),
            Marker::FixStr(length) => Token::Text(self.take(length.into())?),
            Marker::Str8 => Token::Text(self.prefixed(1)?),
            Marker::Str16 => Token::Text(self.prefixed(2)?),
            Marker::Str32 => Token::Text(self.prefixed(4)?),
            Marker::Bin8 => Token::Binary(self.prefixed(1)?),
            Marker::Bin16 => Token::Binary(self.prefixed(2)?),
            Marker::Bin32 => Token::Binary(self.prefixed(4)?),
            Marker::FixArray(length) => Token::Array(length.into()),
            Marker::Array16 => Token::Array(self.length(2)?),
            Marker::Array32 => Token::Array(self.length(4)?),
            Marker::FixMap(length) => Token::Map(length.into()),
            Marker::Map16 => Token::Map(self.length(2)?),
            Marker::Map32 => Token::Map(self.length(4)?),
            marker => {
                self.skip_unsupported(marker)?;
                Token::Unsupported
            }
        })
    }

    #[cold]
    fn skip_unsupported(&mut self, marker: Marker) -> Result<()> {
        // An extension has one byte for its type before its data.
        let size = match marker {
            Marker::F32 => 4,
            Marker::F64 => 8,
            Marker::FixExt1 => 1 + 1,
            Marker::FixExt2 => 1 + 2,
            Marker::FixExt4 => 1 + 4,
            Marker::FixExt8 => 1 + 8,
            Marker::FixExt16 => 1 + 16,
            Marker::Ext8 => self.length(1)?.saturating_add(1),
            Marker::Ext16 => self.length(2)?.saturating_add(1),
            Marker::Ext32 => self.length(4)?.saturating_add(1),
            _ => return Err(Error::expected("a MessagePack value")),
        };
        self.take(size).map(drop)
    }

    #[inline(never)]
    pub(super) fn boolean(&mut self) -> Result<bool> {
        let Token::Boolean(value) = self.token()? else { return Err(Error::expected("a boolean")) };
        Ok(value)
    }

    #[inline(never)]
    pub(super) fn unsigned(&mut self) -> Result<u64> {
        match self.token()? {
            Token::Unsigned(value) => Ok(value),
            Token::Signed(value) if value >= 0 => Ok(value.cast_unsigned()),
            _ => Err(Error::expected("an unsigned integer")),
        }
    }

    #[inline(never)]
    pub(super) fn signed(&mut self) -> Result<i64> {
        match self.token()? {
            Token::Signed(value) => Ok(value),
            Token::Unsigned(value) if value.cast_signed() >= 0 => Ok(value.cast_signed()),
            _ => Err(Error::expected("a signed integer")),
        }
    }

    #[inline(never)]
    pub(super) fn text(&mut self) -> Result<&'de str> {
        let Token::Text(text) = self.token()? else { return Err(Error::expected("a string")) };
        utf8(text)
    }

    #[inline(never)]
    pub(super) fn binary(&mut self) -> Result<&'de [u8]> {
        let Token::Binary(bytes) = self.token()? else { return Err(Error::expected("bytes")) };
        Ok(bytes)
    }

    /// Skips one value with all that it contains.
    #[inline(never)]
    pub(super) fn skip(&mut self) -> Result<()> {
        let mut left = 1_u64;
        while left > 0 {
            let contained = match self.token()? {
                Token::Array(length) => u64::from(length),
                Token::Map(length) => 2 * u64::from(length),
                _ => 0,
            };
            left = (left - 1).saturating_add(contained);
        }
        Ok(())
    }

    /// Consumes the next value if it is nil.
    pub(super) fn take_nil(&mut self) -> bool {
        self.take_marker(Marker::Null)
    }

    /// Enters a variant, whose name is then the next value. Returns whether data follows the name.
    #[inline(never)]
    pub(super) fn enter_variant(&mut self) -> Result<bool> {
        self.enter()?;
        Ok(self.take_marker(Marker::FixMap(1)))
    }

    pub(super) fn enter(&mut self) -> Result<()> {
        self.depth += 1;
        if self.depth <= DEPTH_MAX { Ok(()) } else { Err(Error::expected("fewer levels of nesting")) }
    }

    pub(super) fn leave(&mut self) {
        self.depth -= 1;
    }

    fn take_marker(&mut self, marker: Marker) -> bool {
        self.rest.strip_prefix(&[marker.to_u8()]).map(|rest| self.rest = rest).is_some()
    }

    fn take(&mut self, size: u32) -> Result<&'de [u8]> {
        self.rest.split_off(..size as usize).ok_or_else(|| Error::expected("more data"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or_else(|| Error::expected("more data"))?;
        self.rest = rest;
        Ok(*bytes)
    }

    /// A big-endian number of at most four bytes.
    fn length(&mut self, size: u32) -> Result<u32> {
        Ok(self.take(size)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    /// The data that follows a length of `size` bytes.
    fn prefixed(&mut self, size: u32) -> Result<&'de [u8]> {
        let length = self.length(size)?;
        self.take(length)
    }
}

pub(super) fn utf8(bytes: &[u8]) -> Result<&str> {
    std::str::from_utf8(bytes).map_err(|_| Error::expected("UTF-8"))
}
