//! The keyboard, the tablet and the drives.

use std::time::Duration;

use holm_screen::usb::Input;

use crate::driver::*;
use crate::machine::{BASE, Machine, image};
use crate::scripts::transfer;

/// The device is in slot 1.
fn polling(port: u8) -> Driver<Machine> {
    let mut driver = Machine::start();
    driver.enumerate(port);
    driver.poll(1);
    driver
}

fn press(driver: &mut Driver<Machine>, usage: u8) {
    driver.bus.input(Input::Key { usage, is_down: true });
}

fn tap(driver: &mut Driver<Machine>, usage: u8) {
    press(driver, usage);
    driver.bus.input(Input::Key { usage, is_down: false });
}

#[test]
fn keyboard_reports_modifiers_and_rollover() {
    let mut driver = polling(KEYBOARD);
    for usage in [0xe1, 4, 4, 5, 6, 7, 8, 9] {
        press(&mut driver, usage);
    }
    tap(&mut driver, 10);
    let reports: Vec<_> = (0..9).map(|_| driver.report(1)).collect();
    assert_eq!(reports[6..], [[2, 0, 4, 5, 6, 7, 8, 9], [2, 0, 1, 1, 1, 1, 1, 1], [2, 0, 4, 5, 6, 7, 8, 9]]);
    assert_eq!(driver.bus.controller.next_run(), None);
}

#[test]
fn guest_sets_lights_and_idle_rate() {
    let mut driver = polling(KEYBOARD);
    transfer(
        &mut driver,
        1,
        CONTROL,
        &[setup(0x2109, 0x200, 0, 1), trb(DATA, 2, 1, IDT), trb(STATUS, 0, 0, IOC)],
    );
    assert_eq!(driver.bus.controller.leds(), 2);
    driver.control(1, setup(0x210a, 25 << 8, 0, 0)).unwrap();
    press(&mut driver, 4);
    assert_eq!((driver.report(1)[2], driver.report(1)[2], driver.bus.now.as_millis()), (4, 4, 100));
}

#[test]
fn long_paste_arrives_at_the_pace_of_the_firmware() {
    let mut driver = polling(KEYBOARD);
    driver.control(1, setup(0x210b, 0, 0, 0)).unwrap();
    let text = (4..40).cycle().take(9000);
    let mut untyped = text.clone();
    for expected in text {
        while driver.bus.controller.has_room_for_input()
            && let Some(usage) = untyped.next()
        {
            tap(&mut driver, usage);
        }
        assert_eq!([driver.report(1)[2], driver.report(1)[2]], [expected, 0]);
    }
    assert!(driver.bus.now > 9000 * Duration::from_millis(30));
}

#[test]
fn only_motion_is_coalesced() {
    let mut driver = polling(TABLET);
    let inputs =
        [(1, 0, 0), (2, 0, 0), (3, 0, 0), (4, 1, 0), (5, 1, 0), (6, 1, 0), (6, 0, 0), (6, 0, -1), (6, 0, -1)];
    for (x, buttons, wheel) in inputs {
        driver.bus.input(Input::Pointer { x, y: u16::MAX, buttons, wheel });
    }
    for (x, buttons, wheel) in
        [(1, 0, 0), (3, 0, 0), (4, 1, 0), (6, 1, 0), (6, 0, 0), (6, 0, 255), (6, 0, 255)]
    {
        assert_eq!(driver.report(1), [buttons, x, 0, 0xff, 0x7f, wheel]);
    }
    assert_eq!(driver.bus.controller.next_run(), None);
}

#[test]
fn keys_without_a_driver_are_not_replayed() {
    // The firmware halts the controller before it starts a kernel. A system can suspend the port.
    for (register, leave, come_back) in [(USBCMD, 0, 1), (portsc(KEYBOARD), 0x1_0060, 0x1_0000)] {
        let mut driver = polling(KEYBOARD);
        press(&mut driver, 4);
        tap(&mut driver, 5);
        assert_eq!(driver.report(1)[2], 4);
        driver.bus.write_register(register, leave);
        assert!(!driver.bus.controller.has_driver());
        press(&mut driver, 6);
        driver.bus.write_register(register, come_back);
        assert!(driver.bus.controller.has_driver());
        assert_eq!((driver.report(1), driver.bus.controller.next_run()), (vec![0; 8], None));
    }
}

#[test]
fn reboot_discards_the_input_of_a_crashed_guest() {
    let mut driver = polling(KEYBOARD);
    while driver.bus.controller.has_room_for_input() {
        tap(&mut driver, 4);
    }
    driver.bus.controller.reset();
    assert!(driver.bus.controller.has_room_for_input() && !driver.bus.controller.has_driver());
}

#[test]
fn paused_guest_keeps_its_driver_and_every_key() {
    let mut driver = polling(KEYBOARD);
    for usage in 4..8 {
        tap(&mut driver, usage);
        driver.bus.pass(Duration::from_secs(1000));
        assert!(driver.bus.controller.has_driver());
        assert_eq!(driver.bus.controller.next_run(), None);
    }
    assert_eq!([(); 8].map(|()| driver.report(1)[2]), [4, 0, 5, 0, 6, 0, 7, 0]);
}

