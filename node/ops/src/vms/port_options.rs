//! Reads the security groups, bandwidth limits and extra addresses of an interface from a request.

use holm_api::InterfaceOptions;
use holm_model::access::AccessRole;
use holm_model::command::NewPort;
use holm_model::port::{ExtraAddress, Port, PortOptions};
use holm_model::{NetworkId, State as Model, limits};

use crate::security_groups::{reference, request::read_subnet};
use crate::{Caller, Failure, Result};

/// The options of the interface on `network`, for a VM that has the ports `present`. None leaves them to apply, so a request
/// without options works in clusters of any version.
pub fn read(
    state: &Model,
    project: &str,
    present: &[Port],
    network: NetworkId,
    wanted: &InterfaceOptions,
) -> Result<Option<PortOptions>> {
    let before = PortOptions::implied(present, network);
    let mut options = before.clone();
    if let Some(names) = &wanted.security_groups {
        limits::count("security_groups", names.len())?;
        let groups = names.iter().map(|name| reference(state, project, "security_groups", name));
        options.groups = groups.collect::<Result<_>>()?;
    }
    if let Some(texts) = &wanted.extra_addresses {
        limits::count("extra_addresses", texts.len())?;
        options.extra_addresses = texts.iter().map(|text| read_extra_address(text)).collect::<Result<_>>()?;
    }
    let limit = |wanted: Option<u64>, before| wanted.or(before).filter(|rate| *rate > 0);
    options.ingress_bits_per_s = limit(wanted.ingress_bits_per_s, before.ingress_bits_per_s);
    options.egress_bits_per_s = limit(wanted.egress_bits_per_s, before.egress_bits_per_s);
    Ok((options != before).then_some(options))
}

/// Checks that only an administrator adds extra addresses, with which a guest can pose as another machine.
pub fn check_rights(caller: &Caller, present: &[Port], ports: &[NewPort]) -> Result<()> {
    let adds = ports.iter().any(|port| {
        let before = PortOptions::implied(present, port.network).extra_addresses;
        port.options.iter().flat_map(|options| &options.extra_addresses).any(|extra| !before.contains(extra))
    });
    if adds { require_administrator(caller) } else { Ok(()) }
}

pub fn require_administrator(caller: &Caller) -> Result<()> {
    let allowed = caller.require(AccessRole::Administrator, "an extra address of an interface");
    allowed.map_err(|failure| failure.field("extra_addresses"))
}

/// Reads `ADDRESS`, `SUBNET`, or one of them followed by `@MAC`.
pub fn read_extra_address(text: &str) -> Result<ExtraAddress> {
    let (subnet, mac) = text.split_once('@').map_or((text, None), |(subnet, mac)| (subnet, Some(mac)));
    let mac = mac.map(|mac| mac.trim().parse()).transpose();
    let subnet = read_subnet("extra_addresses", subnet)?;
    let (address, whole) = (subnet.addr(), subnet.trunc());
    if address.is_multicast() {
        let message = format!("{address} is a multicast address. Guests can send to it, but never from it");
        return Err(Failure::invalid("extra_addresses", message).own_sentence());
    }
    if subnet != whole {
        let message = format!(
            "{subnet} is an address with a prefix. Write {address} for this one address, or {whole} to let the guest \
             use every address of that subnet"
        );
        return Err(Failure::invalid("extra_addresses", message).own_sentence());
    }
    Ok(ExtraAddress { subnet, mac: mac.map_err(|error| Failure::invalid("extra_addresses", error))? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_extra_address_is_read_as_it_is_shown() {
        for text in ["10.0.0.9", "10.1.0.0/16", "fd00::9@00:00:5e:00:02:01"] {
            assert_eq!(read_extra_address(text).unwrap().to_string(), text);
        }
        for text in ["", "10.0.0.9@", "@00:00:5e:00:02:01", "router", "224.0.0.18", "10.0.0.9/24"] {
            assert_eq!(read_extra_address(text).unwrap_err().field.as_deref(), Some("extra_addresses"));
        }
    }
}
