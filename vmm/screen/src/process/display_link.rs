//! Passes the VMM's requests to the display's server in such a way that the next process can continue the connection.
//!
//! The VMM reconnects only at a reboot. Without the connection, Linux would remove the display at the next hot-plug, and
//! adding memory would fail. A missing reply blocks a vCPU, and a second one confuses the VMM permanently. So a request stays
//! in the socket until it has its reply, and the system call that sends the reply also records that in shared memory.

use std::io::{self, Read, Write};
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;

use nix::errno::Errno;
use nix::sys::socket::{self, AddressFamily, Backlog, MsgFlags, SockFlag, SockType, UnixAddr};
use vfio_user::Command;
use vm_memory::MmapRegion;

use super::descriptors;
use super::hang_timer::HangTimer;
use super::resources::{PAGE_BYTES, Resources, map};

const MAX_REQUEST_BYTES: usize = 1024;
const HEADER_BYTES: usize = 16;
/// Offsets in the header.
const COMMAND_AT: usize = 2;
const SIZE_AT: usize = 4;
const FLAGS_AT: usize = 8;
const NO_REPLY: u8 = 1 << 4;

/// Padded with zeros. Two requests in a row always differ, although not always in their ids.
type Request = [u8; MAX_REQUEST_BYTES];

#[repr(C)]
struct Receipt {
    /// The kernel sets `msg_len` when it has sent the reply.
    reply: libc::mmsghdr,
    request: Request,
}
const _: () = assert!(size_of::<Receipt>() <= PAGE_BYTES);

pub struct DisplayLink {
    server: UnixStream,
    receipt: MmapRegion,
    timer: HangTimer,
}

impl DisplayLink {
    /// Also returns the listener for the server, which cannot take over an existing connection.
    pub fn new(resources: &Resources, timer: HangTimer) -> io::Result<(Self, OwnedFd)> {
        let new = |flags| {
            socket::socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC | flags, None)
        };
        let listener = new(SockFlag::empty())?;
        socket::bind(listener.as_raw_fd(), &UnixAddr::new_unnamed())?;
        // Only one connection can wait. If ours succeeds, it is therefore the one that the server accepts.
        socket::listen(&listener, Backlog::new(0)?)?;
        let server = UnixStream::from(new(SockFlag::SOCK_NONBLOCK)?);
        socket::connect(server.as_raw_fd(), &socket::getsockname::<UnixAddr>(listener.as_raw_fd())?)?;
        server.set_nonblocking(false)?;
        Ok((Self { server, receipt: map(&resources.receipt, PAGE_BYTES)?, timer }, listener))
    }

    pub fn serve(&self, resources: &Resources) -> io::Result<()> {
        loop {
            let mut vmm = resources.display_connection()?;
            while let Some(mut request) = peek(&vmm) {
                self.timer.watch(|| self.handle(&vmm, &request, resources))?;
                let size = size(&request);
                vmm.read_exact(&mut request[..size])?;
            }
            resources.disconnect_display();
        }
    }

    fn handle(&self, vmm: &UnixStream, request: &Request, resources: &Resources) -> io::Result<()> {
        // SAFETY: the page is aligned and large enough, any bytes are valid, and only this thread uses it.
        let last = unsafe { self.receipt.as_ptr().cast::<Receipt>().read_volatile() };
        if last.reply.msg_len != 0 && last.request == *request {
            return Ok(());
        }
        if request[COMMAND_AT..].starts_with(&(Command::Version as u16).to_le_bytes()) {
            resources.reset_display()?;
        }
        (&self.server).write_all(&request[..size(request)])?;
        if request[FLAGS_AT] & NO_REPLY != 0 {
            return Ok(());
        }
        let mut reply = vec![0; HEADER_BYTES];
        let (length, files) = descriptors::receive(&self.server, &mut reply, MsgFlags::empty())?;
        if length < HEADER_BYTES {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        reply.resize(size(&reply), 0);
        (&self.server).read_exact(&mut reply[HEADER_BYTES..])?;
        match self.send(vmm, request, &mut reply, files.first()) {
            // The next `peek` notices that the VMM has left.
            Ok(()) | Err(Errno::EPIPE | Errno::ECONNRESET) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn send(
        &self,
        vmm: &UnixStream,
        request: &Request,
        reply: &mut [u8],
        file: Option<&OwnedFd>,
    ) -> nix::Result<()> {
        let receipt = self.receipt.as_ptr().cast::<Receipt>();
        let mut part = libc::iovec { iov_base: reply.as_mut_ptr().cast(), iov_len: reply.len() };
        let (mut space, fd_bytes) = ([0_u64; 4], size_of::<RawFd>() as u32);
        // SAFETY: `receipt` is valid as in `handle`. The other pointers refer to values that outlive the call. `space` is
        // aligned, and holds a header and one descriptor.
        unsafe {
            let mut message: libc::mmsghdr = std::mem::zeroed();
            message.msg_hdr.msg_iov = &raw mut part;
            message.msg_hdr.msg_iovlen = 1;
            if let Some(file) = file {
                message.msg_hdr.msg_control = space.as_mut_ptr().cast();
                message.msg_hdr.msg_controllen = libc::CMSG_SPACE(fd_bytes) as _;
                let header = libc::CMSG_FIRSTHDR(&raw const message.msg_hdr);
                (*header).cmsg_level = libc::SOL_SOCKET;
                (*header).cmsg_type = libc::SCM_RIGHTS;
                (*header).cmsg_len = libc::CMSG_LEN(fd_bytes) as _;
                libc::CMSG_DATA(header).cast::<RawFd>().write_unaligned(file.as_raw_fd());
            }
            // In this order, the new request never appears with the old length.
            let shared = &raw mut (*receipt).reply;
            shared.write_volatile(message);
            (&raw mut (*receipt).request).write_volatile(*request);
            // The function of musl would set the length in a separate step.
            Errno::result(libc::syscall(libc::SYS_sendmmsg, vmm.as_raw_fd(), shared, 1, libc::MSG_NOSIGNAL))
                .map(drop)
        }
    }
}

/// Waits for a request, which the VMM writes in one piece. `None` ends the connection.
fn peek(vmm: &UnixStream) -> Option<Request> {
    let mut request = [0; MAX_REQUEST_BYTES];
    let length = descriptors::receive_bytes(vmm, &mut request, MsgFlags::MSG_PEEK).ok()?;
    let size = size(&request);
    request.get_mut(size..)?.fill(0);
    (HEADER_BYTES..=length).contains(&size).then_some(request)
}

fn size(header: &[u8]) -> usize {
    u32::from_le_bytes(std::array::from_fn(|index| header[SIZE_AT + index])) as usize
}
