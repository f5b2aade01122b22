//! The parts of a guest's screen that both drivers share, and the entry point of its process. The devices are in `holm_screen`.

mod entry;

use std::fs::{File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::time::Duration;

use holm_model::usb::{Attachment, Controller};
use holm_screen::process::{DISPLAY_SOCKET, SCREENSHOT_SOCKET, USB_SOCKET, VIEWER_SOCKET};
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;

pub(crate) use self::entry::{Confinement, PROCESS_NAME};
pub use self::entry::{MODE, main};
use crate::confinement::sockets::Pinned;
use crate::disposal::remove_scratch;
use crate::hypervisor::{CD_DRIVES, Error, ScreenStatus};
use crate::migration::channel::{OfferedController, failure};
use crate::usb::UsbStatus;

pub(crate) const CONTROLLER_HELD: &str =
    "the guest does not release its USB controller, for example because it is in its firmware";
/// Long enough for a hung process to be replaced.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);
/// Twice the pixels. The guest may have taken over the process that sends them.
pub const SCREENSHOT_MAX_BYTES: u32 = 32 << 20;
const PNG_START: &[u8] = b"\x89PNG\r\n\x1a\n";
const PNG_END: &[u8] = b"IEND\xae\x42\x60\x82";

/// Creates a private socket in `dir`, whose path can have any length.
pub(crate) fn bind(dir: &Path, name: &str) -> io::Result<UnixListener> {
    remove_scratch(&dir.join(name))?;
    let opened = File::open(dir)?;
    let listener = UnixListener::bind(format!("/proc/self/fd/{}/{name}", opened.as_raw_fd()))?;
    std::fs::set_permissions(dir.join(name), Permissions::from_mode(0o600)).map(|()| listener)
}

pub(crate) fn remove_sockets(dir: &Path) {
    for name in [DISPLAY_SOCKET, USB_SOCKET, VIEWER_SOCKET, SCREENSHOT_SOCKET] {
        // The next start replaces a socket that remains.
        let _ = remove_scratch(&dir.join(name));
    }
}

pub(crate) fn not_running() -> Error {
    Error::Refused("the VM is not running, so it has no screen. Start the VM".to_owned())
}

pub(crate) fn not_enabled() -> Error {
    Error::Refused(
        "the VM was started without a screen. Turn its screen on, then stop and start the VM".to_owned(),
    )
}

/// Refuses a run that has no screen.
pub(crate) fn require(status: Option<&ScreenStatus>) -> Result<(), Error> {
    match &status.ok_or_else(not_enabled)?.missing {
        Some(why) => Err(Error::Refused(format!(
            "the VM was started without its screen: {why}. Stop and start the VM to try again"
        ))),
        None => Ok(()),
    }
}

/// Checks that the guest's controller can be unplugged for a live migration, and describes it to the destination.
pub fn offer(
    screen: Option<&ScreenStatus>,
    usb: Option<&UsbStatus>,
) -> Result<Option<OfferedController>, Error> {
    let is_attached = |(_, it): &(_, Attachment)| matches!(it, Attachment::Attached { .. });
    let obstacle = match (screen, usb.filter(|usb| usb.controller != Controller::Unknown)) {
        (None, None) => return Ok(None),
        (Some(screen), _) if screen.missing.is_some() => "the guest runs without its screen",
        (Some(_), None) => "the guest's screen was started by an earlier release",
        (Some(screen), _) if screen.has_lost_display => "the guest has lost its display until it reboots",
        (Some(screen), _) if screen.cds.iter().any(Option::is_some) => "the guest has a CD",
        (_, Some(usb)) if usb.devices.iter().any(is_attached) => "the guest has a USB device of its host",
        (_, Some(usb)) if usb.controller == Controller::Held => CONTROLLER_HELD,
        (_, Some(usb)) => return Ok(Some(OfferedController { rom_bytes: usb.rom_bytes })),
    };
    Err(failure(format!("{obstacle}. Use --cold")))
}

pub(crate) fn check_drive(drive: usize) -> Result<(), Error> {
    if drive >= CD_DRIVES {
        return Err(Error::Refused(format!("the VM has only {CD_DRIVES} CD drives")));
    }
    Ok(())
}

/// The file and its size. Blocks.
pub(crate) fn open_iso(path: &Path) -> io::Result<(File, u64)> {
    let file = File::open(path)?;
    let size_bytes = file.metadata()?.len();
    Ok((file, size_bytes))
}

pub(crate) async fn view(dir: &Path) -> Result<UnixStream, Error> {
    let path = dir.join(VIEWER_SOCKET);
    let connected = connect(&path).await;
    connected.map_err(|source| Error::Io { what: "cannot connect to", path, source })
}

pub(crate) async fn screenshot(dir: &Path) -> Result<Vec<u8>, Error> {
    let (path, mut png) = (dir.join(SCREENSHOT_SOCKET), Vec::new());
    let read = async { connect(&path).await?.take(SCREENSHOT_MAX_BYTES.into()).read_to_end(&mut png).await };
    let read = tokio::time::timeout(PATIENCE, read).await;
    match read {
        Ok(Ok(_)) if png.starts_with(PNG_START) && png.ends_with(PNG_END) => Ok(png),
        Ok(Err(source)) => Err(Error::Io { what: "cannot read a screenshot from", path, source }),
        Ok(Ok(_)) | Err(_) => {
            Err(Error::NotYet("the screen's process sent no complete picture. Try again".to_owned()))
        }
    }
}

async fn connect(path: &Path) -> io::Result<UnixStream> {
    let socket = Pinned::open(path)?;
    UnixStream::connect(socket.path()).await
}
