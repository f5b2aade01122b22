//! Transfer rings (4.10, 4.11).
//!
//! An endpoint handles one TRB at a time, so a transfer descriptor (TD) of any length needs constant memory, and can
//! pause at any byte.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::context::{CONTROL_INDEX, Endpoint, EndpointState};
use super::interrupter::Interrupter;
use super::port::Port;
use super::trb::{Code, INTERRUPT_ON_COMPLETION, Trb, kind};
use super::{Fatal, Fault, Memory};
use crate::cd::Stall;
use crate::usb::passed::PassedDevice;
use crate::usb::{BULK_PACKET_BYTES, Device, Reply};

const INTERRUPT_ON_SHORT: u32 = 1 << 2;
const CHAIN: u32 = 1 << 4;
pub(super) const IMMEDIATE_DATA: u32 = 1 << 6;
const BLOCK_INTERRUPT: u32 = 1 << 9;
const DIRECTION_IN: u32 = 1 << 16;
const IS_EVENT_DATA: u32 = 1 << 2;
const EVENT_LENGTH: usize = 0xff_ffff;
pub(super) const IMMEDIATE_BYTES: usize = 8;

/// The state of the current TD.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Progress {
    /// The part of the current TRB that is done.
    pub(super) done_bytes: usize,
    /// The bytes since the start of the TD or its last Event Data TRB (4.11.5.2).
    accumulated_bytes: usize,
    /// The part of a packet that crosses the border between two TRBs.
    carried: Vec<u8>,
    is_control_in: bool,
    has_last_packet: bool,
    /// Set by a short packet, after which the rest of the TD is skipped.
    short: Option<Short>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Short {
    reported_residue: Option<usize>,
    has_passed_event_data: bool,
}

/// The parts outside an endpoint that a transfer uses.
pub struct Connection<'a> {
    pub port: &'a Port,
    pub device: Target<'a>,
    pub interrupter: &'a mut Interrupter,
    pub memory: &'a mut dyn Memory,
    pub now: Duration,
}

pub enum Target<'a> {
    Emulated(&'a mut Device),
    /// The endpoint with the index `stopping` must not begin another request.
    Passed {
        device: &'a mut PassedDevice,
        stopping: Option<u8>,
    },
    Unplugged,
}

/// The reason why a TRB is not complete.
pub(super) enum Incomplete {
    Waiting,
    Failed(Code),
    Fatal(Fatal),
}

impl From<Stall> for Incomplete {
    fn from(_: Stall) -> Self {
        Self::Failed(Code::Stall)
    }
}

impl From<Fault> for Incomplete {
    fn from(fault: Fault) -> Self {
        Self::Fatal(fault.into())
    }
}

impl Endpoint {
    pub fn ring_doorbell(&mut self, memory: &mut dyn Memory) -> Result<(), Fault> {
        if self.state == EndpointState::Stopped {
            self.enter(EndpointState::Running, memory)?;
        }
        self.has_work = self.state == EndpointState::Running;
        Ok(())
    }

    /// Handles one TRB. Returns its length, or `None` if the endpoint must wait.
    pub fn step(&mut self, to: &mut Connection) -> Result<Option<usize>, Fatal> {
        if to.port.is_suspended() {
            return Ok(None);
        }
        let Some(trb) = self.ring.peek(to.memory)? else {
            self.has_work = false;
            return Ok(None);
        };
        match self.perform(trb, to) {
            Ok(()) => {
                if let Some(event) = self.completion_event(trb) {
                    let can_block = matches!(trb.kind(), kind::NORMAL | kind::EVENT_DATA);
                    to.interrupter.post(event, !(can_block && trb.has(BLOCK_INTERRUPT)));
                }
                self.ring.advance(trb)?;
                self.progress.done_bytes = 0;
                if ends_td(trb) {
                    self.progress = Progress::default();
                    // The stages of a control transfer are separate TDs.
                    if self.index != CONTROL_INDEX {
                        self.exchange = Default::default();
                    }
                }
            }
            Err(Incomplete::Failed(code)) => {
                to.interrupter.post(self.event(code, self.residue(trb)), true);
                self.exchange = Default::default();
                // After a soft retry, the transfer continues where it has failed (4.6.8.1).
                if code != Code::TransactionError || self.index == CONTROL_INDEX {
                    self.progress = Progress::default();
                }
                let state = if code == Code::TrbError { EndpointState::Error } else { EndpointState::Halted };
                self.enter(state, to.memory)?;
            }
            Err(Incomplete::Waiting) => return Ok(None),
            Err(Incomplete::Fatal(fatal)) => return Err(fatal),
        }
        Ok(Some(trb.length()))
    }

