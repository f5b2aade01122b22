use super::*;
use crate::cd::Stall;

#[test]
fn thirteen_cases_end_as_specified() {
    const SELECT: &[u8] = &[0x55, 0x10, 0, 0, 0, 0, 0, 0, 8, 0];
    let cases = [
        (READY, OUT, 0, (0, 0)),
        (INQUIRY, IN, 0, (2, 0)),
        (SELECT, OUT, 0, (2, 0)),
        (READY, IN, 512, (0, 512)),
        (INQUIRY, IN, 96, (0, 60)),
        (INQUIRY, IN, 36, (0, 0)),
        (INQUIRY, IN, 35, (2, 35)),
        (SELECT, IN, 8, (2, 8)),
        (READY, OUT, 512, (0, 512)),
        (INQUIRY, OUT, 36, (2, 36)),
        (SELECT, OUT, 20, (0, 12)),
        (SELECT, OUT, 8, (0, 0)),
        (SELECT, OUT, 7, (2, 7)),
    ];
    for (case, (cdb, flags, len, expected)) in (1..).zip(cases) {
        let mut drive = loaded(CD_BYTES);
        drive.send(cdb, flags, len);
        for _ in 0..len {
            if flags == IN {
                drive.receive(1);
            } else {
                drive.bulk_out(&[0]).unwrap();
            }
        }
        assert_eq!(drive.finish(), expected, "case {case}");
        assert_eq!(drive.bulk_in(13), BulkIn::Wait);
    }
}

#[test]
fn invalid_wrapper_stalls_until_reset() {
    let valid = wrapper(READY, OUT, 0);
    for invalid in [vec![], vec![0; 31], valid[..30].to_vec(), [&valid[..], &[0]].concat()] {
        let mut drive = loaded(CD_BYTES);
        assert_eq!(drive.bulk_out(&invalid), Err(Stall));
        assert_eq!(drive.bulk_in(13), BulkIn::Stall);
        assert_eq!(drive.bulk_out(&valid), Err(Stall));
        drive.reset();
        assert_eq!(drive.run(READY), Ok(vec![]));
    }
}

#[test]
fn command_before_the_status_stalls() {
    let mut drive = loaded(CD_BYTES);
    drive.send(READY, OUT, 0);
    assert_eq!(drive.bulk_out(&wrapper(READY, OUT, 0)), Err(Stall));
}

#[test]
fn meaningless_wrapper_fails_without_a_stall() {
    for (at, value, code) in [(13, 1, 0x25), (14, 0, 0x24), (14, 17, 0x24)] {
        let (mut drive, mut bytes) = (loaded(CD_BYTES), wrapper(READY, OUT, 0));
        bytes[at] = value;
        drive.bulk_out(&bytes).unwrap();
        assert_eq!((drive.finish(), drive.sense()), ((1, 0), [5, code, 0]));
    }
}

#[test]
fn huge_read_buffers_only_two_pieces() {
    let mut drive = loaded(DVD_BYTES);
    drive.send(&read_12(0, 1 << 20), IN, 1 << 31);
    drive.receive(1);
    let read = drive.wanted_read().unwrap();
    assert_eq!((read.offset, read.len), (131_072, 131_072));
    assert_eq!(drive.bulk_in(usize::MAX), BulkIn::Wait);
    drive.complete_read(read.id, Some(image(read.offset, read.len)));
    assert_eq!(drive.wanted_read(), None);
    assert_eq!(drive.bulk_in(usize::MAX), BulkIn::Data(image(1, 131_072)));
}

#[test]
fn read_continues_from_serialised_state() {
    let mut drive = loaded(CD_BYTES);
    drive.send(&read_12(1, 1), IN, 2048);
    drive.receive(48);
    let mut drive: Drive = serde_json::from_slice(&serde_json::to_vec(&drive).unwrap()).unwrap();
    assert_eq!((drive.receive(2000), drive.finish()), (image(2096, 2000), (0, 0)));
}
