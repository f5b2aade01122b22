use super::*;

#[test]
fn empty_drive_fails_without_a_stall() {
    let mut drive = Drive::new(0);
    for operation in [0x00, 0x25, 0x28, 0x42, 0x43, 0x51, 0x52, 0xad, 0xbe] {
        assert_eq!(drive.run(&[operation]), Err([2, 0x3a, 1]));
    }
    assert_eq!(drive.sense(), [0, 0, 0]);
    assert_eq!(drive.run(EVENT).unwrap(), [0, 6, 4, 0x10, 0, 0, 0, 0]);
}

#[test]
fn attention_lasts_until_its_sense_is_fetched() {
    let mut drive = loaded(CD_BYTES);
    drive.run(READY).unwrap();
    drive.insert(CD_BYTES);
    drive.run(INQUIRY).unwrap();
    drive.run(EVENT).unwrap();
    assert_eq!(drive.run(&[0x12, 0, 1]), Err([5, 0x24, 0]));
    drive.send(READY, OUT, 0);
    assert_eq!(drive.finish(), (1, 0));
    drive.reset();
    assert_eq!(drive.run(&read_12(0, 1)), Err([6, 0x28, 0]));
    assert_eq!(drive.run(READY), Ok(vec![]));
}

#[test]
fn event_lasts_until_it_is_delivered() {
    let mut drive = loaded(CD_BYTES);
    assert_eq!(drive.run(EVENT).unwrap()[4..6], [0, 2]);
    drive.insert(CD_BYTES);
    assert_eq!(drive.sense(), [6, 0x28, 0]);
    assert_eq!(drive.run(&[0x4a, 1, 0, 0, 0, 0, 0, 0, 8]).unwrap(), [0, 2, 0x80, 0x10]);
    assert_eq!(drive.run(&[0x4a, 1, 0, 0, 0x10, 0, 0, 0, 4]).unwrap(), [0, 6, 4, 0x10]);
    drive.send(EVENT, IN, 0);
    assert_eq!(drive.finish(), (2, 0));
    assert_eq!(drive.run(EVENT).unwrap()[4..6], [2, 2]);
    assert_eq!(drive.run(EVENT).unwrap()[4..6], [0, 2]);
}

#[test]
fn ejected_disc_stays_out_until_loaded() {
    let mut drive = loaded(CD_BYTES);
    drive.run(EJECT).unwrap();
    drive.reset();
    assert!(!drive.has_medium());
    assert_eq!(drive.run(READY), Err([2, 0x3a, 2]));
    assert_eq!(drive.run(EVENT).unwrap()[4..6], [3, 1]);
    assert_eq!(drive.run(&[0xbd, 0, 0, 0, 0, 0, 0, 0, 0, 8]).unwrap(), [0, 0x10, 0, 0, 0, 0, 0, 0]);
    drive.run(LOAD).unwrap();
    assert_eq!(drive.run(READY), Err([6, 0x28, 0]));
    drive.run(LOAD).unwrap();
    assert_eq!(drive.run(READY), Ok(vec![]));
}

#[test]
fn lock_binds_only_the_guest() {
    let mut drive = loaded(CD_BYTES);
    drive.run(LOCK).unwrap();
    assert_eq!(drive.run(EJECT), Err([5, 0x53, 2]));
    drive.eject();
    drive.run(LOAD).unwrap();
    assert_eq!(drive.run(EVENT).unwrap()[4..6], [3, 0]);
    drive.run(&[0x1e]).unwrap();
    assert_eq!(drive.run(EJECT), Ok(vec![]));
}

#[test]
fn change_fails_the_running_read() {
    let mut drive = loaded(CD_BYTES);
    drive.send(&read_12(0, 65), IN, 65 * 2048);
    drive.receive(63 * 2048);
    let stale = drive.wanted_read().unwrap();
    drive.insert(CD_BYTES);
    assert_eq!(drive.receive(4096), [0; 4096]);
    assert_eq!((drive.finish(), drive.sense()), ((1, 4096), [6, 0x28, 0]));
    drive.send(&read_12(64, 1), IN, 2048);
    drive.complete_read(stale.id, Some(vec![9; 2048]));
    assert_eq!(drive.receive(2048), image(64 * 2048, 2048));
}

#[test]
fn failed_or_short_read_is_a_medium_error() {
    for data in [None, Some(vec![1; 2047])] {
        let mut drive = loaded(CD_BYTES);
        drive.send(&read_12(0, 1), IN, 2048);
        drive.complete_read(drive.wanted_read().unwrap().id, data);
        drive.receive(2048);
        assert_eq!((drive.finish(), drive.sense()), ((1, 2048), [3, 0x11, 0]));
    }
}

#[test]
fn incomplete_last_block_is_padded() {
    let mut drive = loaded(2049);
    assert_eq!(drive.run(&[0x25]).unwrap(), [0, 0, 0, 1, 0, 0, 8, 0]);
    assert_eq!(drive.run(&read_12(0, 2)).unwrap(), [image(0, 2049), vec![0; 2047]].concat());
}
