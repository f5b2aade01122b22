//! Describes a PCI device to the crate `vfio_user`.

use std::fs::File;
use std::os::fd::{AsRawFd, OwnedFd};

use vfio_bindings::bindings::vfio::{
    VFIO_IRQ_INFO_EVENTFD, VFIO_PCI_MSIX_IRQ_INDEX, VFIO_PCI_NUM_IRQS, VFIO_PCI_NUM_REGIONS,
    VFIO_REGION_INFO_FLAG_MMAP, VFIO_REGION_INFO_FLAG_READ, VFIO_REGION_INFO_FLAG_WRITE, vfio_region_info,
    vfio_region_sparse_mmap_area,
};
pub use vfio_bindings::bindings::vfio::{
    VFIO_PCI_BAR0_REGION_INDEX as BAR_0, VFIO_PCI_BAR2_REGION_INDEX as BAR_2,
    VFIO_PCI_CONFIG_REGION_INDEX as CONFIG, VFIO_PCI_ROM_REGION_INDEX as ROM,
};
use vfio_user::{IrqInfo, Server, ServerRegion, SparseArea};

use crate::pci::CONFIG_BYTES;

/// Each BAR has an index, a size, and perhaps a file that the VMM maps. The files must stay open while the server runs.
pub fn server(listener: OwnedFd, bars: &[(u32, u64, Option<&File>)], vectors: u16) -> Server {
    let regions = (0..VFIO_PCI_NUM_REGIONS).map(|index| match bars.iter().find(|bar| bar.0 == index) {
        Some(&(_, size, file)) => region(index, size, file),
        None => region(index, if index == CONFIG { CONFIG_BYTES as u64 } else { 0 }, None),
    });
    let interrupts = (0..VFIO_PCI_NUM_IRQS).map(|index| {
        let count = if index == VFIO_PCI_MSIX_IRQ_INDEX { vectors.into() } else { 0 };
        IrqInfo { index, flags: VFIO_IRQ_INFO_EVENTFD, count }
    });
    Server::from_owned_fd(listener, true, interrupts.collect(), regions.collect())
}

fn region(index: u32, size: u64, file: Option<&File>) -> ServerRegion {
    let access = if size == 0 { 0 } else { VFIO_REGION_INFO_FLAG_READ | VFIO_REGION_INFO_FLAG_WRITE };
    let flags = access | file.map_or(0, |_| VFIO_REGION_INFO_FLAG_MMAP);
    let argsz = size_of::<vfio_region_info>() as u32;
    // The server sends the file only with a list of areas.
    let whole = file.map(|_| SparseArea { area: vfio_region_sparse_mmap_area { offset: 0, size } });
    ServerRegion {
        region_info: vfio_region_info { argsz, flags, index, size, ..Default::default() },
        sparse_areas: Vec::from_iter(whole),
        mmap_fd: file.map(AsRawFd::as_raw_fd),
    }
}
