//! A guest that follows arbitrary bytes. Most actions are nearly valid, so that short inputs reach deep states.
//!
//! Work and state must stay bounded, and the devices must work again after a reset.

use std::time::Duration;

use holm_screen::display::{self, Mode};
use holm_screen::pci::ConfigSpace;
use holm_screen::usb::Input;
use holm_screen::usb::passed::{Outcome, Speed};

use super::choices::Choices;
use super::driver::*;
use super::machine::{BASE, IMAGE_BYTES, Machine, image};
use super::wire::Wire;

const MAX_ACTIONS: usize = 256;
const MAX_ACCESSED_BYTES: usize = 8 << 20;
const MAX_JSON_BYTES: usize = 16 << 20;

const REGISTERS: [u64; 10] = [USBCMD, USBSTS, CRCR, DCBAAP, MFINDEX, IMAN, ERSTSZ, ERSTBA, ERDP, DOORBELLS];
const OPCODES: &[u8] =
    b"\x00\x03\x12\x1a\x1b\x1e\x23\x25\x28\x2b\x42\x43\x46\x4a\x51\x52\x55\x5a\xa8\xac\xad\xbd\xbe";

pub fn run(data: &[u8]) {
    configure_pci(&mut Choices(data));
    program_display(&mut Choices(data));
    let mut choices = Choices(data);
    let mut driver = Machine::start();
    let mut wires =
        [Wire::plug(&mut driver.bus, 0, Speed::Full), Wire::plug(&mut driver.bus, 7, Speed::Super)];
    match choices.byte() {
        255 => driver.bus.controller.reset(),
        240.. => {}
        _ => {
            assert_eq!([KEYBOARD, TABLET, CD_1].map(|port| driver.enumerate(port)), [1, 2, 3]);
            assert_eq!(wires.each_ref().map(|wire| wire.enumerate(&mut driver)), [4, 5]);
            driver.poll(1);
            driver.poll(2);
        }
    }
    for _ in 0..MAX_ACTIONS {
        if choices.0.is_empty() {
            break;
        }
        driver.bus.ram.accessed_bytes = 0;
        act(&mut driver, &mut wires, &mut choices);
        assert!(driver.bus.ram.accessed_bytes < MAX_ACCESSED_BYTES);
        assert!(
            driver.bus.controller.next_run().is_none_or(|at| at > driver.bus.now),
            "the shell would spin"
        );
    }
    let mut driver = Driver::start(driver.bus, BASE);
    driver.bus.controller.drive(0).insert(IMAGE_BYTES);
    let slot = driver.enumerate(CD_1);
    assert_eq!(driver.read_blocks(slot, 1, 1), image(2048, 2048));
    wires[0].check_recovery(&mut driver);
}

/// No mode exceeds the display's memory. The viewer's target also reads the pixels.
fn program_display(choices: &mut Choices) {
    let mut registers = display::registers_for(800, 600);
    for _ in 0..8 {
        registers[0x500 + usize::from(choices.byte() % 22)] = choices.byte();
        if let Some(size) = Mode::parse(&registers).map(|mode| mode.size()) {
            assert!(
                (1..=display::PIXELS_BYTES / 2)
                    .contains(&(usize::from(size.width) * usize::from(size.height)))
            );
        }
    }
}

/// No write changes a device's identity.
fn configure_pci(choices: &mut Choices) {
    for mut space in [ConfigSpace::usb(), ConfigSpace::display(1 << 18)] {
        let (mut before, mut after) = ([0; 4], [0; 4]);
        space.read(0, &mut before);
        let usual = choices.number(1);
        let offset = choices.address(usual);
        let bytes = &mut choices.number(8).to_le_bytes()[..usize::from(choices.byte() % 9)];
        space.write(offset, bytes);
        space.read(offset, bytes);
        space.read(0, &mut after);
        assert_eq!(before, after);
    }
}

fn act(driver: &mut Driver<Machine>, wires: &mut [Wire; 2], choices: &mut Choices) {
    let slot = choices.mostly(&[3, 3, 1, 2, 4, 4, 4, 5], 1) as u8 % 9;
    let endpoint = choices.mostly(&[IN, OUT, CONTROL].map(u64::from), 1) as u8 % 8;
    match choices.byte() % 20 {
        0 => access_register(&mut driver.bus, choices),
        1 => {
            let offset = choices.mostly(&[INPUT_CONTEXT, EVENT_TABLE, BUFFER, 0], 2) + choices.number(1);
            driver.store(BASE + offset, &[choices.number(4) as u32]);
        }
        2 | 3 => command(driver, choices, slot, endpoint),
        4..=6 => {
            let kind =
                choices.mostly(&[NORMAL, NORMAL, NORMAL, EVENT_DATA, NO_OP].map(u64::from), 1) as u32 % 9;
            let earlier_trb = driver.enqueue_pointer(slot, endpoint) - 16;
            driver.submit(
                slot,
                endpoint,
                &[choices.transfer(kind, if kind == LINK { earlier_trb } else { BASE + BUFFER })],
            );
        }
        7 | 8 => control(driver, choices, slot),
        9..=11 => scsi(driver, choices),
        12 | 13 => {
            // The count is limited, because a ring can be endless.
            for _ in 0..choices.byte() {
                driver.pop_event();
            }
            driver.acknowledge();
        }
        14 | 15 => act_as_host(&mut driver.bus, choices),
        _ => act_as_device(&mut driver.bus, &mut wires[choices.pick(&[0, 0, 0, 1])], choices),
    }
}

