//! Security groups, the options of interfaces, and the settings of networks.

codes! {
    user_security_group(name);
    too_many_security_groups(max);
    too_many_rules_in_group(group, max);
    too_many_rules(max);
    no_such_rule(number, group);
    rule_exists(group, number);
    rules_changed(added, removed);
    user_rule_of_group(group);
    protocol_is_extension_header(protocol);
    ports_need_protocol();
    invalid_port_range(first, last);
    subnet_of_other_family(subnet, family);
    no_node_filters();
    node_cannot_filter();
    node_of_vm_cannot_filter(node, vm);
    invalid_bandwidth();
    ip_is_extra_address(ip, vm);
    interfaces_replaced_live(vm);
    network_without_ipv6(network);
    ipv6_of_lan();
    encryption_of_lan();
    isolation_of_lan();
    problem_network_not_isolated(network, project);
    problem_network_unencrypted(network, project);
    dns_of_site_dhcp();
    invalid_domain(domain, max);
    invalid_subnet6(subnet);
    subnet6_overlaps(subnet, network);
    invalid_resolver(address);
    ipv6_resolver_of_lan(address);
    cannot_encrypt(cause);
    encrypted_networks_need_closed_cluster(networks);
    node_cannot_encrypt(cause);
    mac_is_reserved(mac, vm);
    mesh_needs_closed_cluster();
    node_without_mesh(node, cause);
    mesh_key_not_reported(node);
}
