//! Validates the request for a new network.

use std::net::Ipv4Addr;

use holm_api::CreateNetwork;
use holm_model::network::{Addresses, Bridge, NetworkKind};
use ipnet::Ipv4Net;

use crate::{Failure, Result};

/// The requested kind of network, or none for a `nat` network whose subnet the cluster chooses.
pub fn kind(body: &CreateNetwork) -> Result<Option<NetworkKind>> {
    let subnet = body.subnet.as_deref().map(read_subnet).transpose()?;
    if body.kind == holm_api::NetworkKind::Nat {
        let of_bridges = [
            ("device", body.device.is_some()),
            ("vlan", body.vlan.is_some()),
            ("gateway", body.gateway.is_some()),
            ("range", body.range.is_some()),
        ];
        return match of_bridges.into_iter().find(|(_, given)| *given) {
            Some((field, _)) => Err(Failure::invalid(field, "applies only to a bridge network")),
            None => Ok(subnet.map(|subnet| NetworkKind::Nat { subnet })),
        };
    }
    Ok(Some(NetworkKind::Bridge(bridge(body)?)))
}

/// The LAN of a `bridge` network.
pub fn bridge(body: &CreateNetwork) -> Result<Bridge> {
    let subnet = body.subnet.as_deref().map(read_subnet).transpose()?;
    let Some(device) = body.device.clone() else {
        let message = "is required for a bridge network. Specify the bridge or interface that connects each node to the \
             LAN, such as eth0";
        return Err(Failure::invalid("device", message));
    };
    let addresses = match (subnet, &body.range) {
        (None, None) if body.gateway.is_some() => {
            return Err(Failure::invalid("gateway", "requires a subnet and an address range"));
        }
        (None, None) => None,
        (None, Some(_)) => {
            return Err(Failure::invalid(
                "subnet",
                "is required with an address range. Specify a subnet such as 192.168.1.0/24",
            ));
        }
        (Some(subnet), None) => {
            let message = format!(
                "is required with a subnet. Specify addresses of {subnet} that no other machine uses and that \
                 the site's DHCP server does not assign. Omit both to let that server assign the addresses of \
                 VMs"
            );
            return Err(Failure::invalid("range", message));
        }
        (Some(subnet), Some(range)) => {
            let (first, last) = read_range(range)?;
            let gateway = body.gateway.as_deref().map(|text| read_ip("gateway", text)).transpose()?;
            Some(Addresses { subnet, gateway, first, last })
        }
    };
    Ok(Bridge { device, vlan: body.vlan, addresses, unmanaged_only: false })
}

fn read_subnet(text: &str) -> Result<Ipv4Net> {
    let message = || format!("{text:?} is not an IPv4 subnet. Write it as 10.90.0.0/16");
    text.trim().parse().map_err(|_| Failure::invalid("subnet", message()))
}

/// An IPv4 address in `field`.
pub fn read_ip(field: &str, text: &str) -> Result<Ipv4Addr> {
    let message = || format!("{text:?} is not an IPv4 address. Write it as 10.90.0.7");
    text.trim().parse().map_err(|_| Failure::invalid(field, message()))
}

fn read_range(text: &str) -> Result<(Ipv4Addr, Ipv4Addr)> {
    let Some((first, last)) = text.split_once(['-', '–']) else {
        let message = format!("{text:?} is not an address range. Write it as 192.168.1.100-192.168.1.150");
        return Err(Failure::invalid("range", message));
    };
    Ok((read_ip("range", first)?, read_ip("range", last)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(change: impl FnOnce(&mut CreateNetwork)) -> (String, String) {
        let mut body = CreateNetwork {
            name: "lan".into(),
            kind: holm_api::NetworkKind::Bridge,
            device: Some("eth0".into()),
            ..CreateNetwork::default()
        };
        change(&mut body);
        let failure = kind(&body).expect_err("the request is refused");
        (failure.field.expect("a field is named"), failure.detail)
    }

    #[test]
    fn a_network_that_says_too_little_or_too_much_is_refused_by_field() {
        assert_eq!(refused(|body| body.device = None).0, "device");
        assert_eq!(refused(|body| body.kind = holm_api::NetworkKind::Nat).0, "device");
        assert_eq!(refused(|body| body.subnet = Some("192.168.1.0/24".into())).0, "range");
        assert_eq!(refused(|body| body.range = Some("192.168.1.7-192.168.1.9".into())).0, "subnet");
        assert_eq!(refused(|body| body.gateway = Some("192.168.1.1".into())).0, "gateway");
        let (field, detail) = refused(|body| body.subnet = Some("192.168.1.0".into()));
        assert_eq!(field, "subnet");
        assert!(detail.contains("Write it as 10.90.0.0/16"), "{detail}");
    }

    #[test]
    fn a_range_is_read_with_spaces_and_a_long_dash() {
        let range = ([192, 168, 1, 7].into(), [192, 168, 1, 9].into());
        for text in ["192.168.1.7-192.168.1.9", "192.168.1.7 – 192.168.1.9"] {
            assert_eq!(read_range(text).expect(text), range);
        }
    }
}
