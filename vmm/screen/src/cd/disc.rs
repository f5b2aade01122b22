//! An image as a pressed disc with one session and one data track, and the commands that describe it.

use serde::{Deserialize, Serialize};

use super::scsi::{Cdb, Reply, Sense, op, with_length};

pub const BLOCK_BYTES: u32 = 2048;
const FRAMES_PER_SECOND: u32 = 75;
const FRAMES_PER_MINUTE: u32 = 60 * FRAMES_PER_SECOND;
/// Block 0 has the time 00:02:00.
const PREGAP_FRAMES: u32 = 2 * FRAMES_PER_SECOND;
const MAX_CD_BLOCKS: u32 = 80 * FRAMES_PER_MINUTE;
/// The ADR and CONTROL fields of a data track.
const DATA_TRACK: u8 = 0x14;
const LEAD_OUT: u8 = 0xaa;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disc {
    pub size_bytes: u64,
}

impl Disc {
    /// Counts an incomplete last block too. READ CAPACITY cannot describe a disc without blocks.
    fn blocks(self) -> u32 {
        self.size_bytes.div_ceil(BLOCK_BYTES.into()).clamp(1, u32::MAX.into()) as u32
    }

    pub fn is_dvd(self) -> bool {
        self.blocks() > MAX_CD_BLOCKS
    }

    pub fn capacity(self) -> Vec<u8> {
        [self.blocks() - 1, BLOCK_BYTES].map(u32::to_be_bytes).concat()
    }

    pub fn read(self, first: u32, count: u32) -> Result<Reply, Sense> {
        if first >= self.blocks() || count > self.blocks() - first {
            return Err(Sense::OUT_OF_RANGE);
        }
        let offset = |block| u64::from(block) * u64::from(BLOCK_BYTES);
        Ok(Reply::Image(offset(first)..offset(first + count)))
    }

    /// Serves only user data, because an image has no sector headers, error correction or subchannels.
    pub fn read_cd(self, cdb: Cdb) -> Result<Reply, Sense> {
        const ANY_SECTOR: u8 = 0;
        const MODE_1_SECTOR: u8 = 2;
        const USER_DATA: u8 = 0x10;
        if !matches!((cdb.byte(1) >> 2) & 7, ANY_SECTOR | MODE_1_SECTOR) {
            return Err(Sense::ILLEGAL_TRACK_MODE);
        }
        let reply = if cdb.byte(0) == op::READ_CD_MSF {
            let (first, end) = (block_at_time(cdb, 3)?, block_at_time(cdb, 6)?);
            self.read(first, end.checked_sub(first).ok_or(Sense::INVALID_FIELD)?)?
        } else {
            self.read(cdb.number(2..6), cdb.number(6..9))?
        };
        match (cdb.byte(9), cdb.byte(10)) {
            (0, 0) => Ok(Reply::Done),
            (USER_DATA, 0) => Ok(reply),
            _ => Err(Sense::INVALID_FIELD),
        }
    }

    pub fn table_of_contents(self, cdb: Cdb) -> Result<Vec<u8>, Sense> {
        const TRACKS: u8 = 0;
        const SESSIONS: u8 = 1;
        const RAW: u8 = 2;
        const FIRST_TRACK_POINT: u8 = 0xa0;
        const LAST_TRACK_POINT: u8 = 0xa1;
        const LEAD_OUT_POINT: u8 = 0xa2;
        // Linux and Windows still put the format into the control byte, as early ATAPI drives required.
        let format = match cdb.byte(2) & 0x0f {
            0 => cdb.byte(9) >> 6,
            format => format,
        };
        let track = |number, block| [[0, DATA_TRACK, number, 0], address(cdb, block)].concat();
        let point = |number, value: [u8; 4]| [&[1, DATA_TRACK, 0, number, 0, 0, 0][..], &value].concat();
        let entries = match (format, cdb.byte(6)) {
            (TRACKS, 0 | 1) => vec![track(1, 0), track(LEAD_OUT, self.blocks())],
            (TRACKS, LEAD_OUT) => vec![track(LEAD_OUT, self.blocks())],
            (SESSIONS, _) => vec![track(1, 0)],
            (RAW, 0 | 1) if !self.is_dvd() => vec![
                point(FIRST_TRACK_POINT, [0, 1, 0, 0]),
                point(LAST_TRACK_POINT, [0, 1, 0, 0]),
                point(LEAD_OUT_POINT, time(self.blocks())),
                point(1, time(0)),
            ],
            _ => return Err(Sense::INVALID_FIELD),
        };
        Ok(with_length(&[&[1, 1], &entries.concat()]))
    }

    pub fn information(self, cdb: Cdb) -> Result<Vec<u8>, Sense> {
        const COMPLETE: u8 = 0x0e;
        const UNRESTRICTED_USE: u8 = 0x20;
        if cdb.byte(1) & 7 != 0 {
            return Err(Sense::INVALID_FIELD);
        }
        let no_next_session = [if self.is_dvd() { 0 } else { 0xff }; 8];
        Ok(with_length(&[&[COMPLETE, 1, 1, 1, 1, UNRESTRICTED_USE], &[0; 8], &no_next_session, &[0; 10]]))
    }

