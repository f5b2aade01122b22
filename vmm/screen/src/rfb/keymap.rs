//! Translates a viewer's keys into usages of the HID keyboard page.
//!
//! A scancode names a position, so the guest's layout applies. A keysym names a character, and is typed as on a US
//! keyboard. The keysym `ISO_Level3_Shift` is ignored: the viewer has applied it, and a US layout would take it for Alt.

pub const CAPS_LOCK: u8 = 0x39;
pub const LEFT_SHIFT: u8 = 0xe1;
pub const RIGHT_SHIFT: u8 = 0xe5;
const TAB: u8 = 0x2b;
const KEYSYM_LEFT_TAB: u32 = 0xfe20;

/// Each entry has a first usage, and the codes of the keys with consecutive usages from there.
type Runs<T> = &'static [(u8, &'static [T])];

/// Scancodes of set 1. The high bit replaces the prefix 0xe0.
const SCANCODES: Runs<u32> = &[
    // A to M, N to Z, and 1 to 0
    (0x04, &[0x1e, 0x30, 0x2e, 0x20, 0x12, 0x21, 0x22, 0x23, 0x17, 0x24, 0x25, 0x26, 0x32]),
    (0x11, &[0x31, 0x18, 0x19, 0x10, 0x13, 0x1f, 0x14, 0x16, 0x2f, 0x11, 0x2d, 0x15, 0x2c]),
    (0x1e, &[0x02, 0x03, 0x04, 0x05, 0x06, 0x07, 0x08, 0x09, 0x0a, 0x0b]),
    // Enter, Escape, Backspace, Tab, Space, punctuation and Caps Lock
    (0x28, &[0x1c, 0x01, 0x0e, 0x0f, 0x39, 0x0c, 0x0d, 0x1a, 0x1b, 0x2b]),
    (0x33, &[0x27, 0x28, 0x29, 0x33, 0x34, 0x35, 0x3a]),
    // F1 to F12
    (0x3a, &[0x3b, 0x3c, 0x3d, 0x3e, 0x3f, 0x40, 0x41, 0x42, 0x43, 0x44, 0x57, 0x58]),
    // Print (with two codes), Scroll Lock, Pause, Insert, Home, Page Up, Delete, End, Page Down and the arrows
    (0x46, &[0xb7]),
    (0x46, &[0x54, 0x46, 0xc6, 0xd2, 0xc7, 0xc9, 0xd3, 0xcf, 0xd1, 0xcd, 0xcb, 0xd0, 0xc8]),
    // The keypad: Num Lock, / * - +, Enter, 1 to 0 and the point
    (0x53, &[0x45, 0xb5, 0x37, 0x4a, 0x4e, 0x9c]),
    (0x59, &[0x4f, 0x50, 0x51, 0x4b, 0x4c, 0x4d, 0x47, 0x48, 0x49, 0x52, 0x53]),
    // <>, Menu, Power, the keypad's =, and F13 to F24
    (0x64, &[0x56, 0xdd, 0xde, 0x59]),
    (0x68, &[0x5d, 0x5e, 0x5f, 0x55, 0x83, 0xf7, 0x84, 0x5a, 0x74, 0xf9, 0x6d, 0x6f]),
    // The comma of Brazilian keypads
    (0x85, &[0x7e]),
    // Ro, Kana, Yen, Henkan and Muhenkan
    (0x87, &[0x73, 0x70, 0x7d, 0x79, 0x7b]),
    // Hangul and Hanja (with two codes each), Katakana, Hiragana and Zenkaku
    (0x90, &[0xf2, 0xf1]),
    (0x90, &[0x72, 0x71, 0x78, 0x77, 0x76]),
    // Ctrl, Shift, Alt and Windows, on the left and on the right
    (0xe0, &[0x1d, 0x2a, 0x38, 0xdb, 0x9d, 0x36, 0xb8, 0xdc]),
];

