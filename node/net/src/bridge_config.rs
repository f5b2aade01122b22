//! Writes the configuration that makes a network manager put an interface into a bridge, with the interface's addresses,
//! routes and DNS servers. The bridge gets the interface's MAC, so that neighbours and DHCP servers see the same host.

use std::net::IpAddr;

use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteProtocol};

use crate::lan::{is_permanent, own_addresses};
use crate::managers::{Manager, Managers, values};
use crate::observe::{Interface, ObservedHost, Route};

/// Instructions for the operator of this host; none if no manager configures the interface, or it needs no new bridge.
pub fn for_interface(managers: &Managers, observed: &ObservedHost, index: u32) -> Option<String> {
    let interface = observed.interfaces.get(&index)?;
    let manager = interface.manager?;
    let controller = interface.bridge.and_then(|index| observed.interfaces.get(&index));
    let holms = controller.filter(|bridge| crate::names::is_lan_bridge(&bridge.name));
    if interface.is_bridge || (holms.is_none() && controller.is_some_and(|it| it.is_bridge)) {
        return None;
    }
    let bridge = (0..).map(|n| format!("br{n}")).find(|name| observed.named(name).is_none())?;
    // Holm may have moved the addresses and routes to its own bridge already.
    let (holder_index, holder) = interface.bridge.zip(holms).unwrap_or((index, interface));
    let routes = observed.routes.iter().filter(|route| route.interface == holder_index);
    let request = Request {
        device: &interface.name,
        bridge,
        mac: interface.mac.map(|byte| format!("{byte:02x}")).join(":"),
        mtu: interface.mtu,
        holder,
        routes: routes.filter_map(static_route).collect(),
    };
    Some(match manager {
        Manager::Networkd => {
            let state = managers.networkd_state(index);
            let path = values(&state, "NETWORK_FILE").next().unwrap_or_default();
            let (file, lease) = (managers.network_file(path), managers.networkd_lease(index));
            let client_id = values(&lease, "CLIENTID").next().unwrap_or_default();
            match path.contains("/10-netplan-") {
                true => request.netplan(&file, client_id),
                false => request.networkd(&file, client_id),
            }
        }
        Manager::NetworkManager => {
            request.network_manager(values(&managers.network_manager_state(index), "connection-uuid").next())
        }
    })
}

/// The destination, gateway and metric of a route.
type StaticRoute = (String, Option<IpAddr>, Option<u32>);

fn static_route(route: &Route) -> Option<StaticRoute> {
    let ip = |address: &RouteAddress| match address {
        RouteAddress::Inet(ip) => Some(IpAddr::V4(*ip)),
        RouteAddress::Inet6(ip) => Some(IpAddr::V6(*ip)),
        _ => None,
    };
    let header = &route.message.header;
    let (mut to, mut via, mut metric) = (None, None, None);
    for attribute in &route.message.attributes {
        match attribute {
            RouteAttribute::Destination(address) => to = ip(address),
            RouteAttribute::Gateway(address) => via = ip(address),
            RouteAttribute::Priority(priority) => metric = Some(*priority),
            _ => {}
        }
    }
    let any = if via.is_some_and(|via| via.is_ipv6()) { "::" } else { "0.0.0.0" };
    let to = to.map_or(any.to_owned(), |to| to.to_string());
    let is_static = matches!(header.protocol, RouteProtocol::Static | RouteProtocol::Boot);
    is_static.then(|| (format!("{to}/{}", header.destination_prefix_length), via, metric))
}

struct Request<'a> {
    device: &'a str,
    bridge: String,
    mac: String,
    mtu: u32,
    /// The interface that has the host's addresses now.
    holder: &'a Interface,
    routes: Vec<StaticRoute>,
}

