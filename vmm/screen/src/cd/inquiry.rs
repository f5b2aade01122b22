//! The drive's identity: INQUIRY and its pages of vital product data.

use super::scsi::{Cdb, Sense, with_length};

const CD_DEVICE: u8 = 5;
const REMOVABLE: u8 = 0x80;
const SPC_3: u8 = 5;
const RESPONSE_FORMAT: u8 = 2;
const VENDOR: &[u8; 8] = b"Holm    ";
const PRODUCT: &[u8; 16] = b"Virtual DVD-ROM ";
const REVISION: &[u8; 4] = b"1.0 ";

const SUPPORTED_PAGES: u8 = 0x00;
const SERIAL_NUMBER: u8 = 0x80;
const IDENTIFICATION: u8 = 0x83;
const ASCII: u8 = 2;
const VENDOR_DESIGNATOR: u8 = 1;

pub fn respond(cdb: Cdb, index: usize, is_fixed: bool) -> Result<Vec<u8>, Sense> {
    let serial = format!("HOLM-CD{}", index + 1).into_bytes();
    let (is_vital, page) = (cdb.byte(1) & 1 != 0, cdb.byte(2));
    let body = match (is_vital, page) {
        (false, 0) => {
            let header =
                [CD_DEVICE, if is_fixed { 0 } else { REMOVABLE }, SPC_3, RESPONSE_FORMAT, 31, 0, 0, 0];
            return Ok([&header[..], VENDOR, PRODUCT, REVISION].concat());
        }
        (true, SUPPORTED_PAGES) => with_length(&[&[SUPPORTED_PAGES, SERIAL_NUMBER, IDENTIFICATION]]),
        (true, SERIAL_NUMBER) => with_length(&[&serial]),
        (true, IDENTIFICATION) => {
            with_length(&[&[ASCII, VENDOR_DESIGNATOR], &with_length(&[VENDOR, &serial])])
        }
        _ => return Err(Sense::INVALID_FIELD),
    };
    Ok([vec![CD_DEVICE, page], body].concat())
}