const LETTERS: Runs<u8> = &[(0x04, b"abcdefghijklmnopqrstuvwxyz")];
const UNSHIFTED: Runs<u8> = &[(0x1e, b"1234567890"), (0x2d, b"-=[]\\"), (0x33, b";'`,./")];
const SHIFTED: Runs<u8> = &[(0x1e, b"!@#$%^&*()"), (0x2d, b"_+{}|"), (0x33, b":\"~<>?")];

/// The keysyms that do not depend on Shift.
const KEYSYMS: Runs<u32> = &[
    // Enter, Escape, Backspace, Tab and Space. Scripts also send them as ASCII.
    (0x28, &[0xff0d, 0xff1b, 0xff08, 0xff09, 0x20]),
    (0x28, &[0x0a, 0x1b, 0x08, 0x09]),
    (CAPS_LOCK, &[0xffe5]),
    // F1 to F12
    (0x3a, &[0xffbe, 0xffbf, 0xffc0, 0xffc1, 0xffc2, 0xffc3, 0xffc4, 0xffc5, 0xffc6, 0xffc7, 0xffc8, 0xffc9]),
    // Print, Scroll Lock and Pause, then SysRq and Break
    (0x46, &[0xff61, 0xff14, 0xff13]),
    (0x46, &[0xff15]),
    (0x48, &[0xff6b]),
    // Insert, Home, Page Up, Delete, End, Page Down and the arrows
    (0x49, &[0xff63, 0xff50, 0xff55, 0xffff, 0xff57, 0xff56, 0xff53, 0xff51, 0xff54, 0xff52]),
    // The keypad: Num Lock, / * - + and Enter, the other keys with and without Num Lock, and a decimal comma
    (0x53, &[0xff7f, 0xffaf, 0xffaa, 0xffad, 0xffab, 0xff8d]),
    (0x59, &[0xffb1, 0xffb2, 0xffb3, 0xffb4, 0xffb5, 0xffb6, 0xffb7, 0xffb8, 0xffb9, 0xffb0, 0xffae]),
    (0x59, &[0xff9c, 0xff99, 0xff9b, 0xff96, 0xff9d, 0xff98, 0xff95, 0xff97, 0xff9a, 0xff9e, 0xff9f]),
    (0x63, &[0xffac]),
    // Menu
    (0x65, &[0xff67]),
    // Ctrl, Shift, Alt and Windows, on the left and on the right
    (0xe0, &[0xffe3, 0xffe1, 0xffe9, 0xffeb, 0xffe4, 0xffe2, 0xffea, 0xffec]),
    // X11 reports Alt with Shift as Meta.
    (0xe2, &[0xffe7]),
    (0xe6, &[0xffe8]),
];

/// The state of Shift that a key needs.
#[derive(Clone, Copy)]
pub enum Shift {
    Unchanged,
    Down,
    Up,
}

pub fn from_scancode(scancode: u32) -> Option<u8> {
    find(SCANCODES, &scancode)
}

pub fn from_keysym(keysym: u32, has_caps_lock: bool) -> Option<(u8, Shift)> {
    if keysym == KEYSYM_LEFT_TAB {
        return Some((TAB, Shift::Down));
    }
    if let Some(usage) = find(KEYSYMS, &keysym) {
        return Some((usage, Shift::Unchanged));
    }
    let character = u8::try_from(keysym).ok()?;
    // A letter never releases Shift, because scripts send shortcuts such as ctrl-shift-t with a small one.
    let case = if character.is_ascii_uppercase() == has_caps_lock { Shift::Unchanged } else { Shift::Down };
    [(LETTERS, case), (UNSHIFTED, Shift::Up), (SHIFTED, Shift::Down)]
        .into_iter()
        .find_map(|(runs, shift)| Some((find(runs, &character.to_ascii_lowercase())?, shift)))
}

fn find<T: PartialEq>(runs: Runs<T>, wanted: &T) -> Option<u8> {
    let mut keys = runs.iter().flat_map(|&(first, codes)| codes.iter().zip(first..));
    keys.find_map(|(code, usage)| (code == wanted).then_some(usage))
}
