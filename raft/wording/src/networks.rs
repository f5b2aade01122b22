//! Texts about networks and ports.

pub const TEXTS: &[(&str, &str)] = &[
    ("too_many_networks", "the cluster has reached its limit of {max} networks. Delete one first"),
    (
        "subnet_overlaps",
        "{subnet} overlaps {other} of network `{network}`. Choose another subnet, or omit it to get a free one",
    ),
    (
        "invalid_device",
        "{device|quoted} is not a valid device name. Use the name that `ip link` shows, with at most {max} characters",
    ),
    (
        "network_is_not_lan",
        "network `{network}` is a `nat` network, which has no device and cannot change its IPv4 addresses. Create \
         another network instead",
    ),
    (
        "range_too_small",
        "has too few addresses. The VMs on network `{network}` need {count}. Choose a larger range",
    ),
    ("invalid_vlan", "must be between 1 and 4094"),
    ("device_of_other_network", "`{device}` already belongs to network `{network}`. Use that network"),
    ("subnet_has_host_bits", "{subnet} is an address within a subnet. Use {meant}"),
    ("subnet_prefix", "{subnet} must have a prefix length between /{min} and /{max}"),
    ("subnet_reserved", "{subnet} contains reserved addresses that a VM cannot use"),
    ("gateway_outside_subnet", "{gateway} is not a host address in {subnet}"),
    ("invalid_range", "{first}-{last} is not a range of host addresses in {subnet}"),
    (
        "networks_of_running_vm",
        "VM `{vm}` is running. Stop it with `holm vm stop {vm}` before you change its networks",
    ),
    ("mac_not_unicast", "{mac} is a multicast address. Its first byte must be even"),
    ("mac_twice", "{mac} is used for two interfaces"),
    ("mac_in_use", "{mac} already belongs to VM `{vm}`"),
    ("no_free_mac", "all MAC addresses are in use"),
    (
        "ip_on_unmanaged_network",
        "cannot be set on network `{network}`, where your site's DHCP server assigns the addresses. Omit it, or \
         reserve {ip} in that server",
    ),
    ("ip_outside_subnet", "{ip} is not a host address in {subnet} of network `{network}`"),
    ("ip_outside_range", "{ip} may belong to another machine. VMs on network `{network}` use {first}-{last}"),
    ("ip_is_gateway", "{ip} is the gateway of network `{network}`"),
    ("ip_in_use", "{ip} already belongs to VM `{vm}`"),
    (
        "no_free_ip",
        "all addresses of network `{network}` are in use. Delete a VM on it, or use another network",
    ),
    (
        "publish_on_bridge",
        "is not needed on network `{network}`, whose VMs have their own addresses on the LAN. Omit it",
    ),
    ("invalid_port", "{publish} is not valid. A port must be between 1 and 65535"),
    ("port_twice", "lists node port {port} twice"),
    ("port_in_use", "{port} is a node port that is already published for VM `{vm}`"),
];
