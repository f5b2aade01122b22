//! The controller's state, and the loop that serves its rings in turn.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::commands::CommandRing;
use super::context::{EndpointState, Slot};
use super::interrupter::{Interrupter, Position};
use super::passed_ports::{PendingStop, Sockets, device_at, port_of};
use super::port::Port;
use super::transfer::{Connection, Target};
use super::{EMULATED_PORTS, Fatal, Memory, PORTS, USB2_PORTS};
use crate::cd::Drive;
use crate::usb::passed::Speed;
use crate::usb::{Device, IN_ENDPOINT, Input, Pipe};

const KEYBOARD: usize = 0;
const TABLET: usize = 1;
const FIRST_DRIVE: usize = 2;

/// The work of one call. Each look at a ring counts like [`STEP_COST_BYTES`] of data.
const BUDGET_BYTES: usize = 2 << 20;
const STEP_COST_BYTES: usize = 1024;
/// The pause after the budget is spent, so that an endless ring cannot occupy a processor of the host.
const REST: Duration = Duration::from_millis(2);

/// The controller with its devices. Every `now` must come from the same monotonic clock.
#[derive(Debug, Serialize, Deserialize)]
pub struct Controller {
    pub(super) host: Host,
    devices: [Device; EMULATED_PORTS],
    /// Without a screen, the ports of the emulated devices are empty.
    has_screen: bool,
    pub(super) sockets: Sockets,
}

/// The state that a reset of the controller discards.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Host {
    pub command: u32,
    pub status: u32,
    pub notifications: u32,
    pub configuration: u32,
    pub context_table: [u32; 2],
    pub running_since: Option<Duration>,
    pub earlier_running_us: u64,
    pub wraps: u64,
    pub commands: CommandRing,
    pub interrupter: Interrupter,
    pub saved_enqueue: Option<Position>,
    pub ports: Vec<Port>,
    /// The enabled slots. They are empty until the command Address Device.
    pub slots: BTreeMap<u8, Option<Slot>>,
    pub has_message: bool,
    pub pending_stop: Option<PendingStop>,
    next_run: Option<Duration>,
}

impl Host {
    fn new() -> Self {
        let ports = (0..PORTS).map(|port| Port::new(port < USB2_PORTS)).collect();
        Self { ports, interrupter: Interrupter::new(), ..Self::default() }
    }

    fn pipe(&self, port: usize) -> Pipe {
        if !self.is_running() || !self.ports[port].is_active() {
            return Pipe::Closed;
        }
        let slots = self.slots.values().flatten().filter(|slot| slot.port == port);
        let mut endpoints = slots.flat_map(|slot| slot.endpoints.values());
        match endpoints.find(|each| each.usb_address() == IN_ENDPOINT).map(|each| each.state) {
            Some(EndpointState::Running) => Pipe::Running,
            Some(_) => Pipe::Stopped,
            None => Pipe::Closed,
        }
    }
}

impl Default for Controller {
    fn default() -> Self {
        Self::new()
    }
}

impl Controller {
    pub fn new() -> Self {
        Self::with_screen(true)
    }

    /// Without a screen, the controller has only the devices of the host.
    pub fn with_screen(has_screen: bool) -> Self {
        let mut new =
            Self { host: Host::new(), devices: Device::all(), has_screen, sockets: Sockets::default() };
        new.reset();
        new
    }

    /// Returns to the state after power-on. The drives keep their media, and the sockets their devices.
    pub fn reset(&mut self) {
        self.host = Host::new();
        let emulated = (0..EMULATED_PORTS).filter(|_| self.has_screen).map(|port| (port, Speed::High));
        let speeds =
            self.sockets.iter().enumerate().filter_map(|(socket, it)| Some((socket, it.as_ref()?.speed)));
        for (port, speed) in emulated.chain(speeds.map(|(socket, speed)| (port_of(socket, speed), speed))) {
            self.host.ports[port].connect(Some(speed));
        }
        (0..PORTS).for_each(|port| self.reset_device(port));
    }

    pub(super) fn reset_device(&mut self, port: usize) {
        match device_at(&mut self.sockets, port) {
            Some(device) => device.reset(),
            None => self.devices.get_mut(port).into_iter().for_each(Device::reset),
        }
    }

    /// Whether the firmware drives the controller. Unlike an operating system, it uses no interrupts.
    pub fn is_in_firmware(&self) -> bool {
        self.host.is_running() && self.host.is_polled()
    }

