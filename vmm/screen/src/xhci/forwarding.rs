//! Transfers to a device of the host.
//!
//! A real device needs many TRBs, or all stages of a control transfer, in one request. The endpoint therefore looks ahead, and
//! waits at its present TRB. It then hands the result out to the TRBs one by one, so the events are those of any other device.

use serde::{Deserialize, Serialize};

use super::context::{CONTROL_INDEX, Endpoint};
use super::transfer::{IMMEDIATE_BYTES, IMMEDIATE_DATA, Incomplete, ends_td, uses_bus};
use super::trb::{Code, Trb, kind};
use super::{Fault, Memory};
use crate::usb::passed::{Outcome, PassedDevice, SETUP_BYTES};

/// A request covers at most this many TRBs.
const LOOKAHEAD_TRBS: usize = 256;
const TO_HOST: u64 = 0x80;

/// The requests of the current TD, or of the current control transfer.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Exchange {
    /// Whether the device has a request whose result this endpoint still wants.
    pub is_waiting: bool,
    has_result: bool,
    is_in: bool,
    /// The data of the latest request, and how much of it has crossed the bus and been credited to TRBs.
    received: Vec<u8>,
    transferred_bytes: usize,
    credited_bytes: usize,
    /// The outcome that follows this data. None if the TD continues with another request.
    end: Option<Outcome>,
}

impl Exchange {
    /// Whether the position in the ring does not yet show all that the device has done.
    pub fn is_unsettled(&self) -> bool {
        self.is_waiting || self.credited_bytes < self.transferred_bytes
    }
}

/// The part of a TRB's buffer from an offset on.
struct Piece {
    trb: Trb,
    offset: usize,
    bytes: usize,
}

impl Endpoint {
    pub(super) fn forward(
        &mut self,
        trb: Trb,
        device: &mut PassedDevice,
        may_submit: bool,
        memory: &mut dyn Memory,
    ) -> Result<(), Incomplete> {
        match trb.kind() {
            _ if !uses_bus(trb) => Ok(()),
            kind::SETUP_STAGE => self.await_result(trb, device, may_submit, memory),
            kind::STATUS_STAGE => check(std::mem::take(&mut self.exchange).end.unwrap_or(Outcome::Stall)),
            _ if self.index == CONTROL_INDEX => {
                let end = self.exchange.end.filter(|_| self.exchange.is_in == self.is_in());
                let end = end.ok_or(Incomplete::Failed(Code::Stall))?;
                self.credit(trb, memory)?;
                if self.residue(trb) > 0 { check(end).map(|()| self.end_short()) } else { Ok(()) }
            }
            _ => loop {
                self.credit(trb, memory)?;
                match self.exchange.end {
                    _ if self.exchange.credited_bytes < self.exchange.transferred_bytes => return Ok(()),
                    Some(Outcome::Done) if self.residue(trb) == 0 => return Ok(()),
                    Some(end) => return check(end).map(|()| self.end_short()),
                    // A TD without data is still one packet.
                    None if self.residue(trb) == 0 && self.exchange.has_result => return Ok(()),
                    None => self.await_result(trb, device, may_submit, memory)?,
                }
            },
        }
    }

    /// Gives `trb` its share of the latest result.
    fn credit(&mut self, trb: Trb, memory: &mut dyn Memory) -> Result<(), Fault> {
        let (residue, exchange) = (self.residue(trb), &mut self.exchange);
        let (start, count) =
            (exchange.credited_bytes, residue.min(exchange.transferred_bytes - exchange.credited_bytes));
        if exchange.is_in && count > 0 {
            let address = trb.parameter.checked_add(self.progress.done_bytes as u64).ok_or(Fault)?;
            memory.write(address, &exchange.received[start..start + count])?;
        }
        exchange.credited_bytes += count;
        if exchange.credited_bytes == exchange.transferred_bytes {
            exchange.received = Vec::new();
        }
        self.count(count);
        Ok(())
    }

    /// Returns when a request that begins at `trb` has a result.
    fn await_result(
        &mut self,
        trb: Trb,
        device: &mut PassedDevice,
        may_submit: bool,
        memory: &mut dyn Memory,
    ) -> Result<(), Incomplete> {
        let (address, is_control) = (self.usb_address(), self.index == CONTROL_INDEX);
        if !self.exchange.is_waiting {
            if !may_submit || !device.abandon(address) {
                return Err(Incomplete::Waiting);
            }
            let is_in = if is_control { trb.parameter & TO_HOST != 0 } else { self.is_in() };
            let buffer = match is_control {
                true => self.control_request(trb, is_in, memory)?,
                false => self.data_request(trb, device.room_bytes(), memory)?,
            };
            device.submit(address, buffer);
            self.exchange = Exchange { is_waiting: true, is_in, ..Exchange::default() };
        }
        // A reset of the port ends all requests.
        let result =
            device.take_completion(address).map_err(|_| Incomplete::Failed(Code::TransactionError))?;
        let (completion, size_bytes) = result.ok_or(Incomplete::Waiting)?;
        let is_in = self.exchange.is_in;
        // A control transfer cannot be continued, so it begins again if the guest restarts the ring.
        if completion.outcome == Outcome::Cancelled && (is_control || completion.transferred_bytes == 0) {
            self.exchange = Exchange::default();
            return self.await_result(trb, device, may_submit, memory);
        }
        let end = match completion.outcome {
            Outcome::Cancelled => None,
            Outcome::Done if !is_control && completion.transferred_bytes == size_bytes => None,
            outcome => Some(outcome),
        };
        self.exchange = Exchange {
            is_waiting: false,
            has_result: true,
            is_in,
            received: if is_in { completion.buffer } else { Vec::new() },
            transferred_bytes: completion.transferred_bytes,
            credited_bytes: 0,
            end,
        };
        Ok(())
    }

