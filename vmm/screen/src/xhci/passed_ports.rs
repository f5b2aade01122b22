//! The sockets for devices of the host, and the commands that affect their requests.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::context::{Endpoint, EndpointState};
use super::controller::Host;
use super::trb::Trb;
use super::{Controller, EMULATED_PORTS, SOCKETS};
use crate::usb::passed::{PassedDevice, Speed};

/// The longest time for which one device holds up the commands for all. The host normally cancels a request at once.
const STOP_PATIENCE: Duration = Duration::from_millis(500);

pub(super) type Sockets = [Option<PassedDevice>; SOCKETS];

/// A Stop Endpoint command that waits for the data which the cancelled request has moved.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct PendingStop {
    pub slot: u8,
    pub endpoint: u8,
    pub until: Duration,
}

/// The device in `port`, if that is the one of its socket's two ports that it uses.
pub(super) fn device_at(sockets: &mut Sockets, port: usize) -> Option<&mut PassedDevice> {
    let socket = port.checked_sub(EMULATED_PORTS)? % SOCKETS;
    sockets[socket].as_mut().filter(|device| port_of(socket, device.speed) == port)
}

pub(super) fn port_of(socket: usize, speed: Speed) -> usize {
    EMULATED_PORTS + socket + if speed == Speed::Super { SOCKETS } else { 0 }
}

impl Controller {
    /// Replaces the device in a socket, or empties it. Call [`Self::run`] afterwards.
    ///
    /// # Panics
    /// If `socket` is not below [`SOCKETS`].
    pub fn plug(&mut self, socket: usize, speed: Option<Speed>) {
        let old = std::mem::replace(&mut self.sockets[socket], speed.map(PassedDevice::new));
        for (speed, is_connected) in [(old.map(|device| device.speed), false), (speed, true)] {
            let Some(speed) = speed else { continue };
            let port = port_of(socket, speed);
            for slot in self.host.slots.values_mut().flatten().filter(|slot| slot.port == port) {
                slot.is_unplugged = true;
            }
            self.host.ports[port].connect(is_connected.then_some(speed));
            self.host.announce_port(port);
        }
    }

    /// # Panics
    /// If `socket` is not below [`SOCKETS`].
    pub fn passed_device(&mut self, socket: usize) -> Option<&mut PassedDevice> {
        self.sockets[socket].as_mut()
    }
}

impl Host {
    /// Whether `command`, which stops an endpoint, must wait. Its event tells the guest how much data has been moved.
    pub fn delays_stop(&mut self, command: Trb, sockets: &mut Sockets, now: Duration) -> bool {
        let slot = self.slots.get(&command.slot()).and_then(Option::as_ref).filter(|it| !it.is_unplugged);
        let Some(slot) = slot else { return false };
        let is_busy = |it: &&Endpoint| it.state == EndpointState::Running && it.exchange.is_unsettled();
        let endpoint = slot.endpoints.get(&command.endpoint()).filter(is_busy);
        let Some((endpoint, device)) = endpoint.zip(device_at(sockets, slot.port)) else { return false };
        device.cancel(endpoint.usb_address());
        let until = self.pending_stop.map_or(now + STOP_PATIENCE, |stop| stop.until);
        self.pending_stop = Some(PendingStop { slot: slot.id, endpoint: endpoint.index, until });
        now < until
    }

    /// Cancels the requests whose endpoints a command has removed or moved on.
    pub fn abandon_requests(&self, sockets: &mut Sockets) {
        for (socket, device) in sockets.iter_mut().enumerate() {
            let Some(device) = device else { continue };
            let port = port_of(socket, device.speed);
            let slot = self.slots.values().flatten().find(|slot| slot.port == port && !slot.is_unplugged);
            device.abandon_unless(|address| {
                let mut endpoints = slot.into_iter().flat_map(|slot| slot.endpoints.values());
                endpoints.any(|it| it.usb_address() == address && it.exchange.is_waiting)
            });
        }
    }
}
