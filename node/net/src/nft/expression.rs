//! Expressions, of which rules of nftables are made. Values go through registers: single ones through the first,
//! joined ones through as many four-byte registers as they need.

use std::time::Duration;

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
    /// Loads whether the socket that would receive the packet is a transparent proxy. Ends the rule if there is none.
    IsSocketTransparent {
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
    /// Sends the packet from the IPv6 address in this register. `ports` hold the first and the last source port.
    SendFromIpv6 {
        address: Register,
        ports: Option<(Register, Register)>,
    },
    /// Sends the packet from the address of the interface through which it leaves. A port within `ports` is kept if it is free.
    Masquerade {
        ports: Option<(Register, Register)>,
    },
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
    /// Continues if the first register is in this range, compared byte by byte.
    Range {
        first: Vec<u8>,
        last: Vec<u8>,
    },
    Constant {
        value: Vec<u8>,
        to: Register,
    },
    /// Sets the packet's mark to the first register.
    SetMark,
    /// Loads bytes of the fragment header of IPv6, and ends the rule if there is none.
    Fragment {
        offset: u8,
        length: u8,
        to: Register,
    },
    /// Loads a field of one direction of the tracked connection.
    Tracked {
        key: Tuple,
        is_reply: bool,
        to: Register,
    },
    /// As `Lookup` from the first register, for a set whose name is computed.
    Find {
        set: String,
        is_inverted: bool,
    },
    /// Changes the element that begins at the first register. Ends the rule if the set is full.
    Change {
        set: String,
        change: SetChange,
    },
}

/// A change of a set by a packet, with the time after which the element expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SetChange {
    /// Leaves an existing element as it is.
    Add(Duration),
    Update(Duration),
    Delete,
    /// Counts the packet for the element, and ends the rule unless the element's packets exceed this rate.
    Throttle {
        per_second: u32,
        burst: u32,
    },
}

/// The fields that identify a tracked connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Tuple {
    Protocol = 10,
    SourcePort = 11,
    DestinationPort = 12,
    Source = 19,
    Destination = 20,
    Source6 = 21,
    Destination6 = 22,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Meta {
    Mark = 3,
    IndexIn = 4,
    IndexOut = 5,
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
    Direction = 1,
    Status = 2,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Verdict {
    Drop,
    Accept,
    Jump(&'static str),
    /// Continues in a chain whose name is computed.
    Call {
        chain: String,
        returns: bool,
    },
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
    /// The expressions of a rule, as `NFTA_RULE_EXPRESSIONS` holds them.
    pub fn list(rule: &[Self]) -> Attributes {
        rule.iter().fold(Attributes::default(), |list, expression| list.nested(1, &expression.attributes()))
    }

    /// The same load into another register.
    pub fn into_register(mut self, register: Register) -> Self {
        if let Self::Meta { to, .. }
        | Self::Payload { to, .. }
        | Self::Fragment { to, .. }
        | Self::Tracked { to, .. } = &mut self
        {
            *to = register;
        }
        self
    }

    /// The expression as `NFTA_LIST_ELEM` holds it: name and data.
    pub fn attributes(&self) -> Attributes {
        let new = Attributes::default;
        let data = |value: &[u8]| new().bytes(1, value);
        let first_register = Register::FIRST.number();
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
            Self::IsSocketTransparent { to } => {
                const TRANSPARENT: u32 = 0;
                ("socket", new().number(1, TRANSPARENT).number(2, to.number()))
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
            Self::SendFromIpv6 { address, ports } => {
                const SOURCE: u32 = 0;
                let kind = new().number(1, SOURCE).number(2, Family::Ipv6 as u32);
                ("nat", with_ports(kind.number(3, address.number()), 5, *ports))
            }
            Self::Masquerade { ports } => {
                const HAS_PORTS: u32 = 2;
                ("masq", with_ports(ports.map_or_else(new, |_| new().number(1, HAS_PORTS)), 2, *ports))
            }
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
            Self::Range { first, last } => {
                let inside = new().number(1, first_register).number(2, 0);
                ("range", inside.nested(3, &data(first)).nested(4, &data(last)))
            }
            Self::Constant { value, to } => {
                ("immediate", new().number(1, to.number()).nested(2, &data(value)))
            }
            Self::SetMark => ("meta", new().number(2, Meta::Mark as u32).number(3, first_register)),
            Self::Fragment { offset, length, to } => {
                const FRAGMENT_HEADER: u8 = 44;
                let header = new().number(1, to.number()).bytes(2, &[FRAGMENT_HEADER]);
                ("exthdr", header.number(3, u32::from(*offset)).number(4, u32::from(*length)))
            }
            Self::Tracked { key, is_reply, to } => {
                let field = new().number(1, to.number()).number(2, *key as u32);
                ("ct", if *key == Tuple::Protocol { field } else { field.bytes(3, &[u8::from(*is_reply)]) })
            }
            Self::Find { set, is_inverted } => {
                ("lookup", new().text(1, set).number(2, first_register).number(5, u32::from(*is_inverted)))
            }
            Self::Change { set, change } => {
                ("dynset", change.attributes(new().text(1, set).number(4, first_register)))
            }
        };
        new().text(1, name).nested(2, &attributes)
    }
}

/// Adds the registers of a range of ports, as the attributes `first` and `first + 1`.
fn with_ports(to: Attributes, first: u16, ports: Option<(Register, Register)>) -> Attributes {
    ports
        .into_iter()
        .fold(to, |to, (low, high)| to.number(first, low.number()).number(first + 1, high.number()))
}

impl SetChange {
    fn attributes(self, element: Attributes) -> Attributes {
        let (operation, life) = match self {
            Self::Add(life) => (0, life),
            Self::Update(life) => (1, life),
            Self::Throttle { per_second, burst } => {
                const IF_EXCEEDED: u32 = 1;
                let rate = Attributes::default()
                    .bytes(1, &u64::from(per_second).to_be_bytes())
                    .bytes(2, &1_u64.to_be_bytes());
                let limit = Attributes::default()
                    .text(1, "limit")
                    .nested(2, &rate.number(3, burst).number(5, IF_EXCEEDED));
                return Self::Update(Duration::from_secs(60)).attributes(element.nested(7, &limit));
            }
            Self::Delete => return element.number(3, 2),
        };
        element.number(3, operation).bytes(6, &(life.as_millis() as u64).to_be_bytes())
    }
}

impl Verdict {
    fn attributes(&self) -> Attributes {
        let code = |code: i32| Attributes::default().bytes(1, &code.to_be_bytes());
        match self {
            Self::Drop => code(0),
            Self::Accept => code(1),
            Self::Jump(chain) => code(-3).text(2, chain),
            Self::Call { chain, returns } => code(if *returns { -3 } else { -4 }).text(2, chain),
        }
    }
}
