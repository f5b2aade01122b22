//! Reads the text fields of a security rule. Apply checks whether they fit together.

use std::net::IpAddr;

use holm_api::NewSecurityRule;
use holm_model::SecurityGroupId;
use holm_model::security_group::{PROTOCOL_NAMES, Remote, Rule};
use ipnet::IpNet;

use crate::{Failure, Result};

/// Finds a group by its name or id.
pub type FindGroup<'a> = dyn Fn(&str) -> Result<SecurityGroupId> + 'a;

pub fn rule(wanted: &NewSecurityRule, group: &FindGroup<'_>) -> Result<Rule> {
    let remote = match (&wanted.remote_subnet, &wanted.remote_group) {
        (Some(_), Some(_)) => {
            return Err(Failure::invalid("remote_group", "cannot be combined with a subnet. Add two rules"));
        }
        (Some(text), None) => Remote::Subnet(read_subnet("remote_subnet", text)?),
        (None, Some(name)) => Remote::Group(group(name)?),
        (None, None) => Remote::Any,
    };
    Ok(Rule {
        direction: wanted.direction,
        family: wanted.family,
        protocol: wanted.protocol.as_deref().map(read_protocol).transpose()?,
        ports: wanted.ports.as_deref().map(read_ports).transpose()?,
        remote,
        description: wanted.description.clone(),
        spelling: None,
    })
}

/// A subnet or a single address, of either family.
pub fn read_subnet(field: &str, text: &str) -> Result<IpNet> {
    let subnet = text.trim().parse().or_else(|_| text.trim().parse::<IpAddr>().map(IpNet::from));
    let message = || {
        format!(
            "{text:?} is not an address or a subnet. Write one address, such as 10.0.0.7, or a subnet, such as 10.0.0.0/24"
        )
    };
    subnet.map_err(|_| Failure::invalid(field, message()))
}

pub fn read_protocol(text: &str) -> Result<u8> {
    let named = PROTOCOL_NAMES.iter().find(|(name, _)| name.eq_ignore_ascii_case(text.trim()));
    named.map(|(_, number)| *number).or_else(|| text.trim().parse().ok()).ok_or_else(|| {
        let names = PROTOCOL_NAMES.map(|(name, _)| name).join(", ");
        Failure::invalid(
            "protocol",
            format!("{text:?} is not a protocol. Use a number up to 255, or one of {names}"),
        )
    })
}

fn read_ports(text: &str) -> Result<(u16, u16)> {
    let (first, last) = text.split_once(['-', '–']).unwrap_or((text, text));
    first.trim().parse().ok().zip(last.trim().parse().ok()).ok_or_else(|| {
        let forms = "Use a port between 1 and 65535, such as 443, or a range such as 8000-8100";
        Failure::invalid("ports", format!("{text:?} is not a port. {forms}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_with_spaces_capitals_and_long_dashes() {
        assert_eq!(read_ports(" 8000 – 8100 ").unwrap(), (8000, 8100));
        assert_eq!(read_ports("443").unwrap(), (443, 443));
        assert_eq!([" TCP", "112"].map(|text| read_protocol(text).unwrap()), [6, 112]);
        assert_eq!(read_subnet("f", " fd00::1 ").unwrap().to_string(), "fd00::1/128");
    }

    #[test]
    fn unreadable_values_name_their_field() {
        for text in ["", "http", "80,443", "65536", "1-2-3", "-5"] {
            assert_eq!(read_ports(text).unwrap_err().field.as_deref(), Some("ports"), "{text}");
        }
        assert_eq!(read_protocol("256").unwrap_err().field.as_deref(), Some("protocol"));
        assert_eq!(read_subnet("f", "10.0.0.0/33").unwrap_err().field.as_deref(), Some("f"));
    }
}
