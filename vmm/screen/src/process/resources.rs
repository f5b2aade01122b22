//! The sockets and the memory that outlive a process.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::os::unix::net::{UnixListener, UnixStream};

use nix::fcntl::{FallocateFlags, FcntlArg, SealFlag, fallocate, fcntl};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::socket::MsgFlags;
use vm_memory::{FileOffset, MmapRegion};

use super::control::Control;
use super::descriptors;
use crate::display::{self, PIXELS_BYTES, REGISTERS_BYTES};
use crate::pci::CONFIG_BYTES;

/// vfio-user, for the VMM.
pub const DISPLAY_SOCKET: &str = "display.sock";
/// vfio-user, for the VMM.
pub const USB_SOCKET: &str = "usb.sock";
/// RFB 3.8 without authentication.
pub const VIEWER_SOCKET: &str = "screen.sock";
/// Sends one PNG to each client.
pub const SCREENSHOT_SOCKET: &str = "screenshot.sock";

/// Daemons of different releases exchange this state, so its layout must not change.
pub const DISPLAY_STATE_BYTES: usize = PIXELS_BYTES + REGISTERS_BYTES + CONFIG_BYTES;
pub(super) const PAGE_BYTES: usize = 4096;

/// The supervisor keeps these for as long as the VM runs.
#[derive(Debug)]
pub struct Resources {
    pub(super) display: UnixListener,
    pub(super) usb: UnixListener,
    pub(super) viewers: UnixListener,
    pub(super) screenshots: UnixListener,
    pub(super) pixels: File,
    pub(super) registers: File,
    /// The ROM twice. The VMM can only map writable memory, so each boot restores the first half from the second.
    pub(super) rom: File,
    pub(super) rom_bytes: u64,
    pub(super) has_screen: bool,
    /// The writes to the display's configuration space.
    pub(super) config: File,
    /// The last reply on the display's connection.
    pub(super) receipt: File,
    /// The sender and the receiver of a queue, in which an unread message keeps the display's connection open.
    keeper: (OwnedFd, OwnedFd),
}

impl Resources {
    /// `bind` creates the socket with the given file name. Its permissions are the only access control.
    pub fn new(rom: &[u8], mut bind: impl FnMut(&str) -> io::Result<UnixListener>) -> io::Result<Self> {
        let mut listen = |name, is_polled| {
            bind(name).and_then(|listener| listener.set_nonblocking(is_polled).map(|()| listener))
        };
        let rom_bytes = rom.len().next_power_of_two().max(PAGE_BYTES);
        let resources = Self {
            display: listen(DISPLAY_SOCKET, false)?,
            usb: listen(USB_SOCKET, false)?,
            viewers: listen(VIEWER_SOCKET, true)?,
            screenshots: listen(SCREENSHOT_SOCKET, false)?,
            pixels: sealed_memory("screen-pixels", PIXELS_BYTES)?,
            registers: sealed_memory("screen-registers", REGISTERS_BYTES)?,
            rom: sealed_memory("screen-rom", 2 * rom_bytes)?,
            rom_bytes: rom_bytes as u64,
            has_screen: true,
            config: sealed_memory("screen-config", CONFIG_BYTES)?,
            receipt: sealed_memory("screen-receipt", PAGE_BYTES)?,
            keeper: descriptors::pair()?,
        };
        resources.rom.write_all_at(rom, resources.rom_bytes)?;
        Ok(resources)
    }

    /// Makes the processes serve only the USB controller, for the devices of the host.
    #[must_use]
    pub fn without_screen(self) -> Self {
        Self { has_screen: false, ..self }
    }

    /// The size of the display's ROM, as the guest sees it. None without a screen.
    pub fn rom_bytes(&self) -> Option<u64> {
        self.has_screen.then_some(self.rom_bytes)
    }

    /// Returns the connection to a new process, and the standard input for its [`main`](super::main). It never blocks.
    /// The previous process must have been killed.
    pub fn prepare(&self) -> io::Result<(Control, OwnedFd)> {
        let (ours, theirs) = descriptors::pair()?;
        let all = [
            &self.listeners().map(AsFd::as_fd)[..],
            &[&self.pixels, &self.registers, &self.rom, &self.config, &self.receipt].map(AsFd::as_fd),
            &[self.keeper.0.as_fd(), self.keeper.1.as_fd()],
        ];
        descriptors::send(&ours, &self.rom_bytes().unwrap_or(0).to_ne_bytes(), &all.concat())?;
        Ok((Control::new(ours), theirs))
    }

    /// The counterpart of [`Self::prepare`].
    pub(super) fn receive(control: impl AsFd) -> io::Result<Self> {
        let mut rom_bytes = [0; 8];
        let mut all = descriptors::receive(control, &mut rom_bytes, MsgFlags::MSG_DONTWAIT)?.1.into_iter();
        let mut next = || all.next().ok_or_else(|| io::Error::other("a descriptor is missing"));
        Ok(Self {
            display: next()?.into(),
            usb: next()?.into(),
            viewers: next()?.into(),
            screenshots: next()?.into(),
            pixels: next()?.into(),
            registers: next()?.into(),
            rom: next()?.into(),
            rom_bytes: u64::from_ne_bytes(rom_bytes),
            has_screen: rom_bytes != [0; 8],
            config: next()?.into(),
            receipt: next()?.into(),
            keeper: (next()?, next()?),
        })
    }

