//! Finds out whether an interface leads to a cable. A bridge has a carrier as soon as one guest runs on it, and a VLAN
//! on that bridge inherits it, so the interfaces below them decide.

use std::fmt;

use crate::observe::{FarEnd, ObservedHost};

/// Why no frame leaves the host, with the name of the interface that causes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    Down(String),
    NoCarrier(String),
    NoPort(String),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Down(name) => write!(f, "{name} is down. Run `ip link set {name} up`"),
            Self::NoCarrier(name) => write!(f, "{name} has no carrier. Check its cable and the switch"),
            Self::NoPort(name) => write!(
                f,
                "the bridge {name} has no uplink port. Add the LAN's interface to it in the host's network \
                 configuration"
            ),
        }
    }
}

/// The fault of interface `number`. One working port is enough for a bridge or a bond.
pub(crate) fn fault(number: u32, observed: &ObservedHost) -> Option<Fault> {
    let interface = observed.interfaces.get(&number)?;
    let name = || interface.name.clone();
    if !interface.is_up {
        return Some(Fault::Down(name()));
    }
    let ports = |far_end| -> Vec<u32> {
        let all = observed.interfaces.iter();
        all.filter(|(_, it)| it.bridge == Some(number) && it.far_end == far_end).map(|(at, _)| *at).collect()
    };
    let mut below = ports(FarEnd::Cable);
    // A veth usually leads to a container. It is the uplink only where there is no other one, and any of them can be it.
    if below.is_empty() {
        below = ports(FarEnd::Veth);
        if let Some(fault) = below.iter().find_map(|veth| fault(*veth, observed)) {
            return Some(fault);
        }
    }
    if interface.is_bridge && below.is_empty() {
        return Some(Fault::NoPort(name()));
    }
    below.extend(interface.vlan.map(|(_, under)| under));
    let of_all: Option<Vec<Fault>> = below.into_iter().map(|lower| fault(lower, observed)).collect();
    of_all.into_iter().flatten().next().or_else(|| (!interface.has_carrier).then(|| Fault::NoCarrier(name())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::Interface;

    #[test]
    fn vlan_on_a_bridge_on_a_bond_needs_one_cable() {
        let with_cables = |first, second| {
            let port = |name: &str, bridge, has_carrier| Interface {
                name: name.into(),
                is_up: true,
                has_carrier,
                bridge,
                ..Interface::default()
            };
            let interfaces = (1..).zip([
                Interface { vlan: Some((5, 2)), ..port("br0.5", None, true) },
                Interface { is_bridge: true, ..port("br0", None, true) },
                port("bond0", Some(2), true),
                port("eth0", Some(3), first),
                port("eth1", Some(3), second),
                Interface { far_end: FarEnd::Process, ..port("vnet0", Some(2), true) },
                Interface { far_end: FarEnd::Veth, ..port("veth0", Some(2), true) },
            ]);
            fault(1, &ObservedHost { interfaces: interfaces.collect(), ..ObservedHost::default() })
        };
        assert_eq!([with_cables(true, false), with_cables(false, true)], [None, None]);
        assert_eq!(with_cables(false, false), Some(Fault::NoCarrier("eth0".into())));
    }
}
