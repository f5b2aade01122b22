//! Reads and changes the queues of interfaces. Each change does nothing if the kernel already has the wanted state.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE};
use netlink_packet_route::RouteNetlinkMessage as Message;
use netlink_packet_route::link::{
    AfSpecInet6, AfSpecUnspec, In6AddrGenMode, InfoKind, LinkAttribute, LinkFlags, LinkInfo, LinkMessage,
};
use netlink_packet_route::tc::{TcAttribute, TcHandle, TcMessage};

use super::bucket::{self, Bucket};
use super::redirect;
use crate::netlink::Netlink;

/// The queues of this host, as they were at the start of a pass.
pub struct Queues<'a> {
    netlink: &'a mut Netlink,
    /// The queue for the frames that leave each interface, by the interface's number.
    roots: BTreeMap<u32, TcMessage>,
    /// The interfaces that have a hook for arriving frames.
    hooks: BTreeSet<u32>,
}

fn request(interface: u32, parent: TcHandle, handle: TcHandle, attributes: Vec<TcAttribute>) -> TcMessage {
    let mut message = TcMessage::default();
    message.header.index = interface.cast_signed();
    (message.header.parent, message.header.handle, message.attributes) = (parent, handle, attributes);
    message
}

fn link(interface: u32, attributes: Vec<LinkAttribute>) -> LinkMessage {
    let mut message = LinkMessage::default();
    (message.header.index, message.attributes) = (interface, attributes);
    message
}

impl<'a> Queues<'a> {
    pub fn read(netlink: &'a mut Netlink) -> io::Result<Self> {
        let (mut roots, mut hooks) = (BTreeMap::new(), BTreeSet::new());
        for message in netlink.list(Message::GetQdisc(TcMessage::default()))? {
            let Message::NewQdisc(queue) = message else { continue };
            let interface = queue.header.index.cast_unsigned();
            if queue.header.parent == TcHandle::INGRESS {
                hooks.insert(interface);
            } else if queue.header.parent == TcHandle::ROOT {
                roots.insert(interface, queue);
            }
        }
        Ok(Self { netlink, roots, hooks })
    }

    /// Limits the frames that leave `interface`, or removes the limit. One bucket serves all queues of the interface.
    pub fn limit(&mut self, interface: u32, bucket: Option<Bucket>) -> io::Result<()> {
        let present = self.roots.get(&interface).filter(|queue| queue.header.handle == bucket::HANDLE);
        let root = |attributes| request(interface, TcHandle::ROOT, bucket::HANDLE, attributes);
        match (bucket, present) {
            (None, None) => Ok(()),
            (Some(bucket), Some(queue)) if bucket.is(queue) => Ok(()),
            (Some(bucket), _) => {
                let message = Message::NewQdisc(root(bucket.attributes()));
                self.netlink.change(message, NLM_F_CREATE | NLM_F_REPLACE)
            }
            (None, Some(_)) => self.netlink.change(Message::DelQdisc(root(Vec::new())), 0),
        }
    }

    /// Sends the frames that arrive at `tap` through the interface `ifb`, or ends that. Other filters stay.
    pub fn redirect(&mut self, tap: u32, ifb: Option<u32>) -> io::Result<()> {
        let filter = |attributes| {
            let mut filter = request(tap, redirect::PARENT, TcHandle::UNSPEC, attributes);
            filter.header.info = redirect::PRIORITY_AND_PROTOCOL;
            filter
        };
        if self.hooks.contains(&tap) {
            let filters = self.netlink.list(Message::GetFilter(filter(Vec::new())))?;
            let present = filters.iter().find_map(|message| match message {
                Message::NewFilter(filter) => redirect::target(filter),
                _ => None,
            });
            if present == ifb {
                return Ok(());
            }
            if present.is_some() {
                self.netlink.change(Message::DelFilter(filter(Vec::new())), 0)?;
            }
        } else if ifb.is_some() {
            let kind = vec![TcAttribute::Kind("ingress".to_owned())];
            let hook = request(tap, TcHandle::INGRESS, redirect::HOOK, kind);
            self.netlink.change(Message::NewQdisc(hook), NLM_F_CREATE | NLM_F_EXCL)?;
        }
        let Some(ifb) = ifb else { return Ok(()) };
        self.netlink.change(Message::NewFilter(filter(redirect::attributes(ifb))), NLM_F_CREATE | NLM_F_EXCL)
    }

    /// Creates an `ifb` interface that is down, and returns its number.
    pub fn create_ifb(&mut self, name: &str) -> io::Result<u32> {
        let kind = LinkAttribute::LinkInfo(vec![LinkInfo::Kind(InfoKind::Ifb)]);
        let message = link(0, vec![LinkAttribute::IfName(name.to_owned()), kind]);
        self.netlink.change(Message::NewLink(message), NLM_F_CREATE | NLM_F_EXCL)?;
        Ok(nix::net::if_::if_nametoindex(name)?)
    }

    /// Brings an `ifb` interface up, without the link-local address and route that it would get by default.
    pub fn enable_ifb(&mut self, ifb: u32) -> io::Result<()> {
        let no_address = AfSpecUnspec::Inet6(vec![AfSpecInet6::AddrGenMode(In6AddrGenMode::None)]);
        let message = link(ifb, vec![LinkAttribute::AfSpecUnspec(vec![no_address])]);
        // A host without IPv6 refuses this, and does not need it.
        let _ = self.netlink.change(Message::SetLink(message), 0);
        let mut message = link(ifb, Vec::new());
        (message.header.flags, message.header.change_mask) = (LinkFlags::Up, LinkFlags::Up);
        self.netlink.change(Message::SetLink(message), 0)
    }
}

pub fn remove_ifb(netlink: &mut Netlink, ifb: u32) -> io::Result<()> {
    netlink.change(Message::DelLink(link(ifb, Vec::new())), 0)
}
