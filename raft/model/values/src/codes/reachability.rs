//! The explanations of connections.

codes! {
    route_node_lacks_family(node, family);
    route_published_by_other(node, port);
    route_no_interface(vm);
    route_outside();
    route_same_vm();
    route_same_network(network);
    route_from_own_node(network);
    route_only_published(network, port);
    route_private_network(network);
    route_translated_to_lan(network);
    route_through_site(network);
    route_gateway_dns();
    route_daemon_port(port);
    route_published(node, port, guest_port);
    route_to_gateway();
    route_to_node(node);
    route_other_project(network);
    route_projects_separated(network, allowance);
    route_host_service(network, allowance);
    route_host_protocol(network);
    route_extra_address(address);
    route_unused_address(address, network);
    route_not_published(node, port);
    route_translated();
    filter_of_other_project();
    filter_no_groups(vm);
    filter_allows(number, group, vm);
    filter_may_allow(number, group, vm);
    filter_no_egress(vm, groups, traffic, peer);
    filter_no_ingress(vm, groups, traffic, peer);
    traffic_to_port(protocol, port);
    traffic_of_protocol(protocol);
    unknown_address();
    ask_an_administrator();
    condition_no_mesh(network, cause);
    condition_node_down(node);
    condition_of_node(node, condition, detail);
    condition_vm_not_running(vm);
    condition_network_missing(node, network);
    condition_interface_pending(vm, network);
}
