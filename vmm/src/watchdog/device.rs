//! A watchdog device of Linux (`Documentation/watchdog/watchdog-api.rst`): any byte feeds it, `V` before the
//! close turns it off. A plain file or a FIFO works too, and resets nothing.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// `WDIOC_SETTIMEOUT`, `_IOWR('W', 6, int)`.
const SET_TIMEOUT: libc::c_ulong = 0xc004_5706;
/// `WDIOC_GETSUPPORT`, `_IOR('W', 0, struct watchdog_info)`.
const GET_SUPPORT: libc::c_ulong = 0x8028_5700;
/// Longest time-out that is tried: by a later reset, people would have noticed the trouble themselves.
const LONGEST_S: u32 = 60;
/// Intel's TCO timer, whose first expiry only raises an interrupt. Whether the time-out means the first or the second one has
/// changed with versions of the chipset, of the kernel and of the firmware.
const TWICE: &[u8] = b"iTCO_wdt";

/// `struct watchdog_info` of `linux/watchdog.h`.
#[repr(C)]
#[derive(Default)]
struct WatchdogInfo {
    options: u32,
    firmware_version: u32,
    identity: [u8; 32],
}

/// Why the watchdog cannot be fed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{} is in use, and only one process can open it. For example, systemd opens it when \
         RuntimeWatchdogSec is set", path.display())]
    InUse { path: PathBuf },
    #[error("{} does not exist. Load the driver of the host's watchdog, or name another device with --device", path.display())]
    Missing { path: PathBuf },
    #[error("cannot use {}", path.display())]
    Device {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error(
        "{} does not support a timeout between {timeout_s} and {LONGEST_S} s. A longer timeout would reset \
         the host too late. Do not use this watchdog", path.display()
    )]
    Timeout { path: PathBuf, timeout_s: u32 },
    #[error("cannot read the identity of this process")]
    Process(#[source] io::Error),
    #[error("cannot install signal handlers")]
    Signals(#[source] io::Error),
}

/// The device. Closed without [`close_in_order`](Self::close_in_order) it goes on counting.
#[derive(Debug)]
pub struct Device {
    path: PathBuf,
    file: File,
    /// Most seconds from the last feeding to the reset of the host; `None` for a file that is no watchdog.
    resets_after_s: Option<u32>,
}

/// The shortest time-out from `wanted_s` on that the device takes, as `set` answers; none where it takes none.
fn shortest(wanted_s: u32, mut set: impl FnMut(i32) -> io::Result<i32>) -> io::Result<Option<u32>> {
    for timeout_s in wanted_s..=LONGEST_S.max(wanted_s) {
        match set(i32::try_from(timeout_s).unwrap_or(i32::MAX)) {
            // Some devices round up.
            Ok(actual_s) => {
                let actual_s = u32::try_from(actual_s).ok();
                return Ok(
                    actual_s.filter(|actual_s| (wanted_s..=LONGEST_S.max(wanted_s)).contains(actual_s))
                );
            }
            Err(e) if e.raw_os_error() == Some(libc::EINVAL) => {}
            Err(e) => return Err(e),
        }
    }
    Ok(None)
}

impl Device {
    /// Opens the device, which starts it, and sets its time-out: `timeout_s`, or the shortest beyond it that the device
    /// takes.
    pub fn open(path: &Path, timeout_s: u32) -> Result<Self, Error> {
        let failed = |source: io::Error| match source.raw_os_error() {
            Some(libc::EBUSY) => Error::InUse { path: path.to_owned() },
            Some(libc::ENOENT) => Error::Missing { path: path.to_owned() },
            _ => Error::Device { path: path.to_owned(), source },
        };
        // A missing device is not made as a file, and a FIFO is not waited for.
        let file =
            OpenOptions::new().append(true).custom_flags(libc::O_NONBLOCK).open(path).map_err(failed)?;
        let mut device = Self { path: path.to_owned(), file, resets_after_s: None };
        let found = shortest(timeout_s, |timeout_s| device.set_timeout(timeout_s));
        match found {
            Ok(Some(found_s)) => {
                device.resets_after_s = Some(if device.may_take_twice() { 2 * found_s } else { found_s });
                Ok(device)
            }
            Ok(None) => {
                device.close_in_order()?;
                Err(Error::Timeout { path: path.to_owned(), timeout_s })
            }
            Err(e) if e.raw_os_error() == Some(libc::ENOTTY) => Ok(device),
            Err(source) => {
                device.close_in_order()?;
                Err(Error::Device { path: path.to_owned(), source })
            }
        }
    }

    /// Returns the time-out that the device has taken.
    fn set_timeout(&self, mut timeout_s: i32) -> io::Result<i32> {
        // SAFETY: the descriptor is open; the call reads and writes one int behind a valid pointer.
        let set = unsafe { libc::ioctl(self.file.as_raw_fd(), SET_TIMEOUT, &raw mut timeout_s) };
        if set == 0 { Ok(timeout_s) } else { Err(io::Error::last_os_error()) }
    }

    fn may_take_twice(&self) -> bool {
        let mut support = WatchdogInfo::default();
        // SAFETY: the descriptor is open; the call writes one such structure behind a valid pointer.
        let told = unsafe { libc::ioctl(self.file.as_raw_fd(), GET_SUPPORT, &raw mut support) };
        told == 0 && support.identity.starts_with(TWICE)
    }

    /// Describes the device for the operator.
    pub fn describe(&self) -> String {
        match self.resets_after_s {
            Some(seconds) => format!("the device resets this host if it is not fed for {seconds} s"),
            None => "this is not a watchdog device, so it will not reset the host".to_owned(),
        }
    }

    /// Whether the device resets the host.
    pub fn resets(&self) -> bool {
        self.resets_after_s.is_some()
    }

    /// Most seconds from the last feeding to the reset of the host; `None` for a file that is no watchdog.
    pub fn resets_after_s(&self) -> Option<u32> {
        self.resets_after_s
    }

    /// Feeds the device, which gives the host another period to live.
    pub fn feed(&mut self) -> Result<(), Error> {
        self.write(b"\n")
    }

    /// Turns the device off.
    pub fn close_in_order(mut self) -> Result<(), Error> {
        self.write(b"V")
    }

    fn write(&mut self, byte: &[u8]) -> Result<(), Error> {
        match self.file.write_all(byte) {
            // A full FIFO, which no process empties.
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => Ok(()),
            written => written.map_err(|source| Error::Device { path: self.path.clone(), source }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `iTCO_wdt_set_timeout` of the kernel: ticks of 0.6 s, or of 1 s, halved where the second expiry resets.
    fn itco(timeout_s: i32, tick_tenths: i32, halved: bool) -> io::Result<i32> {
        let ticks = timeout_s * 10 / tick_tenths / if halved { 2 } else { 1 };
        if ticks < 4 { Err(io::Error::from_raw_os_error(libc::EINVAL)) } else { Ok(timeout_s) }
    }

    #[test]
    fn missing_device_names_the_option() {
        let error = Device::open(Path::new("/nonexistent/watchdog"), 4).expect_err("there is no device");
        assert!(error.to_string().contains("--device"), "{error}");
    }

    #[test]
    fn the_shortest_time_out_that_a_device_takes_is_found() {
        let invalid = |_| Err(io::Error::from_raw_os_error(libc::EINVAL));
        assert_eq!(shortest(4, Ok).expect("set"), Some(4));
        assert_eq!(shortest(4, |s| itco(s, 6, true)).expect("set"), Some(5), "ICH5 and earlier");
        assert_eq!(shortest(2, |s| itco(s, 6, false)).expect("set"), Some(3), "ICH6 and later");
        assert_eq!(shortest(4, |s| itco(s, 10, true)).expect("set"), Some(8), "from Sunrise Point on");
        assert_eq!(shortest(4, |_| Ok(10)).expect("set"), Some(10), "rounded up");
        assert_eq!(shortest(4, |_| Ok(120)).expect("set"), None, "too late to be of use");
        assert_eq!(shortest(4, |_| Ok(1)).expect("set"), None, "too early to be fed");
        assert_eq!(shortest(4, invalid).expect("set"), None);
        assert_eq!(shortest(90, Ok).expect("set"), Some(90), "as asked for");
        let no_watchdog = shortest(4, |_| Err(io::Error::from_raw_os_error(libc::ENOTTY)));
        assert_eq!(no_watchdog.expect_err("none").raw_os_error(), Some(libc::ENOTTY));
    }

    #[test]
    fn a_plain_file_is_fed_and_closed_in_order() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = dir.path().join("watchdog");
        assert!(matches!(Device::open(&path, 4), Err(Error::Missing { .. })), "it is not made");
        std::fs::write(&path, "").expect("file");
        let mut device = Device::open(&path, 4).expect("opened");
        assert!(device.describe().contains("will not reset the host"));
        device.feed().expect("fed");
        device.feed().expect("fed");
        device.close_in_order().expect("closed");
        assert_eq!(std::fs::read(&path).expect("file"), b"\n\nV");
    }

    /// Uses the kernel's software watchdog, and only if that is set not to reset the host.
    #[test]
    fn a_software_watchdog_is_set_fed_and_turned_off() {
        let harmless = std::fs::read_to_string("/sys/module/softdog/parameters/soft_noboot");
        if harmless.map_or(true, |value| value.trim() != "1") {
            holm_testing::skip("software watchdog", "softdog is not loaded with soft_noboot=1");
            return;
        }
        let mut device = Device::open(Path::new("/dev/watchdog"), 4).expect("opened");
        assert_eq!(device.describe(), "the device resets this host if it is not fed for 4 s");
        device.feed().expect("fed");
        assert!(matches!(Device::open(Path::new("/dev/watchdog"), 4), Err(Error::InUse { .. })));
        device.close_in_order().expect("turned off");
    }
}