impl Request<'_> {
    fn networkd(&self, file: &str, client_id: &str) -> String {
        let Self { device, bridge, mac, mtu, .. } = self;
        let mut settings = without_match(file);
        if settings.is_empty() {
            settings =
                format!("# Add the sections of the current .network file of {device}, except [Match].\n");
        }
        // A client id of type 255 contains a number that networkd derives from the interface's name.
        let iaid = client_id.strip_prefix("ff").and_then(|rest| u32::from_str_radix(rest.get(..8)?, 16).ok());
        settings.extend(iaid.map(|iaid| format!("[DHCPv4]\nIAID={iaid}\n")));
        format!(
            "# Run these commands as root. The connection through {device} drops for a few seconds.
cat > /etc/systemd/network/00-{bridge}.netdev <<'END'
[NetDev]
Name={bridge}
Kind=bridge
MACAddress={mac}
MTUBytes={mtu}
END
cat > /etc/systemd/network/00-{bridge}-port.network <<'END'
[Match]
Name={device}
[Link]
MTUBytes={mtu}
[Network]
Bridge={bridge}
END
cat > /etc/systemd/network/00-{bridge}.network <<'END'
[Match]
Name={bridge}
{settings}END
chmod 644 /etc/systemd/network/00-{bridge}*
networkctl reload
"
        )
    }

    fn netplan(&self, file: &str, client_id: &str) -> String {
        let Self { device, bridge, mac, mtu, holder, routes } = self;
        let list = |items: Vec<String>| format!("[{}]", items.join(", "));
        let quoted = |key| {
            list(values(file, key).flat_map(str::split_whitespace).map(|it| format!("\"{it}\"")).collect())
        };
        let dhcp = values(file, "DHCP").last().unwrap_or_default();
        let has_lease = holder.addresses.iter().any(|address| address.ip.is_ipv4() && !is_permanent(address));
        let (dhcp4, dhcp6) = (has_lease || matches!(dhcp, "yes" | "ipv4"), matches!(dhcp, "yes" | "ipv6"));
        let addresses =
            list(own_addresses(holder).map(|it| format!("\"{}/{}\"", it.ip, it.prefix)).collect());
        let route = |(to, via, metric): &StaticRoute| {
            let via = via.map_or("scope: link".to_owned(), |via| format!("via: \"{via}\""));
            let metric = metric.map(|metric| format!(", metric: {metric}")).unwrap_or_default();
            format!("{{to: \"{to}\", {via}{metric}}}")
        };
        let routes = list(routes.iter().map(route).collect());
        let (dns, domains) = (quoted("DNS"), quoted("Domains"));
        let identifier = match dhcp4 {
            true if client_id.starts_with("01") => "      dhcp-identifier: mac\n",
            true => {
                "      # The DHCP client id changes. Reserve the node's address for its MAC on the DHCP server.\n"
            }
            false => "",
        };
        format!(
            "# In /etc/netplan, replace the definition of {device} with this one, then run `netplan apply`.
# If {device} is a bond or a VLAN, keep its definition and remove only its addresses, routes and name servers.
network:
  version: 2
  ethernets:
    {device}:
      mtu: {mtu}
  bridges:
    {bridge}:
      interfaces: [{device}]
      macaddress: \"{mac}\"
      mtu: {mtu}
      parameters: {{stp: false, forward-delay: 0}}
      dhcp4: {dhcp4}
{identifier}      dhcp6: {dhcp6}
      addresses: {addresses}
      routes: {routes}
      nameservers: {{addresses: {dns}, search: {domains}}}
"
        )
    }

    /// `profile` is the interface's active connection.
    fn network_manager(&self, profile: Option<&str>) -> String {
        let Self { device, bridge, mac, mtu, .. } = self;
        let create = format!(
            "# Run these commands as root. The connection through {device} drops for a few seconds.
nmcli connection add type bridge con-name {bridge} ifname {bridge} autoconnect no \\
  bridge.stp no bridge.mac-address {mac} ethernet.mtu {mtu}"
        );
        let port = match profile {
            Some(profile) => format!(
                "for family in ipv4 ipv6; do
  for key in addresses gateway routes dns dns-search ignore-auto-dns never-default route-metric method; do
    nmcli connection modify {bridge} $family.$key \"$(nmcli -e no -g $family.$key connection show {profile})\"
  done
done
nmcli connection modify {profile} master {bridge} slave-type bridge"
            ),
            None => format!(
                "nmcli connection modify {bridge} ipv4.method disabled ipv6.method disabled
nmcli connection add type ethernet con-name {bridge}-port ifname {device} master {bridge}"
            ),
        };
        format!(
            "{create}
{port}
nmcli connection modify {bridge} autoconnect yes connection.autoconnect-slaves 1
nmcli connection up {bridge}
"
        )
    }
}

/// The lines of a `.network` file outside its `[Match]` sections, without comments.
fn without_match(file: &str) -> String {
    let mut is_match = false;
    let lines = file.lines().map(str::trim).filter(|line| {
        if line.starts_with('[') {
            is_match = *line == "[Match]";
        }
        !is_match && !line.is_empty() && !line.starts_with(['#', ';'])
    });
    lines.flat_map(|line| [line, "\n"]).collect()
}
