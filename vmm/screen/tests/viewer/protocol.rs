use flate2::{Decompress, FlushDecompress};
use holm_screen::rfb::Error;
use holm_screen::usb::Input;

use crate::client::{Client, Display, RAW, REQUEST_CHANGES, ZRLE};

fn set_format(header: [u8; 4], maxima: [u16; 3], shifts: [u8; 3]) -> Vec<u8> {
    [&[0; 4][..], &header, &maxima.map(u16::to_be_bytes).concat(), &shifts, &[0; 3]].concat()
}

/// The update for a screen with one orange pixel.
fn orange(format: &[u8], encoding: i32) -> Vec<u8> {
    let display = Display { memory: vec![1, 128, 255, 9], ..Display::new(1, 1) };
    let mut client = Client::connect(&display, &[encoding]);
    client.send(&[format, &REQUEST_CHANGES].concat()).unwrap();
    client.read(&display)
}

#[test]
fn each_version_has_its_handshake() {
    let display = Display::new(640, 480);
    let handshakes: [&[(&[u8], &[u8])]; 4] = [
        &[(b"RFB 003.003\n", &[0, 0, 0, 1])],
        &[(b"RFB 003.005\n", &[0, 0, 0, 1])],
        &[(b"RFB 003.007\n", &[1, 1]), (&[1], &[])],
        &[(b"RFB 00", &[]), (b"3.008\n", &[1, 1]), (&[1], &[0, 0, 0, 0])],
    ];
    for steps in handshakes {
        let mut client = Client::default();
        assert_eq!(client.read(&display), b"RFB 003.008\n");
        for &(request, response) in steps {
            client.send(request).unwrap();
            assert_eq!(client.read(&display), response);
        }
        client.send(&[0]).unwrap();
        let format = set_format([32, 24, 0, 1], [255; 3], [16, 8, 0]);
        assert_eq!(client.read(&display), [&[2, 128, 1, 224], &format[4..], b"\0\0\0\x04Holm"].concat());
    }
}

#[test]
fn violations_end_the_session() {
    assert_eq!(Client::default().send(b"GET / HTTP/1.1"), Err(Error::Version));
    assert_eq!(Client::default().send(b"RFB 003.008\n\x02"), Err(Error::Security(2)));
    for (message, error) in [
        (vec![99], Error::Message(99)),
        (vec![255; 12], Error::Message(255)),
        (set_format([24, 24, 0, 1], [255; 3], [16, 8, 0]), Error::PixelFormat),
        (set_format([32, 24, 0, 1], [255; 3], [200, 8, 0]), Error::PixelFormat),
        (set_format([16, 16, 0, 1], [255; 3], [9, 8, 0]), Error::PixelFormat),
    ] {
        assert_eq!(Client::connect(&Display::new(1, 1), &[]).send(&message), Err(error));
    }
}

#[test]
fn clipboard_of_a_gibibyte_is_skipped() {
    let text = vec![4; 1 << 20];
    for length in [1_i32 << 30, -1 << 30] {
        let mut client = Client::connect(&Display::new(1, 1), &[]);
        client.send(&[[6, 0, 0, 0], length.to_be_bytes()].concat()).unwrap();
        assert!((0..1024).all(|_| client.send(&text) == Ok(vec![])));
        assert_eq!(client.send(b"\x04\x01\0\0\0\0\0a").unwrap(), [Input::Key { usage: 4, is_down: true }]);
    }
}

#[test]
fn pixels_have_the_requested_format() {
    let cases: [(_, &[u8], _); 8] = [
        (set_format([32, 24, 0, 1], [255; 3], [0, 8, 16]), &[255, 128, 1, 0], 0..3),
        (set_format([32, 24, 1, 1], [255; 3], [16, 8, 0]), &[0, 255, 128, 1], 1..4),
        (set_format([32, 24, 0, 1], [255; 3], [24, 16, 8]), &[0, 1, 128, 255], 1..4),
        (set_format([32, 24, 1, 1], [255; 3], [24, 16, 8]), &[255, 128, 1, 0], 0..3),
        (set_format([32, 24, 0, 1], [255; 3], [24, 8, 0]), &[1, 128, 0, 255], 0..4),
        (set_format([16, 16, 0, 1], [31, 63, 31], [11, 5, 0]), &[0, 0xfc], 0..2),
        (set_format([16, 16, 1, 1], [31, 63, 31], [11, 5, 0]), &[0xfc, 0], 0..2),
        (set_format([8, 6, 1, 1], [3; 3], [4, 2, 0]), &[0b11_10_00], 0..1),
    ];
    for (format, pixel, compact) in cases {
        assert_eq!(&orange(&format, RAW)[16..], pixel);
        let mut tile = Vec::with_capacity(9);
        Decompress::new(true)
            .decompress_vec(&orange(&format, ZRLE)[20..], &mut tile, FlushDecompress::Sync)
            .unwrap();
        assert_eq!(tile[1..], pixel[compact]);
    }
}

#[test]
fn ambiguous_depth_is_sent_raw() {
    let format = set_format([32, 32, 0, 1], [255; 3], [16, 8, 0]);
    assert_eq!(orange(&format, ZRLE)[12..], [0, 0, 0, 0, 1, 128, 255, 0]);
}

#[test]
fn colour_map_precedes_its_pixels() {
    let output = orange(&set_format([8, 8, 0, 0], [0; 3], [0; 3]), RAW);
    assert_eq!(output[..6], [1, 0, 0, 0, 1, 0]);
    let index = usize::from(output[6 + 256 * 6 + 16]);
    assert_eq!([0, 2, 4].map(|colour| output[6 + index * 6 + colour]), [255, 146, 0]);
}

#[test]
fn new_format_applies_from_the_next_update() {
    let display = Display::new(640, 1);
    let mut client = Client::connect(&display, &[RAW]);
    client.send(&REQUEST_CHANGES).unwrap();
    client.read_piece(&display);
    client.send(&set_format([8, 6, 0, 1], [3; 3], [4, 2, 0])).unwrap();
    assert_eq!(client.read(&display).len(), 4 + 10 * 12 + 640 * 4);
    client.send(&REQUEST_CHANGES).unwrap();
    assert_eq!(client.read(&display).len(), 4 + 10 * 12 + 640);
}
