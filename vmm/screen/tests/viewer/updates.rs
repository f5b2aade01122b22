use proptest::prelude::*;

use crate::client::{Client, DESKTOP_SIZE, Display, EXTENDED_KEYS, RAW, REQUEST_CHANGES, ZRLE};
use crate::noise;

fn colours(display: &Display) -> Vec<[u8; 3]> {
    display.memory.as_chunks().0.iter().map(|&[blue, green, red, _]| [blue, green, red]).collect()
}

fn watching(display: &Display, encodings: &[i32]) -> Client {
    let mut client = Client::connect(display, encodings);
    client.update(display);
    client
}

#[test]
fn preferred_encoding_carries_the_exact_pixels() {
    let display = noise(451, 130);
    for (offered, used) in [(&[7, ZRLE, RAW][..], ZRLE), (&[RAW, ZRLE], RAW), (&[], RAW)] {
        let mut client = Client::connect(&display, offered);
        assert_eq!(client.update(&display), [used; 24]);
        assert!(client.pixels == colours(&display));
    }
}

#[test]
fn extended_keys_are_confirmed_once() {
    let display = noise(1, 1);
    let mut client = Client::connect(&display, &[EXTENDED_KEYS]);
    assert_eq!(client.update(&display), [EXTENDED_KEYS, RAW]);
    assert!(client.update(&display).is_empty());
}

#[test]
fn still_screen_is_scanned_slowly_until_an_input() {
    let display = noise(70, 70);
    let mut client = watching(&display, &[]);
    assert_eq!(client.session.next_scan(), None);
    let pause_ms = |client: &mut Client| {
        let before = client.now;
        assert!(client.update(&display).is_empty());
        (client.now - before).as_millis()
    };
    assert_eq!([(); 7].map(|()| pause_ms(&mut client)), [25, 25, 25, 25, 25, 125, 125]);
    client.send(&[5, 0, 0, 0, 0, 0]).unwrap();
    assert_eq!(pause_ms(&mut client), 25);
}

#[test]
fn each_visible_bit_updates_one_tile() {
    let mut display = Display::new(71, 2);
    let mut client = watching(&display, &[]);
    for bit in 0..display.memory.len() * 8 {
        display.memory[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(client.update(&display).len(), usize::from(bit % 32 < 24), "{bit}");
    }
}

#[test]
fn change_that_lasts_only_during_an_update_is_undone() {
    let mut display = Display::new(640, 1);
    let mut client = Client::connect(&display, &[RAW]);
    client.send(&REQUEST_CHANGES).unwrap();
    client.read_piece(&display);
    display.memory[639 * 4] = 1;
    while client.read_piece(&display) {}
    display.memory[639 * 4] = 0;
    assert_eq!(client.update(&display).len(), 10 + 1);
    assert_eq!(client.pixels, [[0; 3]; 640]);
}

#[test]
fn area_requested_during_an_update_is_sent_again() {
    let display = noise(640, 1);
    let mut client = Client::connect(&display, &[RAW]);
    client.send(&REQUEST_CHANGES).unwrap();
    client.read_piece(&display);
    client.send(&[3, 0, 2, 1, 0, 0, 255, 255, 255, 255]).unwrap();
    assert_eq!(client.update(&display).len(), 10 + 2);
}

#[test]
fn new_size_precedes_its_pixels() {
    let mut client = watching(&noise(9, 9), &[ZRLE, DESKTOP_SIZE]);
    let display = noise(65, 3);
    assert_eq!(client.update(&display), [DESKTOP_SIZE]);
    assert_eq!(client.update(&display), [ZRLE; 2]);
    assert_eq!((client.size, client.pixels), ((65, 3), colours(&display)));
}

#[test]
fn viewer_of_fixed_size_gets_a_cropped_and_padded_picture() {
    let mut client = watching(&noise(2, 2), &[]);
    let display = noise(1, 3);
    assert_eq!(client.update(&display), [RAW]);
    assert_eq!(client.pixels, [colours(&display)[0], [0; 3], colours(&display)[1], [0; 3]]);
}

#[test]
fn display_that_is_turned_off_keeps_its_size() {
    let mut client = watching(&noise(2, 2), &[DESKTOP_SIZE]);
    assert_eq!(client.update(&Display::new(0, 0)), [RAW]);
    assert_eq!(client.pixels, [[0; 3]; 4]);
}

proptest! {
    #[test]
    fn pixel_that_moves_within_a_tile_is_found(from in 0..4096_usize, distance in 0..12_u32, bit in 0..8_u32) {
        let mut display = Display::new(64, 64);
        display.memory[from * 4 + 2] = 1 << bit;
        let mut client = watching(&display, &[]);
        display.memory.swap(from * 4 + 2, (from ^ (1 << distance)) * 4 + 2);
        prop_assert_eq!(client.update(&display), [RAW]);
    }
}
