//! GET CONFIGURATION: the profiles and features, from which guests learn the kind of drive and disc.

use super::disc::{BLOCK_BYTES, Disc};
use super::mode::LOCKABLE_TRAY;
use super::scsi::{Cdb, Sense};

const CD_ROM: u8 = 0x08;
const DVD_ROM: u8 = 0x10;

const PROFILE_LIST: u16 = 0x0000;
const CORE: u16 = 0x0001;
const MORPHING: u16 = 0x0002;
const REMOVABLE_MEDIUM: u16 = 0x0003;
const RANDOM_READABLE: u16 = 0x0010;
const CD_READ: u16 = 0x001e;
const DVD_READ: u16 = 0x001f;
const POWER_MANAGEMENT: u16 = 0x0100;
const TIMEOUT: u16 = 0x0105;

const CURRENT: u8 = 1;
const PERSISTENT: u8 = 2 | CURRENT;
const USB_INTERFACE: u8 = 8;
const HAS_ERROR_RECOVERY_PAGE: u8 = 1;

const REQUEST_ALL: u8 = 0;
const REQUEST_CURRENT: u8 = 1;
const REQUEST_ONE: u8 = 2;

pub fn respond(cdb: Cdb, disc: Option<Disc>) -> Result<Vec<u8>, Sense> {
    let profile = disc.map_or(0, |disc| if disc.is_dvd() { DVD_ROM } else { CD_ROM });
    let (cd, dvd) = (u8::from(profile == CD_ROM), u8::from(profile == DVD_ROM));
    let blocks_per_unit = if profile == DVD_ROM { 16 } else { 1 };
    let readable = [BLOCK_BYTES.to_be_bytes(), [0, blocks_per_unit, HAS_ERROR_RECOVERY_PAGE, 0]].concat();
    let features: [(u16, u8, &[u8]); 9] = [
        (PROFILE_LIST, PERSISTENT, &[0, DVD_ROM, dvd, 0, 0, CD_ROM, cd, 0]),
        (CORE, PERSISTENT, &[0, 0, 0, USB_INTERFACE]),
        (MORPHING, PERSISTENT, &[0; 4]),
        (REMOVABLE_MEDIUM, PERSISTENT, &[LOCKABLE_TRAY, 0, 0, 0]),
        (RANDOM_READABLE, cd | dvd, &readable),
        (CD_READ, cd, &[0; 4]),
        (DVD_READ, dvd, &[]),
        (POWER_MANAGEMENT, PERSISTENT, &[]),
        (TIMEOUT, PERSISTENT, &[]),
    ];
    let first = cdb.number(2..4) as u16;
    let mut body = vec![0, 0, 0, profile];
    for (code, flags, data) in features {
        let is_wanted = match cdb.byte(1) & 3 {
            REQUEST_ALL => code >= first,
            REQUEST_CURRENT => code >= first && flags & CURRENT != 0,
            REQUEST_ONE => code == first,
            _ => return Err(Sense::INVALID_FIELD),
        };
        if is_wanted {
            body.extend([&code.to_be_bytes(), &[flags, data.len() as u8], data].concat());
        }
    }
    Ok([&(body.len() as u32).to_be_bytes()[..], &body].concat())
}
