//! A guest's display, keyboard, tablet and CD drives, and its USB devices from the host. See README.md.

pub mod cd;
pub mod display;
pub mod pci;
pub mod process;
pub mod rfb;
pub mod screenshot;
pub mod usb;
pub mod xhci;
