//! Messages with descriptors on Unix sockets.

use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};

use nix::sys::socket::{
    self, AddressFamily, ControlMessage, ControlMessageOwned, MsgFlags, SockFlag, SockType,
};

const MAX_DESCRIPTORS: usize = 16;

/// Unlike datagram sockets, these can send only to each other.
pub fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    Ok(socket::socketpair(AddressFamily::Unix, SockType::SeqPacket, None, SockFlag::SOCK_CLOEXEC)?)
}

/// Never blocks.
pub fn send(socket: impl AsFd, bytes: &[u8], descriptors: &[BorrowedFd]) -> io::Result<usize> {
    let numbers = Vec::from_iter(descriptors.iter().map(AsRawFd::as_raw_fd));
    let rights = (!numbers.is_empty()).then_some(ControlMessage::ScmRights(&numbers));
    let (socket, flags) = (socket.as_fd().as_raw_fd(), MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
    Ok(socket::sendmsg::<()>(socket, &[IoSlice::new(bytes)], rights.as_slice(), flags, None)?)
}

pub fn receive(socket: impl AsFd, bytes: &mut [u8], flags: MsgFlags) -> io::Result<(usize, Vec<OwnedFd>)> {
    let (mut parts, mut space) = ([IoSliceMut::new(bytes)], nix::cmsg_space!([RawFd; MAX_DESCRIPTORS]));
    let flags = flags | MsgFlags::MSG_CMSG_CLOEXEC;
    let message = socket::recvmsg::<()>(socket.as_fd().as_raw_fd(), &mut parts, Some(&mut space), flags)?;
    let mut descriptors = Vec::new();
    for part in message.cmsgs()? {
        if let ControlMessageOwned::ScmRights(numbers) = part {
            // SAFETY: the kernel has just created these descriptors.
            descriptors.extend(numbers.into_iter().map(|number| unsafe { OwnedFd::from_raw_fd(number) }));
        }
    }
    Ok((message.bytes, descriptors))
}

/// Discards descriptors.
pub fn receive_bytes(socket: impl AsFd, bytes: &mut [u8], flags: MsgFlags) -> io::Result<usize> {
    Ok(socket::recv(socket.as_fd().as_raw_fd(), bytes, flags)?)
}

/// Ends a socket for all who have a descriptor of it.
pub fn shut_down(socket: impl AsFd) {
    // It cannot fail for a Unix socket.
    let _ = socket::shutdown(socket.as_fd().as_raw_fd(), socket::Shutdown::Both);
}

/// `None` if the call would have blocked.
pub fn if_ready<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
        other => other.map(Some),
    }
}
