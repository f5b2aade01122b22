//! Security groups, the options of interfaces, and the settings of networks.

pub const TEXTS: &[(&str, &str)] = &[
    ("user_security_group", "security group {name}"),
    (
        "too_many_security_groups",
        "the cluster has reached its limit of {max} security groups. Delete one first",
    ),
    (
        "too_many_rules_in_group",
        "security group `{group}` would exceed its limit of {max} rules. Combine rules with port ranges or subnets",
    ),
    ("too_many_rules", "the cluster would exceed its limit of {max} security rules. Remove some first"),
    (
        "no_such_rule",
        "{number} is not a rule of security group `{group}`. `holm security-group show {group}` lists its rules",
    ),
    ("rule_exists", "security group `{group}` already has this rule, with the number {number}"),
    ("rules_changed", "rules added: {added}, removed: {removed}"),
    ("user_rule_of_group", "a rule of security group {group}"),
    (
        "protocol_is_extension_header",
        "{protocol} is an extension header of IPv6, which rules cannot match. Name the protocol that follows it",
    ),
    ("ports_need_protocol", "requires the protocol tcp, udp or sctp"),
    (
        "invalid_port_range",
        "{first}-{last} is not a valid range. Ports are between 1 and 65535, and the lower one comes first",
    ),
    ("subnet_of_other_family", "{subnet} is not an {family} subnet"),
    (
        "no_node_filters",
        "no node can enforce security groups, because their kernels refuse the nftables rules. Install a \
         kernel with the modules `nf_tables` and `nft_ct`, such as the standard kernel of Debian or Ubuntu",
    ),
    (
        "node_cannot_filter",
        "the node cannot enforce security groups, because its kernel refuses the nftables rules",
    ),
    (
        "node_of_vm_cannot_filter",
        "node {node} cannot enforce the security groups of VM `{vm}`, because its kernel refuses the nftables rules. Install a \
         kernel with the modules `nf_tables` and `nft_ct`, or migrate the VM",
    ),
    ("invalid_bandwidth", "must be between 64 kbit/s and 400 Gbit/s"),
    ("ip_is_extra_address", "{ip} is an extra address of VM `{vm}`"),
    (
        "interfaces_replaced_live",
        "an interface of VM `{vm}` cannot change its address while the VM runs. Detach it and attach it \
         again",
    ),
    (
        "network_without_ipv6",
        "network `{network}` has no IPv6. To enable it, run `holm network set {network} --ipv6 on`",
    ),
    (
        "ipv6_of_lan",
        "applies only to a `nat` network. On a `bridge` network, the site's router provides IPv6",
    ),
    ("encryption_of_lan", "applies only to a `nat` network. A `bridge` network is the site's own LAN"),
    (
        "dns_of_site_dhcp",
        "cannot be set, because your site's DHCP server configures the guests of this network. Set it in that server",
    ),
    (
        "invalid_domain",
        "{domain|quoted} is not a valid domain. Use at most {max} letters, digits, hyphens and dots, as in \
         shop.example.com",
    ),
    (
        "invalid_subnet6",
        "{subnet} is not a global or unique local IPv6 subnet with the prefix length /64. Use one such as \
         fd12:3456:789a:1::/64",
    ),
    ("subnet6_overlaps", "{subnet} overlaps the subnet of network `{network}`. Choose another one"),
    (
        "invalid_resolver",
        "{address} cannot be reached from every node. Use a DNS server outside the `nat` networks, with an ordinary \
         unicast address",
    ),
    (
        "ipv6_resolver_of_lan",
        "{address} is an IPv6 address, which DHCP cannot announce on a `bridge` network. Use an IPv4 address",
    ),
    ("cannot_encrypt", "the network cannot be encrypted: {cause}"),
    (
        "isolation_of_lan",
        "applies only to a `nat` network. The VMs of a `bridge` network are machines on the LAN, so use security groups",
    ),
    (
        "problem_network_not_isolated",
        "the guests of network `{network}` reach the services of the nodes and the VMs of other projects, and a file server \
         trusts them like their node. Run `holm network set {network} --isolation on --project {project}`, which first lists the \
         connections that would end",
    ),
    (
        "problem_network_unencrypted",
        "the traffic of network `{network}` passes between the nodes in plain text. Run `holm network set {network} \
         --encryption on --project {project}`, and then restart its VMs",
    ),
    (
        "encrypted_networks_need_closed_cluster",
        "the cluster must stay closed while networks are encrypted: {networks}. Run `holm network set NAME --encryption off` \
         for each of them first",
    ),
    ("node_cannot_encrypt", "a network of the VM is encrypted, and the node cannot use WireGuard: {cause}"),
    ("mac_is_reserved", "{mac}, or the IPv6 address that follows from it, is an extra address of VM `{vm}`"),
    (
        "mesh_needs_closed_cluster",
        "the cluster is open, so its nodes have no keys for WireGuard. To close it, run `holm access close`",
    ),
    ("node_without_mesh", "node {node} cannot use WireGuard: {cause}"),
    ("mesh_key_not_reported", "node {node} has not reported a WireGuard key yet"),
];
