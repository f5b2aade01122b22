use super::*;

#[test]
fn inquiry_identifies_each_drive() {
    let mut drive = Drive::new(1);
    assert_eq!(drive.run(INQUIRY).unwrap(), b"\x05\x80\x05\x02\x1f\0\0\0Holm    Virtual DVD-ROM 1.0 ");
    let mut page = |code| drive.run(&[0x12, 1, code, 1, 0]);
    assert_eq!(page(0).unwrap(), [5, 0, 0, 3, 0, 0x80, 0x83]);
    assert_eq!(page(0x80).unwrap(), b"\x05\x80\0\x08HOLM-CD2");
    assert_eq!(page(0x83).unwrap(), b"\x05\x83\0\x14\x02\x01\0\x10Holm    HOLM-CD2");
    assert_eq!(page(0xb0), Err([5, 0x24, 0]));
}

#[test]
fn only_firmware_sees_a_loaded_drive_as_fixed() {
    let mut drive = loaded(CD_BYTES);
    assert_eq!(drive.run(INQUIRY).unwrap()[1], 0x80);
    drive.set_polled(true);
    assert_eq!(drive.run(INQUIRY).unwrap()[1], 0);
    drive.eject();
    assert_eq!(drive.run(INQUIRY).unwrap()[1], 0x80);
}

#[test]
fn every_read_command_returns_the_same_blocks() {
    for cdb in [
        &[0x08, 0, 0, 16, 2][..],
        &[0x28, 0, 0, 0, 0, 16, 0, 0, 2],
        &[0xa8, 0, 0, 0, 0, 16, 0, 0, 0, 2],
        &[0xbe, 8, 0, 0, 0, 16, 0, 0, 2, 0x10],
        &[0xb9, 0, 0, 0, 2, 16, 0, 2, 18, 0x10],
    ] {
        assert_eq!(loaded(CD_BYTES).run(cdb), Ok(image(32_768, 4096)), "{cdb:x?}");
    }
}

#[test]
fn refusals_name_their_reason() {
    for (cdb, sense) in [
        (&[0x2a][..], [5, 0x20, 0]),
        (&read_12(999, 2), [5, 0x21, 0]),
        (&read_12(1, u32::MAX), [5, 0x21, 0]),
        (&[0xbe, 4, 0, 0, 0, 0, 0, 0, 1, 0x10], [5, 0x64, 0]),
        (&[0xbe, 0, 0, 0, 0, 0, 0, 0, 1, 0xf8], [5, 0x24, 0]),
        (&[0x43, 0, 0, 0, 0, 0, 2], [5, 0x24, 0]),
        (&[0x52, 1, 0, 0, 0, 2], [5, 0x24, 0]),
        (&[0x5a, 0, 0x05], [5, 0x24, 0]),
        (&[0x5a, 0, 0xea], [5, 0x39, 0]),
        (&[0xad], [5, 0x30, 2]),
    ] {
        assert_eq!(loaded(CD_BYTES).run(cdb), Err(sense), "{cdb:x?}");
    }
}

#[test]
fn dvd_above_4_gib_is_complete() {
    let mut drive = loaded(DVD_BYTES);
    assert_eq!(drive.run(&[0x25]).unwrap(), [0, 0x2f, 0xff, 0xff, 0, 0, 8, 0]);
    assert_eq!(drive.run(&[0x23, 0, 0, 0, 0, 0, 0, 1]).unwrap(), [0, 0, 0, 8, 0, 0x30, 0, 0, 2, 0, 8, 0]);
    assert_eq!(drive.run(&read_12(0x2f_ffff, 1)), Ok(image(DVD_BYTES - 2048, 2048)));
    assert_eq!(drive.run(&[0x43, 2, 0, 0, 0, 0, 0xaa, 1]).unwrap()[8..], [0, 255, 59, 74]);
    let physical = drive.run(&[0xad, 0, 0, 0, 0, 0, 0, 0, 0, 16]).unwrap();
    assert_eq!(physical, [8, 2, 0, 0, 1, 0x0f, 1, 0, 0, 3, 0, 0, 0, 0x32, 0xff, 0xff]);
}

