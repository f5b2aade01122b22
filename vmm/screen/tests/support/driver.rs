//! A small guest-side driver for any xHCI controller. Its rings are short, so that tests soon cross their ends.

#![allow(dead_code, reason = "each test program uses a part")]

#[path = "driver_trb.rs"]
mod trbs;
#[path = "driver_usb.rs"]
mod usb;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

pub use trbs::*;

/// The zeroed guest memory that the driver needs.
pub const MEMORY_BYTES: usize = 4 << 20;

// Ports
pub const KEYBOARD: u8 = 1;
pub const TABLET: u8 = 2;
pub const CD_1: u8 = 3;
pub const CD_2: u8 = 4;

// Endpoints. Endpoint 0 of slot 0 stands for the command ring.
pub const CONTROL: u8 = 1;
pub const IN: u8 = 3;
pub const OUT: u8 = 4;

// Registers, where both Holm and QEMU have them.
pub const USBCMD: u64 = 0x40;
pub const USBSTS: u64 = 0x44;
pub const CRCR: u64 = 0x58;
pub const DCBAAP: u64 = 0x70;
pub const CONFIG: u64 = 0x78;
pub const MFINDEX: u64 = 0x1000;
pub const IMAN: u64 = 0x1020;
pub const ERSTSZ: u64 = 0x1028;
pub const ERSTBA: u64 = 0x1030;
pub const ERDP: u64 = 0x1038;
pub const DOORBELLS: u64 = 0x2000;

pub const RUN_WITH_INTERRUPTS: u32 = 5;
pub const HANDLER_BUSY: u64 = 8;

// The layout of the memory, which begins with the table of contexts.
pub const EVENT_TABLE: u64 = 0x800;
pub const INPUT_CONTEXT: u64 = 0x1000;
const REPORTS: u64 = 0x1800;
const EVENTS: u64 = 0x2000;
const CONTEXTS: u64 = 0x4000;
const RINGS: u64 = 0x8000;
pub const BUFFER: u64 = 0x2_0000;

pub const RING_TRBS: u64 = 64;
const EVENT_TRBS: u64 = 32;

pub fn portsc(port: u8) -> u64 {
    0x430 + 16 * u64::from(port)
}

pub trait Bus {
    /// The number of segments of the event ring: 1 or 2.
    const EVENT_SEGMENTS: u64 = 2;

    fn read_register(&mut self, offset: u64) -> u32;
    fn write_register(&mut self, offset: u64, value: u32);
    fn read_memory(&mut self, address: u64, bytes: &mut [u8]);
    fn write_memory(&mut self, address: u64, bytes: &[u8]);
    /// Gives the controller some time.
    fn wait(&mut self);
}

pub struct Driver<B> {
    pub bus: B,
    pub base: u64,
    /// The number of TRBs written to each ring.
    written: BTreeMap<(u8, u8), u64>,
    read_events: u64,
    unclaimed: Vec<Trb>,
}

impl<B: Bus> Driver<B> {
    /// Resets and starts the controller.
    pub fn start(bus: B, base: u64) -> Self {
        let mut driver = Self { bus, base, written: BTreeMap::new(), read_events: 0, unclaimed: Vec::new() };
        let layout = [0, 0x14, 0x18].map(|offset| u64::from(driver.bus.read_register(offset)));
        assert_eq!(layout, [0x0100_0000 | USBCMD, DOORBELLS, MFINDEX]);
        driver.bus.write_register(USBCMD, 0);
        driver.bus.write_register(USBCMD, 2);
        let size = EVENT_TRBS / B::EVENT_SEGMENTS;
        for segment in 0..B::EVENT_SEGMENTS {
            let address = driver.event_address(segment * size);
            driver.bus.write_memory(address, &vec![0; 16 * size as usize]);
            driver.store(
                base + EVENT_TABLE + 16 * segment,
                &[address as u32, (address >> 32) as u32, size as u32],
            );
        }
        let commands = driver.new_ring(0, 0);
        driver.bus.write_register(CONFIG, 8);
        driver.bus.write_register(ERSTSZ, B::EVENT_SEGMENTS as u32);
        for (register, value) in
            [(DCBAAP, base), (CRCR, commands), (ERDP, base + EVENTS), (ERSTBA, base + EVENT_TABLE)]
        {
            driver.write_64(register, value);
        }
        driver.bus.write_register(IMAN, 2);
        driver.bus.write_register(USBCMD, RUN_WITH_INTERRUPTS);
        driver
    }

    pub fn write_64(&mut self, offset: u64, value: u64) {
        self.bus.write_register(offset, value as u32);
        self.bus.write_register(offset + 4, (value >> 32) as u32);
    }

    pub fn store(&mut self, address: u64, words: &[u32]) {
        self.bus.write_memory(address, &words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<_>>());
    }

    pub fn load<const N: usize>(&mut self, address: u64) -> [u32; N] {
        let mut words = [[0; 4]; N];
        self.bus.read_memory(address, words.as_flattened_mut());
        words.map(u32::from_le_bytes)
    }

    pub fn bytes(&mut self, address: u64, length: u32) -> Vec<u8> {
        let mut bytes = vec![0; length as usize];
        if length > 0 {
            self.bus.read_memory(address, &mut bytes);
        }
        bytes
    }

