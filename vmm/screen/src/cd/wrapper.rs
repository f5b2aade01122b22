//! The command and status wrappers (CBW and CSW) of the bulk-only transport.

use serde::{Deserialize, Serialize};

use super::scsi::{Cdb, Sense};

const COMMAND_BYTES: usize = 31;
const DIRECTION_IN: u8 = 0x80;

pub struct Command {
    pub tag: [u8; 4],
    pub data_bytes: usize,
    pub is_in: bool,
    /// An error if the wrapper is valid but not meaningful. The command then fails without a stall.
    pub cdb: Result<Cdb, Sense>,
}

impl Command {
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        if bytes.len() != COMMAND_BYTES {
            return None;
        }
        let (&tag, rest) = bytes.strip_prefix(b"USBC")?.split_first_chunk()?;
        let (&data_bytes, rest) = rest.split_first_chunk()?;
        let (&[flags, lun, cdb_bytes], rest) = rest.split_first_chunk()?;
        let cdb = match rest.get(..usize::from(cdb_bytes)) {
            _ if lun != 0 => Err(Sense::NO_SUCH_UNIT),
            None | Some([]) => Err(Sense::INVALID_FIELD),
            Some(cdb) => Ok(Cdb::new(cdb)),
        };
        Some(Self {
            tag,
            data_bytes: u32::from_le_bytes(data_bytes) as usize,
            is_in: flags & DIRECTION_IN != 0,
            cdb,
        })
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    #[default]
    Passed = 0,
    Failed = 1,
    PhaseError = 2,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub tag: [u8; 4],
    pub residue_bytes: usize,
    pub outcome: Outcome,
}

impl Status {
    pub const BYTES: usize = 13;

    pub fn encode(&self) -> Vec<u8> {
        [b"USBS", &self.tag[..], &(self.residue_bytes as u32).to_le_bytes(), &[self.outcome as u8]].concat()
    }
}
