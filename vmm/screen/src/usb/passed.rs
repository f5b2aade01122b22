//! A device of the host, as the controller sees it. The caller takes its orders, performs them, and reports each completion.
//!
//! Each endpoint has at most one request, so no guest can build up a queue, and no order needs an id.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::CONTROL_ENDPOINT;

pub const SETUP_BYTES: usize = 8;
/// Longer transfers are divided at the borders of packets, which the device cannot notice.
const REQUEST_BYTES_MAX: usize = 256 << 10;
/// Beyond this total, requests become small. They cannot wait instead, because a read can last forever.
const BUFFERED_BYTES_MAX: usize = 1 << 20;
const SMALL_REQUEST_BYTES: usize = 8 << 10;

// The pairs of `bmRequestType` and `bRequest` that the host's controller must know of.
const SET_ADDRESS: [u8; 2] = [0x00, 5];
const SET_CONFIGURATION: [u8; 2] = [0x00, 9];
const SET_INTERFACE: [u8; 2] = [0x01, 11];
const CLEAR_ENDPOINT_FEATURE: [u8; 2] = [0x02, 1];

const GET_DESCRIPTOR: [u8; 2] = [0x80, 6];
const CONFIGURATION_DESCRIPTOR: u8 = 2;
const ATTRIBUTES_AT: usize = 7;
const REMOTE_WAKE_UP: u8 = 1 << 5;

/// The values are those of a port's register.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Speed {
    Full = 1,
    Low = 2,
    High = 3,
    Super = 4,
}

/// Work for the real device. `Cancel` and `Reset` have no completion of their own.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// On the control endpoint, the data in `buffer` follows the setup packet. An IN transfer fills the data.
    Transfer {
        endpoint: u8,
        buffer: Vec<u8>,
    },
    /// This order and the next two complete on the control endpoint.
    SetConfiguration(u8),
    SetInterface {
        interface: u16,
        alternative: u16,
    },
    ClearHalt {
        endpoint: u16,
    },
    /// Ends the endpoint's transfer early.
    Cancel {
        endpoint: u8,
    },
    Reset,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Completion {
    pub endpoint: u8,
    /// The buffer of the order.
    pub buffer: Vec<u8>,
    /// The data that has crossed the bus, also before a failure.
    pub transferred_bytes: usize,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done,
    Cancelled,
    Stall,
    Babble,
    Failed,
}

impl Completion {
    /// The result of an order that has moved no data.
    pub fn empty(endpoint: u8, outcome: Outcome) -> Self {
        Self { endpoint, buffer: Vec::new(), transferred_bytes: 0, outcome }
    }
}

