//! A guest's display, keyboard, tablet and CD drives. See README.md.

pub mod cd;
pub mod usb;
pub mod xhci;
