//! The devices behind the controller: a boot keyboard, an absolute tablet, the CD drives, and those of the host.
//!
//! No device offers remote wake-up. Guests therefore never suspend one that is in use, and the controller needs no
//! wake signal, which vfio-user could not deliver.

mod control;
mod descriptors;
mod device;
mod hid;
pub mod passed;

pub(crate) use device::{Device, Reply};
pub(crate) use hid::Pipe;

/// One action of a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Input {
    /// `usage` is from HID's keyboard page.
    Key { usage: u8, is_down: bool },
    /// `x` and `y` range from 0 to 32767. The bits of `buttons` are left, right, middle, back and forward.
    /// A positive `wheel` scrolls up.
    Pointer { x: u16, y: u16, buttons: u8, wheel: i8 },
}

/// The size of a full packet on a bulk endpoint.
pub(crate) const BULK_PACKET_BYTES: usize = 512;

// The addresses of the endpoints. Only the drives have the last one.
pub(crate) const CONTROL_ENDPOINT: u8 = 0;
pub(crate) const IN_ENDPOINT: u8 = 0x81;
const OUT_ENDPOINT: u8 = 0x02;
