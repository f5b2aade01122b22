//! A socket that exchanges frames directly with a bridge, so that neither the host's servers nor its firewall interfere.

use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};

use nix::libc;
use nix::sys::socket::{MsgFlags, recv, send};
use tokio::io::unix::AsyncFd;

/// Size of the largest Ethernet frame.
pub const FRAME_BYTES: usize = 1514;

pub struct PacketSocket(AsyncFd<OwnedFd>);

impl PacketSocket {
    /// Opens a socket on the bridge with this number, for the frames of one type that pass `filter`.
    pub fn open(bridge: u32, ether_type: u16, filter: &[libc::sock_filter]) -> io::Result<Self> {
        // SAFETY: the socket stays open for as long as it is registered, since it is owned here.
        Ok(Self(unsafe { AsyncFd::register(open(bridge, ether_type, filter)?) }?))
    }

    /// Waits for a frame, and returns its length.
    pub async fn receive(&self, frame: &mut [u8]) -> io::Result<usize> {
        // Other tasks must run even while a guest floods the socket.
        tokio::task::consume_budget().await;
        loop {
            let mut ready = self.0.readable().await?;
            if let Ok(received) =
                ready.try_io(|socket| Ok(recv(socket.as_raw_fd(), frame, MsgFlags::empty())?))
            {
                return received;
            }
        }
    }

    pub fn send(&self, frame: &[u8]) -> io::Result<()> {
        send(self.0.as_raw_fd(), frame, MsgFlags::empty())?;
        Ok(())
    }
}

/// A step of a filter that does not jump.
pub const fn load(code: u32, k: u32) -> libc::sock_filter {
    libc::sock_filter { code: code as u16, jt: 0, jf: 0, k }
}

/// Jumps over `skip` steps if the comparison fails.
pub const fn unless(comparison: u32, k: u32, skip: u8) -> libc::sock_filter {
    libc::sock_filter { code: (libc::BPF_JMP | comparison | libc::BPF_K) as u16, jt: 0, jf: skip, k }
}

fn open(bridge: u32, ether_type: u16, filter: &[libc::sock_filter]) -> io::Result<OwnedFd> {
    let protocol = ether_type.to_be();
    let kind = libc::SOCK_RAW | libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
    // Without a protocol the socket receives nothing until it is bound.
    // SAFETY: a plain system call; its result is checked before it is used.
    let socket = nix::errno::Errno::result(unsafe { libc::socket(libc::AF_PACKET, kind, 0) })?;
    // SAFETY: the descriptor was just made, and no other owner has it.
    let socket = unsafe { OwnedFd::from_raw_fd(socket) };
    let mut steps = filter.to_vec();
    let program = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
    // SAFETY: the kernel copies program and steps, which outlive the call.
    let filtered = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_ATTACH_FILTER,
            (&raw const program).cast(),
            size_of::<libc::sock_fprog>() as libc::socklen_t,
        )
    };
    nix::errno::Errno::result(filtered)?;
    let address = libc::sockaddr_ll {
        sll_family: libc::AF_PACKET as u16,
        sll_protocol: protocol,
        sll_ifindex: i32::try_from(bridge).map_err(io::Error::other)?,
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    // SAFETY: the address is a whole `sockaddr_ll` and outlives the call.
    let bound = unsafe {
        libc::bind(
            socket.as_raw_fd(),
            (&raw const address).cast(),
            size_of::<libc::sockaddr_ll>() as libc::socklen_t,
        )
    };
    nix::errno::Errno::result(bound)?;
    Ok(socket)
}