/// This device keeps to the rules. The device's target breaks them.
fn act_as_device(machine: &mut Machine, wire: &mut Wire, choices: &mut Choices) {
    if choices.byte() >= 250 {
        *wire = Wire::plug(machine, wire.socket, choices.pick(&[Speed::Low, Speed::High, Speed::Super]));
    }
    wire.take_orders(machine);
    for endpoint in Vec::from_iter(wire.requests.keys().copied()) {
        let outcomes = [Outcome::Done, Outcome::Done, Outcome::Done, Outcome::Stall, Outcome::Failed];
        let outcome =
            if wire.cancelled.contains(&endpoint) { Outcome::Cancelled } else { choices.pick(&outcomes) };
        if choices.byte() < 192 {
            wire.complete(
                machine,
                endpoint,
                choices.mostly(&[u32::MAX.into(), 0, 13, 512], 3) as usize,
                outcome,
            );
        }
    }
}

fn access_register(machine: &mut Machine, choices: &mut Choices) {
    let (offset, value) = match choices.byte() {
        port @ 0..128 => (portsc(1 + port % 24), choices.mostly(&[0x10, 2, 0x1_0060, 0x1_01e0, 0x1_0000], 8)),
        255 => (choices.address(0), choices.number(8)),
        _ => (
            choices.mostly(&REGISTERS, 2),
            choices.mostly(&[5, 0, 1, 2, 0x100, 0x200, 0x405, BASE + EVENT_TABLE], 8),
        ),
    };
    let offset = offset.wrapping_add(choices.mostly(&[0], 1) % 8);
    let bytes = &mut value.to_le_bytes()[..choices.pick(&[4, 4, 8, 1, 2, 3, 0])];
    machine.write(offset, bytes);
    machine.controller.read(offset, bytes, machine.now);
}

fn command(driver: &mut Driver<Machine>, choices: &mut Choices, slot: u8, endpoint: u8) {
    let kind = ENABLE_SLOT + u32::from(choices.byte() % 16);
    let parameter = match (kind, choices.byte()) {
        (ADDRESS_DEVICE, port @ 0..192) => {
            driver
                .address_command(slot, [0, 1, 2, 3, 4, 5, 5, 6, 13, 20, 21][usize::from(port % 11)])
                .parameter
        }
        (CONFIGURE, kind @ 0..192) => driver.input_context(slot, slot, &[(endpoint, kind % 8, 512)]),
        (SET_DEQUEUE, _) => driver.enqueue_pointer(slot, endpoint),
        _ => BASE + INPUT_CONTEXT,
    };
    let flags = choices.mostly(&[0, 0, BSR.into()], 4) as u32;
    driver.submit(0, 0, &[trb(kind, choices.address(parameter), 0, flags).to(slot, endpoint)]);
}

fn control(driver: &mut Driver<Machine>, choices: &mut Choices, slot: u8) {
    let kind = choices.mostly(&[0x80, 0x81, 0x82, 0, 1, 2, 0x21, 0xa1], 1) as u16;
    let request = choices.mostly(&[6, 0, 1, 2, 3, 8, 9, 10, 11, 0xfe, 0xff], 1) as u16;
    let value = choices.mostly(&[0, 1, 0x100, 0x200, 0x303, 0x2200], 2) as u16;
    let index = choices.mostly(&[0, 0, 0x81, 2], 2) as u16;
    let data = choices.transfer(DATA, BASE + BUFFER).with(u32::from(kind >> 7) * DIR_IN);
    driver.push(slot, CONTROL, setup(kind << 8 | request, value, index, data.status as u16));
    if data.status != 0 {
        driver.push(slot, CONTROL, data);
    }
    driver.submit(slot, CONTROL, &[trb(STATUS, 0, 0, IOC)]);
}

/// Queues some or all phases of a command for the first drive.
fn scsi(driver: &mut Driver<Machine>, choices: &mut Choices) {
    let mut cdb: [u8; 12] = std::array::from_fn(|_| choices.mostly(&[0, 0, 0, 0, 0, 1, 2, 32], 1) as u8);
    if cdb[0] <= 2 {
        cdb[0] = choices.pick(OPCODES);
    }
    let length = choices.mostly(&[0, 32, 2048, 0x1_0000], 4) as u32;
    let (direction, endpoint) = choices.pick(&[(0x80, IN), (0x80, IN), (0, OUT)]);
    let mut wrapper = command_wrapper(&cdb, length);
    wrapper[12] = direction;
    driver.bus.write_memory(BASE + BUFFER, &wrapper);
    let phases = [(OUT, 0, 31), (endpoint, 32, length), (IN, 0, 13)];
    for (endpoint, offset, length) in phases.into_iter().take(choices.mostly(&[3], 1) as usize % 4) {
        driver.submit(3, endpoint, &[trb(NORMAL, BASE + BUFFER + offset, length, ISP)]);
    }
}

fn act_as_host(machine: &mut Machine, choices: &mut Choices) {
    let drive = machine.controller.drive(choices.pick(&[0, 0, 0, 1]));
    match choices.byte() {
        0..64 => machine.input(Input::Key { usage: choices.byte(), is_down: choices.byte() < 160 }),
        64..96 => {
            let [x, y] = [choices.number(2) as u16, choices.number(2) as u16];
            let [buttons, wheel] = [choices.mostly(&[0, 1], 1), choices.mostly(&[0], 1)];
            machine.input(Input::Pointer { x, y, buttons: buttons as u8, wheel: wheel as i8 });
        }
        96..104 => drive.insert(choices.mostly(&[IMAGE_BYTES, 0, 1, 5 << 30], 7)),
        104..112 => drive.eject(),
        112..120 => drive.complete_read(drive.wanted_read().map_or(0, |read| read.id), None),
        120..136 => machine.pass(Duration::from_millis(choices.number(2))),
        136..140 => assert!(machine.reload() < MAX_JSON_BYTES),
        _ => _ = machine.advance(),
    }
}
