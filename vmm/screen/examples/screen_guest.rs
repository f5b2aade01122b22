//! `screen_guest DIR [WIDTH HEIGHT]` acts as the VMM and the guest on the sockets in `DIR`, for the browser test.
//!
//! It shows 800 × 600 pixels by default. The pixel at (x, y) has the red value x, the green value y, and the blue value
//! x XOR y, each modulo 256. It prints `ready`, and then a line with decimal numbers for each HID report:
//!
//! - `keyboard MODIFIERS USAGE...`, for example `keyboard 2 4` for Shift and A, and `keyboard 0` when no key is down
//! - `tablet BUTTONS X Y WHEEL`, with coordinates from 0 to 32767
//!
//! To simulate a reboot, kill it and start it again.

#[path = "../tests/support/driver.rs"]
mod driver;
#[path = "../tests/support/vmm.rs"]
mod vmm;

use std::error::Error;
use std::path::Path;

use driver::{KEYBOARD, TABLET, TRANSFER_EVENT};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let (dir, width, height) = match &arguments[..] {
        [dir] => (Path::new(dir), 800, 600),
        [dir, width, height] => (Path::new(dir), width.parse()?, height.parse()?),
        _ => return Err("Usage: screen_guest DIR [WIDTH HEIGHT]".into()),
    };
    // The path of a socket can be too long otherwise.
    std::env::set_current_dir(dir)?;
    let display = vmm::Display::connect(Path::new("."));
    display.draw(width, height, 0);
    let mut guest = vmm::Usb::start(Path::new("."));
    let [keyboard, tablet] = [KEYBOARD, TABLET].map(|port| guest.enumerate(port));
    guest.poll(keyboard);
    guest.poll(tablet);
    println!("ready");
    loop {
        for event in guest.events().into_iter().filter(|event| event.kind() == TRANSFER_EVENT) {
            let report = guest.report_of(&event);
            if event.slot() == keyboard {
                let keys = report[2..].iter().filter(|usage| **usage != 0).map(|usage| format!(" {usage}"));
                println!("keyboard {}{}", report[0], String::from_iter(keys));
            } else {
                let [x, y] = [1, 3].map(|at| u16::from_le_bytes([report[at], report[at + 1]]));
                println!("tablet {} {x} {y} {}", report[0], report[5].cast_signed());
            }
        }
        guest.bus.is_interrupted_within(u16::MAX);
    }
}
