//! The regions of guest memory that the VMM has shared with the USB controller.

use std::fs::File;
use std::io;
use std::sync::Arc;

use vm_memory::{Bytes, FileOffset, GuestAddress, GuestMemoryBackend, GuestMemoryMmap, GuestRegionMmap};

use crate::xhci::{Fault, Memory};

/// Each addition of memory to a running guest is another region, and keeps a descriptor open.
const MAX_REGIONS: usize = 512;

#[derive(Default)]
pub struct GuestMemory {
    regions: GuestMemoryMmap,
    /// Whether the guest has made the controller a bus master.
    pub is_enabled: bool,
}

impl GuestMemory {
    pub fn map(&mut self, address: u64, size_bytes: u64, file: File, offset: u64) -> io::Result<()> {
        if self.regions.num_regions() >= MAX_REGIONS {
            return Err(io::Error::other("the guest's memory has too many regions"));
        }
        let file = Some(FileOffset::new(file, offset));
        let region = GuestRegionMmap::from_range(GuestAddress(address), size_bytes as usize, file)
            .map_err(io::Error::other)?;
        self.regions = self.regions.insert_region(Arc::new(region)).map_err(io::Error::other)?;
        Ok(())
    }

    /// The protocol allows only the removal of a whole region.
    pub fn unmap(&mut self, address: u64, size_bytes: u64) {
        if let Ok((rest, _)) = self.regions.remove_region(GuestAddress(address), size_bytes) {
            self.regions = rest;
        }
    }

    fn accessible(&self) -> Result<&GuestMemoryMmap, Fault> {
        self.is_enabled.then_some(&self.regions).ok_or(Fault)
    }
}

impl Memory for GuestMemory {
    fn read(&mut self, address: u64, data: &mut [u8]) -> Result<(), Fault> {
        self.accessible()?.read_slice(data, GuestAddress(address)).map_err(|_| Fault)
    }

    fn write(&mut self, address: u64, data: &[u8]) -> Result<(), Fault> {
        self.accessible()?.write_slice(data, GuestAddress(address)).map_err(|_| Fault)
    }
}
