//! A device of the host, through an open descriptor of the kernel's usbfs. Any call can block for as long as the device likes.

use std::collections::BTreeMap;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::ptr;

use libc::{c_int, c_uint, c_void};
use nix::errno::Errno;
use nix::sys::ioctl::ioctl_num_type as Number;
use nix::{request_code_none, request_code_read, request_code_readwrite, request_code_write};

use crate::usb::CONTROL_ENDPOINT;
use crate::usb::passed::{Completion, Order, Outcome, Speed};

// From linux/usbdevice_fs.h.
const SET_INTERFACE: Number = request_code_read!(b'U', 4, size_of::<[c_uint; 2]>());
const SET_CONFIGURATION: Number = request_code_read!(b'U', 5, size_of::<c_uint>());
const SUBMIT_URB: Number = request_code_read!(b'U', 10, size_of::<Urb>());
const DISCARD_URB: Number = request_code_none!(b'U', 11);
const REAP_URB: Number = request_code_write!(b'U', 13, size_of::<*mut c_void>());
const RELEASE_INTERFACE: Number = request_code_read!(b'U', 16, size_of::<c_uint>());
const DRIVER_REQUEST: Number = request_code_readwrite!(b'U', 18, size_of::<DriverRequest>());
const RESET: Number = request_code_none!(b'U', 20);
const CLEAR_HALT: Number = request_code_read!(b'U', 21, size_of::<c_uint>());
const CONNECT_DRIVER: Number = request_code_none!(b'U', 23);
const DISCONNECT_CLAIM: Number = request_code_read!(b'U', 27, size_of::<Claim>());
const GET_SPEED: Number = request_code_none!(b'U', 31);

/// The requests that the seccomp filter allows.
pub(super) const REQUESTS: [Number; 10] = [
    SET_INTERFACE,
    SET_CONFIGURATION,
    SUBMIT_URB,
    DISCARD_URB,
    REAP_URB,
    RELEASE_INTERFACE,
    RESET,
    CLEAR_HALT,
    DISCONNECT_CLAIM,
    GET_SPEED,
];

const CONTROL_URB: u8 = 2;
/// The kernel also accepts this type for an interrupt endpoint.
const BULK_URB: u8 = 3;
/// The kernel tracks the claims of a descriptor in one word.
const INTERFACES: c_uint = usize::BITS;

#[repr(C)]
struct Urb {
    kind: u8,
    endpoint: u8,
    status: c_int,
    flags: c_uint,
    buffer: *mut u8,
    buffer_length: c_int,
    actual_length: c_int,
    /// The fields for isochronous transfers and signals.
    unused: [c_int; 4],
    context: *mut c_void,
}

#[repr(C)]
struct Claim {
    interface: c_uint,
    flags: c_uint,
    driver: [u8; 256],
}

#[repr(C)]
struct DriverRequest {
    interface: c_int,
    code: c_int,
    data: *mut c_void,
}

/// # Safety
/// `argument` must be what the kernel expects for `request`.
unsafe fn ioctl<T>(device: BorrowedFd, request: Number, argument: *mut T) -> Result<c_int, Errno> {
    // SAFETY: the caller's promise.
    Errno::result(unsafe { libc::ioctl(device.as_raw_fd(), request, argument) })
}

/// For the requests that read only these numbers, or nothing.
fn command<const N: usize>(
    device: BorrowedFd,
    request: Number,
    mut numbers: [c_uint; N],
) -> Result<c_int, Errno> {
    // SAFETY: the callers pass as many numbers as the request reads.
    unsafe { ioctl(device, request, &raw mut numbers) }
}

/// Gives a device that no process has claimed back to the host's drivers, in the configuration that the host had chosen.
pub fn return_to_host(device: BorrowedFd, configuration: u8) {
    // The device may be gone, and most of these interfaces do not exist.
    let _ = command(device, RESET, []);
    let _ = command(device, SET_CONFIGURATION, [configuration.into()]);
    for interface in 0..INTERFACES as c_int {
        let mut request = DriverRequest { interface, code: CONNECT_DRIVER as c_int, data: ptr::null_mut() };
        // SAFETY: this inner request has no data.
        let _ = unsafe { ioctl(device, DRIVER_REQUEST, &raw mut request) };
    }
}

/// The kernel writes to both allocations only while it is asked for completed transfers.
struct Transfer {
    urb: Box<Urb>,
    buffer: Vec<u8>,
}

/// Dropping it cancels all transfers, and releases the interfaces.
pub struct Usbfs {
    device: OwnedFd,
    transfers: BTreeMap<u8, Transfer>,
}

impl Usbfs {
    /// Takes the device from the host's drivers.
    pub fn claim(device: OwnedFd) -> Result<(Self, Speed), Errno> {
        let speed = match command(device.as_fd(), GET_SPEED, [])? {
            1 => Speed::Low,
            2 => Speed::Full,
            3 | 4 => Speed::High,
            _ => Speed::Super,
        };
        let usbfs = Self { device, transfers: BTreeMap::new() };
        usbfs.claim_interfaces().map(|()| (usbfs, speed))
    }

