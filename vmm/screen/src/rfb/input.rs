//! Merges the keys and pointers of all viewers. A key or button is down as long as any viewer holds it.

use std::collections::{BTreeMap, BTreeSet};

use super::keymap::{self, CAPS_LOCK, LEFT_SHIFT, RIGHT_SHIFT, Shift};
use crate::display::Size;
use crate::usb::Input;

const TABLET_MAX: u32 = 32767;
/// The bits of the left, middle and right button in RFB and in HID.
const BUTTONS: [(u8, u8); 3] = [(1, 1), (2, 4), (4, 2)];
const WHEEL_UP: u8 = 8;
const WHEEL_DOWN: u8 = 16;

/// The number of viewers that hold each key and button. All sessions of a screen share one.
#[derive(Debug, Default)]
pub struct Held {
    keys: BTreeMap<u8, usize>,
    buttons: [usize; BUTTONS.len()],
    position: (u16, u16),
}

impl Held {
    fn has_key(&self, usage: u8) -> bool {
        self.keys.get(&usage).is_some_and(|&viewers| viewers > 0)
    }
}

/// The keyboard and pointer of one viewer.
#[derive(Default)]
pub struct Controls {
    keys: BTreeSet<u8>,
    mask: u8,
    has_caps_lock: bool,
}

impl Controls {
    pub fn key(
        &mut self,
        keysym: u32,
        scancode: Option<u32>,
        is_down: bool,
        held: &mut Held,
        inputs: &mut Vec<Input>,
    ) {
        let physical = scancode.and_then(keymap::from_scancode).map(|usage| (usage, Shift::Unchanged));
        let Some((usage, shift)) = physical.or_else(|| keymap::from_keysym(keysym, self.has_caps_lock))
        else {
            return;
        };
        if !is_down {
            return self.release(usage, held, inputs);
        }
        let shifts: Vec<u8> =
            [LEFT_SHIFT, RIGHT_SHIFT].into_iter().filter(|&key| held.has_key(key)).collect();
        let (inverted, needs_shift) = match shift {
            Shift::Down if shifts.is_empty() => (vec![LEFT_SHIFT], true),
            Shift::Up if !shifts.is_empty() => (shifts, false),
            _ => return self.press(usage, held, inputs),
        };
        // The key is released at once, because the guest would repeat it with the wrong Shift. Viewers repeat it.
        inputs.extend(inverted.iter().map(|&usage| Input::Key { usage, is_down: needs_shift }));
        self.press(usage, held, inputs);
        self.release(usage, held, inputs);
        inputs.extend(inverted.iter().map(|&usage| Input::Key { usage, is_down: !needs_shift }));
    }

    fn press(&mut self, usage: u8, held: &mut Held, inputs: &mut Vec<Input>) {
        if self.keys.insert(usage) {
            *held.keys.entry(usage).or_default() += 1;
            self.has_caps_lock ^= usage == CAPS_LOCK;
        }
        // Also for a repetition, because the guest may have reset its keyboard since the key went down.
        inputs.push(Input::Key { usage, is_down: true });
    }

    fn release(&mut self, usage: u8, held: &mut Held, inputs: &mut Vec<Input>) {
        if self.keys.remove(&usage) {
            held.keys.entry(usage).and_modify(|viewers| *viewers -= 1);
            if !held.has_key(usage) {
                inputs.push(Input::Key { usage, is_down: false });
            }
        }
    }

    pub fn pointer(&mut self, (x, y): (u16, u16), size: Size, mask: u8, held: &mut Held) -> Input {
        held.position = (to_tablet(x, size.width), to_tablet(y, size.height));
        self.set_buttons(mask, held)
    }

    fn set_buttons(&mut self, mask: u8, held: &mut Held) -> Input {
        let (pressed, released) = (mask & !self.mask, self.mask & !mask);
        self.mask = mask;
        let mut buttons = 0;
        for (viewers, (rfb, hid)) in held.buttons.iter_mut().zip(BUTTONS) {
            *viewers += usize::from(pressed & rfb != 0);
            *viewers -= usize::from(released & rfb != 0);
            if *viewers > 0 {
                buttons |= hid;
            }
        }
        let wheel = i8::from(pressed & WHEEL_UP != 0) - i8::from(pressed & WHEEL_DOWN != 0);
        let (x, y) = held.position;
        Input::Pointer { x, y, buttons, wheel }
    }

    pub fn release_all(mut self, held: &mut Held, inputs: &mut Vec<Input>) {
        if self.mask != 0 {
            inputs.push(self.set_buttons(0, held));
        }
        // Modifiers have the highest usages, so they are released last.
        while let Some(&usage) = self.keys.first() {
            self.release(usage, held, inputs);
        }
    }
}

/// Rounds up, because the guest rounds down when it converts the position back.
fn to_tablet(pixel: u16, pixels: u16) -> u16 {
    let last = u32::from(pixels - 1).max(1);
    (u32::from(pixel) * TABLET_MAX).div_ceil(last).min(TABLET_MAX) as u16
}
