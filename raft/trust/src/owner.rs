//! Finds out whether a TCP connection comes from the user who started this process. Every account of a host can connect to
//! its loopback address.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;

use nix::libc::{AF_INET, AF_INET6, IPPROTO_TCP, NLM_F_REQUEST};
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket};
use nix::unistd::geteuid;

/// From `linux/sock_diag.h`.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// A netlink header and an `inet_diag_req_v2`.
const REQUEST_BYTES: u32 = 72;

/// Why a connection does not count as the owner's.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotOwner {
    #[error("the connection comes from the user with the id {0}")]
    OtherUser(u32),
    #[error(
        "the user of the connection is unknown. It has ended or comes from another machine, or the kernel lacks the module `tcp_diag`"
    )]
    Unknown,
}

/// Accepts the connection from `peer` to `own` if it comes from this process's user, from root, or from the user who ran `sudo`.
///
/// # Errors
/// For any other user, and if the kernel names none.
pub fn check_owner(peer: SocketAddr, own: SocketAddr) -> Result<(), NotOwner> {
    let user = user_of(peer, own).ok_or(NotOwner::Unknown)?;
    let ran_sudo = || geteuid().is_root() && std::env::var("SUDO_UID") == Ok(user.to_string());
    if user == 0 || user == geteuid().as_raw() || ran_sudo() {
        Ok(())
    } else {
        Err(NotOwner::OtherUser(user))
    }
}

/// Requests this one socket, as in sock_diag(7). Reading `/proc/net/tcp` takes milliseconds, and misses lines while the table changes.
fn user_of(peer: SocketAddr, own: SocketAddr) -> Option<u32> {
    let family = if peer.ip().to_canonical().is_ipv4() { AF_INET } else { AF_INET6 };
    let request = [
        &REQUEST_BYTES.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &(NLM_F_REQUEST as u16).to_ne_bytes(),
        &[0; 8], // The sequence number and the sender.
        &[family as u8, IPPROTO_TCP as u8, 0, 0],
        &[0xff; 4], // Any state.
        &peer.port().to_be_bytes(),
        &own.port().to_be_bytes(),
        &padded(peer.ip()),
        &padded(own.ip()),
        &[0; 4],    // Any interface.
        &[0xff; 8], // No cookie.
    ]
    .concat();
    let kernel =
        socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkSockDiag)
            .ok()?;
    send(kernel.as_raw_fd(), &request, MsgFlags::empty()).ok()?;
    // A netlink header and an `inet_diag_msg`. The kernel has responded when `send` returns.
    let mut response = [0; 88];
    recv(kernel.as_raw_fd(), &mut response, MsgFlags::MSG_DONTWAIT).ok()?;
    let word = |at: usize| u32::from_ne_bytes(std::array::from_fn(|byte| response[at + byte]));
    let (user, inode) = (word(80), word(84));
    // Without such a connection, the kernel reports a listener on the peer's port, which has no remote port.
    let is_found =
        response[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes() && response[22..24] == own.port().to_be_bytes();
    // A socket that its process has closed has no inode, and can appear as one of root.
    (is_found && inode != 0).then_some(user)
}

fn padded(address: IpAddr) -> [u8; 16] {
    match address.to_canonical() {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(address) => address.octets(),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn connection_has_a_user_until_its_client_closes_it() {
        for (listen, connect) in
            [("127.0.0.1", "127.0.0.1"), ("127.0.0.1", "::ffff:127.0.0.1"), ("::1", "::1")]
        {
            // A host may have no IPv6.
            if connect.contains(':') && TcpListener::bind("[::1]:0").is_err() {
                continue;
            }
            let listener = TcpListener::bind((listen, 0)).unwrap();
            let own = listener.local_addr().unwrap();
            let client = TcpStream::connect((connect, own.port())).unwrap();
            let (_server, peer) = listener.accept().unwrap();
            assert_eq!(user_of(peer, own), Some(geteuid().as_raw()), "{connect}");
            drop(client);
            assert_eq!(check_owner(peer, own), Err(NotOwner::Unknown), "{connect}");
        }
    }

    #[test]
    fn listener_on_the_port_of_the_peer_is_not_its_connection() {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [peer, own] = listeners.each_ref().map(|it| it.local_addr().unwrap());
        assert_eq!(check_owner(peer, own), Err(NotOwner::Unknown));
    }
}
