//! A device of the host that follows arbitrary bytes, below a guest that keeps to the rules.
//!
//! It must not write beyond the guest's buffer, report more data than fits there, or hold up the keyboard.

use std::time::Duration;

use holm_screen::usb::Input;
use holm_screen::usb::passed::{Completion, Outcome, Speed};

use super::choices::Choices;
use super::driver::*;
use super::machine::{BASE, Machine};
use super::wire::{FROM_DEVICE, TO_DEVICE, Wire};

const MAX_TRANSFERS: usize = 24;
const MAX_TRB_BYTES: u64 = 0x1_0000;
const GUARD: [u8; 64] = [0xa5; 64];
const DATA_AT: u64 = BASE + BUFFER + GUARD.len() as u64;
const OUTCOMES: [Outcome; 7] = [
    Outcome::Done,
    Outcome::Done,
    Outcome::Done,
    Outcome::Cancelled,
    Outcome::Stall,
    Outcome::Babble,
    Outcome::Failed,
];

pub fn run(data: &[u8]) {
    let choices = &mut Choices(data);
    let mut driver = Machine::start();
    let keyboard = driver.enumerate(KEYBOARD);
    driver.poll(keyboard);
    let (mut wire, mut slot) = plug(&mut driver, choices);
    for round in 0..MAX_TRANSFERS {
        if choices.0.is_empty() {
            break;
        }
        let endpoint = choices.pick(&[IN, IN, OUT, CONTROL]);
        let length = submit(&mut driver, slot, endpoint, choices);
        for _ in 0..choices.byte() % 4 {
            respond(&mut driver.bus, &mut wire, choices);
        }
        let is_unplugged = choices.byte() >= 240;
        if is_unplugged {
            driver.bus.controller.plug(wire.socket, None);
        }
        let usage = 4 + (round / 2) as u8;
        driver.bus.input(Input::Key { usage, is_down: round % 2 == 0 });
        assert_eq!(driver.report(keyboard)[2], if round % 2 == 0 { usage } else { 0 });

        let asked_at = driver.bus.now;
        let command = driver.submit(0, 0, &[trb(STOP_ENDPOINT, 0, 0, 0).to(slot, endpoint)])[0];
        if !is_unplugged && choices.byte() < 160 {
            respond(&mut driver.bus, &mut wire, choices);
        }
        driver.event(|event| (event.kind(), event.parameter) == (COMMAND_EVENT, command));
        assert!(driver.bus.now - asked_at <= Duration::from_secs(1));
        for event in driver.events().iter().filter(|event| event.kind() == TRANSFER_EVENT) {
            assert!(u64::from(event.length()) <= length.max(8), "{event:x?}");
        }
        if is_unplugged {
            assert_eq!(driver.order(DISABLE_SLOT, slot, 0), SUCCESS);
            (wire, slot) = plug(&mut driver, choices);
        } else {
            driver.order(RESET_ENDPOINT, slot, endpoint);
            assert_eq!(driver.skip_queued(slot, endpoint), SUCCESS);
        }
        for guard in [BASE + BUFFER, DATA_AT + length] {
            assert_eq!(driver.bytes(guard, GUARD.len() as u32), GUARD);
        }
    }
    wire.check_recovery(&mut Driver::start(driver.bus, BASE));
}

fn plug(driver: &mut Driver<Machine>, choices: &mut Choices) -> (Wire, u8) {
    let speed = choices.pick(&[Speed::High, Speed::Low, Speed::Full, Speed::Super]);
    let wire = Wire::plug(&mut driver.bus, usize::from(choices.byte() % 8), speed);
    let slot = wire.enumerate(driver);
    (wire, slot)
}

/// Queues one transfer between two guards, and returns its length.
fn submit(driver: &mut Driver<Machine>, slot: u8, endpoint: u8, choices: &mut Choices) -> u64 {
    let mut length = choices.mostly(&[13, 0, 9, 512, 4096, 0x1_0001, 0x4_8000], 2);
    if endpoint == CONTROL {
        length %= MAX_TRB_BYTES;
        let request = choices.pick(&[0x8006, 0x8006, 0x2109, 0x0009, 0x010b, 0x0201, 0x0005]);
        driver.push(slot, CONTROL, setup(request, choices.pick(&[0x200, 0, 1]), 0, length as u16));
        if length > 0 {
            driver.push(
                slot,
                CONTROL,
                trb(DATA, DATA_AT, length as u32, ISP | (u32::from(request >> 15) * DIR_IN)),
            );
        }
    } else {
        for start in (0..length.max(1)).step_by(MAX_TRB_BYTES as usize) {
            let bytes = (length - start).min(MAX_TRB_BYTES) as u32;
            driver.push(slot, endpoint, trb(NORMAL, DATA_AT + start, bytes, CHAIN | ISP));
        }
    }
    driver.bus.write_memory(BASE + BUFFER, &GUARD);
    driver.bus.write_memory(DATA_AT + length, &GUARD);
    driver.submit(slot, endpoint, &[trb(if endpoint == CONTROL { STATUS } else { EVENT_DATA }, 0, 0, IOC)]);
    length
}

/// Nothing in the completion has to agree with a request.
fn respond(machine: &mut Machine, wire: &mut Wire, choices: &mut Choices) {
    wire.take_orders(machine);
    let waiting = wire.requests.keys().copied().nth(usize::from(choices.byte() % 2));
    let endpoint =
        waiting.unwrap_or_else(|| choices.mostly(&[FROM_DEVICE, TO_DEVICE, 0].map(u64::from), 1) as u8);
    wire.cancelled.remove(&endpoint);
    let mut buffer = wire.requests.remove(&endpoint).unwrap_or_default();
    let size = buffer.len() as u64;
    let new_size = choices.mostly(&[size, size, size, 0, 7, size + 1, size + 600], 2);
    buffer.resize(new_size as usize, choices.byte());
    for byte in
        buffer.iter_mut().skip(usize::from(choices.byte() % 16)).take(usize::from(choices.byte() % 16))
    {
        *byte = choices.byte();
    }
    let transferred_bytes = choices.mostly(&[size, size, 0, 1, size / 2, size + 1, u64::MAX], 8) as usize;
    wire.report(
        machine,
        Completion { endpoint, buffer, transferred_bytes, outcome: choices.pick(&OUTCOMES) },
    );
}
