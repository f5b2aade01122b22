//! The event ring (4.9.4) and its interrupt (4.17).
//!
//! No event is lost. Those that do not fit wait here, and the controller pauses its rings until they are delivered.
//! The interrupt follows from the ring's state, so an event that arrives during the guest's handler causes another one.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::memory::join;
use super::registers::{ALIGNED_64, Write, flag};
use super::trb::{Code, TRB_BYTES, Trb, kind};
use super::{Fatal, Memory};

pub const MAX_SEGMENTS_LOG2: u32 = 4;
const SEGMENT_TRBS: RangeInclusive<u64> = 16..=4096;
const TABLE_ENTRY_BYTES: u64 = 16;

const IMAN: u64 = 0;
const IMOD: u64 = 4;
const ERSTSZ: u64 = 8;
const ERSTBA_LOW: u64 = 0x10;
const ERSTBA_HIGH: u64 = 0x14;
const ERDP_LOW: u64 = 0x18;
const ERDP_HIGH: u64 = 0x1c;

const PENDING: u32 = 1;
const ENABLED: u32 = 1 << 1;
const HANDLER_BUSY: u32 = 1 << 3;
const DEFAULT_MODERATION: u32 = 4000;

/// The place of the next event, counted across all segments.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Position {
    index: u64,
    is_odd_pass: bool,
}

#[derive(Debug, Serialize, Deserialize)]
struct Segment {
    address: u64,
    first_index: u64,
    trbs: u64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Interrupter {
    management: u32,
    /// Only stored. Delaying interrupts would slow the drives down, and the busy flag already batches events.
    moderation: u32,
    table_size: u32,
    table: [u32; 2],
    dequeue: [u32; 2],
    /// Read at first use, because the guest writes the table's address in halves.
    segments: Vec<Segment>,
    pub enqueue: Position,
    dequeue_index: u64,
    /// Each event, and whether it requests an interrupt.
    waiting: VecDeque<(Trb, bool)>,
    has_reported_full: bool,
    wants_interrupt: bool,
}

impl Interrupter {
    pub fn new() -> Self {
        Self { moderation: DEFAULT_MODERATION, ..Self::default() }
    }

    pub fn read(&self, offset: u64) -> u32 {
        match offset {
            IMAN => self.management,
            IMOD => self.moderation,
            ERSTSZ => self.table_size,
            ERSTBA_LOW => self.table[0],
            ERSTBA_HIGH => self.table[1],
            ERDP_LOW => self.dequeue[0],
            ERDP_HIGH => self.dequeue[1],
            _ => 0,
        }
    }

    pub fn write(&mut self, offset: u64, write: Write) {
        match offset {
            IMAN => {
                write.store(&mut self.management, ENABLED);
                write.clear(&mut self.management, PENDING);
            }
            IMOD => write.store(&mut self.moderation, 0xffff),
            ERSTSZ => {
                write.store(&mut self.table_size, 0xffff);
                self.segments.clear();
            }
            ERSTBA_LOW | ERSTBA_HIGH => {
                let half = usize::from(offset == ERSTBA_HIGH);
                write.store(&mut self.table[half], [ALIGNED_64, u32::MAX][half]);
                self.segments.clear();
                (self.enqueue, self.dequeue_index) = (Position::default(), 0);
            }
            ERDP_LOW => {
                write.store(&mut self.dequeue[0], !HANDLER_BUSY);
                write.clear(&mut self.dequeue[0], HANDLER_BUSY);
            }
            ERDP_HIGH => write.store(&mut self.dequeue[1], u32::MAX),
            _ => {}
        }
    }

    pub fn post(&mut self, event: Trb, interrupts: bool) {
        self.waiting.push_back((event, interrupts));
    }

    /// For events that can arise while the ring is full, and must not pile up.
    pub fn post_once(&mut self, event: Trb) {
        if !self.waiting.contains(&(event, true)) {
            self.post(event, true);
        }
    }

    /// Moves waiting events into the ring. Returns whether none is left.
    pub fn deliver(&mut self, memory: &mut dyn Memory) -> Result<bool, Fatal> {
        if self.segments.is_empty() {
            self.segments = self.read_table(memory)?;
        }
        let Some(size) = self.segments.last().map(|last| last.first_index + last.trbs) else {
            return Ok(false);
        };
        // The pointer can be outside the ring between the writes of its halves.
        self.dequeue_index = self.index_of(join(self.dequeue)).unwrap_or(self.dequeue_index);
        self.wrap(size);
        self.wants_interrupt &= self.dequeue_index != self.enqueue.index;
        while let Some(&(event, interrupts)) = self.waiting.front() {
            // One place stays empty, so that a full ring differs from an empty one.
            let free = (self.dequeue_index + size - self.enqueue.index - 1) % size;
            if free > 1 {
                self.append(memory, event, interrupts)?;
                self.waiting.pop_front();
            } else if free == 1 && !self.has_reported_full {
                self.append(memory, Trb::event(kind::CONTROLLER_EVENT, 0, Code::EventRingFull), true)?;
            } else {
                return Ok(false);
            }
            self.has_reported_full = free == 1;
            self.wrap(size);
        }
        Ok(true)
    }

    fn wrap(&mut self, size: u64) {
        if self.enqueue.index >= size {
            self.enqueue = Position { index: 0, is_odd_pass: !self.enqueue.is_odd_pass };
        }
    }

    fn append(&mut self, memory: &mut dyn Memory, event: Trb, interrupts: bool) -> Result<(), Fatal> {
        let Position { index, is_odd_pass } = self.enqueue;
        let segment =
            self.segments.iter().rfind(|segment| segment.first_index <= index).ok_or(Fatal::Ring)?;
        let address = segment.address.wrapping_add((index - segment.first_index) * TRB_BYTES);
        event.publish(memory, address, !is_odd_pass)?;
        self.enqueue.index += 1;
        self.wants_interrupt |= interrupts;
        Ok(())
    }

    fn index_of(&self, address: u64) -> Option<u64> {
        self.segments.iter().find_map(|segment| {
            let index = address.checked_sub(segment.address)? / TRB_BYTES;
            (index < segment.trbs).then_some(segment.first_index + index)
        })
    }

    fn read_table(&self, memory: &mut dyn Memory) -> Result<Vec<Segment>, Fatal> {
        if self.table_size > 1 << MAX_SEGMENTS_LOG2 {
            return Err(Fatal::Ring);
        }
        let mut segments = Vec::new();
        let mut first_index = 0;
        for entry in 0..u64::from(self.table_size) {
            let [low, high, size] = memory.read_words(join(self.table), entry * TABLE_ENTRY_BYTES)?;
            let trbs = u64::from(size & 0xffff);
            if !SEGMENT_TRBS.contains(&trbs) {
                return Err(Fatal::Ring);
            }
            segments.push(Segment { address: join([low & ALIGNED_64, high]), first_index, trbs });
            first_index += trbs;
        }
        Ok(segments)
    }

    /// Makes an interrupt pending if events are unhandled and no handler is busy. Returns whether it did.
    pub fn raise(&mut self) -> bool {
        let is_due =
            self.wants_interrupt && self.management & ENABLED != 0 && self.dequeue[0] & HANDLER_BUSY == 0;
        self.management |= flag(is_due, PENDING);
        self.dequeue[0] |= flag(is_due, HANDLER_BUSY);
        is_due
    }

    /// Whether a message must be sent. With MSI-X, sending it clears the pending flag (5.5.2.1).
    pub fn take_message(&mut self) -> bool {
        let is_due = self.management == PENDING | ENABLED;
        self.management &= !flag(is_due, PENDING);
        is_due
    }
}
