//! The PCI option ROM of a guest's screen. Cloud Hypervisor's firmware has no drivers for video and USB, but it runs those in
//! such a ROM. Holm takes them unchanged from OVMF, which is the build of the same firmware for QEMU.
//!
//! The ROM is a chain of images, each with two headers and one driver, as the UEFI specification describes it.

mod ovmf;
pub mod source;
#[cfg(test)]
mod tests;

use std::ops::Range;

pub const FILE: &str = "screen.rom";
pub const LICENSE_FILE: &str = "screen.rom.license";
pub const BYTES_MAX: usize = 1 << 20;
/// The drivers are programs for x86-64.
pub const IS_SUPPORTED: bool = cfg!(target_arch = "x86_64");

const DRIVERS: [&str; 5] = ["QemuVideoDxe", "XhciDxe", "UsbBusDxe", "UsbKbDxe", "UsbMassStorageDxe"];
const SIGNATURE: &[u8] = &[0x55, 0xaa];
const PROGRAM_SIGNATURE: &[u8] = b"MZ";
const X86_64: u16 = 0x8664;
const BLOCK_BYTES: usize = 512;
const HEADERS_BYTES: usize = 64;
/// The format has no checksum, so Holm stores the driver's CRC-32 in the padding after the headers. Other packers leave zeros there.
const CHECKSUM: Range<usize> = 60..HEADERS_BYTES;

/// Why a file gives no ROM.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Read(#[from] std::io::Error),
    #[error("the file is not a screen ROM, an OVMF firmware or a Debian package")]
    UnknownFormat,
    #[error("the file is damaged or incomplete")]
    Damaged,
    #[error("the file or its content is too large")]
    TooLarge,
    #[error("the firmware has no driver {0} for x86-64")]
    NoDriver(&'static str),
    #[error("the package has no OVMF_CODE_4M.fd, which later releases of Debian ship in `ovmf-generic`")]
    NoFirmware,
}

/// Makes the ROM from a file such as `OVMF_CODE_4M.fd`.
pub fn pack(firmware: &[u8]) -> Result<Vec<u8>, Error> {
    let found = ovmf::programs(firmware, &DRIVERS)?;
    let driver =
        |name| found.get(name).filter(|it| machine(it) == Some(X86_64.into())).ok_or(Error::NoDriver(name));
    let rom = assemble(&DRIVERS.into_iter().map(driver).collect::<Result<Vec<_>, _>>()?);
    validate(&rom).map(|()| rom)
}

/// Chains UEFI drivers for the display. It does not [`validate`] the result.
pub fn assemble(drivers: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut rom = Vec::new();
    for (index, driver) in drivers.iter().enumerate() {
        let mut body = driver.as_ref().to_vec();
        let blocks = (HEADERS_BYTES + body.len()).div_ceil(BLOCK_BYTES);
        body.resize(blocks * BLOCK_BYTES - HEADERS_BYTES, 0);
        rom.extend(headers(blocks, index + 1 == drivers.len()));
        rom.extend(checksum(&body));
        rom.extend(body);
    }
    rom
}

/// Checks that `rom` is a complete and unchanged chain of drivers for the display.
pub fn validate(mut rom: &[u8]) -> Result<(), Error> {
    if rom.len() > BYTES_MAX {
        return Err(Error::TooLarge);
    }
    loop {
        let blocks = number(rom, 2..4)?;
        let (image, rest) = rom.split_at_checked(blocks * BLOCK_BYTES).ok_or(Error::Damaged)?;
        let body = image.get(HEADERS_BYTES..).ok_or(Error::Damaged)?;
        let is_intact = image.starts_with(&headers(blocks, rest.is_empty()))
            && body.starts_with(PROGRAM_SIGNATURE)
            && (image[CHECKSUM] == checksum(body) || image[CHECKSUM] == [0; 4]);
        match rest {
            _ if !is_intact => return Err(Error::Damaged),
            [] => return Ok(()),
            _ => rom = rest,
        }
    }
}

/// The ROM header and the PCI data structure of an image, up to the checksum.
fn headers(blocks: usize, is_last: bool) -> Vec<u8> {
    let blocks = &blocks.to_le_bytes()[..2];
    let fields: &[&[u8]] = &[
        SIGNATURE,
        blocks,
        &[0xf1, 0x0e, 0, 0], // UEFI's signature
        &[11, 0],            // A driver for the boot services
        &X86_64.to_le_bytes(),
        &[0; 10],              // No compression
        &[64, 0, 28, 0, 0, 0], // The offsets of the driver and of the PCI data
        b"PCIR",
        &[0x34, 0x12, 0x11, 0x11, 0, 0], // The display's vendor and device
        &[28, 0, 3],                     // The length and the revision of the PCI data
        &[0, 0x80, 3],                   // The display's class
        blocks,
        &[0, 0, 3], // The code is for UEFI.
        &[u8::from(is_last) << 7],
        &[0; 10],
    ];
    fields.concat()
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum().to_le_bytes()
}

/// The processor for which a PE file was built.
fn machine(program: &[u8]) -> Option<usize> {
    let header = program.get(number(program, 0x3c..0x40).ok()?..)?;
    number(header.strip_prefix(b"PE\0\0")?, 0..2).ok()
}

/// A little-endian field.
fn number(bytes: &[u8], field: Range<usize>) -> Result<usize, Error> {
    Ok(part(bytes, field)?.iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}

fn part(bytes: &[u8], range: Range<usize>) -> Result<&[u8], Error> {
    bytes.get(range).ok_or(Error::Damaged)
}
