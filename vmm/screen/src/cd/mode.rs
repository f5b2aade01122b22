//! The mode pages. None has a changeable value, and MMC drives have no block descriptors.

use super::scsi::{Cdb, Sense, with_length};

/// The loading mechanism is a tray, which the guest can eject and lock.
pub const LOCKABLE_TRAY: u8 = 0x29;
const LOCKED: u8 = 0x02;
const READS_DVD_ROM: u8 = 0x08;
const SPEED_KB_PER_S: u16 = 52 * 176;

const ERROR_RECOVERY: u8 = 0x01;
const POWER_CONDITION: u8 = 0x1a;
const TIMEOUT_AND_PROTECT: u8 = 0x1d;
const CAPABILITIES: u8 = 0x2a;
const ALL_PAGES: u8 = 0x3f;
const ALL_SUBPAGES: u8 = 0xff;

const CURRENT_VALUES: u8 = 0;
const CHANGEABLE_VALUES: u8 = 1;
const SAVED_VALUES: u8 = 3;

fn pages(is_locked: bool) -> [Vec<u8>; 4] {
    let page = |code, len| [vec![code, len], vec![0; usize::from(len)]].concat();
    let mut capabilities = page(CAPABILITIES, 30);
    capabilities[2] = READS_DVD_ROM;
    capabilities[6] = LOCKABLE_TRAY | if is_locked { LOCKED } else { 0 };
    // The maximum and the current speed are obsolete, but Linux prints them.
    capabilities[8..10].copy_from_slice(&SPEED_KB_PER_S.to_be_bytes());
    capabilities[14..16].copy_from_slice(&SPEED_KB_PER_S.to_be_bytes());
    [page(ERROR_RECOVERY, 10), page(POWER_CONDITION, 10), page(TIMEOUT_AND_PROTECT, 8), capabilities]
}

fn requested_pages(cdb: Cdb, is_locked: bool) -> Result<Vec<u8>, Sense> {
    let (values, code) = (cdb.byte(2) >> 6, cdb.byte(2) & ALL_PAGES);
    if values == SAVED_VALUES {
        return Err(Sense::SAVING_UNSUPPORTED);
    }
    let mut data = Vec::new();
    for mut page in pages(is_locked && values == CURRENT_VALUES) {
        if values == CHANGEABLE_VALUES {
            page[2..].fill(0);
        }
        if code == page[0] || code == ALL_PAGES {
            data.extend(page);
        }
    }
    if data.is_empty() || !matches!(cdb.byte(3), 0 | ALL_SUBPAGES) {
        Err(Sense::INVALID_FIELD)
    } else {
        Ok(data)
    }
}

pub fn sense_6(cdb: Cdb, is_locked: bool) -> Result<Vec<u8>, Sense> {
    let pages = requested_pages(cdb, is_locked)?;
    Ok([vec![pages.len() as u8 + 3, 0, 0, 0], pages].concat())
}

pub fn sense_10(cdb: Cdb, is_locked: bool) -> Result<Vec<u8>, Sense> {
    Ok(with_length(&[&[0; 6], &requested_pages(cdb, is_locked)?]))
}

/// Accepts the parameters of MODE SELECT (10) if they repeat the current values.
pub fn select(parameters: &[u8], is_locked: bool) -> Result<(), Sense> {
    let mut rest = match parameters.split_first_chunk::<8>() {
        Some(([.., 0, 0], rest)) => rest,
        Some(_) => return Err(Sense::INVALID_PARAMETER),
        None if parameters.is_empty() => return Ok(()),
        None => return Err(Sense::INVALID_PARAMETER_LENGTH),
    };
    let pages = pages(is_locked);
    while !rest.is_empty() {
        rest = pages.iter().find_map(|page| rest.strip_prefix(&page[..])).ok_or(Sense::INVALID_PARAMETER)?;
    }
    Ok(())
}
