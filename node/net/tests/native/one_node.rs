//! One node: addresses, the gateway, and the site behind it.

use std::collections::BTreeSet;
use std::net::{TcpListener, TcpStream};

use holm_net::Networks;
use holm_net::desired::{DesiredState, Port, Protocol, Publish};
use holm_net::host::HostPlan;
use holm_net::names::tap_name;
use holm_net::netlink::Netlink;
use holm_net::resolvers::Resolvers;

use crate::namespace::{Namespace, PATIENCE, is_possible};
use crate::node::{Node, nat, port};

#[test]
fn a_second_look_changes_nothing_and_the_last_leaves_nothing() {
    if !is_possible("a_second_look_changes_nothing_and_the_last_leaves_nothing", &["nft"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let wanted = nat(vec![port(2), port(3)]);
    assert!(!node.reconcile(&wanted).steps.is_empty());
    assert_eq!(node.reconcile(&wanted).steps, []);
    node.settle(&DesiredState::default(), "without the network");
    assert_eq!(node.namespace.sh("ip -br link | cut -d' ' -f1; nft list ruleset"), "lo\n");
}

#[test]
fn tap_is_replaced_only_when_a_start_requests_other_queues() {
    if !is_possible("tap_is_replaced_only_when_a_start_requests_other_queues", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    for (is_multi_queue, expected) in [(None, false), (Some(true), true), (None, true), (Some(false), false)]
    {
        node.settle(&nat(vec![Port { is_multi_queue, ..port(2) }]), "with a tap");
        assert_eq!(node.namespace.sh("ip -d link").contains("multi_queue"), expected, "{is_multi_queue:?}");
    }
}

#[test]
fn start_does_not_wait_for_the_removal_of_other_taps() {
    if !is_possible("start_does_not_wait_for_the_removal_of_other_taps", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    node.settle_with_closed_taps(&nat(vec![port(2), port(3)]), "with two taps");
    let wanted = nat(vec![Port { is_multi_queue: Some(true), ..port(3) }, port(4)]);
    let mut todo = node.namespace.run(|| {
        let mut netlink = Netlink::open().expect("netlink");
        node.host.compare(&mut netlink, &wanted, &BTreeSet::new()).expect("a look")
    });
    let tap = |n| tap_name(node.host.scope, port(n).vm, 0);
    let changes = |todo: &HostPlan, n| todo.steps.iter().filter(|step| step.device == tap(n)).count();
    let before = [2, 3, 4].map(|n| changes(&todo, n));
    todo.postpone_cleanup();
    assert_eq!(before[0], 1, "the unused tap is to be removed");
    assert_eq!([2, 3, 4].map(|n| changes(&todo, n)), [0, before[1], before[2]]);
}

#[test]
fn a_guest_gets_its_address_and_reaches_the_site_behind_the_address_of_its_node() {
    if !is_possible(
        "a_guest_gets_its_address_and_reaches_the_site_behind_the_address_of_its_node",
        &["ping", "udhcpc"],
    ) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let _daemon = node.run(&nat(vec![port(2), port(3)]), Resolvers::default());
    let [guest, neighbour] = [2, 3].map(|n| node.guest(&port(n)));
    assert_eq!(
        guest.ask_dhcp().expect("an answer"),
        "ip=10.86.0.2/16 router=10.86.0.1 dns=10.86.0.1 hostname=vm2 mtu=1450 lease=604800"
    );
    neighbour.ask_dhcp().expect("an answer");
    for (who, address) in [("gateway", "10.86.0.1"), ("neighbour", "10.86.0.3"), ("site", "192.0.2.100")] {
        assert!(guest.namespace.reaches(address), "the guest reaches its {who}");
    }
    assert!(node.namespace.reaches("10.86.0.2"), "the node reaches its guest");
    site.sh("ip route add 10.86.0.0/16 via 192.0.2.1");
    assert!(site.is_cut_off_from("10.86.0.2"), "nobody outside reaches a guest");
}

#[test]
fn a_published_port_leads_to_its_guest_from_the_site_the_node_and_other_guests() {
    if !is_possible(
        "a_published_port_leads_to_its_guest_from_the_site_the_node_and_other_guests",
        &["udhcpc"],
    ) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let publish = Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 };
    let _daemon =
        node.run(&nat(vec![Port { publish: vec![publish], ..port(2) }, port(3)]), Resolvers::default());
    let [guest, neighbour] = [2, 3].map(|n| node.guest(&port(n)));
    guest.ask_dhcp().expect("an answer");
    neighbour.ask_dhcp().expect("an answer");
    let server = guest.namespace.run(|| TcpListener::bind("0.0.0.0:80").expect("a server"));
    let callers = [
        ("the site", &site, "192.0.2.1:8080", "192.0.2.100"),
        ("the node by its address", &node.namespace, "192.0.2.1:8080", "192.0.2.1"),
        ("the node by its loopback address", &node.namespace, "127.0.0.1:8080", "10.86.0.1"),
        ("another guest", &neighbour.namespace, "192.0.2.1:8080", "10.86.0.1"),
    ];
    for (who, namespace, address, seen_as) in callers {
        let address = address.parse().expect("an address");
        let call = namespace.run(|| TcpStream::connect_timeout(&address, PATIENCE));
        call.unwrap_or_else(|error| panic!("{who} reaches the guest: {error}"));
        let (_, from) = server.accept().expect("the call");
        assert_eq!(from.ip().to_string(), seen_as, "{who}");
    }
}

#[test]
fn a_port_that_a_program_of_the_host_listens_on_stays_the_hosts() {
    if !is_possible("a_port_that_a_program_of_the_host_listens_on_stays_the_hosts", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let publish = Publish { protocol: Protocol::Tcp, node_port: 22, guest_port: 22 };
    let program = node.namespace.run(|| TcpListener::bind("0.0.0.0:22").expect("a program of the host"));
    node.reconcile(&nat(vec![Port { publish: vec![publish], ..port(2) }]));
    let address = "192.0.2.1:22".parse().expect("an address");
    site.run(|| TcpStream::connect_timeout(&address, PATIENCE)).expect("the host answers");
    program.accept().expect("the call");
}

#[test]
fn a_host_routes_for_its_guests_only_and_as_long_as_it_has_any() {
    if !is_possible("a_host_routes_for_its_guests_only_and_as_long_as_it_has_any", &["ping"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let other = Namespace::new();
    node.namespace.connect("eth1", &other, "eth0");
    node.namespace.sh("ip address add 198.51.100.1/24 dev eth1");
    other.sh("ip address add 198.51.100.2/24 dev eth0; ip route add default via 198.51.100.1");
    site.sh("ip route add 198.51.100.0/24 via 192.0.2.1");
    let routes = |host: &Namespace| {
        let settings = "cat /proc/sys/net/ipv4/conf/eth0/forwarding /proc/sys/net/ipv4/conf/eth1/forwarding";
        host.sh(settings).replace('\n', "")
    };
    let run_dir = tempfile::tempdir().expect("a directory");
    let mut networks = node.networks(run_dir.path());
    assert_eq!(routes(&node.namespace), "00");
    let follow = |networks: &mut Networks, revision, wanted| {
        node.namespace.run(|| {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            let _in = runtime.enter();
            networks.follow(revision, wanted)
        })
    };
    assert_eq!(follow(&mut networks, 1, nat(vec![port(2)])).problems, [].into());
    assert_eq!(routes(&node.namespace), "11");
    assert!(site.is_cut_off_from("198.51.100.2"), "what is not of guests does not pass");
    follow(&mut networks, 2, DesiredState::default());
    assert_eq!(routes(&node.namespace), "00");
}