    /// Endpoint 0 gives the context of the slot.
    pub fn context(&mut self, slot: u8, endpoint: u8) -> [u32; 5] {
        self.load(self.context_address(slot) + 32 * u64::from(endpoint))
    }

    fn context_address(&self, slot: u8) -> u64 {
        self.base + CONTEXTS + 1024 * u64::from(slot)
    }

    fn ring_address(&self, slot: u8, endpoint: u8) -> u64 {
        self.base + RINGS + 16 * RING_TRBS * u64::from(8 * slot + endpoint)
    }

    fn new_ring(&mut self, slot: u8, endpoint: u8) -> u64 {
        self.written.remove(&(slot, endpoint));
        self.bus.write_memory(self.ring_address(slot, endpoint), &[0; 16 * RING_TRBS as usize]);
        self.enqueue_pointer(slot, endpoint)
    }

    /// The address of the next TRB, with the cycle state in the lowest bit.
    pub fn enqueue_pointer(&self, slot: u8, endpoint: u8) -> u64 {
        let count = self.written.get(&(slot, endpoint)).unwrap_or(&0);
        self.ring_address(slot, endpoint) + count % RING_TRBS * 16 + (1 - count / RING_TRBS % 2)
    }

    /// Queues a TRB without ringing the doorbell, and returns its address.
    pub fn push(&mut self, slot: u8, endpoint: u8, new: Trb) -> u64 {
        let pointer = self.enqueue_pointer(slot, endpoint);
        let address = pointer & !1;
        self.store(address, &[new.parameter as u32, (new.parameter >> 32) as u32, new.status]);
        self.store(address + 12, &[new.control & !1 | pointer as u32 & 1]);
        let count = self.written.entry((slot, endpoint)).or_default();
        *count += 1;
        if *count % RING_TRBS == RING_TRBS - 1 {
            self.push(
                slot,
                endpoint,
                trb(LINK, self.ring_address(slot, endpoint), 0, TOGGLE | new.control & CHAIN),
            );
        }
        address
    }

    /// Queues TRBs, rings the doorbell, and returns their addresses.
    pub fn submit(&mut self, slot: u8, endpoint: u8, trbs: &[Trb]) -> Vec<u64> {
        let addresses = trbs.iter().map(|each| self.push(slot, endpoint, *each)).collect();
        self.bus.write_register(DOORBELLS + 4 * u64::from(slot), endpoint.into());
        addresses
    }

    fn event_address(&self, count: u64) -> u64 {
        let size = EVENT_TRBS / B::EVENT_SEGMENTS;
        self.base + EVENTS + count % EVENT_TRBS / size * 0x1000 + count % size * 16
    }

    /// Reads an event without acknowledging it.
    pub fn pop_event(&mut self) -> Option<Trb> {
        let address = self.event_address(self.read_events);
        let [control] = self.load(address + 12);
        if u64::from(control & 1) == self.read_events / EVENT_TRBS % 2 {
            return None;
        }
        self.read_events += 1;
        let [low, high, status] = self.load(address);
        Some(Trb { parameter: u64::from(high) << 32 | u64::from(low), status, control: control & !1 })
    }

    pub fn acknowledge(&mut self) {
        self.write_64(ERDP, self.event_address(self.read_events) | HANDLER_BUSY);
    }

    /// Takes all events that have arrived.
    pub fn events(&mut self) -> Vec<Trb> {
        while let Some(event) = self.pop_event() {
            self.unclaimed.push(event);
            self.acknowledge();
        }
        std::mem::take(&mut self.unclaimed)
    }

    /// Waits for one event, and keeps the others.
    pub fn event(&mut self, is_wanted: impl Fn(&Trb) -> bool) -> Trb {
        let deadline = Instant::now() + Duration::from_secs(20);
        loop {
            self.unclaimed = self.events();
            if let Some(index) = self.unclaimed.iter().position(&is_wanted) {
                return self.unclaimed.remove(index);
            }
            assert!(Instant::now() < deadline, "the event did not arrive, only {:x?}", self.unclaimed);
            self.bus.wait();
        }
    }

    pub fn transfer_event(&mut self, slot: u8, endpoint: u8) -> Trb {
        self.event(|event| (event.kind(), event.slot(), event.endpoint()) == (TRANSFER_EVENT, slot, endpoint))
    }

    pub fn command(&mut self, command: Trb) -> Trb {
        let address = self.submit(0, 0, &[command])[0];
        self.event(|event| (event.kind(), event.parameter) == (COMMAND_EVENT, address))
    }

    /// Runs a command without a parameter, and returns its completion code.
    pub fn order(&mut self, kind: u32, slot: u8, endpoint: u8) -> u32 {
        self.command(trb(kind, 0, 0, 0).to(slot, endpoint)).code()
    }

    /// Moves a stopped endpoint past all its TRBs, and returns the completion code.
    pub fn skip_queued(&mut self, slot: u8, endpoint: u8) -> u32 {
        self.command(trb(SET_DEQUEUE, self.enqueue_pointer(slot, endpoint), 0, 0).to(slot, endpoint)).code()
    }

    pub fn recover(&mut self, slot: u8, endpoint: u8) {
        assert_eq!(
            [self.order(RESET_ENDPOINT, slot, endpoint), self.skip_queued(slot, endpoint)],
            [SUCCESS; 2]
        );
    }
}
