//! The descriptors by which a guest chooses its drivers (USB 2.0 section 9.6, HID 1.11 section 6.2).

use serde::{Deserialize, Serialize};

use super::{BULK_PACKET_BYTES, IN_ENDPOINT, OUT_ENDPOINT};

const DEVICE: u8 = 1;
const CONFIGURATION: u8 = 2;
const STRING: u8 = 3;
const INTERFACE: u8 = 4;
const ENDPOINT: u8 = 5;
const DEVICE_QUALIFIER: u8 = 6;
const OTHER_SPEED_CONFIGURATION: u8 = 7;
const HID: u8 = 0x21;
const REPORT: u8 = 0x22;

/// The vendor that open-source projects share.
const VENDOR: u16 = 0x1209;
const US_ENGLISH: u16 = 0x0409;
/// USB 2.0, the class is in the interface, and control packets have 64 bytes.
const DEVICE_BASICS: &[u8] = &[0x00, 0x02, 0, 0, 0, 64];
const SELF_POWERED: u8 = 0xc0;
const BULK: u8 = 2;
const INTERRUPT: u8 = 3;

// Class, subclass and protocol.
const BOOT_KEYBOARD: [u8; 3] = [3, 1, 1];
const OTHER_HID: [u8; 3] = [3, 0, 0];
const BULK_ONLY_SCSI: [u8; 3] = [8, 6, 0x50];

#[rustfmt::skip]
const KEYBOARD_REPORT: &[u8] = &[
    0x05, 1, 0x09, 6, 0xa1, 1,                                                    // A keyboard
    0x05, 7, 0x19, 0xe0, 0x29, 0xe7, 0x15, 0, 0x25, 1, 0x75, 1, 0x95, 8, 0x81, 2, // Eight modifiers
    0x81, 1,                                                                      // A reserved byte
    0x05, 8, 0x19, 1, 0x29, 5, 0x95, 5, 0x91, 2, 0x95, 3, 0x91, 1,                // Five lights, and padding
    0x05, 7, 0x19, 0, 0x29, 0xff, 0x26, 0xff, 0, 0x75, 8, 0x95, 6, 0x81, 0,       // Six keys
    0xc0,
];

#[rustfmt::skip]
const TABLET_REPORT: &[u8] = &[
    0x05, 1, 0x09, 2, 0xa1, 1, 0x09, 1, 0xa1, 0,                            // A mouse with a pointer
    0x05, 9, 0x19, 1, 0x29, 5, 0x15, 0, 0x25, 1, 0x75, 1, 0x95, 5, 0x81, 2, // Five buttons
    0x95, 3, 0x81, 1,                                                       // Padding
    0x05, 1, 0x09, 0x30, 0x09, 0x31, 0x26, 0xff, 0x7f,                      // X and Y up to 32767,
    0x35, 0, 0x46, 0xff, 0x7f, 0x75, 16, 0x95, 2, 0x81, 2,                  // both absolute
    0x09, 0x38, 0x15, 0x81, 0x25, 0x7f, 0x45, 0, 0x75, 8, 0x95, 1, 0x81, 6, // A relative wheel
    0xc0, 0xc0,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Model {
    Keyboard,
    Tablet,
    Drive(usize),
}

impl Model {
    pub fn descriptor(self, kind: u8, index: u8) -> Option<Vec<u8>> {
        let (product, name, unit) = match self {
            Self::Keyboard => (1, "Keyboard", 0),
            Self::Tablet => (2, "Tablet", 0),
            Self::Drive(unit) => (3, "CD drive", unit),
        };
        Some(match (kind, index) {
            // Release 1.0, three strings and one configuration.
            (DEVICE, _) => {
                framed(kind, &[DEVICE_BASICS, &VENDOR.to_le_bytes(), &[product, 0], &[0, 1, 1, 2, 3, 1]])
            }
            (DEVICE_QUALIFIER, _) => framed(kind, &[DEVICE_BASICS, &[1, 0]]),
            (CONFIGURATION | OTHER_SPEED_CONFIGURATION, 0) => self.configuration(kind),
            (STRING, 0) => framed(kind, &[&US_ENGLISH.to_le_bytes()]),
            (STRING, 1) => string("Holm"),
            (STRING, 2) => string(name),
            // The bulk-only transport requires twelve hexadecimal digits, and Windows requires that they differ.
            (STRING, 3) => string(&format!("{product:010X}{unit:02X}")),
            (HID, 0) => hid(self.report()?),
            (REPORT, 0) => self.report()?.to_vec(),
            _ => return None,
        })
    }

    fn report(self) -> Option<&'static [u8]> {
        match self {
            Self::Keyboard => Some(KEYBOARD_REPORT),
            Self::Tablet => Some(TABLET_REPORT),
            Self::Drive(_) => None,
        }
    }

    fn configuration(self, kind: u8) -> Vec<u8> {
        // Both intervals mean 8 ms. The one for high speed is an exponent.
        let (bulk_bytes, interval) = if kind == CONFIGURATION { (BULK_PACKET_BYTES, 7) } else { (64, 8) };
        let interface = |endpoints, class: [u8; 3]| framed(INTERFACE, &[&[0, 0, endpoints], &class, &[0]]);
        let bulk = |address| framed(ENDPOINT, &[&[address, BULK], &word(bulk_bytes), &[0]]);
        let interrupt = framed(ENDPOINT, &[&[IN_ENDPOINT, INTERRUPT], &word(8), &[interval]]);
        let body = match self {
            Self::Keyboard => [interface(1, BOOT_KEYBOARD), hid(KEYBOARD_REPORT), interrupt],
            Self::Tablet => [interface(1, OTHER_HID), hid(TABLET_REPORT), interrupt],
            Self::Drive(_) => [interface(2, BULK_ONLY_SCSI), bulk(IN_ENDPOINT), bulk(OUT_ENDPOINT)],
        }
        .concat();
        [framed(kind, &[&word(9 + body.len()), &[1, 1, 0, SELF_POWERED, 1]]), body].concat()
    }
}

/// HID 1.11 without a country, and with one report descriptor.
fn hid(report: &[u8]) -> Vec<u8> {
    framed(HID, &[&[0x11, 0x01, 0, 1, REPORT], &word(report.len())])
}

fn string(text: &str) -> Vec<u8> {
    framed(STRING, &[&text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()])
}

fn word(value: usize) -> [u8; 2] {
    (value as u16).to_le_bytes()
}

fn framed(kind: u8, fields: &[&[u8]]) -> Vec<u8> {
    let body = fields.concat();
    [vec![2 + body.len() as u8, kind], body].concat()
}