    /// Queues an input, or drops it if no driver polls its device. Call [`Self::run`] afterwards.
    pub fn input(&mut self, input: Input) {
        let port = if matches!(input, Input::Key { .. }) { KEYBOARD } else { TABLET };
        if let Some(hid) = self.devices[port].hid_mut() {
            hid.input(input);
        }
    }

    /// Whether at least 256 more inputs fit. A full queue stays full until the guest reads it or gives up the device.
    pub fn has_room_for_input(&self) -> bool {
        self.devices.iter().filter_map(Device::hid).all(|hid| hid.has_room())
    }

    /// Whether the guest has polled the keyboard and has not given it up. A paused guest keeps its driver.
    pub fn has_driver(&self) -> bool {
        self.devices[KEYBOARD].hid().is_some_and(|hid| hid.is_polled)
    }

    /// The keyboard's lights. The lowest bits are Num Lock, Caps Lock and Scroll Lock.
    pub fn leds(&self) -> u8 {
        self.devices[KEYBOARD].hid().map_or(0, |hid| hid.leds)
    }

    /// Call [`Self::run`] after you have changed the drive.
    ///
    /// # Panics
    /// If `index` is not below [`super::DRIVES`].
    pub fn drive(&mut self, index: usize) -> &mut Drive {
        self.devices[FIRST_DRIVE + index].drive_mut().expect("the last devices are drives")
    }

    /// Whether the MSI-X vector must be signalled.
    pub fn take_interrupt(&mut self) -> bool {
        std::mem::take(&mut self.host.has_message)
    }

    /// The time at which [`Self::run`] must be called again. Each write or run changes it. An idle controller has none.
    pub fn next_run(&self) -> Option<Duration> {
        self.host.next_run
    }

    /// Does a bounded amount of the work that is due.
    pub fn run(&mut self, memory: &mut impl Memory, now: Duration) {
        let next_wrap = self.host.announce_wrap(now);
        let mut end_of_rest = None;
        if self.host.is_running() {
            for drive in self.devices.iter_mut().filter_map(Device::drive_mut) {
                drive.set_polled(self.host.is_polled());
            }
            match self.serve_rings(memory, now) {
                Ok(has_more_work) => end_of_rest = has_more_work.then_some(now + REST),
                Err(error) => self.host.fail(error, now),
            }
            self.host.update_interrupt();
        }
        let [keyboard, tablet] =
            [KEYBOARD, TABLET].map(|port| self.devices[port].hid_mut()?.supervise(self.host.pipe(port), now));
        let end_of_stop = self.host.pending_stop.map(|stop| stop.until).filter(|until| *until > now);
        self.host.next_run =
            [next_wrap, end_of_rest, end_of_stop, keyboard, tablet].into_iter().flatten().min();
    }

    /// Returns whether the budget ended before the work.
    fn serve_rings(&mut self, memory: &mut dyn Memory, now: Duration) -> Result<bool, Fatal> {
        let host = &mut self.host;
        let mut spent_bytes = 0;
        while host.interrupter.deliver(memory)? {
            if spent_bytes >= BUDGET_BYTES {
                return Ok(true);
            }
            let mut has_advanced = host.step_commands(&mut self.sockets, memory, now)?;
            spent_bytes += STEP_COST_BYTES;
            for slot in host.slots.values_mut().flatten() {
                let stopping =
                    host.pending_stop.filter(|stop| stop.slot == slot.id).map(|stop| stop.endpoint);
                let device = match device_at(&mut self.sockets, slot.port) {
                    _ if slot.is_unplugged => Target::Unplugged,
                    Some(device) => Target::Passed { device, stopping },
                    None => self.devices.get_mut(slot.port).map_or(Target::Unplugged, Target::Emulated),
                };
                let port = &host.ports[slot.port];
                let mut connection =
                    Connection { port, device, interrupter: &mut host.interrupter, memory, now };
                for endpoint in slot.endpoints.values_mut().filter(|endpoint| endpoint.has_work) {
                    let length = endpoint.step(&mut connection)?;
                    has_advanced |= length.is_some();
                    spent_bytes += STEP_COST_BYTES + length.unwrap_or(0);
                }
            }
            // An endpoint that still waits may have taken the result for which a command was waiting.
            if !has_advanced
                && (host.pending_stop.is_none() || !host.step_commands(&mut self.sockets, memory, now)?)
            {
                break;
            }
        }
        Ok(false)
    }
}