    fn control_request(
        &self,
        setup: Trb,
        is_in: bool,
        memory: &mut dyn Memory,
    ) -> Result<Vec<u8>, Incomplete> {
        let length = (setup.parameter >> 48) as usize;
        let is_last = |trb: Trb| trb.kind() == kind::STATUS_STAGE;
        let (pieces, is_whole) = self.look_ahead(setup, 0, usize::MAX, is_last, memory)?;
        if !is_whole {
            return Err(Incomplete::Failed(Code::TrbError));
        }
        if is_in {
            let mut buffer = vec![0; SETUP_BYTES + length];
            buffer[..SETUP_BYTES].copy_from_slice(&setup.parameter.to_le_bytes());
            return Ok(buffer);
        }
        match total_bytes(&pieces) == SETUP_BYTES + length {
            true => Ok(gather(&pieces, SETUP_BYTES + length, memory)?),
            false => Err(Incomplete::Failed(Code::Stall)),
        }
    }

    fn data_request(
        &self,
        first: Trb,
        room_bytes: usize,
        memory: &mut dyn Memory,
    ) -> Result<Vec<u8>, Incomplete> {
        let (pieces, is_whole) =
            self.look_ahead(first, self.progress.done_bytes, room_bytes, ends_td, memory)?;
        let mut length = total_bytes(&pieces);
        if !is_whole || length > room_bytes {
            // A short packet would end the transfer.
            length = length.min(room_bytes) / self.packet_bytes() * self.packet_bytes();
            if length == 0 {
                return Err(Incomplete::Failed(Code::TrbError));
            }
        }
        Ok(if self.is_in() { vec![0; length] } else { gather(&pieces, length, memory)? })
    }

    /// The buffers from `trb` on, until they exceed `enough_bytes`, and whether they include the last one.
    fn look_ahead(
        &self,
        mut trb: Trb,
        mut offset: usize,
        enough_bytes: usize,
        is_last: impl Fn(Trb) -> bool,
        memory: &mut dyn Memory,
    ) -> Result<(Vec<Piece>, bool), Incomplete> {
        let (mut ring, mut pieces, mut sum_bytes) = (self.ring, Vec::new(), 0);
        loop {
            if trb.has(IMMEDIATE_DATA) && trb.length() > IMMEDIATE_BYTES {
                return Err(Incomplete::Failed(Code::TrbError));
            }
            let bytes = trb.length().saturating_sub(offset);
            pieces.push(Piece { trb, offset, bytes });
            (sum_bytes, offset) = (sum_bytes + bytes, 0);
            if is_last(trb) || sum_bytes > enough_bytes || pieces.len() == LOOKAHEAD_TRBS {
                return Ok((pieces, is_last(trb)));
            }
            ring.advance(trb).map_err(Incomplete::Fatal)?;
            // The guest rings the doorbell again when it has written the rest.
            trb = ring.peek(memory)?.ok_or(Incomplete::Waiting)?;
        }
    }
}

fn check(outcome: Outcome) -> Result<(), Incomplete> {
    Err(Incomplete::Failed(match outcome {
        Outcome::Done => return Ok(()),
        Outcome::Stall => Code::Stall,
        Outcome::Babble => Code::Babble,
        Outcome::Cancelled | Outcome::Failed => Code::TransactionError,
    }))
}

fn total_bytes(pieces: &[Piece]) -> usize {
    pieces.iter().map(|piece| piece.bytes).sum()
}

/// The first `length` bytes of the pieces.
fn gather(pieces: &[Piece], length: usize, memory: &mut dyn Memory) -> Result<Vec<u8>, Fault> {
    let mut buffer = vec![0; length];
    let mut rest = buffer.as_mut_slice();
    for Piece { trb, offset, bytes } in pieces {
        let part;
        (part, rest) = rest.split_at_mut((*bytes).min(rest.len()));
        match (part.len(), trb.has(IMMEDIATE_DATA)) {
            (0, _) => {}
            (count, true) => part.copy_from_slice(&trb.parameter.to_le_bytes()[*offset..offset + count]),
            (_, false) => memory.read(trb.parameter.checked_add(*offset as u64).ok_or(Fault)?, part)?,
        }
    }
    Ok(buffer)
}
