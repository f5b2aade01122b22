//! The frames of streams.

use holm_api::frame::*;

#[test]
fn data_is_extracted_however_the_bytes_arrive() {
    let sent = [&encode(b"ab")[..], &KEEP_ALIVE, &[9, 0, 1, b'x'], &encode(b"\x02\0\0"), &END].concat();
    for cut in 0..sent.len() {
        let mut decoder = Decoder::default();
        let first = decoder.push(&sent[..cut]);
        assert!(!decoder.has_ended());
        assert_eq!([first, decoder.push(&sent[cut..])].concat(), b"ab\x02\0\0");
        assert!(decoder.has_ended());
    }
}

#[test]
fn long_data_takes_several_frames() {
    let data = vec![7; 70_000];
    let frames = encode(&data);
    assert_eq!((frames.len(), Decoder::default().push(&frames)), (70_006, data));
}