#[test]
fn only_a_lasting_stop_ends_the_driver() {
    for (seconds, has_driver, keys) in [(1, true, [4, 0]), (5, false, [5, 0])] {
        let mut driver = polling(KEYBOARD);
        assert_eq!(driver.order(STOP_ENDPOINT, 1, IN), SUCCESS);
        assert_eq!(driver.transfer_event(1, IN).code(), STOPPED);
        tap(&mut driver, 4);
        driver.bus.pass(Duration::from_secs(seconds));
        assert_eq!(driver.bus.controller.has_driver(), has_driver);
        driver.submit(1, IN, &[]);
        tap(&mut driver, 5);
        assert_eq!([(); 2].map(|()| driver.report(1)[2]), keys);
    }
}

#[test]
fn reset_releases_keys_and_buttons() {
    let key = (KEYBOARD, Input::Key { usage: 4, is_down: true }, vec![0; 8]);
    let button = (TABLET, Input::Pointer { x: 7, y: 9, buttons: 1, wheel: 0 }, vec![0, 7, 0, 9, 0, 0]);
    for (port, input, released) in [key, button] {
        let mut driver = polling(port);
        driver.bus.input(input);
        assert_ne!(driver.report(1), released);
        let mut driver = Driver::start(driver.bus, BASE);
        driver.enumerate(port);
        assert_eq!(driver.control(1, setup(0xa101, 0x100, 0, 8)).unwrap(), released);
        driver.poll(1);
        assert_eq!((driver.report(1), driver.bus.controller.next_run()), (released, None));
    }
}

#[test]
fn report_descriptors_match_the_reports() {
    for (port, expected_bits) in [(KEYBOARD, (64, 8)), (TABLET, (48, 0))] {
        let mut driver = polling(port);
        let length = driver.control(1, setup(0x8106, 0x2100, 0, 9)).unwrap()[7];
        let mut items = driver.control(1, setup(0x8106, 0x2200, 0, length.into())).unwrap();
        let (mut size, mut count, mut depth, mut bits) = (0, 0, 0, (0, 0));
        while let Some(&item) = items.first() {
            match item {
                0x75 => size = items[1],
                0x95 => count = items[1],
                0x81 => bits.0 += size * count,
                0x91 => bits.1 += size * count,
                0xa1 => depth += 1,
                0xc0 => depth -= 1,
                _ => {}
            }
            items.drain(..=usize::from(item & 3));
        }
        assert_eq!((bits, depth), (expected_bits, 0));
    }
}

#[test]
fn drives_have_their_own_serial_numbers_and_media() {
    let mut driver = Machine::start();
    for (port, serial, status) in [(CD_1, b"000000000300", 0), (CD_2, b"000000000301", 1)] {
        let slot = driver.enumerate(port);
        let text = driver.control(slot, setup(0x8006, 0x303, 0x409, 255)).unwrap();
        assert_eq!(text.into_iter().skip(2).step_by(2).collect::<Vec<_>>(), serial);
        assert_eq!(driver.scsi(slot, &[0; 6], 0).1, status);
    }
}

#[test]
fn loaded_drive_is_fixed_only_for_the_firmware() {
    let mut driver = Machine::start();
    let slot = driver.enumerate(CD_1);
    for (command, removable) in [(1, 0), (RUN_WITH_INTERRUPTS, 0x80)] {
        driver.bus.write_register(USBCMD, command);
        assert_eq!(driver.scsi(slot, &[0x12, 0, 0, 0, 36, 0], 36).0[1], removable);
    }
}

#[test]
fn drive_recovers_from_an_invalid_wrapper() {
    let mut driver = Machine::start();
    let slot = driver.enumerate(CD_1);
    let invalid = [trb(NORMAL, BASE + BUFFER, 30, CHAIN), trb(EVENT_DATA, 7, 0, IOC)];
    assert_eq!(transfer(&mut driver, slot, OUT, &invalid), [(0, STALL, 30)]);
    driver.recover(slot, OUT);
    driver.control(slot, setup(0x21ff, 0, 0, 0)).unwrap();
    assert_eq!(driver.control(slot, setup(0x8200, 0, 2, 2)), Ok(vec![1, 0]));
    driver.control(slot, setup(0x0201, 0, 2, 0)).unwrap();
    assert_eq!(driver.read_blocks(slot, 0, 1), image(0, 2048));
}

#[test]
fn transfer_survives_a_stop_and_serialisation() {
    let mut driver = Machine::start();
    let slot = driver.enumerate(CD_1);
    driver.begin_scsi(slot, &read_10(0, 75), 153_600);
    let parts = [(0, 60_001), (60_001, 60_000), (120_001, 33_599)];
    let addresses =
        driver.submit(slot, IN, &parts.map(|(at, length)| trb(NORMAL, BASE + BUFFER + at, length, CHAIN)));
    driver.bus.wait();
    assert_eq!(driver.order(STOP_ENDPOINT, slot, IN), SUCCESS);
    let stop = driver.transfer_event(slot, IN);
    assert_eq!((stop.parameter, stop.code(), stop.length()), (addresses[2], STOPPED, 33_280));
    driver.bus.reload();
    assert_eq!(transfer(&mut driver, slot, IN, &[trb(EVENT_DATA, 7, 0, IOC)]), [(7, SUCCESS, 153_600)]);
    assert!(driver.bytes(BASE + BUFFER, 153_600) == image(0, 153_600));
    assert_eq!(driver.finish_scsi(slot), (0, 0));
}