    /// Reports where Stop Endpoint took effect. An idle endpoint reports that too (4.6.9).
    pub fn stop_event(&self, memory: &mut dyn Memory) -> Result<Trb, Fault> {
        let current = if self.has_work { self.ring.peek(memory)? } else { None };
        Ok(match current.filter(|trb| uses_bus(*trb)) {
            Some(trb) => self.event(Code::Stopped, self.residue(trb)),
            None => self.event(Code::StoppedLengthInvalid, 0),
        })
    }

    pub(super) fn is_in(&self) -> bool {
        if self.index == CONTROL_INDEX { self.progress.is_control_in } else { self.index % 2 == 1 }
    }

    /// The guest can shorten a TRB that is partly done.
    pub(super) fn residue(&self, trb: Trb) -> usize {
        trb.length().saturating_sub(self.progress.done_bytes)
    }

    fn accepts(&self, trb: Trb) -> bool {
        let is_control = self.index == CONTROL_INDEX;
        let has_valid_buffer = !trb.has(IMMEDIATE_DATA) || (!self.is_in() && trb.length() <= IMMEDIATE_BYTES);
        match trb.kind() {
            kind::NORMAL => has_valid_buffer,
            kind::SETUP_STAGE => is_control && trb.has(IMMEDIATE_DATA) && trb.length() == IMMEDIATE_BYTES,
            kind::DATA_STAGE => is_control && has_valid_buffer,
            // edk2 sets the wrong direction after a request without data.
            kind::STATUS_STAGE => is_control,
            kind::LINK | kind::EVENT_DATA | kind::NO_OP => true,
            _ => false,
        }
    }

    fn perform(&mut self, trb: Trb, to: &mut Connection) -> Result<(), Incomplete> {
        if trb.kind() == kind::DATA_STAGE {
            self.progress.is_control_in = trb.has(DIRECTION_IN);
        }
        if !self.accepts(trb) {
            return Err(Incomplete::Failed(Code::TrbError));
        }
        let is_reachable = match &to.device {
            Target::Emulated(device) => device.has_endpoint(self.usb_address()),
            Target::Passed { .. } => self.can_be_forwarded(),
            Target::Unplugged => false,
        };
        if uses_bus(trb) && !(to.port.is_enabled() && is_reachable) {
            return Err(Incomplete::Failed(Code::TransactionError));
        }
        if trb.kind() == kind::STATUS_STAGE {
            self.progress = Progress::default();
        }
        match (&mut to.device, trb.kind()) {
            (Target::Passed { device, stopping }, _) => {
                self.forward(trb, device, *stopping != Some(self.index), to.memory)?
            }
            (Target::Unplugged, _) => {}
            (Target::Emulated(device), kind::SETUP_STAGE) => device.begin_control(trb.parameter),
            (Target::Emulated(device), kind::STATUS_STAGE) => device.finish_control()?,
            // Other TRBs have no length, but can be the end of the TD.
            (Target::Emulated(device), _) if self.is_in() => self.receive(trb, device, to.memory, to.now)?,
            (Target::Emulated(device), _) => self.send(trb, device, to.memory)?,
        }
        if trb.kind() == kind::SETUP_STAGE {
            self.progress = Progress { done_bytes: IMMEDIATE_BYTES, ..Progress::default() };
        }
        Ok(())
    }

    /// Skips the rest of the TD.
    pub(super) fn end_short(&mut self) {
        self.progress.short.get_or_insert_default();
    }

