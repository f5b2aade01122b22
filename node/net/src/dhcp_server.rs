//! Receives DHCP requests of guests on one bridge. The socket takes frames directly from the bridge, so neither another
//! DHCP server of this host nor its firewall can interfere.

use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::sync::Arc;

use nix::libc;
use tokio::io::unix::AsyncFd;
use tokio::sync::watch;

use crate::dhcp::{Leases, answer};

/// Size of the largest Ethernet frame.
const FRAME: usize = 1514;

/// Answers guests on the bridge with this number until `leases` has no sender any more.
///
/// # Errors
/// When the bridge was removed.
pub async fn serve(bridge: u32, leases: watch::Receiver<Arc<Leases>>) -> io::Result<()> {
    // SAFETY: the socket stays open for as long as it is registered, since it is owned here.
    let socket = unsafe { AsyncFd::register(open(bridge)?) }?;
    let mut gone = leases.clone();
    let mut frame = [0; FRAME];
    loop {
        let length = tokio::select! {
            length = receive(&socket, &mut frame) => length?,
            changed = gone.changed() => match changed {
                Ok(()) => continue,
                Err(_) => return Ok(()),
            },
        };
        let known = Arc::clone(&leases.borrow());
        let Some(answer) = answer(&known, &frame[..length]) else { continue };
        // A guest that gets no answer asks again.
        if let Err(error) = send(&socket, &answer) {
            tracing::debug!(%error, "cannot send a DHCP response");
        }
    }
}

async fn receive(socket: &AsyncFd<OwnedFd>, frame: &mut [u8]) -> io::Result<usize> {
    loop {
        let mut ready = socket.readable().await?;
        let received = ready.try_io(|socket| {
            Ok(nix::sys::socket::recv(socket.as_raw_fd(), frame, nix::sys::socket::MsgFlags::empty())?)
        });
        if let Ok(received) = received {
            return received;
        }
    }
}

fn send(socket: &AsyncFd<OwnedFd>, frame: &[u8]) -> io::Result<()> {
    nix::sys::socket::send(socket.as_raw_fd(), frame, nix::sys::socket::MsgFlags::empty())?;
    Ok(())
}

/// Passes only datagrams to port 67: the bridge also carries all other traffic of the guests.
const ONLY_QUESTIONS: [libc::sock_filter; 11] = [
    load(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, 12),
    unless(libc::BPF_JEQ, 0x0800, 8),
    load(libc::BPF_LD | libc::BPF_B | libc::BPF_ABS, 23),
    unless(libc::BPF_JEQ, 17, 6),
    // Later fragments have no ports.
    load(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, 20),
    libc::sock_filter {
        code: (libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K) as u16,
        jt: 4,
        jf: 0,
        k: 0x1fff,
    },
    load(libc::BPF_LDX | libc::BPF_B | libc::BPF_MSH, 14),
    load(libc::BPF_LD | libc::BPF_H | libc::BPF_IND, 16),
    unless(libc::BPF_JEQ, 67, 1),
    load(libc::BPF_RET | libc::BPF_K, 0xffff),
    load(libc::BPF_RET | libc::BPF_K, 0),
];

const fn load(code: u32, k: u32) -> libc::sock_filter {
    libc::sock_filter { code: code as u16, jt: 0, jf: 0, k }
}

/// Jumps over `skip` steps if the comparison fails.
const fn unless(comparison: u32, k: u32, skip: u8) -> libc::sock_filter {
    libc::sock_filter { code: (libc::BPF_JMP | comparison | libc::BPF_K) as u16, jt: 0, jf: skip, k }
}

fn open(bridge: u32) -> io::Result<OwnedFd> {
    let protocol = (libc::ETH_P_IP as u16).to_be();
    let kind = libc::SOCK_RAW | libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
    // Without a protocol the socket receives nothing until it is bound.
    // SAFETY: a plain system call; its result is checked before it is used.
    let socket = nix::errno::Errno::result(unsafe { libc::socket(libc::AF_PACKET, kind, 0) })?;
    // SAFETY: the descriptor was just made, and no other owner has it.
    let socket = unsafe { OwnedFd::from_raw_fd(socket) };
    let mut steps = ONLY_QUESTIONS;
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
