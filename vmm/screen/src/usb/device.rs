//! A device as the controller sees it: endpoints that accept and return data.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::control::Request;
use super::descriptors::Model;
use super::hid::Hid;
use super::{BULK_PACKET_BYTES, CONTROL_ENDPOINT, IN_ENDPOINT, OUT_ENDPOINT};
use crate::cd::{BulkIn, Drive, Stall};

pub(crate) enum Reply {
    /// `is_last` stands for a short packet, which ends the transfer.
    Data {
        bytes: Vec<u8>,
        is_last: bool,
    },
    Wait,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Function {
    Hid(Hid),
    Drive(Drive),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Device {
    pub(super) model: Model,
    pub(super) function: Function,
    pub(super) is_configured: bool,
    pub(super) halted_endpoints: BTreeSet<u8>,
    /// The control transfer in progress.
    pub(super) request: Option<Request>,
}

impl Device {
    /// The keyboard, the tablet and the drives, in the order of their ports.
    pub fn all() -> [Self; 4] {
        [Model::Keyboard, Model::Tablet, Model::Drive(0), Model::Drive(1)].map(|model| {
            let function = match model {
                Model::Keyboard | Model::Tablet => Function::Hid(Hid::new(model == Model::Tablet)),
                Model::Drive(index) => Function::Drive(Drive::new(index)),
            };
            Self { model, function, is_configured: false, halted_endpoints: BTreeSet::new(), request: None }
        })
    }

    pub fn hid(&self) -> Option<&Hid> {
        if let Function::Hid(hid) = &self.function { Some(hid) } else { None }
    }

    pub fn hid_mut(&mut self) -> Option<&mut Hid> {
        if let Function::Hid(hid) = &mut self.function { Some(hid) } else { None }
    }

    pub fn drive_mut(&mut self) -> Option<&mut Drive> {
        if let Function::Drive(drive) = &mut self.function { Some(drive) } else { None }
    }

    /// A reset of the bus. A drive keeps its medium.
    pub fn reset(&mut self) {
        self.is_configured = false;
        self.halted_endpoints.clear();
        self.request = None;
        match &mut self.function {
            Function::Hid(hid) => hid.reset(),
            Function::Drive(drive) => drive.reset(),
        }
    }

    pub fn has_endpoint(&self, address: u8) -> bool {
        match address {
            CONTROL_ENDPOINT => true,
            IN_ENDPOINT => self.is_configured,
            OUT_ENDPOINT => self.is_configured && matches!(self.model, Model::Drive(_)),
            _ => false,
        }
    }

    /// Returns whole packets, so the reply can be longer than `wanted_bytes`.
    pub fn read(&mut self, endpoint: u8, wanted_bytes: usize, now: Duration) -> Result<Reply, Stall> {
        let whole = |bytes| Reply::Data { bytes, is_last: true };
        if endpoint == CONTROL_ENDPOINT {
            return self.read_control().map(whole);
        }
        let max = wanted_bytes.next_multiple_of(BULK_PACKET_BYTES);
        self.unless_halted(endpoint, |function| match function {
            Function::Hid(hid) => Ok(hid.poll(now).map_or(Reply::Wait, whole)),
            Function::Drive(drive) => match drive.bulk_in(max) {
                BulkIn::Data(bytes) => Ok(Reply::Data { is_last: bytes.len() < max, bytes }),
                BulkIn::Wait => Ok(Reply::Wait),
                BulkIn::Stall => Err(Stall),
            },
        })
    }

    pub fn write(&mut self, endpoint: u8, bytes: &[u8]) -> Result<(), Stall> {
        if endpoint == CONTROL_ENDPOINT {
            return self.write_control(bytes);
        }
        self.unless_halted(endpoint, |function| match function {
            Function::Hid(_) => Err(Stall),
            Function::Drive(drive) => drive.bulk_out(bytes),
        })
    }

    /// An endpoint that has stalled keeps stalling until the guest clears its halt.
    fn unless_halted<T>(
        &mut self,
        endpoint: u8,
        transfer: impl FnOnce(&mut Function) -> Result<T, Stall>,
    ) -> Result<T, Stall> {
        if self.halted_endpoints.contains(&endpoint) {
            return Err(Stall);
        }
        transfer(&mut self.function).inspect_err(|_| {
            self.halted_endpoints.insert(endpoint);
        })
    }
}
