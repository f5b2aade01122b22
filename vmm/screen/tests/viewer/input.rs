use std::collections::BTreeSet;

use holm_screen::rfb::Held;
use holm_screen::usb::Input;
use proptest::prelude::*;

use crate::client::{Client, Display};

const SHIFT: u8 = 0xe1;

fn keysym(keysym: impl Into<u32>, is_down: bool) -> Vec<u8> {
    [[4, is_down.into(), 0, 0], keysym.into().to_be_bytes()].concat()
}

fn scancode(code: u8) -> Vec<u8> {
    vec![255, 0, 0, 1, 0, 0, 0, b'@', 0, 0, 0, code]
}

fn pointer(x: u16, y: u16, mask: u8) -> Vec<u8> {
    [[5, mask], x.to_be_bytes(), y.to_be_bytes()].concat()
}

fn down(usage: u8) -> Input {
    Input::Key { usage, is_down: true }
}

fn up(usage: u8) -> Input {
    Input::Key { usage, is_down: false }
}

fn viewer() -> Client {
    Client::connect(&Display::new(80, 60), &[])
}

fn inputs(messages: &[Vec<u8>]) -> Vec<Input> {
    viewer().send(&messages.concat()).unwrap()
}

#[test]
fn scancode_takes_precedence_over_the_keysym() {
    for (name, code, usage) in [
        ("z", 0x15, 0x1c),
        ("ü", 0x1a, 0x2f),
        ("#", 0x2b, 0x31),
        ("<>", 0x56, 0x64),
        ("AltGr", 0xb8, 0xe6),
        ("Print", 0xb7, 0x46),
        ("SysRq", 0x54, 0x46),
        ("Pause", 0xc6, 0x48),
        ("Num Lock", 0x45, 0x53),
        ("Yen", 0x7d, 0x89),
    ] {
        assert_eq!(inputs(&[scancode(code)]), [down(usage)], "{name}");
    }
    assert_eq!(inputs(&[scancode(0)]), [down(SHIFT), down(0x1f), up(0x1f), up(SHIFT)]);
}

#[test]
fn every_key_of_european_and_japanese_keyboards_has_a_scancode() {
    let reached: Vec<_> = (0..=255).map(|code| inputs(&[scancode(code)])).collect();
    // The usage 0x32 is another name for the key 0x31.
    for usage in [0x04..=0x31, 0x33..=0x65, 0x87..=0x8b, 0xe0..=0xe7].into_iter().flatten() {
        assert!(reached.contains(&vec![down(usage)]), "{usage:#x}");
    }
}

#[test]
fn every_ascii_character_has_its_own_keys() {
    let typed: BTreeSet<_> = (' '..='~').map(|key| format!("{:?}", inputs(&[keysym(key, true)]))).collect();
    assert_eq!(typed.len(), 95);
    assert!(!typed.contains("[]"));
    assert_eq!(inputs(&[keysym('ä', true)]), []);
}

#[test]
fn keysyms_get_the_shift_of_a_us_keyboard() {
    assert_eq!(inputs(&[keysym('a', true), keysym('a', false)]), [down(4), up(4)]);
    assert_eq!(inputs(&[keysym('A', true), keysym('A', false)]), [down(SHIFT), down(4), up(4), up(SHIFT)]);
    let after = |first: u32, key| inputs(&[keysym(first, true), keysym(key, true)]);
    assert_eq!(after(0xffe2, '?'), [down(0xe5), down(0x38)]);
    assert_eq!(after(0xffe2, '/'), [down(0xe5), up(0xe5), down(0x38), up(0x38), down(0xe5)]);
    assert_eq!(after(0xffe1, 'a'), [down(SHIFT), down(4)]);
    assert_eq!(after(0xffe5, 'A'), [down(0x39), down(4)], "Caps Lock");
    assert_eq!(after(0xfe03, '['), [down(0x2f)], "AltGr");
}

#[test]
fn text_keeps_its_case_after_caps_lock() {
    let typed = inputs(&[scancode(0x3a), keysym('a', true), keysym('B', true)]);
    assert_eq!(typed, [down(0x39), down(SHIFT), down(4), up(4), up(SHIFT), down(5)]);
}

#[test]
fn buttons_and_wheel_use_the_order_of_hid() {
    let messages = [1, 2, 4, 8, 8, 16].map(|mask| pointer(0, 9999, mask));
    let expected = [(1, 0), (4, 0), (2, 0), (0, 1), (0, 0), (0, -1)];
    assert_eq!(
        inputs(&messages),
        expected.map(|(buttons, wheel)| Input::Pointer { x: 0, y: 32767, buttons, wheel })
    );
}

#[test]
fn leaving_releases_only_keys_that_no_other_viewer_holds() {
    let (mut held, mut inputs) = (Held::default(), Vec::new());
    let [first, second, idle] = [
        vec![keysym('a', true), keysym('b', true), keysym('b', true), pointer(0, 0, 5)],
        vec![keysym('a', true), keysym('b', false), pointer(79, 0, 1)],
        vec![],
    ]
    .map(|messages| {
        let mut session = viewer().session;
        session.receive(&messages.concat(), &mut held, &mut Vec::new()).unwrap();
        session
    });
    let buttons = |buttons| Input::Pointer { x: 32767, y: 0, buttons, wheel: 0 };
    idle.leave(&mut held, &mut inputs);
    first.leave(&mut held, &mut inputs);
    assert_eq!(inputs, [buttons(1), up(5)]);
    second.leave(&mut held, &mut inputs);
    assert_eq!(inputs[2..], [buttons(0), up(4)]);
}

proptest! {
    #[test]
    fn guest_finds_the_pixel_under_the_pointer(width in 1..=4096_u16, pixel: u16) {
        let pixel = pixel % width;
        let inputs = Client::connect(&Display::new(width, 1), &[]).send(&pointer(pixel, 0, 0)).unwrap();
        let [Input::Pointer { x, .. }] = inputs[..] else { panic!("{inputs:?}") };
        prop_assert_eq!(u32::from(x) * u32::from(width) / 32768, u32::from(pixel));
    }
}
