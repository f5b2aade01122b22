//! The process that serves the devices to the VMM and the viewers, and the interface for its supervisor.
//!
//! Each source of delays has its own thread, so that a disk, a viewer or a device of the host delays nothing else. All threads start before the
//! seccomp filter is installed, and handle input only afterwards.

mod backlog;
mod boot_prompt;
mod cable;
mod confinement;
mod control;
pub mod descriptors;
mod devices;
mod display_link;
mod display_server;
mod framebuffer;
mod guest_memory;
mod hang_timer;
mod main_loop;
mod media;
mod regions;
mod resources;
mod sockets;
mod threads;
mod usb_server;
mod usbfs;
mod viewers;
mod wait;

pub use cable::{Cable, CableEvent};
pub use confinement::MEMORY_LIMIT_BYTES;
pub use control::{Control, INSPECTION_PERIOD, Status};
pub use resources::{
    DISPLAY_SOCKET, DISPLAY_STATE_BYTES, Resources, SCREENSHOT_SOCKET, USB_SOCKET, VIEWER_SOCKET,
};
pub use threads::main;
pub use usbfs::return_to_host;
pub use viewers::MAX_VIEWERS;
