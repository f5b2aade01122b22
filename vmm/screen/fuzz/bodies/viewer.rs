//! Runs bytes as a script for two untrusted viewers, a correct viewer and a guest that draws.
//!
//! At the end, no key or button is down, and the correct viewer has the same picture as a new one.

use std::collections::BTreeSet;

use holm_screen::display::Source;
use holm_screen::rfb::Held;
use holm_screen::screenshot;
use holm_screen::usb::Input;

use super::client::{
    Client, DESKTOP_SIZE, Display, EXTENDED_KEYS, RAW, REQUEST_CHANGES, ZRLE, set_encodings,
};

const MAX_STEPS: usize = 200;
const EXTENDED_DESKTOP_SIZE: i32 = -308;
const ENCODINGS: [i32; 6] = [RAW, ZRLE, DESKTOP_SIZE, EXTENDED_DESKTOP_SIZE, EXTENDED_KEYS, 7];

struct Script<'a>(&'a [u8]);

impl Script<'_> {
    fn byte(&mut self) -> u8 {
        self.0.split_off_first().copied().unwrap_or(0)
    }

    fn short(&mut self) -> u16 {
        u16::from_le_bytes([self.byte(), self.byte()])
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::from(self.byte()) % choices.len()]
    }

    fn bytes_after(&mut self, start: &[u8], count: u8) -> Vec<u8> {
        start.iter().copied().chain((0..count).map(|_| self.byte())).collect()
    }

    /// Most messages are valid, so that random scripts reach the code behind the parser.
    fn message(&mut self) -> Vec<u8> {
        let (kind, value) = (self.byte(), self.byte());
        match kind % 12 {
            0 => self.bytes_after(&[], value % 32),
            1 => {
                let bits = self.pick(&[8, 16, 32]);
                let mut format = vec![0, 0, 0, 0, bits, value % 33, value & 1, value & 6, 0, 3, 0, 7, 0, 1];
                format.extend([(); 6].map(|()| self.byte() % bits));
                format
            }
            2 => set_encodings(&[(); 3].map(|()| self.pick(&ENCODINGS))),
            3 => self.bytes_after(&[3, value & 1], 8),
            4 => vec![4, value & 1, 0, 0, 0, 0, self.pick(&[0, 0xff]), self.byte()],
            5 => vec![4, value & 1, 0, 0, 0, 0, 0xff, self.pick(&[0xe1, 0xe2, 0xe5])],
            6 => self.bytes_after(&[5, value], 4),
            7 => self.bytes_after(&[6, 0, 0, 0, 0, 0, 0, value % 4], value % 4),
            8 => [&b"RFB 003.00"[..], &[self.pick(b"3789"), b'\n', value % 3, 1][..self.pick(&[2, 3, 4])]]
                .concat(),
            9 => {
                let bits = self.pick(&[8, 16, 32]);
                self.bytes_after(&[0, 0, 0, 0, bits], 15)
            }
            10 => self.bytes_after(&[251, 0, 0, value, 0, value, value % 3, 0], value % 3 * 16),
            _ => self.bytes_after(&[255, 0, 0, value & 1, 0, 0, 0, 0, 0, 0, 0], 1),
        }
    }

    /// Modes have few pixels for speed, but can have more tiles than one piece, and a side near the limit.
    fn set_mode(&mut self, display: &mut Display) {
        let (long, short) = (self.short() % 450, u16::from(self.byte() % 4));
        let long = if long < 440 { long } else { self.pick(&[4095, 4096, 4097, u16::MAX]) };
        let (width, height) = self.pick(&[(long, short), (short, long), (long % 68, long % 67)]);
        display.set(0x502, width);
        display.set(0x504, height);
        display.set(0x506, self.pick(&[32, 32, 16, 8]));
    }
}

pub fn run(data: &[u8]) {
    let mut script = Script(data);
    let mut display = Display::new(400, 2);
    let mut correct = Client::connect(&display, &[script.pick(&[RAW, ZRLE]), DESKTOP_SIZE]);
    let connect = || Client::connect(&Display::new(70, 2), &[]);
    let mut untrusted = [connect(), Client::default()];
    let (mut held, mut inputs) = (Held::default(), Vec::new());
    for _ in 0..MAX_STEPS {
        let Some(step) = script.0.split_off_first() else { break };
        let viewer = &mut untrusted[usize::from(step >> 7)];
        match step % 12 {
            0 => script.set_mode(&mut display),
            1 => display.set(
                script.pick(&[0x508, 0x50c, 0x510, 0x512, 0x604]),
                script.short() >> (script.byte() % 16),
            ),
            2 | 3 => {
                let offset = usize::from(script.short()) % display.memory.len();
                display.memory[offset] ^= script.byte();
            }
            4 => {
                correct.send(&REQUEST_CHANGES).unwrap();
                correct.read_piece(&display);
            }
            5 => {
                viewer.read_piece(&display);
                viewer.received.clear();
            }
            _ => {
                if viewer.session.receive(&script.message(), &mut held, &mut inputs).is_err() {
                    std::mem::replace(viewer, connect()).session.leave(&mut held, &mut inputs);
                }
            }
        }
    }
    for viewer in untrusted {
        viewer.session.leave(&mut held, &mut inputs);
    }
    check_released(&inputs);
    check_picture(correct, &display);
}

fn check_released(inputs: &[Input]) {
    let (mut keys, mut last_buttons) = (BTreeSet::new(), 0);
    for input in inputs {
        match *input {
            Input::Key { usage, is_down: true } => keys.extend([usage]),
            Input::Key { usage, is_down: false } => assert!(keys.remove(&usage)),
            Input::Pointer { x, y, buttons, .. } => {
                assert!(x <= 32767 && y <= 32767);
                last_buttons = buttons;
            }
        }
    }
    assert_eq!((keys, last_buttons), (BTreeSet::new(), 0));
}

fn check_picture(mut client: Client, display: &Display) {
    // One update can bring a new size, and the next one its pixels.
    client.update(display);
    client.update(display);
    assert!(client.update(display).is_empty());
    if display.mode().is_some() {
        let mut new = Client::connect(display, &[RAW]);
        new.update(display);
        assert_eq!((client.size, client.pixels), (new.size, new.pixels));
        screenshot::png(display, std::io::sink()).unwrap();
    } else {
        assert!(client.pixels.iter().all(|pixel| *pixel == [0; 3]));
    }
}
