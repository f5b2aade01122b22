//! Scripted rings with their results, for both Holm's controller and QEMU's.
//!
//! Each call of `differs` is a deliberate difference. It names the section of the specification that Holm follows.

use std::fmt::Debug;

use crate::driver::*;
use crate::machine::{Machine, image};

/// The index of the TRB or the event data, the completion code, and the length.
type Event = (u64, u32, u32);

#[test]
fn scripted_rings_follow_the_specification() {
    run(Machine::start(), false);
}

pub fn run(mut driver: Driver<impl Bus>, is_qemu: bool) {
    let mut results = Results { is_qemu, mismatches: Vec::new() };
    ports(&mut driver, &mut results);
    slots(&mut driver, &mut results);
    let keyboard = driver.enumerate(KEYBOARD);
    control_transfers(&mut driver, &mut results, keyboard);
    stops(&mut driver, &mut results, keyboard);
    bulk_transfers(&mut driver, &mut results);
    abort_and_restore(&mut driver, &mut results);
    assert!(results.mismatches.is_empty(), "{:#?}", results.mismatches);
}

struct Results {
    is_qemu: bool,
    mismatches: Vec<String>,
}

impl Results {
    fn same<T: PartialEq + Debug>(&mut self, rule: &str, actual: T, expected: T) {
        if actual != expected {
            self.mismatches.push(format!("{rule}: {actual:?} instead of {expected:?}"));
        }
    }

    fn differs<T: PartialEq + Debug>(&mut self, rule: &str, actual: T, holm: T, qemu: T) {
        self.same(rule, actual, if self.is_qemu { qemu } else { holm });
    }
}

fn summarise(events: &[Trb], addresses: &[u64]) -> Vec<Event> {
    let source = |event: &Trb| match event.control & 4 {
        0 => addresses.iter().position(|each| *each == event.parameter).expect("a TRB of the script") as u64,
        _ => event.parameter,
    };
    events.iter().map(|event| (source(event), event.code(), event.length())).collect()
}

pub fn transfer(driver: &mut Driver<impl Bus>, slot: u8, endpoint: u8, trbs: &[Trb]) -> Vec<Event> {
    driver.events();
    let addresses = driver.submit(slot, endpoint, trbs);
    summarise(&[vec![driver.transfer_event(slot, endpoint)], driver.events()].concat(), &addresses)
}

fn ports(driver: &mut Driver<impl Bus>, results: &mut Results) {
    results.differs("4.19.2: a start announces connected ports", driver.events().len(), 4, 0);
    let mut write = |value: u32| {
        driver.bus.write_register(portsc(TABLET), 0x200 | value);
        let events = driver.events();
        assert!(events.iter().all(|event| *event == trb(PORT_EVENT, 2 << 24, SUCCESS << 24, 0)));
        (driver.bus.read_register(portsc(TABLET)), events.len())
    };
    results.same("connected", write(0), (0x2_0ee1, 0));
    results.same("connection acknowledged", write(0x2_0000), (0xee1, 0));
    results.same("reset", write(0x10), (0x20_0e03, 1));
    results.same("reset acknowledged", write(0x20_0000), (0xe03, 0));
    results.same("link state without the strobe", write(0x60), (0xe03, 0));
    results.same("suspended", write(0xe01_0060), (0xe00_0e63, 0));
    results.differs("4.15.2.2: resuming is a state", write(0x1_01e0), (0xfe3, 0), (0xe63, 0));
    results.same("resumed", write(0x1_0000), (0x40_0e03, 1));
    results.differs("5.4.8: a port can be disabled", write(0x40_0002), (0xee1, 0), (0xe03, 0));
    driver.bus.write_register(portsc(TABLET) + 4, 0x14f);
    results.differs("5.4.9: PORTPMSC is stored", driver.bus.read_register(portsc(TABLET) + 4), 0x148, 0);
}

