//! Queries and changes interfaces, addresses, routes and neighbours in the kernel. Each call works in the network
//! namespace of the thread that opened the connection.

use std::io;

use netlink_packet_core::{
    Emitable, NLM_F_ACK, NLM_F_DUMP, NLM_F_DUMP_INTR, NLM_F_REQUEST, NetlinkHeader, NetlinkMessage,
    NetlinkPayload,
};
use netlink_packet_route::RouteNetlinkMessage;
use netlink_sys::{Socket, SocketAddr};
use nix::libc::NETLINK_ROUTE;

/// Greatest number of tries to read a list that changes each time.
const LISTS: u32 = 16;

/// Properties of the kernel's answer.
struct ReplyInfo {
    /// Whether the list did not change while it was read.
    is_complete: bool,
}

/// A netlink connection for routing.
pub struct Netlink {
    socket: Socket,
    sequence: u32,
}

impl Netlink {
    /// Opens the connection.
    ///
    /// # Errors
    /// When this process may not have such a socket.
    pub fn open() -> io::Result<Self> {
        let socket = Socket::new(NETLINK_ROUTE)?;
        socket.bind_auto()?;
        Ok(Self { socket, sequence: 0 })
    }

    /// Changes something; `flags` are the `NLM_F_…` beyond those of every request.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn change(&mut self, message: RouteNetlinkMessage, flags: u16) -> io::Result<()> {
        self.exchange(message, flags | NLM_F_ACK, |_| ()).map(drop)
    }

    /// Lists everything of the kind of `message`, except entries in forms that only a newer kernel knows. The kernel
    /// marks a list that changed while it was read, from which entries may be missing: then it is read again.
    ///
    /// # Errors
    /// When the kernel does not support the kind, or the list changes during every try.
    pub fn list(&mut self, message: RouteNetlinkMessage) -> io::Result<Vec<RouteNetlinkMessage>> {
        for _ in 0..LISTS {
            let mut found = Vec::new();
            if self.exchange(message.clone(), NLM_F_DUMP, |message| found.push(message))?.is_complete {
                return Ok(found);
            }
        }
        Err(io::Error::new(
            io::ErrorKind::Interrupted,
            "the network configuration of this host kept changing while it was read",
        ))
    }

    fn exchange(
        &mut self,
        message: RouteNetlinkMessage,
        flags: u16,
        mut each: impl FnMut(RouteNetlinkMessage),
    ) -> io::Result<ReplyInfo> {
        let mut is_complete = true;
        self.sequence += 1;
        let header = NetlinkHeader::new(NLM_F_REQUEST | flags, self.sequence, 0);
        let mut bytes = Vec::new();
        NetlinkMessage::new(header, NetlinkPayload::from(message))
            .emit(&mut bytes)
            .map_err(io::Error::other)?;
        self.socket.send_to(&bytes, &SocketAddr::new(0, 0), 0)?;
        loop {
            let (answer, _) = self.socket.recv_from_full()?;
            let mut rest = answer.as_slice();
            while let Some(length) = rest.first_chunk().map(|length| u32::from_ne_bytes(*length)) {
                let length = usize::try_from(length).map_err(io::Error::other)?;
                let Some(one) = rest.get(..length).filter(|_| length > 0) else { break };
                rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
                let Ok(answer) = NetlinkMessage::<RouteNetlinkMessage>::deserialize(one) else { continue };
                if answer.header.sequence_number != self.sequence {
                    continue;
                }
                is_complete &= answer.header.flags & NLM_F_DUMP_INTR == 0;
                match answer.payload {
                    NetlinkPayload::Done(_) => return Ok(ReplyInfo { is_complete }),
                    NetlinkPayload::Error(error) => {
                        return if error.is_ack() {
                            Ok(ReplyInfo { is_complete })
                        } else {
                            Err(error.to_io())
                        };
                    }
                    NetlinkPayload::InnerMessage(message) => each(message),
                    _ => {}
                }
            }
        }
    }
}