#[test]
fn profile_follows_the_size() {
    let profiles = |mut drive: Drive| drive.run(&[0x46, 2, 0, 0, 0, 0, 0, 1]).unwrap()[3..].to_vec();
    assert_eq!(profiles(Drive::new(0)), [16, 0, 0, 0, 0, 0, 0, 3, 8, 0, 16, 0, 0, 0, 8, 0, 0]);
    assert_eq!(profiles(loaded(737_280_000)), [16, 0, 0, 0, 8, 0, 0, 3, 8, 0, 16, 0, 0, 0, 8, 1, 0]);
    assert_eq!(profiles(loaded(737_280_001)), [16, 0, 0, 0, 16, 0, 0, 3, 8, 0, 16, 1, 0, 0, 8, 0, 0]);
}

#[test]
fn features_are_filtered_as_requested() {
    let features = |kind| loaded(CD_BYTES).run(&[0x46, kind, 0, 0x1f, 0, 0, 0, 1]).unwrap()[8..].to_vec();
    assert_eq!(features(0), [0, 0x1f, 0, 0, 1, 0, 3, 0, 1, 5, 3, 0]);
    assert_eq!(features(1), [1, 0, 3, 0, 1, 5, 3, 0]);
    assert_eq!(features(2), [0, 0x1f, 0, 0]);
}

#[test]
fn table_of_contents_has_one_data_track() {
    let toc = |time, format, control| {
        loaded(CD_BYTES).run(&[0x43, time, format, 0, 0, 0, 0, 1, 0, control]).unwrap()
    };
    assert_eq!(toc(0, 0, 0), [0, 18, 1, 1, 0, 0x14, 1, 0, 0, 0, 0, 0, 0, 0x14, 0xaa, 0, 0, 0, 3, 0xe8]);
    assert_eq!(toc(2, 1, 0), [0, 10, 1, 1, 0, 0x14, 1, 0, 0, 0, 2, 0]);
    assert_eq!(toc(0, 0, 0x40), [0, 10, 1, 1, 0, 0x14, 1, 0, 0, 0, 0, 0]);
    assert_eq!(toc(2, 2, 0)[26..37], [1, 0x14, 0, 0xa2, 0, 0, 0, 0, 0, 15, 25]);
}

#[test]
fn disc_is_complete_and_silent() {
    let mut drive = loaded(CD_BYTES);
    assert_eq!(drive.run(&[0x51, 0, 0, 0, 0, 0, 0, 0, 9]).unwrap(), [0, 32, 0x0e, 1, 1, 1, 1, 0x20, 0]);
    let track = drive.run(&[0x52, 1, 0, 0, 0, 1, 0, 1]).unwrap();
    assert_eq!(track[..12], [0, 34, 1, 1, 0, 4, 1, 0, 0, 0, 0, 0]);
    assert_eq!(track[24..28], [0, 0, 3, 0xe8]);
    assert_eq!(drive.run(&[0x42, 0, 0x40, 1, 0, 0, 0, 0, 8]).unwrap(), [0, 0x15, 0, 12, 1, 0x14, 1, 1]);
}

#[test]
fn capabilities_show_the_lock() {
    let mut drive = Drive::new(0);
    drive.run(LOCK).unwrap();
    assert_eq!(drive.run(&[0x1a, 0, 0x2a, 0, 11]).unwrap(), [35, 0, 0, 0, 0x2a, 30, 8, 0, 0, 0, 0x2b]);
    drive.reset();
    let page = drive.run(&[0x5a, 0, 0x2a, 0, 0, 0, 0, 0, 15]).unwrap();
    assert_eq!(page, [0, 38, 0, 0, 0, 0, 0, 0, 0x2a, 30, 8, 0, 0, 0, 0x29]);
}

#[test]
fn mode_select_refuses_changes() {
    for (retries, status, sense) in [(0, 0, [0, 0, 0]), (5, 1, [5, 0x26, 0])] {
        let mut drive = Drive::new(0);
        let mut pages = drive.run(&[0x5a, 0, 0x3f, 0, 0, 0, 0, 1]).unwrap();
        pages[11] = retries;
        drive.send(&[0x55, 0x10, 0, 0, 0, 0, 0, 0, 74], OUT, 74);
        drive.bulk_out(&pages).unwrap();
        assert_eq!((drive.finish(), drive.sense()), ((status, 0), sense));
    }
}
