//! The display as a vfio-user device. The VMM maps all of its BARs, so only the configuration space needs a server.
//! Its state is in the resources, and a repeated request has no further effect.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt;

use vfio_user::{DmaMapFlags, DmaUnmapFlags, ServerBackend};

use super::regions::{self, BAR_0, BAR_2, CONFIG, ROM};
use super::resources::Resources;
use crate::display::{PIXELS_BYTES, REGISTERS_BYTES};
use crate::pci::{CONFIG_BYTES, ConfigSpace};

/// Serves one connection, which is that of the display's link.
pub fn serve(listener: OwnedFd, resources: &Resources) -> io::Result<()> {
    let bars = [
        (BAR_0, PIXELS_BYTES as u64, Some(&resources.pixels)),
        (BAR_2, REGISTERS_BYTES as u64, Some(&resources.registers)),
        (ROM, resources.rom_bytes, Some(&resources.rom)),
    ];
    regions::server(listener, &bars, 0).run(&mut Backend(resources)).map_err(io::Error::other)
}

struct Backend<'a>(&'a Resources);

impl ServerBackend for Backend<'_> {
    fn region_read(&mut self, region: u32, offset: u64, data: &mut [u8]) -> io::Result<()> {
        if region == CONFIG {
            let mut written = [0; CONFIG_BYTES];
            self.0.config.read_exact_at(&mut written, 0)?;
            let mut space = ConfigSpace::display(self.0.rom_bytes);
            space.write(0, &written);
            space.read(offset, data);
        }
        Ok(())
    }

    fn region_write(&mut self, region: u32, offset: u64, data: &[u8]) -> io::Result<()> {
        if region == CONFIG && offset.saturating_add(data.len() as u64) <= CONFIG_BYTES as u64 {
            self.0.config.write_all_at(data, offset)?;
        }
        Ok(())
    }

    fn reset(&mut self) -> io::Result<()> {
        self.0.reset_display()
    }

    // The display uses neither guest memory nor interrupts.
    fn dma_map(&mut self, _: DmaMapFlags, _: u64, _: u64, _: u64, _: Option<File>) -> io::Result<()> {
        Ok(())
    }

    fn dma_unmap(&mut self, _: DmaUnmapFlags, _: u64, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn set_irqs(&mut self, _: u32, _: u32, _: u32, _: u32, _: Vec<File>) -> io::Result<()> {
        Ok(())
    }
}
