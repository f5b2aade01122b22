//! Requests on the control endpoint (USB 2.0 section 9.4, HID 1.11 section 7.2, bulk-only transport section 3).
//!
//! An unknown request stalls, which is USB's way to refuse it.

use serde::{Deserialize, Serialize};

use super::CONTROL_ENDPOINT;
use super::descriptors::Model;
use super::device::{Device, Function};
use crate::cd::Stall;

const TO_HOST: u8 = 0x80;

// Each request is the pair of `bmRequestType` and `bRequest`.
const GET_DEVICE_STATUS: [u8; 2] = [0x80, 0];
const GET_INTERFACE_STATUS: [u8; 2] = [0x81, 0];
const GET_ENDPOINT_STATUS: [u8; 2] = [0x82, 0];
const CLEAR_ENDPOINT_FEATURE: [u8; 2] = [0x02, 1];
const SET_ENDPOINT_FEATURE: [u8; 2] = [0x02, 3];
const GET_DESCRIPTOR: [u8; 2] = [0x80, 6];
const GET_CLASS_DESCRIPTOR: [u8; 2] = [0x81, 6];
const GET_CONFIGURATION: [u8; 2] = [0x80, 8];
const SET_CONFIGURATION: [u8; 2] = [0x00, 9];
const GET_INTERFACE: [u8; 2] = [0x81, 10];
const SET_INTERFACE: [u8; 2] = [0x01, 11];
const GET_REPORT: [u8; 2] = [0xa1, 1];
const GET_IDLE: [u8; 2] = [0xa1, 2];
const GET_PROTOCOL: [u8; 2] = [0xa1, 3];
const SET_REPORT: [u8; 2] = [0x21, 9];
const SET_IDLE: [u8; 2] = [0x21, 10];
const SET_PROTOCOL: [u8; 2] = [0x21, 11];
const GET_MAX_LUN: [u8; 2] = [0xa1, 0xfe];
const RESET_STORAGE: [u8; 2] = [0x21, 0xff];

const SELF_POWERED: u8 = 1;
const ENDPOINT_HALT: u16 = 0;
const INPUT_REPORT: u16 = 0x100;
const OUTPUT_REPORT: u16 = 0x200;
const BOOT_PROTOCOL: u16 = 0;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Request {
    code: [u8; 2],
    value: u16,
    index: u16,
    length: u16,
    is_executed: bool,
}

impl Device {
    /// The setup stage, which a device cannot refuse.
    pub fn begin_control(&mut self, packet: u64) {
        let [code, value, index, length] = [0, 16, 32, 48].map(|shift| (packet >> shift) as u16);
        self.request = Some(Request { code: code.to_le_bytes(), value, index, length, is_executed: false });
    }

    pub(super) fn read_control(&mut self) -> Result<Vec<u8>, Stall> {
        self.data_stage(TO_HOST, &[])
    }

    pub(super) fn write_control(&mut self, data: &[u8]) -> Result<(), Stall> {
        self.data_stage(0, data).map(drop)
    }

    /// The status stage.
    pub fn finish_control(&mut self) -> Result<(), Stall> {
        let request = self.request.take().ok_or(Stall)?;
        if request.is_executed { Ok(()) } else { self.execute(request, &[]).map(drop) }
    }

    fn data_stage(&mut self, direction: u8, data: &[u8]) -> Result<Vec<u8>, Stall> {
        let request = self.request.take().ok_or(Stall)?;
        if request.is_executed || request.code[0] & TO_HOST != direction {
            return Err(Stall);
        }
        let mut reply = self.execute(request, data)?;
        reply.truncate(request.length.into());
        self.request = Some(Request { is_executed: true, ..request });
        Ok(reply)
    }

    fn execute(&mut self, request: Request, data: &[u8]) -> Result<Vec<u8>, Stall> {
        let endpoint =
            if request.index == u16::from(TO_HOST) { CONTROL_ENDPOINT } else { request.index as u8 };
        let has_endpoint = self.has_endpoint(endpoint);
        let has_interface = self.is_configured && request.index == 0;
        match (request.code, request.value) {
            (GET_DESCRIPTOR | GET_CLASS_DESCRIPTOR, value) => {
                let [index, kind] = value.to_le_bytes();
                return self.model.descriptor(kind, index).ok_or(Stall);
            }
            (GET_DEVICE_STATUS, _) => return Ok(vec![SELF_POWERED, 0]),
            (GET_CONFIGURATION, _) => return Ok(vec![self.is_configured.into()]),
            (GET_INTERFACE_STATUS, _) if has_interface => return Ok(vec![0, 0]),
            (GET_INTERFACE, _) if has_interface => return Ok(vec![0]),
            (GET_ENDPOINT_STATUS, _) if has_endpoint => {
                return Ok(vec![self.halted_endpoints.contains(&endpoint).into(), 0]);
            }
            (SET_CONFIGURATION, value @ (0 | 1)) => {
                self.reset();
                self.is_configured = value == 1;
            }
            (SET_INTERFACE, 0) if has_interface => self.halted_endpoints.clear(),
            (CLEAR_ENDPOINT_FEATURE, ENDPOINT_HALT) if has_endpoint => {
                self.halted_endpoints.remove(&endpoint);
            }
            (SET_ENDPOINT_FEATURE, ENDPOINT_HALT) if has_endpoint && endpoint != CONTROL_ENDPOINT => {
                self.halted_endpoints.insert(endpoint);
            }
            _ if has_interface => return self.execute_for_class(request, data),
            _ => return Err(Stall),
        }
        Ok(Vec::new())
    }

    fn execute_for_class(&mut self, request: Request, data: &[u8]) -> Result<Vec<u8>, Stall> {
        use Function::{Drive, Hid};
        let is_keyboard = self.model == Model::Keyboard;
        match (&mut self.function, request.code, request.value) {
            (Hid(hid), GET_REPORT, INPUT_REPORT) => return Ok(hid.last_report()),
            (Hid(hid), GET_REPORT, OUTPUT_REPORT) if is_keyboard => return Ok(vec![hid.leds]),
            (Hid(hid), SET_REPORT, OUTPUT_REPORT) if is_keyboard => hid.leds = *data.first().ok_or(Stall)?,
            (Hid(hid), GET_IDLE, _) => return Ok(vec![hid.idle_rate]),
            (Hid(hid), SET_IDLE, value) => hid.idle_rate = (value >> 8) as u8,
            (Hid(hid), GET_PROTOCOL, _) if is_keyboard => return Ok(vec![(!hid.uses_boot_protocol).into()]),
            (Hid(hid), SET_PROTOCOL, value) if is_keyboard => hid.uses_boot_protocol = value == BOOT_PROTOCOL,
            (Drive(_), GET_MAX_LUN, 0) => return Ok(vec![0]),
            (Drive(drive), RESET_STORAGE, 0) => drive.reset(),
            _ => return Err(Stall),
        }
        Ok(Vec::new())
    }
}
