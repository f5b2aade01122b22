//! The explanations of connections.

pub const TEXTS: &[(&str, &str)] = &[
    ("route_no_interface", "VM `{vm}` has no network interface"),
    (
        "route_outside",
        "neither end is a VM or a published port, so the connection does not pass through Holm",
    ),
    ("route_same_vm", "both ends are the same VM, so the connection stays inside the guest"),
    ("route_same_network", "both VMs are on network `{network}`"),
    ("route_from_own_node", "the VM's own node connects from the gateway of network `{network}`"),
    (
        "route_only_published",
        "the source is not on the `nat` network `{network}`. It must connect to the published port {port} of a node \
         instead",
    ),
    (
        "route_private_network",
        "the source is not on the `nat` network `{network}`. Attach it to that network, or publish the port with \
         `holm vm set NAME --publish-add`",
    ),
    (
        "route_translated_to_lan",
        "the connection reaches network `{network}` from the address of the source's node, not from that of the VM",
    ),
    (
        "route_through_site",
        "the connection uses the site's LAN through network `{network}`. Holm cannot check the site's routers",
    ),
    ("route_gateway_dns", "the gateway answers DNS queries whatever the security groups"),
    (
        "route_daemon_port",
        "port {port} belongs to the Holm daemons, which guests of `nat` networks may not reach",
    ),
    ("route_published", "node {node} forwards its published port {port} to port {guest_port} of a VM"),
    ("route_published_by_other", "node {node} forwards its published port {port} to a VM of another project"),
    (
        "route_node_lacks_family",
        "the VM runs on node {node}, which has no {family} address to forward the port to",
    ),
    (
        "route_to_node",
        "the connection ends at the host of node {node}. Holm cannot check the host's firewall",
    ),
    (
        "route_other_project",
        "on network `{network}`, a VM reaches only the VMs of its project, and none of them has this address",
    ),
    (
        "route_projects_separated",
        "network `{network}` separates the projects of the two VMs. An administrator can connect them with `holm network set \
         {network} --allow {allowance}`",
    ),
    (
        "route_host_service",
        "the guests of network `{network}` reach only DHCP, DNS, ping and published ports on the nodes. An administrator can \
         open this port with `holm network set {network} --allow {allowance}`",
    ),
    (
        "route_host_protocol",
        "the guests of network `{network}` reach the nodes only with TCP, UDP and ping. For another protocol, use a `bridge` \
         network",
    ),
    ("route_to_gateway", "the gateway is the VM's own node"),
    (
        "route_extra_address",
        "{address} is an extra address, and Holm does not know which VM uses it at present. Name that VM instead",
    ),
    ("route_unused_address", "no VM has the address {address} of network `{network}`"),
    ("route_not_published", "port {port} of node {node} is not published, so it leads to no VM"),
    (
        "route_translated",
        "the connection leaves the cluster from the address of the VM's node. Holm cannot check the rest of the way",
    ),
    ("filter_of_other_project", "the VM at this end belongs to another project, whose rules you cannot see"),
    ("filter_no_groups", "the interface of VM `{vm}` has no security group"),
    ("filter_allows", "rule {number} of security group `{group}` allows it for VM `{vm}`"),
    (
        "filter_may_allow",
        "rule {number} of security group `{group}` allows it for VM `{vm}` only if the other end is in the rule's \
         subnet. Holm does not know that address",
    ),
    (
        "filter_no_egress",
        "no egress rule of VM `{vm}` allows {traffic} to {peer} (security groups: {groups})",
    ),
    (
        "filter_no_ingress",
        "no ingress rule of VM `{vm}` allows {traffic} from {peer} (security groups: {groups})",
    ),
    ("traffic_to_port", "{protocol} port {port}"),
    ("traffic_of_protocol", "protocol {protocol}"),
    ("unknown_address", "the other end"),
    ("ask_an_administrator", "ask an administrator to run `holm check`"),
    ("condition_no_mesh", "network `{network}` is encrypted, but {cause}"),
    ("condition_node_down", "node {node} is down"),
    ("condition_of_node", "node {node} reports {condition}: {detail}"),
    ("condition_vm_not_running", "VM `{vm}` is not running"),
    (
        "condition_network_missing",
        "node {node} cannot connect guests to network `{network}`. Run `holm check` for the cause",
    ),
    (
        "condition_interface_pending",
        "the guest of VM `{vm}` does not have its interface on network `{network}` yet. `holm vm show {vm}` gives the \
         reason",
    ),
];