    pub fn track_information(self, cdb: Cdb) -> Result<Vec<u8>, Sense> {
        const BY_BLOCK: u8 = 0;
        const BY_TRACK: u8 = 1;
        const BY_SESSION: u8 = 2;
        const DATA_MODE_1: u8 = 1;
        match (cdb.byte(1) & 3, cdb.number(2..6)) {
            (BY_BLOCK, block) if block >= self.blocks() => Err(Sense::OUT_OF_RANGE),
            (BY_BLOCK, _) | (BY_TRACK | BY_SESSION, 1) => {
                let header = [1, 1, 0, DATA_TRACK & 0x0f, DATA_MODE_1, 0];
                let blocking_factor = [0, 0, 0, if self.is_dvd() { 16 } else { 0 }];
                Ok(with_length(&[&header, &[0; 12], &blocking_factor, &self.blocks().to_be_bytes(), &[0; 8]]))
            }
            _ => Err(Sense::INVALID_FIELD),
        }
    }

    /// Describes a DVD of any size as one layer without copy protection.
    pub fn structure(self, cdb: Cdb) -> Result<Vec<u8>, Sense> {
        const PHYSICAL: u8 = 0x00;
        const COPYRIGHT: u8 = 0x01;
        const MANUFACTURING: u8 = 0x04;
        const LIST: u8 = 0xff;
        const READABLE: u8 = 0x40;
        const EMBOSSED_DVD_ROM: [u8; 4] = [0x01, 0x0f, 0x01, 0];
        const FIRST_SECTOR: u32 = 0x03_0000;
        const MAX_SECTOR: u32 = 0xff_ffff;
        let entry = |format, len: u16| [[format, READABLE], len.to_be_bytes()].concat();
        let (media_type, layer) = (cdb.byte(1) & 0x0f, cdb.byte(6));
        let body = match (media_type, layer, cdb.byte(7)) {
            (0, _, LIST) => [entry(PHYSICAL, 2052), entry(COPYRIGHT, 8), entry(MANUFACTURING, 2052)].concat(),
            _ if !self.is_dvd() => return Err(Sense::INCOMPATIBLE_FORMAT),
            (0, 0, PHYSICAL) => {
                let last = FIRST_SECTOR.saturating_add(self.blocks() - 1).min(MAX_SECTOR);
                [&EMBOSSED_DVD_ROM[..], &FIRST_SECTOR.to_be_bytes(), &last.to_be_bytes(), &[0; 2036]].concat()
            }
            (0, 0, COPYRIGHT) => vec![0; 4],
            (0, 0, MANUFACTURING) => vec![0; 2048],
            _ => return Err(Sense::INVALID_FIELD),
        };
        Ok(with_length(&[&[0, 0], &body]))
    }
}

pub fn format_capacities(disc: Option<Disc>) -> Vec<u8> {
    const FORMATTED: u32 = 2 << 24;
    const NO_MEDIUM: u32 = 3 << 24;
    let (blocks, kind) = disc.map_or((MAX_CD_BLOCKS, NO_MEDIUM), |disc| (disc.blocks(), FORMATTED));
    [8, blocks, kind | BLOCK_BYTES].map(u32::to_be_bytes).concat()
}

/// Reports that no audio is playing, and that the disc has no catalogue number or recording code.
pub fn sub_channel(cdb: Cdb) -> Result<Vec<u8>, Sense> {
    const WANTS_DATA: u8 = 0x40;
    const NO_AUDIO_STATUS: u8 = 0x15;
    const POSITION: u8 = 1;
    const CATALOGUE_NUMBER: u8 = 2;
    const RECORDING_CODE: u8 = 3;
    let body = match cdb.byte(3) {
        _ if cdb.byte(2) & WANTS_DATA == 0 => with_length(&[]),
        POSITION => with_length(&[&[POSITION, DATA_TRACK, 1, 1], &address(cdb, 0), &[0; 4]]),
        format @ (CATALOGUE_NUMBER | RECORDING_CODE) => with_length(&[&[format], &[0; 19]]),
        _ => return Err(Sense::INVALID_FIELD),
    };
    Ok([vec![0, NO_AUDIO_STATUS], body].concat())
}

fn address(cdb: Cdb, block: u32) -> [u8; 4] {
    const AS_TIME: u8 = 2;
    if cdb.byte(1) & AS_TIME == 0 { block.to_be_bytes() } else { time(block) }
}

/// Minutes, seconds and frames. The end of a large DVD gets the latest time that fits.
fn time(block: u32) -> [u8; 4] {
    let frames = block.saturating_add(PREGAP_FRAMES).min(256 * FRAMES_PER_MINUTE - 1);
    [0, frames / FRAMES_PER_MINUTE, frames / FRAMES_PER_SECOND % 60, frames % FRAMES_PER_SECOND]
        .map(|part| part as u8)
}

fn block_at_time(cdb: Cdb, at: usize) -> Result<u32, Sense> {
    let [minutes, seconds, frames] = [at, at + 1, at + 2].map(|at| u32::from(cdb.byte(at)));
    let frames = minutes * FRAMES_PER_MINUTE + seconds * FRAMES_PER_SECOND + frames;
    frames.checked_sub(PREGAP_FRAMES).ok_or(Sense::OUT_OF_RANGE)
}
