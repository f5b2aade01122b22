//! Registers, interrupts and malformed rings.

use std::time::Duration;

use crate::driver::*;
use crate::machine::{BASE, Machine, image};
use crate::scripts::transfer;

fn quiet() -> Driver<Machine> {
    let mut driver = Machine::start();
    driver.enumerate(CD_1);
    driver.events();
    driver.bus.controller.take_interrupt();
    driver
}

#[test]
fn accesses_can_have_any_width() {
    let mut machine = Machine::start().bus;
    let mut bytes = [0; 8];
    machine.write(DCBAAP, &[0xff, 2, 3, 4, 5, 6, 7, 8]);
    machine.write(DCBAAP + 3, &[9, 9]);
    machine.controller.read(DCBAAP, &mut bytes, machine.now);
    assert_eq!(bytes, [0xc0, 2, 3, 9, 9, 6, 7, 8]);
    machine.controller.read(2, &mut bytes[..2], machine.now);
    assert_eq!(bytes[..2], [0, 1]);
    machine.write(portsc(1), &[0x10]);
    machine.write(portsc(1) + 3, &[2]);
    machine.write(USBCMD + 1, &[8]);
    assert_eq!(
        [portsc(1), portsc(5), USBCMD].map(|at| machine.read_register(at)),
        [0x222_0e03, 0x2a0, 0x805]
    );
}

#[test]
fn microframes_count_while_running() {
    let mut driver = quiet();
    driver.bus.pass(Duration::from_millis(2049));
    assert_eq!((driver.bus.read_register(MFINDEX), driver.bus.controller.next_run()), (8, None));
    driver.bus.write_register(USBCMD, 0);
    driver.bus.pass(Duration::from_secs(1));
    assert_eq!(driver.bus.read_register(MFINDEX), 8);
    driver.bus.write_register(USBCMD, 0x401);
    driver.event(|event| event.kind() == 39);
    assert_eq!((driver.bus.now.as_millis(), driver.bus.read_register(MFINDEX)), (5096, 0));
}

#[test]
fn masked_interrupt_arrives_when_enabled() {
    for (register, off, on) in [(IMAN, 0, 3), (USBCMD, 1, RUN_WITH_INTERRUPTS)] {
        let mut driver = quiet();
        driver.bus.write_register(register, off);
        driver.submit(0, 0, &[trb(NO_OP_COMMAND, 0, 0, 0)]);
        assert!(!driver.bus.controller.take_interrupt());
        driver.bus.write_register(register, on);
        assert!(driver.bus.controller.take_interrupt());
        assert_eq!(driver.bus.read_register(IMAN), 2);
    }
}

#[test]
fn event_can_block_its_interrupt() {
    let mut driver = quiet();
    assert_eq!(transfer(&mut driver, 1, IN, &[trb(EVENT_DATA, 7, 0, IOC | BEI)]), [(7, SUCCESS, 0)]);
    assert!(!driver.bus.controller.take_interrupt());
}

#[test]
fn full_event_ring_loses_nothing() {
    let mut driver = quiet();
    let addresses = driver.submit(0, 0, &[trb(NO_OP_COMMAND, 0, 0, 0); 50]);
    let mut events: Vec<_> = std::iter::from_fn(|| driver.pop_event()).collect();
    assert_eq!(events.split_off(30), [trb(37, 0, RING_FULL << 24, 0)]);
    driver.acknowledge();
    events.extend(driver.events());
    assert_eq!(events.iter().map(|event| event.parameter).collect::<Vec<_>>(), addresses);
}

#[test]
fn unread_events_do_not_pile_up() {
    let mut driver = quiet();
    for _ in 0..1000 {
        driver.reset_port(KEYBOARD);
        driver.submit(0, 0, &[]);
        driver.write_64(CRCR, 4);
    }
    assert!(driver.bus.reload() < 6000);
}

#[test]
fn restore_continues_the_event_ring() {
    let mut driver = quiet();
    driver.bus.write_register(USBCMD, 0);
    driver.bus.write_register(USBCMD, 0x200);
    assert_eq!(driver.bus.read_register(USBSTS) & 0x400, 0x400, "nothing was saved");
    driver.bus.write_register(USBCMD, 0x100);
    driver.write_64(ERSTBA, BASE + EVENT_TABLE);
    driver.bus.write_register(USBCMD, 0x200);
    driver.bus.write_register(USBCMD, RUN_WITH_INTERRUPTS);
    assert_eq!(driver.read_blocks(1, 0, 1), image(0, 2048));
}

#[test]
fn broken_links_halt_the_controller() {
    for (target, status) in [(quiet().enqueue_pointer(1, IN), 0x1001), (u64::MAX, 5)] {
        let mut driver = quiet();
        driver.submit(1, IN, &[trb(LINK, target, 0, 0)]);
        assert_eq!(driver.bus.read_register(USBSTS) & 0x1005, status);
    }
}

#[test]
fn endless_ring_starves_nothing() {
    let mut driver = quiet();
    driver.submit(1, CONTROL, &[trb(NO_OP, 0, 0, 0), trb(LINK, driver.enqueue_pointer(1, CONTROL), 0, 0)]);
    assert_eq!(driver.bus.controller.next_run(), Some(Duration::from_millis(2)));
    assert_eq!(driver.read_blocks(1, 0, 1), image(0, 2048));
}

#[test]
fn bad_transfers_stop_only_their_endpoint() {
    let mut driver = quiet();
    let small = trb(NORMAL, BASE + BUFFER, 8, 0);
    assert_eq!(transfer(&mut driver, 1, IN, &[small.with(IDT)]), [(0, TRB_ERROR, 8)]);
    assert_eq!((driver.context(1, IN)[0], driver.skip_queued(1, IN)), (4, SUCCESS));
    driver.begin_scsi(1, &[0; 6], 0);
    assert_eq!(transfer(&mut driver, 1, IN, &[small]), [(0, BABBLE, 0)]);
    driver.bus.write_register(portsc(CD_1), 2);
    assert_eq!(transfer(&mut driver, 1, OUT, &[small]), [(0, TRANSACTION_ERROR, 8)]);
}
