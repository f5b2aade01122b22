//! Devices of the host.

use holm_screen::usb::passed::{Order, Outcome, Speed};

use crate::driver::*;
use crate::machine::{BASE, Machine, image};
use crate::wire::{FROM_DEVICE, TO_DEVICE, Wire};

fn start(speed: Speed) -> (Driver<Machine>, Wire, u8) {
    let mut driver = Machine::start();
    let wire = Wire::plug(&mut driver.bus, 0, speed);
    let slot = wire.enumerate(&mut driver);
    (driver, wire, slot)
}

#[test]
fn port_shows_the_speed_and_the_removal() {
    for speed in [Speed::Low, Speed::Full, Speed::High, Speed::Super] {
        let (mut driver, wire, slot) = start(speed);
        let status = driver.bus.read_register(portsc(wire.port));
        assert_eq!((status & 3, status >> 10 & 15), (3, speed as u32));
        driver.submit(slot, IN, &[trb(NORMAL, BASE + BUFFER, 8, IOC)]);
        driver.events();
        driver.bus.controller.plug(0, None);
        driver.bus.pass(Default::default());
        assert_eq!(driver.event(|event| event.kind() == PORT_EVENT).parameter >> 24, u64::from(wire.port));
        assert_eq!(driver.bus.read_register(portsc(wire.port)) & 3, 0);
        assert_eq!(driver.order(DISABLE_SLOT, slot, 0), SUCCESS);
    }
}

#[test]
fn waiting_read_needs_no_timer_and_ends_with_a_short_packet() {
    let (mut driver, mut wire, slot) = start(Speed::Full);
    driver.submit(slot, IN, &[trb(NORMAL, BASE + BUFFER, 4096, ISP | IOC)]);
    driver.events();
    while driver.bus.advance() {}
    wire.complete(&mut driver.bus, FROM_DEVICE, 5, Outcome::Done);
    let event = driver.transfer_event(slot, IN);
    assert_eq!((event.code(), event.length()), (SHORT, 4091));
    assert_eq!(driver.bytes(BASE + BUFFER, 6), [image(0, 5), vec![0]].concat());
}

#[test]
fn control_transfer_is_one_request() {
    let (mut driver, mut wire, slot) = start(Speed::High);
    driver.bus.write_memory(BASE + BUFFER, b"abc");
    let stages =
        [setup(0x2109, 0x200, 1, 3), trb(DATA, BASE + BUFFER, 3, 0), trb(STATUS, 0, 0, IOC | DIR_IN)];
    driver.submit(slot, CONTROL, &stages);
    wire.take_orders(&mut driver.bus);
    assert_eq!(wire.requests[&0], b"\x21\x09\0\x02\x01\0\x03\0abc");
    wire.complete(&mut driver.bus, 0, 3, Outcome::Done);
    assert_eq!(driver.transfer_event(slot, CONTROL).code(), SUCCESS);
}

#[test]
fn requests_that_concern_the_hosts_controller_are_not_sent_as_they_are() {
    let (mut driver, mut wire, slot) = start(Speed::High);
    assert_eq!(driver.control(slot, setup(0x0005, 9, 0, 0)), Err(STALL));
    for request in [setup(0x0009, 2, 0, 0), setup(0x010b, 1, 3, 0), setup(0x0201, 0, 0x81, 0)] {
        driver.submit(slot, CONTROL, &[request, trb(STATUS, 0, 0, IOC | DIR_IN)]);
        wire.complete(&mut driver.bus, 0, 0, Outcome::Done);
        assert_eq!(driver.transfer_event(slot, CONTROL).code(), SUCCESS);
    }
    driver.reset_port(wire.port);
    driver.reset_port(wire.port);
    wire.take_orders(&mut driver.bus);
    let interface = Order::SetInterface { interface: 3, alternative: 1 };
    assert_eq!(
        wire.others,
        [Order::SetConfiguration(2), interface, Order::ClearHalt { endpoint: 0x81 }, Order::Reset]
    );
}

#[test]
fn failure_halts_the_endpoint_until_the_guest_recovers_it() {
    let (mut driver, mut wire, slot) = start(Speed::Super);
    for (outcome, code) in
        [(Outcome::Stall, STALL), (Outcome::Babble, BABBLE), (Outcome::Failed, TRANSACTION_ERROR)]
    {
        driver.submit(slot, OUT, &[trb(NORMAL, BASE + BUFFER, 1024, IOC); 2]);
        wire.complete(&mut driver.bus, TO_DEVICE, 512, outcome);
        let event = driver.transfer_event(slot, OUT);
        assert_eq!((event.code(), event.length(), wire.requests.len()), (code, 512, 0));
        driver.recover(slot, OUT);
    }
}

#[test]
fn soft_retry_repeats_no_data() {
    let (mut driver, mut wire, slot) = start(Speed::High);
    driver.bus.write_memory(BASE + BUFFER, &image(0, 2048));
    driver.submit(slot, OUT, &[trb(NORMAL, BASE + BUFFER, 2048, IOC)]);
    wire.complete(&mut driver.bus, TO_DEVICE, 512, Outcome::Failed);
    assert_eq!(driver.transfer_event(slot, OUT).code(), TRANSACTION_ERROR);
    assert_eq!(driver.order(RESET_ENDPOINT, slot, OUT), SUCCESS);
    driver.submit(slot, OUT, &[]);
    wire.complete(&mut driver.bus, TO_DEVICE, usize::MAX, Outcome::Done);
    assert_eq!(driver.transfer_event(slot, OUT).code(), SUCCESS);
    assert_eq!(wire.received, image(0, 2048));
}

#[test]
fn hanging_device_blocks_no_other() {
    let (mut driver, mut hanging, slot) = start(Speed::High);
    driver.submit(slot, OUT, &[trb(NORMAL, BASE + BUFFER, 8, IOC)]);
    hanging.take_orders(&mut driver.bus);
    assert_eq!(driver.order(STOP_ENDPOINT, slot, OUT), SUCCESS);
    Wire::plug(&mut driver.bus, 1, Speed::Full).check_recovery(&mut driver);
    let cd = driver.enumerate(CD_1);
    assert_eq!(driver.read_blocks(cd, 1, 1), image(2048, 2048));
}
