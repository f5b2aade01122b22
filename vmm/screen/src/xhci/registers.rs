//! The registers of BAR 0 (chapter 5). An access can have any size and alignment. Unassigned offsets read as zero.

use std::time::Duration;

use super::controller::Host;
use super::interrupter::MAX_SEGMENTS_LOG2;
use super::trb::{Code, Trb, kind};
use super::{Controller, Fatal, MSIX_VECTORS, Memory, PORTS, SLOTS, SOCKETS, USB2_PORTS};

pub const ALIGNED_64: u32 = !0x3f;

const PROTOCOLS: u32 = 0x20;
const USBCMD: u64 = 0x40;
const USBSTS: u64 = 0x44;
const PAGESIZE: u64 = 0x48;
const DNCTRL: u64 = 0x54;
const CRCR_LOW: u64 = 0x58;
const CRCR_HIGH: u64 = 0x5c;
const DCBAAP_LOW: u64 = 0x70;
const DCBAAP_HIGH: u64 = 0x74;
const CONFIG: u64 = 0x78;
const PORTS_START: u64 = 0x440;
const PORT_BYTES: u64 = 0x10;
const PORTS_END: u64 = PORTS_START + PORT_BYTES * PORTS as u64;
const MFINDEX: u64 = 0x1000;
const INTERRUPTER: u64 = 0x1020;
const DOORBELLS: u64 = 0x2000;
const LAST_DOORBELL: u64 = DOORBELLS + 4 * SLOTS as u64;

// USBCMD
const RUN: u32 = 1;
const RESET: u32 = 1 << 1;
const INTERRUPTS: u32 = 1 << 2;
const SYSTEM_ERRORS: u32 = 1 << 3;
const SAVE: u32 = 1 << 8;
const RESTORE: u32 = 1 << 9;
const WRAP_EVENTS: u32 = 1 << 10;
const MAY_STOP_MFINDEX: u32 = 1 << 11;

// USBSTS
const HALTED: u32 = 1;
const SYSTEM_ERROR: u32 = 1 << 2;
const EVENT_INTERRUPT: u32 = 1 << 3;
const PORT_CHANGE: u32 = 1 << 4;
const RESTORE_ERROR: u32 = 1 << 10;
const CONTROLLER_ERROR: u32 = 1 << 12;

const PAGES_OF_4_KIB: u32 = 1;
const MICROFRAME_US: u64 = 125;
const WRAP_US: u64 = MICROFRAME_US << 14;
const USB: u32 = u32::from_le_bytes(*b"USB ");

#[rustfmt::skip]
const CAPABILITIES: [u32; USBCMD as usize / 4] = [
    0x0100 << 16 | USBCMD as u32,                                     // Version 1.0
    (PORTS as u32) << 24 | (MSIX_VECTORS as u32) << 8 | SLOTS as u32,
    MAX_SEGMENTS_LOG2 << 4, 0,                                        // No scratchpad and no exit latencies
    (PROTOCOLS / 4) << 16 | 0x81,                                     // 64-bit addresses, small contexts, no streams
    DOORBELLS as u32, MFINDEX as u32, 0,
    0x0200_0402, USB, (USB2_PORTS as u32) << 8 | 1, 0,                // The ports of USB 2.0 and of USB 3.0 (7.2)
    0x0300_0002, USB, (SOCKETS as u32) << 8 | (USB2_PORTS as u32 + 1), 0,
];

pub fn flag(is_set: bool, bits: u32) -> u32 {
    if is_set { bits } else { 0 }
}

/// A write to some bytes of a register. It neither changes nor acknowledges bits in the other bytes.
#[derive(Clone, Copy, Default)]
pub struct Write {
    pub value: u32,
    mask: u32,
}

impl Write {
    pub fn sets(self, any_bit: u32) -> bool {
        self.value & any_bit != 0
    }

    pub fn covers(self, bits: u32) -> bool {
        self.mask & bits == bits
    }

    pub fn store(self, register: &mut u32, writable: u32) {
        *register = *register & !(self.mask & writable) | self.value & writable;
    }

    /// For bits that the guest clears by writing a one.
    pub fn clear(self, register: &mut u32, clearable: u32) {
        *register &= !(self.value & clearable);
    }
}

impl Controller {
    pub fn read(&self, offset: u64, bytes: &mut [u8], now: Duration) {
        for (index, byte) in (0..).zip(bytes) {
            let at = offset.saturating_add(index);
            *byte = self.host.read_register(at & !3, now).to_le_bytes()[at as usize % 4];
        }
    }

    /// Writes to registers, and then does the resulting work as [`Self::run`] does.
    pub fn write(&mut self, offset: u64, bytes: &[u8], memory: &mut impl Memory, now: Duration) {
        let mut write = Write::default();
        for (index, byte) in bytes.iter().enumerate() {
            let at = offset.saturating_add(index as u64);
            write.value |= u32::from(*byte) << (at % 4 * 8);
            write.mask |= 0xff << (at % 4 * 8);
            if at % 4 == 3 || index + 1 == bytes.len() {
                self.write_register(at & !3, std::mem::take(&mut write), memory, now);
            }
        }
        self.run(memory, now);
    }

