//! The bytes of entries and proposals. These functions are not generic, so the code for all commands is compiled only
//! here, and not in each crate that stores or sends one.

use super::{Entry, Proposal};
use crate::values::message_pack::{self, Error};

impl Entry {
    /// The entry as MessagePack with named fields.
    pub fn encode(&self) -> Vec<u8> {
        message_pack::encode(self)
    }

    /// # Errors
    /// When the bytes are damaged, or name a command or variant of a later release.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        message_pack::decode(bytes)
    }
}

impl Proposal {
    /// The proposal as MessagePack with named fields.
    pub fn encode(&self) -> Vec<u8> {
        message_pack::encode(self)
    }

    /// # Errors
    /// As [`Entry::decode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        message_pack::decode(bytes)
    }
}
