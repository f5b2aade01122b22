//! Expressions, of which rules of nftables are made. Values go through registers: single ones through the first,
//! joined ones through as many four-byte registers as they need.

use super::attributes::Attributes;
use super::table::Family;

/// One step of a rule. A comparison that fails ends the rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Expression {
    /// Loads a fact that the kernel knows about the packet.
    Meta {
        key: Meta,
        to: Register,
    },
    /// Loads bytes of a header.
    Payload {
        header: Header,
        offset: u8,
        length: u8,
        to: Register,
    },
    /// Loads a fact from connection tracking.
    Connection {
        key: Connection,
        to: Register,
    },
    /// Loads the kind of the destination address: local, broadcast …
    DestinationKind {
        to: Register,
    },
    Mask {
        register: Register,
        mask: Vec<u8>,
    },
    Compare {
        register: Register,
        is_equal: bool,
        value: Vec<u8>,
    },
    /// Goes on if the set contains the value that begins at the register; a map stores its result there.
    Lookup {
        set: &'static str,
        from: Register,
        is_map: bool,
    },
    /// Sends the packet to the address and port in these registers.
    SendTo {
        address: Register,
        port: Register,
        is_ipv6: bool,
    },
    /// Sends the packet from the IPv6 address in this register.
    SendFromIpv6(Register),
    /// Sends the packet from the address of the interface through which it leaves.
    Masquerade,
    /// Sends a copy of the packet to the neighbour whose address and interface index are in these registers.
    Copy {
        next_hop: Register,
        interface: Register,
    },
    /// Hides the packet from connection tracking.
    DoNotTrack,
    Verdict(Verdict),
    /// Rejects the packet with an answer.
    Reject,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Meta {
    IndexIn = 4,
    InterfaceIn = 6,
    InterfaceOut = 7,
    Family = 15,
    Protocol = 16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Header {
    Link = 0,
    Network = 1,
    Transport = 2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Connection {
    State = 0,
    Status = 2,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Verdict {
    Drop,
    Accept,
    Jump(&'static str),
}

/// One of sixteen registers of four bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Register(pub u8);

impl Register {
    /// The register for single values.
    pub const FIRST: Self = Self(0);

    fn number(self) -> u32 {
        8 + u32::from(self.0)
    }
}

const REGISTER_OF_VERDICT: u32 = 0;

impl Expression {
    /// The expression as `NFTA_LIST_ELEM` holds it: name and data.
    pub fn attributes(&self) -> Attributes {
        let new = Attributes::default;
        let data = |value: &[u8]| new().bytes(1, value);
        let (name, attributes) = match self {
            Self::Meta { key, to } => ("meta", new().number(1, to.number()).number(2, *key as u32)),
            Self::Payload { header, offset, length, to } => {
                let place = new().number(1, to.number()).number(2, *header as u32);
                ("payload", place.number(3, u32::from(*offset)).number(4, u32::from(*length)))
            }
            Self::Connection { key, to } => ("ct", new().number(1, to.number()).number(2, *key as u32)),
            Self::DestinationKind { to } => {
                const ADDRESS_TYPE: u32 = 3;
                const OF_DESTINATION: u32 = 2;
                ("fib", new().number(1, to.number()).number(2, ADDRESS_TYPE).number(3, OF_DESTINATION))
            }
            Self::Mask { register, mask } => {
                let registers = new().number(1, register.number()).number(2, register.number());
                let length = registers.number(3, u32::try_from(mask.len()).expect("at most 16 bytes"));
                ("bitwise", length.nested(4, &data(mask)).nested(5, &data(&vec![0; mask.len()])))
            }
            Self::Compare { register, is_equal, value } => {
                let what = new().number(1, register.number()).number(2, u32::from(!is_equal));
                ("cmp", what.nested(3, &data(value)))
            }
            Self::Lookup { set, from, is_map } => {
                let lookup = new().text(1, set).number(2, from.number());
                ("lookup", if *is_map { lookup.number(3, from.number()) } else { lookup })
            }
            Self::SendTo { address, port, is_ipv6 } => {
                const DESTINATION: u32 = 1;
                let family = if *is_ipv6 { Family::Ipv6 } else { Family::Ipv4 };
                let kind = new().number(1, DESTINATION).number(2, family as u32);
                ("nat", kind.number(3, address.number()).number(5, port.number()))
            }
            Self::SendFromIpv6(address) => {
                const SOURCE: u32 = 0;
                ("nat", new().number(1, SOURCE).number(2, Family::Ipv6 as u32).number(3, address.number()))
            }
            Self::Masquerade => ("masq", new()),
            Self::Copy { next_hop, interface } => {
                ("dup", new().number(1, next_hop.number()).number(2, interface.number()))
            }
            Self::DoNotTrack => ("notrack", new()),
            Self::Verdict(verdict) => {
                let data = new().nested(2, &verdict.attributes());
                ("immediate", new().number(1, REGISTER_OF_VERDICT).nested(2, &data))
            }
            Self::Reject => {
                const ANY_FAMILY: u32 = 2;
                const FORBIDDEN: u8 = 3;
                ("reject", new().number(1, ANY_FAMILY).bytes(2, &[FORBIDDEN]))
            }
        };
        new().text(1, name).nested(2, &attributes)
    }
}

impl Verdict {
    fn attributes(&self) -> Attributes {
        let code = |code: i32| Attributes::default().bytes(1, &code.to_be_bytes());
        match self {
            Self::Drop => code(0),
            Self::Accept => code(1),
            Self::Jump(chain) => code(-3).text(2, chain),
        }
    }
}
