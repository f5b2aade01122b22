//! The PCI configuration spaces of the display and the USB controller.
//!
//! The VMM emulates the addresses in the BARs and the MSI-X table itself. It reads only their sizes and places here.

use serde::{Deserialize, Serialize};

use crate::{display, xhci};

pub const CONFIG_BYTES: usize = 256;

const IDS: usize = 0x00;
const COMMAND: usize = 0x04;
const CLASS: usize = 0x08;
const CACHE_LINE: usize = 0x0c;
const BAR_0: usize = 0x10;
const BAR_2: usize = 0x18;
const ROM_BAR: usize = 0x30;
const CAPABILITIES: usize = 0x34;
const INTERRUPT_LINE: usize = 0x3c;
const MSIX: usize = 0x40;
const USB_RELEASE: usize = 0x60;

/// The device and the vendor that the drivers for a bochs display look for.
const DISPLAY_IDS: u32 = 0x1111_1234;
/// A display without VGA, revision 2.
const DISPLAY_CLASS: u32 = 0x0380_0002;
/// The ids of a generic virtual controller, for which guests apply no workarounds.
const XHCI_IDS: u32 = 0x000d_1b36;
const XHCI_CLASS: u32 = 0x0c03_3001;
/// USB 3.0, and the default length of a frame.
const RELEASE_AND_FRAME_LENGTH: u32 = 0x2030;

/// I/O, memory, bus master, parity errors, system errors and the switch for the interrupt pin.
const COMMAND_BITS: u32 = 0x0547;
const BUS_MASTER: u8 = 1 << 2;
const HAS_CAPABILITIES: u32 = 1 << 20;
const PREFETCHABLE: u32 = 1 << 3;
const MSIX_ID: u32 = 0x11;
const MSIX_ENABLE_AND_MASK: u32 = 0xc000_0000;

/// Every writable bit is zero after a reset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigSpace {
    bytes: Vec<u8>,
    writable: Vec<u8>,
}

impl ConfigSpace {
    /// `rom_bytes` is a power of two.
    pub fn display(rom_bytes: u64) -> Self {
        Self::new(DISPLAY_IDS, DISPLAY_CLASS)
            .with(BAR_0, PREFETCHABLE, address_bits(display::PIXELS_BYTES as u64))
            .with(BAR_2, 0, address_bits(display::REGISTERS_BYTES as u64))
            .with(ROM_BAR, 0, address_bits(rom_bytes))
    }

    pub fn usb() -> Self {
        Self::new(XHCI_IDS, XHCI_CLASS)
            .with(COMMAND, HAS_CAPABILITIES, COMMAND_BITS)
            .with(BAR_0, 0, address_bits(xhci::BAR_BYTES))
            .with(CAPABILITIES, MSIX as u32, 0)
            .with(MSIX, MSIX_ID | u32::from(xhci::MSIX_VECTORS - 1) << 16, MSIX_ENABLE_AND_MASK)
            .with(MSIX + 4, xhci::MSIX_TABLE_OFFSET, 0)
            .with(MSIX + 8, xhci::MSIX_PBA_OFFSET, 0)
            .with(USB_RELEASE, RELEASE_AND_FRAME_LENGTH, 0)
    }

    fn new(ids: u32, class: u32) -> Self {
        Self { bytes: vec![0; CONFIG_BYTES], writable: vec![0; CONFIG_BYTES] }
            .with(IDS, ids, 0)
            .with(COMMAND, 0, COMMAND_BITS)
            .with(CLASS, class, 0)
            .with(CACHE_LINE, 0, 0xff)
            .with(INTERRUPT_LINE, 0, 0xff)
    }

    fn with(mut self, register: usize, value: u32, writable: u32) -> Self {
        self.bytes[register..][..4].copy_from_slice(&value.to_le_bytes());
        self.writable[register..][..4].copy_from_slice(&writable.to_le_bytes());
        self
    }

    /// Bytes beyond the end are zero.
    pub fn read(&self, offset: u64, data: &mut [u8]) {
        let mut bytes = self.bytes.iter().skip(offset as usize);
        data.fill_with(|| bytes.next().copied().unwrap_or(0));
    }

    pub fn write(&mut self, offset: u64, data: &[u8]) {
        let places = self.bytes.iter_mut().zip(&self.writable).skip(offset as usize);
        for ((byte, writable), new) in places.zip(data) {
            *byte = (*byte & !writable) | (new & writable);
        }
    }

    /// Whether the guest allows the device to access its memory.
    pub fn is_bus_master(&self) -> bool {
        self.bytes.get(COMMAND).is_some_and(|command| command & BUS_MASTER != 0)
    }
}

fn address_bits(size_bytes: u64) -> u32 {
    size_bytes.wrapping_neg() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn probe(mut space: ConfigSpace, offset: u64) -> u32 {
        let mut data = [0xff; 4];
        space.write(offset, &data);
        space.read(offset, &mut data);
        u32::from_le_bytes(data)
    }

    #[test]
    fn bars_report_their_sizes() {
        let bars = [0x10, 0x14, 0x18, 0x30];
        let display = bars.map(|bar| probe(ConfigSpace::display(0x4_0000), bar));
        assert_eq!(display, [0xff00_0008, 0, 0xffff_f000, 0xfffc_0000]);
        assert_eq!(bars.map(|bar| probe(ConfigSpace::usb(), bar)), [0xffff_c000, 0, 0, 0]);
    }

    #[test]
    fn writes_change_neither_ids_nor_capabilities() {
        let values = [0, 0x34, 0x40, 0xfe, u64::MAX].map(|offset| probe(ConfigSpace::usb(), offset));
        assert_eq!(values, [0x000d_1b36, 0x40, 0xc000_0011, 0, 0]);
    }
}
