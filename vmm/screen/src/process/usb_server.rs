//! The USB controller as a vfio-user device. Each connection of the VMM gets a controller that was just reset.
//!
//! An access never fails, because the VMM would wait forever for the rest of the reply.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use vfio_bindings::bindings::vfio::{VFIO_IRQ_SET_ACTION_TRIGGER, VFIO_PCI_MSIX_IRQ_INDEX};
use vfio_user::{DmaMapFlags, DmaUnmapFlags, Error, ServerBackend};

use super::devices::{Devices, State};
use super::guest_memory::GuestMemory;
use super::regions::{self, BAR_0, CONFIG};
use crate::xhci::{BAR_BYTES, MSIX_VECTORS};

/// The VMM blocks until its new connection is served, even if the guest has not yet released the previous controller.
pub const THREADS: usize = 2;
/// The value of each byte of a PCI device that was unplugged.
const ABSENT: u8 = 0xff;

pub fn serve(listener: OwnedFd, devices: &Devices) -> io::Result<()> {
    let server = regions::server(listener, &[(BAR_0, BAR_BYTES, None)], MSIX_VECTORS);
    loop {
        let mut connection = Connection { devices, number: None };
        // Any other error concerns only this connection.
        if let Err(Error::SocketAccept(error)) = server.run(&mut connection) {
            return Err(error);
        }
        if connection.number.is_some() {
            connection.with(|state, _| unplug(state));
        }
    }
}

/// Drop the result outside the lock. It can be the last mapping of a large guest, which takes seconds to free.
fn unplug(state: &mut State) -> GuestMemory {
    if std::mem::take(&mut state.is_connected) {
        state.boot_prompt.cancel();
    }
    state.reset();
    std::mem::take(&mut state.memory)
}

struct Connection<'a> {
    devices: &'a Devices,
    /// It is assigned at the first access.
    number: Option<u64>,
}

impl Connection<'_> {
    /// `None` if a later connection has taken the controller.
    fn with<T>(&mut self, work: impl FnOnce(&mut State, Duration) -> T) -> Option<T> {
        if self.number.is_none() {
            self.devices.with(|state, _| {
                let memory = unplug(state);
                state.connection += 1;
                state.is_connected = true;
                self.number = Some(state.connection);
                memory
            });
        }
        self.devices.with(|state, now| (self.number == Some(state.connection)).then(|| work(state, now)))
    }
}

impl ServerBackend for Connection<'_> {
    fn region_read(&mut self, region: u32, offset: u64, data: &mut [u8]) -> io::Result<()> {
        data.fill(ABSENT);
        self.with(|state, now| match region {
            CONFIG => state.config.read(offset, data),
            BAR_0 => state.controller.read(offset, data, now),
            _ => {}
        });
        Ok(())
    }

    fn region_write(&mut self, region: u32, offset: u64, data: &[u8]) -> io::Result<()> {
        self.with(|state, now| match region {
            CONFIG => {
                state.config.write(offset, data);
                state.memory.is_enabled = state.config.is_bus_master();
            }
            BAR_0 => state.controller.write(offset, data, &mut state.memory, now),
            _ => {}
        });
        Ok(())
    }

    fn dma_map(
        &mut self,
        _: DmaMapFlags,
        offset: u64,
        address: u64,
        size: u64,
        file: Option<File>,
    ) -> io::Result<()> {
        let file = file.ok_or(io::ErrorKind::Unsupported)?;
        self.with(|state, _| state.memory.map(address, size, file, offset)).transpose().map(drop)
    }

    fn dma_unmap(&mut self, _: DmaUnmapFlags, address: u64, size: u64) -> io::Result<()> {
        self.with(|state, _| state.memory.unmap(address, size));
        Ok(())
    }

    fn reset(&mut self) -> io::Result<()> {
        self.with(|state, _| state.reset());
        Ok(())
    }

    fn set_irqs(&mut self, index: u32, flags: u32, _: u32, _: u32, files: Vec<File>) -> io::Result<()> {
        if index == VFIO_PCI_MSIX_IRQ_INDEX && flags & VFIO_IRQ_SET_ACTION_TRIGGER != 0 {
            self.with(|state, _| {
                state.interrupt = files.into_iter().next();
                // The firmware uses no interrupts, so an operating system has started.
                state.boot_prompt.cancel();
            });
        }
        Ok(())
    }
}