    fn receive(
        &mut self,
        trb: Trb,
        device: &mut Device,
        memory: &mut dyn Memory,
        now: Duration,
    ) -> Result<(), Incomplete> {
        while let wanted @ 1.. = self.residue(trb) {
            if self.progress.carried.is_empty() {
                if self.progress.has_last_packet {
                    self.end_short();
                    break;
                }
                let Reply::Data { bytes, is_last } = device.read(self.usb_address(), wanted, now)? else {
                    return Err(Incomplete::Waiting);
                };
                (self.progress.carried, self.progress.has_last_packet) = (bytes, is_last);
                continue;
            }
            let count = wanted.min(self.progress.carried.len());
            let address = trb.parameter.checked_add(self.progress.done_bytes as u64).ok_or(Fault)?;
            memory.write(address, self.progress.carried.drain(..count).as_slice())?;
            self.count(count);
        }
        if !self.progress.carried.is_empty() && self.ends_data(trb, memory)? {
            return Err(Incomplete::Failed(Code::Babble));
        }
        Ok(())
    }

    fn send(&mut self, trb: Trb, device: &mut Device, memory: &mut dyn Memory) -> Result<(), Incomplete> {
        let mut bytes = std::mem::take(&mut self.progress.carried);
        let start = bytes.len();
        if trb.has(IMMEDIATE_DATA) {
            bytes.extend(trb.parameter.to_le_bytes().into_iter().take(trb.length()));
        } else if trb.length() > 0 {
            bytes.resize(start + trb.length(), 0);
            memory.read(trb.parameter, &mut bytes[start..])?;
        }
        if !bytes.is_empty() && !self.ends_data(trb, memory)? {
            self.progress.carried = bytes.split_off(bytes.len() - bytes.len() % BULK_PACKET_BYTES);
        }
        if !bytes.is_empty() {
            device.write(self.usb_address(), &bytes)?;
        }
        self.count(trb.length());
        Ok(())
    }

    /// Looks ahead, so that an error names the last buffer of a TD, and not the Event Data TRB behind it.
    fn ends_data(&self, trb: Trb, memory: &mut dyn Memory) -> Result<bool, Incomplete> {
        if ends_td(trb) {
            return Ok(true);
        }
        let next = self.ring.peek_after(trb, memory).map_err(Incomplete::Fatal)?;
        Ok(next.is_some_and(|next| next.kind() == kind::EVENT_DATA && ends_td(next)))
    }

    pub(super) fn count(&mut self, bytes: usize) {
        self.progress.done_bytes += bytes;
        self.progress.accumulated_bytes = (self.progress.accumulated_bytes + bytes) & EVENT_LENGTH;
    }

    /// After a short packet, the TD's later events repeat that result, and only the first Event Data TRB counts (4.10.1.1).
    fn completion_event(&mut self, trb: Trb) -> Option<Trb> {
        let mut is_wanted = trb.has(INTERRUPT_ON_COMPLETION);
        let code = if self.progress.short.is_some() { Code::ShortPacket } else { Code::Success };
        if trb.kind() == kind::EVENT_DATA {
            if let Some(short) = &mut self.progress.short {
                is_wanted &= !std::mem::replace(&mut short.has_passed_event_data, true);
            }
            let length = std::mem::take(&mut self.progress.accumulated_bytes);
            let event = self.event(code, length);
            return is_wanted.then_some(Trb {
                parameter: trb.parameter,
                control: event.control | IS_EVENT_DATA,
                ..event
            });
        }
        let mut residue = self.residue(trb);
        if let Some(short) = &mut self.progress.short {
            is_wanted |= short.reported_residue.is_none() && trb.has(INTERRUPT_ON_SHORT);
            if is_wanted {
                residue = *short.reported_residue.get_or_insert(residue);
            }
        }
        is_wanted.then(|| self.event(code, residue))
    }

    fn event(&self, code: Code, length: usize) -> Trb {
        let event =
            Trb::event(kind::TRANSFER_EVENT, self.ring.address, code).with_source(self.slot, self.index);
        Trb { status: event.status | length as u32, ..event }
    }
}

pub(super) fn uses_bus(trb: Trb) -> bool {
    matches!(trb.kind(), kind::NORMAL..=kind::STATUS_STAGE)
}

pub(super) fn ends_td(trb: Trb) -> bool {
    !trb.has(CHAIN) && trb.kind() != kind::LINK
}