    pub(super) fn listeners(&self) -> [&UnixListener; 4] {
        [&self.display, &self.usb, &self.viewers, &self.screenshots]
    }

    /// Shows a picture with four bytes per pixel, until a VMM connects.
    pub fn show(&self, width: u16, height: u16, bgrx: &[u8]) -> io::Result<()> {
        self.pixels.write_all_at(bgrx, 0)?;
        self.registers.write_all_at(&display::registers_for(width, height), 0)
    }

    /// Writes the display's state to an empty file in memory, which gets [`DISPLAY_STATE_BYTES`].
    pub fn save_display(&self, to: &File) -> io::Result<()> {
        to.set_len(DISPLAY_STATE_BYTES as u64)?;
        self.display_parts().try_for_each(|(part, at, size)| copy_data((part, 0), (to, at), size))
    }

    /// The counterpart of [`Self::save_display`]. Call it after the VMM has connected, which resets the display.
    pub fn load_display(&self, from: &File) -> io::Result<()> {
        self.registers.write_all_at(&[0; REGISTERS_BYTES], 0)?;
        self.display_parts().try_for_each(|(part, at, size)| copy_data((from, at), (part, 0), size))
    }

    /// Each file with its offset and its size in the saved state.
    fn display_parts(&self) -> impl Iterator<Item = (&File, usize, usize)> {
        [
            (&self.pixels, 0, PIXELS_BYTES),
            (&self.registers, PIXELS_BYTES, REGISTERS_BYTES),
            (&self.config, PIXELS_BYTES + REGISTERS_BYTES, CONFIG_BYTES),
        ]
        .into_iter()
    }

    pub(super) fn reset_display(&self) -> io::Result<()> {
        self.config.write_all_at(&[0; CONFIG_BYTES], 0)?;
        self.registers.write_all_at(&display::initial_registers(), 0)?;
        let discard = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        fallocate(&self.pixels, discard, 0, PIXELS_BYTES as libc::off_t)?;
        let mut page = [0; PAGE_BYTES];
        (0..self.rom_bytes).step_by(PAGE_BYTES).try_for_each(|offset| {
            self.rom.read_exact_at(&mut page, self.rom_bytes + offset)?;
            self.rom.write_all_at(&page, offset)
        })
    }

    /// The connection that an earlier process served, or else the next new one.
    pub(super) fn display_connection(&self) -> io::Result<UnixStream> {
        if let Some(kept) = self.kept_connection(MsgFlags::MSG_PEEK)? {
            return Ok(kept.into());
        }
        self.receipt.write_all_at(&[0; PAGE_BYTES], 0)?;
        let (connection, _) = self.display.accept()?;
        descriptors::send(&self.keeper.0, &[0], &[connection.as_fd()])?;
        Ok(connection)
    }

    /// Call this if no process will run soon. Otherwise, a vCPU that reads the display's configuration waits for one.
    pub fn disconnect_display(&self) {
        // Even a failed call removes the message, and thereby closes the connection.
        if let Ok(Some(connection)) = self.kept_connection(MsgFlags::empty()) {
            descriptors::shut_down(connection);
        }
    }

    fn kept_connection(&self, flags: MsgFlags) -> io::Result<Option<OwnedFd>> {
        let received = descriptors::receive(&self.keeper.1, &mut [0], flags | MsgFlags::MSG_DONTWAIT);
        Ok(descriptors::if_ready(received)?.and_then(|(_, mut kept)| kept.pop()))
    }
}

/// Skips zeros, so that unused pixels take no memory.
fn copy_data((from, from_at): (&File, usize), (to, to_at): (&File, usize), size: usize) -> io::Result<()> {
    const ZEROS: &[u8] = &[0; 4 * PAGE_BYTES];
    let mut buffer = [0; ZEROS.len()];
    (0..size).step_by(ZEROS.len()).try_for_each(|offset| {
        let part = &mut buffer[..ZEROS.len().min(size - offset)];
        from.read_exact_at(part, (from_at + offset) as u64)?;
        if ZEROS.starts_with(part) { Ok(()) } else { to.write_all_at(part, (to_at + offset) as u64) }
    })
}

/// The size is fixed, so that no holder can cause a bus error in another.
fn sealed_memory(name: &str, size_bytes: usize) -> io::Result<File> {
    let file = File::from(memfd_create(name, MFdFlags::MFD_CLOEXEC | MFdFlags::MFD_ALLOW_SEALING)?);
    file.set_len(size_bytes as u64)?;
    let seals = SealFlag::F_SEAL_SHRINK | SealFlag::F_SEAL_GROW | SealFlag::F_SEAL_SEAL;
    fcntl(&file, FcntlArg::F_ADD_SEALS(seals))?;
    Ok(file)
}

pub(super) fn map(file: &File, size_bytes: usize) -> io::Result<MmapRegion> {
    MmapRegion::from_file(FileOffset::new(file.try_clone()?, 0), size_bytes).map_err(io::Error::other)
}
