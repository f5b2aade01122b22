//! The command ring (4.6.1). A command waits only before it has any effect, so aborting the ring is the same as stopping it.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::controller::Host;
use super::memory::{join, split};
use super::passed_ports::Sockets;
use super::registers::{ALIGNED_64, Write, flag};
use super::trb::{Code, INTERRUPT_ON_COMPLETION, Ring, Trb, kind};
use super::{Fatal, Fault, Memory, PORTS};

const CYCLE_STATE: u32 = 1;
const STOP: u32 = 1 << 1;
const ABORT: u32 = 1 << 2;
const RUNNING: u32 = 1 << 3;
/// The share of a high-speed bus that periodic transfers may use.
const BANDWIDTH_PERCENT: u8 = 80;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum State {
    #[default]
    Stopped,
    Busy,
    Idle,
    Stopping,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct CommandRing {
    ring: Ring,
    state: State,
    /// The low half of a write can stop the ring before the high half arrives, which must then not move it.
    ignores_high_half: bool,
}

impl CommandRing {
    pub fn read_low(&self) -> u32 {
        flag(self.state != State::Stopped, RUNNING)
    }

    pub fn write_low(&mut self, write: Write) {
        self.ignores_high_half = self.state != State::Stopped;
        if self.state == State::Stopped {
            let [mut low, high] = split(self.ring.dequeue());
            write.store(&mut low, u32::MAX);
            self.ring = Ring::new(join([low & (ALIGNED_64 | CYCLE_STATE), high]));
        } else if write.sets(STOP | ABORT) {
            self.state = State::Stopping;
        }
    }

    pub fn write_high(&mut self, write: Write) {
        if !std::mem::take(&mut self.ignores_high_half) && self.state == State::Stopped {
            let [low, mut high] = split(self.ring.dequeue());
            write.store(&mut high, u32::MAX);
            self.ring = Ring::new(join([low, high]));
        }
    }

    pub fn ring_doorbell(&mut self) {
        if self.state != State::Stopping {
            self.state = State::Busy;
        }
    }

    pub fn halt(&mut self) {
        self.state = State::Stopped;
    }
}

impl Host {
    /// Handles one TRB of the command ring. Returns whether there was one.
    pub fn step_commands(
        &mut self,
        sockets: &mut Sockets,
        memory: &mut dyn Memory,
        now: Duration,
    ) -> Result<bool, Fatal> {
        if self.commands.state != State::Busy {
            self.pending_stop = None;
        }
        let address = self.commands.ring.address;
        let (code, slot) = match self.commands.state {
            State::Stopped | State::Idle => return Ok(false),
            State::Stopping => {
                self.commands.halt();
                (Code::CommandRingStopped, 0)
            }
            State::Busy => {
                let Some(trb) = self.commands.ring.peek(memory)? else {
                    (self.commands.state, self.pending_stop) = (State::Idle, None);
                    return Ok(false);
                };
                if trb.kind() == kind::STOP_ENDPOINT && self.delays_stop(trb, sockets, now) {
                    return Ok(false);
                }
                self.pending_stop = None;
                self.commands.ring.advance(trb)?;
                if trb.kind() == kind::LINK && !trb.has(INTERRUPT_ON_COMPLETION) {
                    return Ok(true);
                }
                let result = self.execute(trb, memory)?;
                self.abandon_requests(sockets);
                result
            }
        };
        self.interrupter.post(Trb::event(kind::COMMAND_EVENT, address, code).with_source(slot, 0), true);
        Ok(true)
    }

    /// Returns the result, and the slot to which it applies.
    fn execute(&mut self, trb: Trb, memory: &mut dyn Memory) -> Result<(Code, u8), Fault> {
        Ok(match trb.kind() {
            kind::LINK | kind::NO_OP_COMMAND => (Code::Success, 0),
            kind::ENABLE_SLOT => self.enable_slot().map_or((Code::NoSlots, 0), |slot| (Code::Success, slot)),
            kind::DISABLE_SLOT..=kind::RESET_DEVICE => (self.execute_for_slot(trb, memory)?, trb.slot()),
            kind::GET_PORT_BANDWIDTH => {
                let mut percentages = [BANDWIDTH_PERCENT; 1 + PORTS];
                percentages[0] = 0;
                memory.write(trb.pointer(), &percentages)?;
                (Code::Success, 0)
            }
            _ => (Code::TrbError, 0),
        })
    }
}