    fn write_register(&mut self, offset: u64, write: Write, memory: &mut dyn Memory, now: Duration) {
        let host = &mut self.host;
        match offset {
            USBCMD if write.sets(RESET) => self.reset(),
            USBCMD => host.write_command(write, now),
            USBSTS => write.clear(&mut host.status, !CONTROLLER_ERROR),
            DNCTRL => write.store(&mut host.notifications, 0xffff),
            CRCR_LOW => host.commands.write_low(write),
            CRCR_HIGH => host.commands.write_high(write),
            DCBAAP_LOW => write.store(&mut host.context_table[0], ALIGNED_64),
            DCBAAP_HIGH => write.store(&mut host.context_table[1], u32::MAX),
            CONFIG => write.store(&mut host.configuration, 0xff),
            PORTS_START..PORTS_END => {
                let port = port_at(offset);
                let effects = host.ports[port].write(offset % PORT_BYTES, write);
                if effects.has_new_change {
                    host.announce_port(port);
                }
                if effects.resets_device {
                    self.reset_device(port);
                }
            }
            INTERRUPTER..DOORBELLS => host.interrupter.write(offset - INTERRUPTER, write),
            DOORBELLS..=LAST_DOORBELL if host.is_running() && write.covers(0xff) => {
                host.ring_doorbell(((offset - DOORBELLS) / 4) as u8, write.value as u8, memory, now);
            }
            _ => {}
        }
    }
}

fn port_at(offset: u64) -> usize {
    ((offset - PORTS_START) / PORT_BYTES) as usize
}

impl Host {
    pub fn is_polled(&self) -> bool {
        self.command & INTERRUPTS == 0
    }

    pub fn is_running(&self) -> bool {
        self.running_since.is_some()
    }

    fn read_register(&self, offset: u64, now: Duration) -> u32 {
        match offset {
            0..USBCMD => CAPABILITIES[offset as usize / 4],
            USBCMD => self.command | flag(self.is_running(), RUN),
            USBSTS => self.status | flag(!self.is_running(), HALTED),
            PAGESIZE => PAGES_OF_4_KIB,
            DNCTRL => self.notifications,
            CRCR_LOW => self.commands.read_low(),
            DCBAAP_LOW => self.context_table[0],
            DCBAAP_HIGH => self.context_table[1],
            CONFIG => self.configuration,
            PORTS_START..PORTS_END => self.ports[port_at(offset)].read(offset % PORT_BYTES),
            MFINDEX => (self.running_us(now) % WRAP_US / MICROFRAME_US) as u32,
            INTERRUPTER..DOORBELLS => self.interrupter.read(offset - INTERRUPTER),
            _ => 0,
        }
    }

    fn write_command(&mut self, write: Write, now: Duration) {
        self.announce_wrap(now);
        write.store(&mut self.command, INTERRUPTS | SYSTEM_ERRORS | WRAP_EVENTS | MAY_STOP_MFINDEX);
        if self.is_running() {
            if write.covers(RUN) && !write.sets(RUN) {
                self.halt(now);
            }
            return;
        }
        // The controller never loses power. A guest only disturbs the event ring, by restoring its registers (4.23.2).
        if write.sets(SAVE) {
            self.saved_enqueue = Some(self.interrupter.enqueue);
        } else if write.sets(RESTORE) {
            match self.saved_enqueue {
                Some(enqueue) => self.interrupter.enqueue = enqueue,
                None => self.status |= RESTORE_ERROR,
            }
        }
        if write.sets(RUN) && self.status & CONTROLLER_ERROR == 0 {
            self.running_since = Some(now);
            (0..PORTS).for_each(|port| self.announce_port(port));
        }
    }

    fn ring_doorbell(&mut self, slot: u8, target: u8, memory: &mut dyn Memory, now: Duration) {
        if (slot, target) == (0, 0) {
            self.commands.ring_doorbell();
        } else if let Some(Some(slot)) = self.slots.get_mut(&slot)
            && let Some(endpoint) = slot.endpoints.get_mut(&target)
            && let Err(fault) = endpoint.ring_doorbell(memory)
        {
            self.fail(fault.into(), now);
        }
    }

    fn halt(&mut self, now: Duration) {
        self.earlier_running_us = self.running_us(now);
        self.running_since = None;
        self.commands.halt();
    }

    pub fn fail(&mut self, error: Fatal, now: Duration) {
        self.status |= match error {
            Fatal::Memory => SYSTEM_ERROR,
            Fatal::Ring => CONTROLLER_ERROR,
        };
        self.halt(now);
    }

    pub fn announce_port(&mut self, port: usize) {
        if self.ports[port].has_changes() {
            self.status |= PORT_CHANGE;
            if self.is_running() {
                self.interrupter.post_once(Trb::event(
                    kind::PORT_EVENT,
                    (port as u64 + 1) << 24,
                    Code::Success,
                ));
            }
        }
    }

    fn running_us(&self, now: Duration) -> u64 {
        self.earlier_running_us
            + self.running_since.map_or(0, |since| now.saturating_sub(since).as_micros() as u64)
    }

    /// Reports an overflow of MFINDEX if the guest has asked for that (4.14.2), and returns the time of the next one.
    pub fn announce_wrap(&mut self, now: Duration) -> Option<Duration> {
        let running_us = self.running_us(now);
        let earlier_wraps = std::mem::replace(&mut self.wraps, running_us / WRAP_US);
        if !self.is_running() || self.command & WRAP_EVENTS == 0 {
            return None;
        }
        if self.wraps > earlier_wraps {
            self.interrupter.post_once(Trb::event(kind::WRAP_EVENT, 0, Code::Success));
        }
        Some(now + Duration::from_micros(WRAP_US - running_us % WRAP_US))
    }

    pub fn update_interrupt(&mut self) {
        self.status |= flag(self.interrupter.raise(), EVENT_INTERRUPT);
        self.has_message |= !self.is_polled() && self.interrupter.take_message();
    }
}
