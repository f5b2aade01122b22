//! The display, the screenshot and the VNC server, without sockets.

#[path = "../../fuzz/bodies/client.rs"]
mod client;
mod display;
#[path = "../../fuzz/bodies/viewer.rs"]
mod fuzz;
mod input;
mod protocol;
mod updates;

use proptest::collection::vec;
use proptest::prelude::*;

/// A display whose pixels cannot be compressed.
fn noise(width: u16, height: u16) -> client::Display {
    let mut display = client::Display::new(width, height);
    let mut state = 1_u32;
    display.memory.fill_with(|| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        state.to_be_bytes()[0]
    });
    display
}

proptest! {
    #[test]
    fn any_script_leaves_exact_pixels_and_no_held_key(script in vec(any::<u8>(), 0..800)) {
        fuzz::run(&script);
    }
}