fn slots(driver: &mut Driver<impl Bus>, results: &mut Results) {
    results.same("unknown command", driver.order(31, 0, 0), TRB_ERROR);
    results.same("impossible slot", driver.order(DISABLE_SLOT, 200, 0), TRB_ERROR);
    results.same("slot not enabled", driver.order(RESET_DEVICE, 5, 0), 11);
    driver.reset_port(TABLET);
    results.same("first slot", driver.command(trb(ENABLE_SLOT, 0, 0, 0)).slot(), 1);
    let run = |driver: &mut Driver<_>, command: Trb| {
        (driver.command(command.to(1, 0)).code(), driver.context(1, 0)[3])
    };
    let address = driver.address_command(1, 99);
    results.same("impossible port", run(driver, address), (TRB_ERROR, 0));
    let address = driver.address_command(1, TABLET);
    results.same("default", run(driver, address.with(BSR)), (SUCCESS, 1 << 27));
    results.differs(
        "4.6.11: a reset needs an address",
        driver.order(RESET_DEVICE, 1, 0),
        WRONG_STATE,
        SUCCESS,
    );
    results.same("addressed", run(driver, address), (SUCCESS, 2 << 27 | 1));
    let input = driver.input_context(1, TABLET, &[(CONTROL, 4, 8)]);
    results.same("evaluated", run(driver, trb(EVALUATE, input, 0, 0)), (SUCCESS, 2 << 27 | 1));
    results.same("packet size", driver.context(1, CONTROL)[1], 0x8_0026);
    let configure = trb(CONFIGURE, driver.input_context(1, TABLET, &[(IN, 7, 8)]), 0, 0);
    results.same("configured", run(driver, configure), (SUCCESS, 3 << 27 | 1));
    results.same("slot context", driver.context(1, 0), [0x1830_0000, 0x2_0000, 0, 0x1800_0001, 0]);
    driver.store(input, &[1 << IN]);
    results.same("dropped and added", run(driver, configure), (SUCCESS, 3 << 27 | 1));
    results.same("endpoint running", driver.context(1, IN)[0], 1);
    results.same("deconfigured", run(driver, configure.with(DECONFIGURE)), (SUCCESS, 2 << 27 | 1));
    results.same("endpoint disabled", driver.context(1, IN)[0], 0);
    let reset = run(driver, trb(RESET_DEVICE, 0, 0, 0));
    results.differs("4.6.11: a reset clears the address", reset, (SUCCESS, 1 << 27), (SUCCESS, 1 << 27 | 1));
    results.same("configured too early", driver.command(configure.to(1, 0)).code(), WRONG_STATE);
    results.same("disabled", driver.order(DISABLE_SLOT, 1, 0), SUCCESS);
}

fn control_transfers(driver: &mut Driver<impl Bus>, results: &mut Results, slot: u8) {
    let buffer = driver.base + BUFFER;
    let (request, data, status) =
        (setup(0x8006, 0x100, 0, 64), trb(DATA, buffer, 64, DIR_IN), trb(STATUS, 0, 0, IOC));
    let mark = |value| trb(EVENT_DATA, value, 0, IOC);
    let mut run = |trbs: &[Trb]| transfer(driver, slot, CONTROL, trbs);
    results.same("as Linux", run(&[request, data.with(ISP), status]), vec![(1, SHORT, 46), (2, SUCCESS, 0)]);
    let events = run(&[request.with(IOC), data.with(ISP | IOC), status]);
    results.same("as edk2", events, vec![(0, SUCCESS, 0), (1, SHORT, 46), (2, SUCCESS, 0)]);
    results.same("edk2's status direction", run(&[setup(0x210b, 0, 0, 0), status]), vec![(1, SUCCESS, 0)]);
    results.same("unreported short packet", run(&[request, data, status]), vec![(2, SUCCESS, 0)]);
    // The link comes to lie at each place of the transfer.
    for _ in 0..RING_TRBS {
        let events = run(&[request, data.with(CHAIN), mark(70), trb(STATUS, 0, 0, CHAIN), mark(71)]);
        results.same("event data", events, vec![(70, SHORT, 18), (71, SUCCESS, 0)]);
    }
    let events = run(&[setup(0x2109, 0x200, 0, 1), trb(DATA, 2, 1, IDT), status.with(DIR_IN)]);
    results.same("immediate data", events, vec![(2, SUCCESS, 0)]);
    let events = run(&[setup(0x8006, 0x5500, 0, 64), data, status]);
    results.differs("4.10.2.1: a stall names its stage", events, vec![(1, STALL, 64)], vec![(0, STALL, 0)]);
    results.same("halted", driver.context(slot, CONTROL)[0], 2);
    results.same("moved while halted", driver.skip_queued(slot, CONTROL), WRONG_STATE);
    driver.recover(slot, CONTROL);
    results.same("recovered", driver.control(slot, setup(0x8008, 0, 0, 1)), Ok(vec![1]));
}

