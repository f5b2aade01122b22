//! The contexts of slots and endpoints (6.2).
//!
//! The controller acts on its own copies. It writes them to the guest's memory, and never reads them back.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::forwarding::Exchange;
use super::memory::{join, split};
use super::transfer::Progress;
use super::trb::Ring;
use super::{Fault, Memory};
use crate::usb;

const CONTEXT_BYTES: u64 = 32;
/// The index of the default control endpoint.
pub const CONTROL_INDEX: u8 = 1;
pub const LAST_INDEX: u8 = 31;
const ENTRIES_SHIFT: u32 = 27;

const SLOT_STATE_SHIFT: u32 = 27;
const ENDPOINT_STATE: u32 = 7;
const STREAMS: u32 = 0x1f << 10;
const ENDPOINT_TYPE: u32 = 7 << 3;
const BULK_OR_INTERRUPT: u32 = 2 << 3;
const MAX_PACKET_BYTES: usize = 1024;

/// The argument of the commands that change contexts (6.2.5).
pub struct InputContext {
    address: u64,
    dropped: u32,
    added: u32,
    pub slot: [u32; 3],
}

impl InputContext {
    pub fn read(memory: &mut dyn Memory, address: u64) -> Result<Self, Fault> {
        let [dropped, added] = memory.read_words(address, 0)?;
        Ok(Self { address, dropped, added, slot: memory.read_words(address, CONTEXT_BYTES)? })
    }

    pub fn adds(&self, index: u8) -> bool {
        self.added >> index & 1 != 0
    }

    pub fn drops(&self, index: u8) -> bool {
        self.dropped >> index & 1 != 0
    }

    /// The index of the port, counted from zero.
    pub fn port(&self) -> Option<usize> {
        usize::from((self.slot[1] >> 16) as u8).checked_sub(1)
    }

    pub fn endpoint(&self, memory: &mut dyn Memory, slot: &Slot, index: u8) -> Result<Endpoint, Fault> {
        let offset = CONTEXT_BYTES * u64::from(index);
        let [first, second, low, high, last] = memory.read_words(self.address, CONTEXT_BYTES + offset)?;
        Ok(Endpoint {
            slot: slot.id,
            index,
            output: slot.output.checked_add(offset).ok_or(Fault)?,
            fields: [first & !ENDPOINT_STATE, second, last],
            state: EndpointState::Running,
            ring: Ring::new(join([low, high])),
            has_work: false,
            progress: Progress::default(),
            exchange: Exchange::default(),
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SlotState {
    Disabled = 0,
    Default = 1,
    Addressed = 2,
    Configured = 3,
}

/// A slot that is bound to a port.
#[derive(Debug, Serialize, Deserialize)]
pub struct Slot {
    pub id: u8,
    pub port: usize,
    /// The address of the guest's copy.
    pub output: u64,
    pub fields: [u32; 3],
    pub state: SlotState,
    pub endpoints: BTreeMap<u8, Endpoint>,
    /// Whether its device was pulled out. The transfers that remain must not reach the next device in that port.
    pub is_unplugged: bool,
}

impl Slot {
    pub fn has_address(&self) -> bool {
        matches!(self.state, SlotState::Addressed | SlotState::Configured)
    }

    pub fn enter(&mut self, state: SlotState, memory: &mut dyn Memory) -> Result<(), Fault> {
        self.state = state;
        let address = if self.has_address() { self.id.into() } else { 0 };
        let [first, second, third] = self.fields;
        let entries = self.endpoints.keys().last().map_or(0, |last| u32::from(*last));
        let first = first & !(u32::MAX << ENTRIES_SHIFT) | entries << ENTRIES_SHIFT;
        memory.write_words(
            self.output,
            0,
            [first, second, third, (state as u32) << SLOT_STATE_SHIFT | address],
        )
    }

    pub fn add(&mut self, mut endpoint: Endpoint, memory: &mut dyn Memory) -> Result<(), Fault> {
        endpoint.enter(EndpointState::Running, memory)?;
        self.endpoints.insert(endpoint.index, endpoint);
        Ok(())
    }

    pub fn disable(
        &mut self,
        indexes: impl Iterator<Item = u8>,
        memory: &mut dyn Memory,
    ) -> Result<(), Fault> {
        indexes
            .filter_map(|index| self.endpoints.remove(&index))
            .try_for_each(|mut endpoint| endpoint.enter(EndpointState::Disabled, memory))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EndpointState {
    Disabled = 0,
    Running = 1,
    Halted = 2,
    Stopped = 3,
    Error = 4,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Endpoint {
    pub slot: u8,
    pub index: u8,
    /// The address of the guest's copy.
    output: u64,
    /// The words of the context, without the state and the dequeue pointer.
    pub fields: [u32; 3],
    pub state: EndpointState,
    pub ring: Ring,
    /// Whether the doorbell has rung since the ring was last found empty.
    pub has_work: bool,
    pub progress: Progress,
    pub exchange: Exchange,
}

impl Endpoint {
    pub fn is_valid(&self) -> bool {
        self.fields[0] & STREAMS == 0 && self.fields[1] & ENDPOINT_TYPE != 0
    }

    /// Whether it is the default control endpoint, or has the type bulk or interrupt.
    pub fn can_be_forwarded(&self) -> bool {
        self.index == CONTROL_INDEX || self.fields[1] & BULK_OR_INTERRUPT != 0
    }

    pub fn packet_bytes(&self) -> usize {
        (self.fields[1] as usize >> 16).clamp(1, MAX_PACKET_BYTES)
    }

    /// Odd indexes are IN endpoints (4.5.1).
    pub fn usb_address(&self) -> u8 {
        if self.index == CONTROL_INDEX { usb::CONTROL_ENDPOINT } else { self.index.rotate_right(1) }
    }

    pub fn enter(&mut self, state: EndpointState, memory: &mut dyn Memory) -> Result<(), Fault> {
        self.state = state;
        self.has_work &= state == EndpointState::Running;
        let [first, second, last] = self.fields;
        let [low, high] = split(self.ring.dequeue());
        memory.write_words(self.output, 0, [first | state as u32, second, low, high, last])
    }
}
