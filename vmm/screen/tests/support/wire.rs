//! The other end of a socket. It takes the orders for a device of the host, and checks their limits.

#![allow(dead_code, reason = "each test program uses a part")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use holm_screen::usb::passed::{Completion, Order, Outcome, SETUP_BYTES, Speed};

use super::driver::*;
use super::machine::{BASE, Machine, image};

/// The addresses of the endpoints `IN` and `OUT`.
pub const FROM_DEVICE: u8 = 0x81;
pub const TO_DEVICE: u8 = 0x02;
pub const PACKET_BYTES: u16 = 512;
const REQUEST_BYTES_MAX: usize = 256 << 10;
const BUFFERED_BYTES_MAX: usize = (1 << 20) + (320 << 10);

pub struct Wire {
    pub socket: usize,
    pub port: u8,
    /// The buffer of each endpoint's request.
    pub requests: BTreeMap<u8, Vec<u8>>,
    pub cancelled: BTreeSet<u8>,
    /// The orders that are no transfers.
    pub others: Vec<Order>,
    /// All data that the device has received, and the number of bytes that it has sent, which are those of an [`image`].
    pub received: Vec<u8>,
    pub sent_bytes: u64,
}

impl Wire {
    pub fn plug(machine: &mut Machine, socket: usize, speed: Speed) -> Self {
        machine.controller.plug(socket, Some(speed));
        machine.pass(Duration::ZERO);
        let port = socket as u8 + if speed == Speed::Super { 13 } else { 5 };
        let (requests, cancelled, others, received) = Default::default();
        Self { socket, port, requests, cancelled, others, received, sent_bytes: 0 }
    }

    /// Gives the device two bulk endpoints, and returns its slot.
    pub fn enumerate(&self, driver: &mut Driver<Machine>) -> u8 {
        driver.reset_port(self.port);
        let slot = driver.command(trb(ENABLE_SLOT, 0, 0, 0)).slot();
        let address = driver.address_command(slot, self.port);
        assert_eq!(driver.command(address).code(), SUCCESS);
        let input = driver.input_context(slot, self.port, &[(IN, 6, PACKET_BYTES), (OUT, 2, PACKET_BYTES)]);
        assert_eq!(driver.command(trb(CONFIGURE, input, 0, 0).to(slot, 0)).code(), SUCCESS);
        slot
    }

    pub fn take_orders(&mut self, machine: &mut Machine) {
        for order in machine.controller.passed_device(self.socket).unwrap().take_orders() {
            let (endpoint, buffer) = match order {
                Order::Transfer { endpoint, buffer } => (endpoint, buffer),
                Order::Cancel { endpoint } => {
                    assert!(self.requests.contains_key(&endpoint) && self.cancelled.insert(endpoint));
                    continue;
                }
                Order::Reset => {
                    self.others.push(order);
                    continue;
                }
                _ => {
                    self.others.push(order);
                    (0, Vec::new())
                }
            };
            assert!(buffer.len() <= REQUEST_BYTES_MAX);
            assert!(self.requests.insert(endpoint, buffer).is_none(), "an endpoint has two requests");
        }
        assert!(self.requests.values().map(Vec::len).sum::<usize>() <= BUFFERED_BYTES_MAX);
    }

    /// Ends the request of an endpoint after at most this much data.
    pub fn complete(&mut self, machine: &mut Machine, endpoint: u8, most_bytes: usize, outcome: Outcome) {
        self.take_orders(machine);
        self.cancelled.remove(&endpoint);
        let mut buffer = self.requests.remove(&endpoint).expect("the endpoint has a request");
        let is_control = endpoint == 0 && !buffer.is_empty();
        let is_in = if is_control { buffer[0] >= 0x80 } else { endpoint >= 0x80 };
        let data = &mut buffer[if is_control { SETUP_BYTES } else { 0 }..];
        let transferred_bytes = most_bytes.min(data.len());
        if is_in {
            data[..transferred_bytes].copy_from_slice(&image(self.sent_bytes, transferred_bytes));
            self.sent_bytes += transferred_bytes as u64;
        } else {
            self.received.extend(&data[..transferred_bytes]);
        }
        self.report(machine, Completion { endpoint, buffer, transferred_bytes, outcome });
    }

    pub fn report(&mut self, machine: &mut Machine, completion: Completion) {
        machine.controller.passed_device(self.socket).unwrap().complete(completion);
        machine.pass(Duration::ZERO);
        self.take_orders(machine);
    }

    /// After a reset of the controller, all earlier requests are cancelled, and the device works again.
    pub fn check_recovery(&mut self, driver: &mut Driver<Machine>) {
        self.take_orders(&mut driver.bus);
        assert!(self.requests.keys().eq(&self.cancelled), "a request has outlived the reset");
        let slot = self.enumerate(driver);
        driver.submit(slot, IN, &[trb(NORMAL, BASE + BUFFER, 100, IOC)]);
        for endpoint in self.cancelled.clone() {
            self.complete(&mut driver.bus, endpoint, 1, Outcome::Cancelled);
        }
        let start = self.sent_bytes;
        self.complete(&mut driver.bus, FROM_DEVICE, 100, Outcome::Done);
        assert_eq!(driver.transfer_event(slot, IN).code(), SUCCESS);
        assert_eq!(driver.bytes(BASE + BUFFER, 100), image(start, 100));
    }
}