fn stops(driver: &mut Driver<impl Bus>, results: &mut Results, slot: u8) {
    let addresses = driver.submit(slot, IN, &[trb(NORMAL, driver.base + BUFFER, 8, IOC)]);
    results.same("reset while running", driver.order(RESET_ENDPOINT, slot, IN), WRONG_STATE);
    results.same("moved while running", driver.skip_queued(slot, IN), WRONG_STATE);
    results.same("stop", driver.order(STOP_ENDPOINT, slot, IN), SUCCESS);
    results.same("stopped transfer", summarise(&driver.events(), &addresses), vec![(0, STOPPED, 8)]);
    let [state, _, dequeue, ..] = driver.context(slot, IN);
    results.same("stopped", state, 3);
    results.differs("4.6.9: the ring stays at the stopped TRB", dequeue - addresses[0] as u32, 1, 17);
    results.differs(
        "4.6.9: a second stop fails",
        driver.order(STOP_ENDPOINT, slot, IN),
        WRONG_STATE,
        SUCCESS,
    );
    results.same("moved", driver.skip_queued(slot, IN), SUCCESS);
    results.same("new position", driver.context(slot, IN)[2] - addresses[0] as u32, 17);
    driver.submit(slot, IN, &[]);
    results.same("stop while idle", driver.order(STOP_ENDPOINT, slot, IN), SUCCESS);
    let events = summarise(&driver.events(), &[addresses[0] + 16]);
    results.differs("4.6.9: every stop has an event", events, vec![(0, STOPPED_IDLE, 0)], vec![]);
}

fn bulk_transfers(driver: &mut Driver<impl Bus>, results: &mut Results) {
    let (slot, buffer) = (driver.enumerate(CD_1), driver.base + BUFFER);
    let part = |offset, length, flags| trb(NORMAL, buffer + offset, length, flags);
    let mark = |value| trb(EVENT_DATA, value, 0, IOC);
    assert_eq!(driver.read_blocks(slot, 3, 40), image(3 * 2048, 40 * 2048));
    results.same(
        "capacity",
        driver.scsi(slot, b"\x25\0\0\0\0\0\0\0\0\0", 8),
        (vec![0, 0, 1, 255, 0, 0, 8, 0], 0),
    );

    driver.bus.write_memory(buffer, &command_wrapper(&read_10(1, 1), 2048));
    let events = transfer(driver, slot, OUT, &[part(0, 10, CHAIN), part(10, 21, IOC)]);
    results.same("gathered command", events, vec![(1, SUCCESS, 0)]);
    let events = transfer(
        driver,
        slot,
        IN,
        &[part(0, 700, CHAIN), mark(70).with(CHAIN), part(700, 1348, CHAIN), mark(71)],
    );
    let both = vec![(70, SUCCESS, 700), (71, SUCCESS, 1348)];
    results.differs("4.11.5.2: each Event Data TRB has an event", events, both, vec![(70, SUCCESS, 700)]);
    assert_eq!(driver.bytes(buffer, 2048), image(2048, 2048));
    results.same("short status", transfer(driver, slot, IN, &[part(0, 512, ISP)]), vec![(0, SHORT, 499)]);

    let mut status = |trbs: &[Trb]| {
        driver.begin_scsi(slot, &[0; 6], 0);
        transfer(driver, slot, IN, trbs)
    };
    let events = status(&[part(0, 512, CHAIN), part(512, 512, CHAIN), mark(70).with(CHAIN), mark(71)]);
    results.same("event data after a short packet", events, vec![(70, SHORT, 13)]);
    let events = status(&[part(0, 512, CHAIN | ISP), part(512, 512, CHAIN | ISP), part(1024, 512, IOC)]);
    let both = vec![(0, SHORT, 499), (2, SHORT, 499)];
    results.differs("4.10.1.1: the end of a short TD has an event", events, both, vec![(0, SHORT, 499)]);
}

fn abort_and_restore(driver: &mut Driver<impl Bus>, results: &mut Results) {
    for stop_or_abort in [2, 4] {
        results.differs("5.4.5: an idle ring is running", driver.bus.read_register(CRCR) & 8, 8, 0);
        driver.write_64(CRCR, stop_or_abort);
        let event = driver.event(|event| event.code() == RING_STOPPED);
        results.differs(
            "4.6.1.1: a stop names the next command",
            event.parameter,
            driver.enqueue_pointer(0, 0) & !1,
            0,
        );
        results.same("ring stopped", driver.bus.read_register(CRCR) & 8, 0);
        results.same("ring restarted", driver.order(NO_OP_COMMAND, 0, 0), SUCCESS);
    }
    for command in [0, 0x100, 0x200] {
        driver.bus.write_register(USBCMD, command);
    }
    results.differs("4.23.2: a restore succeeds", driver.bus.read_register(USBSTS) & 0x701, 1, 0x401);
}