#[derive(Debug, Serialize, Deserialize)]
enum Request {
    Queued(Order),
    Sent { cancellation: Cancellation, is_abandoned: bool },
    Done(Completion),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Cancellation {
    None,
    Wanted,
    Ordered,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct PassedDevice {
    pub(crate) speed: Speed,
    /// By the address of the endpoint, each with the size of its buffer.
    requests: BTreeMap<u8, (Request, usize)>,
    is_configured: bool,
    wants_reset: bool,
}

impl PassedDevice {
    pub(crate) fn new(speed: Speed) -> Self {
        Self { speed, requests: BTreeMap::new(), is_configured: false, wants_reset: false }
    }

    pub fn has_order(&self) -> bool {
        self.wants_reset
            || self.requests.values().any(|(request, _)| {
                matches!(
                    request,
                    Request::Queued(_) | Request::Sent { cancellation: Cancellation::Wanted, .. }
                )
            })
    }

    /// The orders that are due, in the sequence in which they must be performed.
    pub fn take_orders(&mut self) -> Vec<Order> {
        let (mut first, mut last) = (Vec::new(), Vec::new());
        for (&endpoint, (request, _)) in &mut self.requests {
            match request {
                Request::Sent { cancellation: wanted @ Cancellation::Wanted, .. } => {
                    *wanted = Cancellation::Ordered;
                    first.push(Order::Cancel { endpoint });
                }
                Request::Queued(order) => {
                    last.push(std::mem::replace(order, Order::Reset));
                    *request = Request::Sent { cancellation: Cancellation::None, is_abandoned: false };
                }
                Request::Sent { .. } | Request::Done(_) => {}
            }
        }
        first.extend(std::mem::take(&mut self.wants_reset).then_some(Order::Reset));
        first.extend(last);
        first
    }

    /// Run the controller afterwards. A completion without a request is ignored, and its lengths are not trusted.
    pub fn complete(&mut self, mut completion: Completion) {
        let endpoint = completion.endpoint;
        let Some(&(Request::Sent { cancellation, is_abandoned }, size)) = self.requests.get(&endpoint) else {
            return;
        };
        if is_abandoned {
            self.requests.remove(&endpoint);
            return;
        }
        completion.buffer.truncate(size);
        if endpoint == CONTROL_ENDPOINT {
            hide_remote_wake_up(&mut completion.buffer);
            completion.buffer.drain(..SETUP_BYTES.min(completion.buffer.len()));
        }
        completion.transferred_bytes = completion.transferred_bytes.min(completion.buffer.len());
        // The guest would otherwise repeat the transfer forever.
        if completion.outcome == Outcome::Cancelled && cancellation == Cancellation::None {
            completion.outcome = Outcome::Failed;
        }
        self.requests.insert(endpoint, (Request::Done(completion), size));
    }

    /// The most data that the next request may have.
    pub(crate) fn room_bytes(&self) -> usize {
        let buffered: usize = self.requests.values().map(|(_, size)| size).sum();
        if buffered + REQUEST_BYTES_MAX <= BUFFERED_BYTES_MAX {
            REQUEST_BYTES_MAX
        } else {
            SMALL_REQUEST_BYTES
        }
    }

    /// Gives up the endpoint's request. Returns whether it can have a new one already.
    pub(crate) fn abandon(&mut self, endpoint: u8) -> bool {
        self.cancel(endpoint);
        match self.requests.get_mut(&endpoint) {
            Some((Request::Sent { is_abandoned, .. }, _)) => *is_abandoned = true,
            _ => drop(self.requests.remove(&endpoint)),
        }
        !self.requests.contains_key(&endpoint)
    }

    pub(crate) fn abandon_unless(&mut self, is_awaited: impl Fn(u8) -> bool) {
        for endpoint in Vec::from_iter(self.requests.keys().copied().filter(|it| !is_awaited(*it))) {
            self.abandon(endpoint);
        }
    }

    /// Makes the endpoint's request complete soon, with the data that it has moved by then.
    pub(crate) fn cancel(&mut self, endpoint: u8) {
        match self.requests.get_mut(&endpoint) {
            Some((request @ Request::Queued(_), _)) => {
                *request = Request::Done(Completion::empty(endpoint, Outcome::Cancelled));
            }
            Some((Request::Sent { cancellation: wanted @ Cancellation::None, .. }, _)) => {
                *wanted = Cancellation::Wanted;
            }
            _ => {}
        }
    }

    /// The endpoint must have no request.
    pub(crate) fn submit(&mut self, endpoint: u8, buffer: Vec<u8>) {
        let size = buffer.len();
        let setup = buffer.first_chunk::<SETUP_BYTES>().filter(|_| endpoint == CONTROL_ENDPOINT);
        let word = |at: usize| setup.map_or(0, |setup| u16::from_le_bytes([setup[at], setup[at + 1]]));
        let (value, index) = (word(2), word(4));
        let request = match setup.map(|setup| [setup[0], setup[1]]) {
            // The device would take the place of another one on the host's bus.
            Some(SET_ADDRESS) => Request::Done(Completion::empty(endpoint, Outcome::Stall)),
            Some(SET_CONFIGURATION) => {
                self.is_configured = true;
                Request::Queued(Order::SetConfiguration(value as u8))
            }
            Some(SET_INTERFACE) => {
                Request::Queued(Order::SetInterface { interface: index, alternative: value })
            }
            Some(CLEAR_ENDPOINT_FEATURE) if value == 0 => {
                Request::Queued(Order::ClearHalt { endpoint: index })
            }
            _ => Request::Queued(Order::Transfer { endpoint, buffer }),
        };
        self.requests.insert(endpoint, (request, size));
    }

    /// `Ok` while the request is under way, and `Err` if there is none.
    pub(crate) fn take_completion(&mut self, endpoint: u8) -> Result<Option<(Completion, usize)>, NoRequest> {
        match self.requests.remove(&endpoint).ok_or(NoRequest)? {
            (Request::Done(completion), size) => Ok(Some((completion, size))),
            pending => {
                self.requests.insert(endpoint, pending);
                Ok(None)
            }
        }
    }

    /// An enumeration resets the port several times, so only a device that the guest has used is really reset.
    pub(crate) fn reset(&mut self) {
        self.abandon_unless(|_| false);
        self.wants_reset |= std::mem::take(&mut self.is_configured);
    }
}

pub(crate) struct NoRequest;

/// A guest would suspend the device, and wait for a signal that the host cannot pass on.
fn hide_remote_wake_up(control_buffer: &mut [u8]) {
    if control_buffer.starts_with(&GET_DESCRIPTOR)
        && control_buffer.get(3) == Some(&CONFIGURATION_DESCRIPTOR)
        && let Some(attributes) = control_buffer.get_mut(SETUP_BYTES + ATTRIBUTES_AT)
    {
        *attributes &= !REMOTE_WAKE_UP;
    }
}
