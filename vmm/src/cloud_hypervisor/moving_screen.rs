//! The steps of a live migration for a guest with a USB controller or a display.
//!
//! The controller writes to guest memory without the VMM's knowledge, so it is unplugged before the memory is read. The display
//! stays, and its state follows in the pause.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::time::Duration;

use holm_screen::process::DISPLAY_STATE_BYTES;
use nix::sys::memfd::{MFdFlags, memfd_create};

use crate::hypervisor::Error;
use crate::migration::channel::{failure, within};
use crate::screen::CONTROLLER_HELD;
use crate::shim::client::{Connection, TIMEOUT};
use crate::shim::protocol::{Op, Reply};
use crate::task;

/// Linux needs a fraction of a second.
const RELEASE_PATIENCE: Duration = Duration::from_secs(15);
const FASTEST_LEVEL: i32 = 1;

/// Returns when the guest has released its controller. The shim plugs it in again when the result is dropped.
pub async fn release_controller(shim: &Path) -> Result<Connection, Error> {
    within(RELEASE_PATIENCE, request(shim, Op::ReleaseUsb, None)).await.map_err(|error| match error.kind() {
        io::ErrorKind::TimedOut => failure(format!("{CONTROLLER_HELD}. Use --cold")),
        _ => failure(format!("cannot unplug the guest's USB controller: {error}")),
    })
}

/// The packed state of the display of a paused guest.
pub async fn save_display(shim: &Path) -> Result<Vec<u8>, Error> {
    let saved = async {
        let file = scratch()?;
        request(shim, Op::SaveDisplay, Some(file.as_fd())).await?;
        task::spawn_blocking(move || zstd::encode_all(file, FASTEST_LEVEL)).await?
    };
    within(TIMEOUT, saved).await.map_err(|error| failure(format!("cannot read the guest's picture: {error}")))
}

pub async fn load_display(shim: &Path, packed: Vec<u8>) -> Result<(), Error> {
    let unpack = move || {
        let mut file = scratch()?;
        io::copy(&mut zstd::Decoder::new(&packed[..])?.take(DISPLAY_STATE_BYTES as u64), &mut file)
            .map(|_| file)
    };
    let loaded = async {
        let file = task::spawn_blocking(unpack).await??;
        request(shim, Op::LoadDisplay, Some(file.as_fd())).await.map(drop)
    };
    within(TIMEOUT, loaded)
        .await
        .map_err(|error| failure(format!("cannot show the guest's picture: {error}")))
}

fn scratch() -> io::Result<File> {
    Ok(memfd_create("display-state", MFdFlags::MFD_CLOEXEC)?.into())
}

async fn request(shim: &Path, op: Op, file: Option<BorrowedFd<'_>>) -> io::Result<Connection> {
    let mut connection = Connection::open_with(shim, op, file).await?;
    match connection.next().await?.and_then(|status| status.reply) {
        Some(Reply::Done(_)) => Ok(connection),
        Some(Reply::Refused(why)) => Err(io::Error::other(why)),
        _ => Err(io::Error::other("the VM's shim did not confirm the request")),
    }
}