    fn claim_interfaces(&self) -> Result<(), Errno> {
        (0..INTERFACES).try_for_each(|interface| {
            let mut claim = Claim { interface, flags: 0, driver: [0; 256] };
            // SAFETY: the request reads this structure.
            match unsafe { ioctl(self.as_fd(), DISCONNECT_CLAIM, &raw mut claim) } {
                // The device has no such interface.
                Ok(_) | Err(Errno::EINVAL) => Ok(()),
                Err(error) => Err(error),
            }
        })
    }

    /// The kernel refuses a configuration while an interface is claimed, and gives a claimed one to its drivers after a reset.
    fn while_released<const N: usize>(&self, request: Number, numbers: [c_uint; N]) -> Result<c_int, Errno> {
        for interface in 0..INTERFACES {
            // Most of them are not claimed.
            let _ = command(self.as_fd(), RELEASE_INTERFACE, [interface]);
        }
        let result = command(self.as_fd(), request, numbers);
        self.claim_interfaces().and(result)
    }

    /// Returns the completion, unless the order has none or [`Self::reap`] returns it later.
    pub fn perform(&mut self, order: Order) -> Option<Completion> {
        let result = match order {
            Order::Transfer { endpoint, buffer } => {
                return self.submit(endpoint, buffer).err().map(|error| refused(endpoint, error));
            }
            Order::Cancel { endpoint } => {
                let urb = &raw mut *self.transfers.get_mut(&endpoint)?.urb;
                // SAFETY: the kernel only compares the address. It refuses a transfer that has just completed.
                let _ = unsafe { ioctl(self.as_fd(), DISCARD_URB, urb) };
                return None;
            }
            Order::Reset => {
                // A device that does not survive this is gone, which `reap` reports.
                let _ = self.while_released(RESET, []);
                return None;
            }
            Order::SetConfiguration(value) => self.while_released(SET_CONFIGURATION, [value.into()]),
            Order::SetInterface { interface, alternative } => {
                command(self.as_fd(), SET_INTERFACE, [interface.into(), alternative.into()])
            }
            Order::ClearHalt { endpoint } => command(self.as_fd(), CLEAR_HALT, [endpoint.into()]),
        };
        let done = |_| Completion::empty(CONTROL_ENDPOINT, Outcome::Done);
        Some(result.map_or_else(|error| refused(CONTROL_ENDPOINT, error), done))
    }

    fn submit(&mut self, endpoint: u8, mut buffer: Vec<u8>) -> Result<(), Errno> {
        if self.transfers.contains_key(&endpoint) {
            return Err(Errno::EBUSY);
        }
        let urb = Box::new(Urb {
            kind: if endpoint == CONTROL_ENDPOINT { CONTROL_URB } else { BULK_URB },
            endpoint,
            status: 0,
            flags: 0,
            buffer: buffer.as_mut_ptr(),
            buffer_length: buffer.len().try_into().map_err(|_| Errno::EINVAL)?,
            actual_length: 0,
            unused: [0; 4],
            context: ptr::null_mut(),
        });
        let urb = &raw mut *self.transfers.entry(endpoint).or_insert(Transfer { urb, buffer }).urb;
        // SAFETY: both allocations stay until the transfer is reaped, or the descriptor is closed.
        let submitted = unsafe { ioctl(self.as_fd(), SUBMIT_URB, urb) };
        submitted.map(drop).inspect_err(|_| drop(self.transfers.remove(&endpoint)))
    }

    /// The next completed transfer, without waiting for one. An error means that the device is gone.
    pub fn reap(&mut self) -> Result<Option<Completion>, Errno> {
        let mut reaped: *mut Urb = ptr::null_mut();
        // SAFETY: the kernel stores a pointer, and completes one of `transfers`.
        match unsafe { ioctl(self.as_fd(), REAP_URB, &raw mut reaped) } {
            Err(Errno::EAGAIN) => return Ok(None),
            other => other?,
        };
        let is_reaped = |_: &u8, it: &mut Transfer| ptr::eq(&raw const *it.urb, reaped);
        let (endpoint, Transfer { urb, buffer }) =
            self.transfers.extract_if(.., is_reaped).next().ok_or(Errno::EINVAL)?;
        let outcome = match -urb.status {
            0 => Outcome::Done,
            libc::ENOENT | libc::ECONNRESET => Outcome::Cancelled,
            libc::EPIPE => Outcome::Stall,
            libc::EOVERFLOW => Outcome::Babble,
            _ => Outcome::Failed,
        };
        let transferred_bytes = urb.actual_length.try_into().unwrap_or(0);
        Ok(Some(Completion { endpoint, buffer, transferred_bytes, outcome }))
    }
}

impl AsFd for Usbfs {
    /// It is writable when [`Usbfs::reap`] has a result.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.device.as_fd()
    }
}

/// The kernel refuses a request for an interface or an endpoint that does not exist, where the device would stall.
fn refused(endpoint: u8, error: Errno) -> Completion {
    let stalls =
        endpoint == CONTROL_ENDPOINT && matches!(error, Errno::EPIPE | Errno::EINVAL | Errno::ENOENT);
    Completion::empty(endpoint, if stalls { Outcome::Stall } else { Outcome::Failed })
}
