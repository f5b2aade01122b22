//! Makes sled's own order of writes durable.
//!
//! sled reuses a part of its file once the data there was moved and the move is "stable": written with
//! `sync_file_range`. That call persists neither new extents of the file nor the disk's cache. So between two of our
//! fsyncs a loss of power could keep the overwriting and lose the move, and with it data that had long been
//! acknowledged. sled has no setting against it. Therefore this process defines its own `sync_file_range`, which the
//! linker prefers to the C library's: it syncs the data. No other code here calls it. Costs about 80 µs of a lone write
//! of 300 µs.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::libc::{self, c_int, c_uint, off64_t};

use crate::planted;

static CALLED: AtomicBool = AtomicBool::new(false);

/// Like the system call of this name, but durable.
///
/// # Safety
/// As for the system call: any argument is allowed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn sync_file_range(
    fd: c_int,
    offset: off64_t,
    length: off64_t,
    flags: c_uint,
) -> c_int {
    CALLED.store(true, Ordering::Relaxed);
    if planted::skips_sync() {
        // SAFETY: the call takes plain numbers and reports what is wrong with them.
        let result = unsafe { libc::syscall(libc::SYS_sync_file_range, fd, offset, length, flags) };
        return if result < 0 { -1 } else { 0 };
    }
    // SAFETY: the call takes a plain number and reports what is wrong with it.
    unsafe { libc::fdatasync(fd) }
}

/// Checks, after sled has written, that the linker chose this function, on which the store relies.
pub(super) fn check() -> io::Result<()> {
    if CALLED.load(Ordering::Relaxed) {
        return Ok(());
    }
    Err(io::Error::other(
        "this program was linked with the wrong `sync_file_range`, so its store is not durable",
    ))
}
