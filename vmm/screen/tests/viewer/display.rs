use std::io::{self, Cursor, Write};

use holm_screen::display::{Source, initial_registers};
use holm_screen::screenshot;
use proptest::prelude::*;

use crate::client::Display;
use crate::noise;

const BITS: usize = 0x506;
const ENABLE: usize = 0x508;
const VIRTUAL_WIDTH: usize = 0x50c;
const X_OFFSET: usize = 0x510;
const Y_OFFSET: usize = 0x512;

fn decoded(display: &Display) -> (u32, u32, Vec<u8>) {
    let mut file = Vec::new();
    screenshot::png(display, &mut file).unwrap();
    let mut reader = png::Decoder::new(Cursor::new(file)).read_info().unwrap();
    let mut colours = vec![0; reader.output_buffer_size().unwrap()];
    let frame = reader.next_frame(&mut colours).unwrap();
    reader.finish().unwrap();
    (frame.width, frame.height, colours)
}

#[test]
fn drivers_find_the_version_and_the_memory_but_no_edid() {
    let registers = initial_registers();
    assert_eq!(registers[0x500..0x502], [0xc5, 0xb0]);
    assert_eq!(registers[0x514..0x516], [0, 1]);
    assert_eq!(registers[..128], [0; 128]);
}

#[test]
fn screenshot_without_a_mode_is_black() {
    let display = Display { registers: initial_registers(), ..noise(8, 8) };
    assert!(decoded(&display) == (800, 600, vec![0; 800 * 600 * 3]));
}

#[test]
fn invalid_modes_are_off() {
    for (register, value) in [(ENABLE, 0x40), (BITS, 8), (X_OFFSET, 1), (Y_OFFSET, 1), (VIRTUAL_WIDTH, 2049)]
    {
        let mut display = Display::new(2048, 2048);
        assert!(display.mode().is_some());
        display.set(register, value);
        assert_eq!(display.mode(), None, "{register:#x}");
    }
    for (width, height) in [(0, 1), (1, 0), (4097, 1), (1, 4097)] {
        assert_eq!(Display::new(width, height).mode(), None);
    }
}

#[test]
fn sixteen_bits_reach_full_intensity() {
    let mut display = Display::new(4, 1);
    display.memory = [0xf800, 0x07e0, 0x001f, 0x8410].map(u16::to_le_bytes).concat();
    display.set(BITS, 16);
    assert_eq!(decoded(&display).2, [255, 0, 0, 0, 255, 0, 0, 0, 255, 132, 130, 132]);
}

#[test]
fn guest_can_choose_big_endian() {
    let mut display = Display { memory: vec![1, 2, 3, 4], ..Display::new(1, 1) };
    display.set(0x604, 0xbebe);
    assert_eq!(decoded(&display).2, [2, 3, 4]);
}

#[test]
fn screenshot_is_written_in_pieces() {
    struct Lengths(Vec<usize>);
    impl Write for Lengths {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.push(bytes.len());
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let mut lengths = Lengths(Vec::new());
    screenshot::png(&noise(256, 256), &mut lengths).unwrap();
    assert_eq!(lengths.0.iter().max(), Some(&32768));
}

#[test]
fn screenshot_reports_a_failed_write() {
    for capacity in [0, 100, 50_000, 196_700] {
        assert!(screenshot::png(&noise(256, 256), &mut vec![0; capacity][..]).is_err());
    }
}

proptest! {
    #[test]
    fn stride_and_offsets_select_the_pixels(stride in 0..9_u16, x in 0..9_u16, y in 0..9_u16) {
        let mut display = Display { memory: noise(10, 12).memory, ..Display::new(3, 2) };
        display.set(VIRTUAL_WIDTH, stride);
        display.set(X_OFFSET, x);
        display.set(Y_OFFSET, y);
        let expected = [0, 1, 2, 3, 4, 5].map(|index| {
            let pixel = usize::from((y + index / 3) * stride.max(3) + x + index % 3);
            [2, 1, 0].map(|colour| display.memory[pixel * 4 + colour])
        });
        prop_assert_eq!(decoded(&display), (3, 2, expected.concat()));
    }
}
