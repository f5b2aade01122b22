//! Sends and observes the messages of neighbour discovery in a guest.

use std::net::{Ipv6Addr, SocketAddrV6};
use std::os::fd::{AsRawFd, OwnedFd};

use nix::sys::socket::{
    self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrIn6, sockopt,
};

use crate::namespace::{Namespace, until};

/// A type for experiments (RFC 4443), which marks the end of a series of messages.
const MARK: u8 = 200;

/// A raw socket on `eth0`. The kernel computes the checksums.
pub struct Icmpv6 {
    socket: OwnedFd,
    interface: u32,
}

impl Icmpv6 {
    /// A socket that sends from `source`, and receives the messages for it and for all nodes.
    pub fn open(host: &Namespace, source: &str) -> Self {
        host.run(|| {
            let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
            let socket = socket::socket(AddressFamily::Inet6, SockType::Raw, flags, SockProtocol::IcmpV6)
                .expect("a socket");
            let this =
                Self { socket, interface: nix::net::if_::if_nametoindex("eth0").expect("an interface") };
            socket::setsockopt(&this.socket, sockopt::Ipv6Ttl, &255).expect("a hop limit");
            // The kernel's own link-local address is tentative for up to two seconds, while it looks for duplicates.
            until(&format!("{source} can be bound"), || {
                socket::bind(this.socket.as_raw_fd(), &this.address(source)).is_ok()
            });
            this
        })
    }

    fn address(&self, ip: &str) -> SockaddrIn6 {
        SocketAddrV6::new(ip.parse().expect("an address"), 0, 0, self.interface).into()
    }

    pub fn send(&self, to: &str, message: &[u8]) {
        socket::sendto(self.socket.as_raw_fd(), message, &self.address(to), MsgFlags::empty())
            .expect("it is sent");
    }

    /// Whether `message` reaches `receiver`, which has the address `to`.
    pub fn delivers(&self, message: &[u8], to: &str, receiver: &Self) -> bool {
        self.send(to, message);
        self.send(to, &[MARK, 0, 0, 0, 0, 0, 0, 0]);
        let (mut buffer, mut has_arrived) = ([0; 4096], false);
        until("the mark arrives", || {
            let Ok(length) = socket::recv(receiver.socket.as_raw_fd(), &mut buffer, MsgFlags::empty()) else {
                return false;
            };
            has_arrived |= buffer[0] == message[0] && buffer[4..length] == message[4..];
            buffer[0] == MARK
        });
        has_arrived
    }
}

/// A neighbour solicitation (135) or advertisement (136) about `target`, with a MAC.
pub fn neighbour_message(kind: u8, target: &str, mac: [u8; 6]) -> Vec<u8> {
    let target: Ipv6Addr = target.parse().expect("an address");
    // The last reserved byte distinguishes the message from those of the guest's kernel.
    [&[kind, 0, 0, 0, 0, 0, 0, 1], &target.octets()[..], &[kind - 134, 1], &mac].concat()
}
