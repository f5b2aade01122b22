//! The commands that change a slot or its endpoints (4.6.3 to 4.6.11). A refused command changes nothing.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::context::{CONTROL_INDEX, Endpoint, EndpointState, InputContext, LAST_INDEX, Slot, SlotState};
use super::controller::Host;
use super::interrupter::Interrupter;
use super::memory::join;
use super::registers::ALIGNED_64;
use super::trb::{Code, Ring, Trb, kind};
use super::{Fault, Memory, PORTS, SLOTS};

const BLOCK_SET_ADDRESS: u32 = 1 << 9;
const DECONFIGURE: u32 = 1 << 9;
const SLOT_INDEX: u8 = 0;
const DATA_INDEXES: RangeInclusive<u8> = CONTROL_INDEX + 1..=LAST_INDEX;

// The fields that Evaluate Context changes.
const MAX_EXIT_LATENCY: u32 = 0xffff;
const INTERRUPTER_TARGET: u32 = 0x3ff << 22;
const MAX_PACKET_SIZE: u32 = 0xffff << 16;

impl Host {
    pub fn enable_slot(&mut self) -> Option<u8> {
        let id = (1..=SLOTS).find(|id| !self.slots.contains_key(id))?;
        self.slots.insert(id, None);
        Some(id)
    }

    pub fn execute_for_slot(&mut self, trb: Trb, memory: &mut dyn Memory) -> Result<Code, Fault> {
        let Some(slot) = self.slots.get_mut(&trb.slot()) else {
            return Ok(if (1..=SLOTS).contains(&trb.slot()) { Code::SlotNotEnabled } else { Code::TrbError });
        };
        let has_address = slot.as_ref().is_some_and(Slot::has_address);
        match (trb.kind(), slot) {
            (kind::DISABLE_SLOT, _) => match self.slots.remove(&trb.slot()).flatten() {
                Some(mut slot) => slot.revert(SlotState::Disabled, CONTROL_INDEX..=LAST_INDEX, memory),
                None => Ok(Code::Success),
            },
            (kind::ADDRESS_DEVICE, _) if !has_address => self.address_device(trb, memory),
            (kind::CONFIGURE_ENDPOINT, Some(slot)) if has_address => slot.configure(trb, memory),
            (kind::RESET_DEVICE, Some(slot)) if has_address => {
                slot.revert(SlotState::Default, DATA_INDEXES, memory)
            }
            (kind::EVALUATE_CONTEXT, Some(slot)) => slot.evaluate(trb, memory),
            (kind::RESET_ENDPOINT..=kind::SET_DEQUEUE, Some(slot)) => {
                match slot.endpoints.get_mut(&trb.endpoint()) {
                    Some(endpoint) => endpoint.execute(trb, &mut self.interrupter, memory),
                    None => Ok(Code::ContextStateError),
                }
            }
            _ => Ok(Code::ContextStateError),
        }
    }

    fn address_device(&mut self, trb: Trb, memory: &mut dyn Memory) -> Result<Code, Fault> {
        let id = trb.slot();
        let input = InputContext::read(memory, trb.pointer())?;
        let is_free = |port| self.slots.values().flatten().all(|slot| slot.id == id || slot.port != port);
        let Some(port) = input.port().filter(|port| *port < PORTS && is_free(*port)) else {
            return Ok(Code::TrbError);
        };
        let [low, high] = memory.read_words(join(self.context_table), 8 * u64::from(id))?;
        let output = join([low & ALIGNED_64, high]);
        let state = if trb.has(BLOCK_SET_ADDRESS) { SlotState::Default } else { SlotState::Addressed };
        let mut slot = Slot {
            id,
            port,
            output,
            fields: input.slot,
            state,
            endpoints: BTreeMap::new(),
            is_unplugged: false,
        };
        let endpoint = input.endpoint(memory, &slot, CONTROL_INDEX)?;
        if !(input.adds(SLOT_INDEX) && input.adds(CONTROL_INDEX) && endpoint.is_valid()) {
            return Ok(Code::ParameterError);
        }
        if slot.has_address() && !self.ports[port].is_active() {
            return Ok(Code::TransactionError);
        }
        slot.add(endpoint, memory)?;
        slot.enter(state, memory)?;
        self.slots.insert(id, Some(slot));
        Ok(Code::Success)
    }
}

impl Slot {
    fn revert(
        &mut self,
        state: SlotState,
        dropped: RangeInclusive<u8>,
        memory: &mut dyn Memory,
    ) -> Result<Code, Fault> {
        self.disable(dropped, memory)?;
        self.enter(state, memory)?;
        Ok(Code::Success)
    }

    fn configure(&mut self, trb: Trb, memory: &mut dyn Memory) -> Result<Code, Fault> {
        if trb.has(DECONFIGURE) {
            return self.revert(SlotState::Addressed, DATA_INDEXES, memory);
        }
        let input = InputContext::read(memory, trb.pointer())?;
        let added =
            DATA_INDEXES.filter(|index| input.adds(*index)).map(|index| input.endpoint(memory, self, index));
        let added = added.collect::<Result<Vec<_>, _>>()?;
        if !added.iter().all(Endpoint::is_valid) {
            return Ok(Code::ParameterError);
        }
        self.disable(DATA_INDEXES.filter(|index| input.drops(*index)), memory)?;
        added.into_iter().try_for_each(|endpoint| self.add(endpoint, memory))?;
        self.enter(
            if self.endpoints.len() > 1 { SlotState::Configured } else { SlotState::Addressed },
            memory,
        )?;
        Ok(Code::Success)
    }

    fn evaluate(&mut self, trb: Trb, memory: &mut dyn Memory) -> Result<Code, Fault> {
        let copy = |to: &mut u32, from: u32, field: u32| *to = *to & !field | from & field;
        let input = InputContext::read(memory, trb.pointer())?;
        if input.adds(SLOT_INDEX) {
            copy(&mut self.fields[1], input.slot[1], MAX_EXIT_LATENCY);
            copy(&mut self.fields[2], input.slot[2], INTERRUPTER_TARGET);
            self.enter(self.state, memory)?;
        }
        let wanted = input.endpoint(memory, self, CONTROL_INDEX)?;
        if let Some(endpoint) = self.endpoints.get_mut(&CONTROL_INDEX).filter(|_| input.adds(CONTROL_INDEX)) {
            copy(&mut endpoint.fields[1], wanted.fields[1], MAX_PACKET_SIZE);
            endpoint.enter(endpoint.state, memory)?;
        }
        Ok(Code::Success)
    }
}

impl Endpoint {
    fn execute(
        &mut self,
        trb: Trb,
        interrupter: &mut Interrupter,
        memory: &mut dyn Memory,
    ) -> Result<Code, Fault> {
        match (trb.kind(), self.state) {
            (kind::RESET_ENDPOINT, EndpointState::Halted) => {}
            (kind::STOP_ENDPOINT, EndpointState::Running) => interrupter.post(self.stop_event(memory)?, true),
            (kind::SET_DEQUEUE, EndpointState::Stopped | EndpointState::Error) => {
                self.ring = Ring::new(trb.parameter);
                (self.progress, self.exchange) = Default::default();
            }
            _ => return Ok(Code::ContextStateError),
        }
        self.enter(EndpointState::Stopped, memory)?;
        Ok(Code::Success)
    }
}
