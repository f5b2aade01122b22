//! Frozen texts about networks and ports.

pub const TEXTS: &[(&str, &str)] = &[
    ("too_many_networks", "at most {max} networks"),
    ("subnet_overlaps", "{subnet} overlaps {other} of network `{network}`: choose another, as 10.87.0.0/16"),
    (
        "invalid_device",
        "{device|quoted} is no network device: write its name as `ip link` shows it, at most {max} characters",
    ),
    ("invalid_vlan", "must be 1 to 4094"),
    ("device_of_other_network", "`{device}` is that of network `{network}` already; use that network"),
    ("subnet_has_host_bits", "{subnet} is an address in a subnet: write {meant}"),
    ("subnet_prefix", "{subnet}: its prefix must be /{min} to /{max}"),
    ("subnet_reserved", "{subnet} holds addresses that no machine may have"),
    ("gateway_outside_subnet", "{gateway} is no machine's address in {subnet}"),
    ("invalid_range", "{first}-{last} is no range of machines' addresses in {subnet}"),
    ("networks_of_running_vm", "VM `{vm}` is on: stop it first, then change its networks"),
    ("mac_not_unicast", "{mac} is no single machine's: its first byte must be even"),
    ("mac_twice", "{mac} is given twice"),
    ("mac_in_use", "{mac} is VM `{vm}`'s"),
    ("no_free_mac", "every MAC address is given out"),
    (
        "ip_on_unmanaged_network",
        "the site's own DHCP gives the addresses on network `{network}`; leave it out, or reserve {ip} there",
    ),
    ("ip_outside_subnet", "{ip} is no machine's address in {subnet} of network `{network}`"),
    ("ip_outside_range", "{ip} may be another machine's: VMs on network `{network}` have {first}-{last}"),
    ("ip_is_gateway", "{ip} is the gateway of network `{network}`"),
    ("ip_in_use", "{ip} is VM `{vm}`'s"),
    ("no_free_ip", "every address of network `{network}` is given out"),
    (
        "publish_on_bridge",
        "VMs on network `{network}` are on the site's LAN and are reached by their own addresses; leave it out",
    ),
    ("invalid_port", "{publish}: a port is 1 to 65535"),
    ("port_twice", "names port {port} of the nodes twice"),
    ("port_in_use", "port {port} of the nodes leads to VM `{vm}` already"),
];
