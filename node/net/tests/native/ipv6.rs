//! IPv6 on `nat` networks across three nodes.

use holm_net::desired::{Kind, Network, Port, Protocol, Publish, PublishedElsewhere, Service};

use crate::dual_stack::{
    GATEWAY, ROUTER, address, configure, guest, is_closed, link_local, listen, nodes, receiver, seen_as,
    settle, wanted,
};
use crate::namespace::{is_possible, until};
use crate::node::port;

#[test]
fn guests_reach_each_other_their_gateway_and_the_site() {
    if !is_possible("guests_reach_each_other_their_gateway_and_the_site", &["ping"]) {
        return;
    }
    for filters_bridges in [0, 1] {
        let (nodes, site) = nodes(filters_bridges);
        settle(&nodes, &wanted(&nodes, &[vec![port(2), port(5)], vec![port(3)], vec![port(4)]]));
        let guests = [(0, 2), (1, 3), (2, 4), (0, 5)].map(|(node, n)| (node, guest(&nodes[node], n)));
        let server = listen(&site, 80);
        for (node, guest) in &guests {
            let on_link = [2, 3, 4, 5].map(link_local).into_iter().chain([ROUTER.to_owned()]);
            let routed = [2, 3, 4, 5].map(address).into_iter().chain([GATEWAY.to_owned()]);
            for address in routed.chain(on_link.map(|address| format!("{address}%eth0"))) {
                assert!(guest.namespace.reaches(&address), "{address} from node {node}");
            }
            // A packet of the guest's MTU passes whole, and a larger one in fragments.
            guest.namespace.sh(&format!("ping -n -c 1 -W 30 -M do -s 1402 {}", address(3)));
            guest.namespace.sh(&format!("ping -n -c 1 -W 30 -s 3000 {}", address(3)));
            assert_eq!(
                seen_as(&guest.namespace, "[2001:db8::100]:80", &server),
                format!("2001:db8::{}", node + 1)
            );
        }
        assert!(nodes[1].namespace.reaches(&address(3)));
        site.sh("ip route add fd00:86::/64 via 2001:db8::2");
        assert!(site.is_cut_off_from(&address(3)), "the site reaches guests only at published ports");
    }
}

#[test]
fn network_loses_ipv6_with_its_subnet() {
    if !is_possible("network_loses_ipv6_with_its_subnet", &["nft", "ping"]) {
        return;
    }
    let (nodes, _site) = nodes(0);
    let mut wanted = wanted(&nodes, &[vec![port(2), port(5)], vec![port(3)], vec![]]);
    settle(&nodes, &wanted);
    let [one, _far, _near] = [(0, 2), (1, 3), (0, 5)].map(|(node, n)| guest(&nodes[node], n));
    assert!(one.namespace.reaches(&address(3)) && one.namespace.reaches(&address(5)));
    wanted.iter_mut().for_each(|wanted| wanted.networks[0].subnet6 = None);
    settle(&nodes, &wanted);
    assert!(one.namespace.is_cut_off_from(&address(5)) && one.namespace.reaches("10.86.0.3"));
    let left = nodes[0]
        .namespace
        .sh("ip -6 address; ip -6 route; ip -6 neighbour show nud permanent; nft list tables");
    assert!(!left.contains("fd00:86:") && !left.contains("table ip6"), "{left}");
}

#[test]
fn published_ports_answer_at_the_ipv6_address_of_every_node() {
    if !is_possible("published_ports_answer_at_the_ipv6_address_of_every_node", &["nft", "ping"]) {
        return;
    }
    for filters_bridges in [0, 1] {
        let (nodes, site) = nodes(filters_bridges);
        let publish = [Protocol::Tcp, Protocol::Udp].map(|protocol| Publish {
            protocol,
            node_port: 8080,
            guest_port: 80,
        });
        let mut wanted =
            wanted(&nodes, &[vec![Port { publish: publish.into(), ..port(2) }], vec![port(3)], vec![]]);
        wanted[2].networks.clear();
        let node = "2001:db8::1".parse().expect("an address");
        for wanted in &mut wanted[1..] {
            wanted.published_elsewhere =
                publish.map(|it| PublishedElsewhere { protocol: it.protocol, node_port: 8080, node }).into();
        }
        // The last node prefers another source address to the one by which the other nodes know it.
        wanted[2].ipv6_address = "2001:db8::3".parse().ok();
        nodes[2].namespace.sh("ip address add 2001:db8::33/64 dev eth0 nodad; ip route add 2001:db8::1 dev eth0 src 2001:db8::33");
        // This flow begins before the port is published.
        nodes[2].namespace.sh("nft add table inet t; nft 'add chain inet t c { type filter hook input priority 0; ct state new accept; }'");
        let sender = receiver(&site, 0);
        sender.send_to(b"x", "[2001:db8::3]:8080").expect("the datagram is sent");
        assert!(site.reaches("2001:db8::3"));
        settle(&nodes, &wanted);

        let (guest, neighbour) = (guest(&nodes[0], 2), guest(&nodes[1], 3));
        let server = listen(&guest.namespace, 80);
        for (caller, to, source) in [
            (&site, 1, "2001:db8::100"),
            (&site, 2, "2001:db8::2"),
            (&site, 3, "2001:db8::3"),
            (&nodes[0].namespace, 1, "2001:db8::1"),
            (&nodes[2].namespace, 3, "2001:db8::3"),
            (&neighbour.namespace, 2, "2001:db8::2"),
            (&guest.namespace, 1, GATEWAY),
            (&guest.namespace, 3, "2001:db8::3"),
        ] {
            assert_eq!(seen_as(caller, &format!("[2001:db8::{to}]:8080"), &server), source, "at node {to}");
        }
        let heard = receiver(&guest.namespace, 80);
        heard.set_nonblocking(true).expect("a socket that does not wait");
        until("the steady sender reaches the guest", || {
            sender.send_to(b"x", "[2001:db8::3]:8080").expect("the datagram is sent");
            heard.recv(&mut [0]).is_ok()
        });
        // A client of `localhost` is refused at once, and tries IPv4.
        let refused =
            nodes[0].namespace.run(|| std::net::TcpStream::connect("[::1]:8080")).expect_err("no server");
        assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
    }
}

#[test]
fn networks_and_daemons_are_closed_to_ipv6() {
    if !is_possible("networks_and_daemons_are_closed_to_ipv6", &["ping"]) {
        return;
    }
    let (nodes, _site) = nodes(0);
    let mut wanted = wanted(&nodes, &[vec![port(2)], vec![port(3)], vec![port(4)]]);
    let ports = vec![Port { ip: Some([10, 87, 0, 9].into()), ..port(9) }];
    let other =
        Network::new(2, "other".into(), Kind::Nat { subnet: "10.87.0.0/24".parse().expect("a subnet") });
    wanted[0].networks.push(Network { ports, subnet6: "fd00:87::/64".parse().ok(), ..other });
    let service = |node: &str, is_here| Service {
        node: node.parse().expect("an address"),
        protocol: Protocol::Tcp,
        port: 7460,
        is_here,
    };
    wanted[0].services = vec![service("192.0.2.1", true), service("2001:db8::2", false)];
    settle(&nodes, &wanted);
    let (one, stranger) = (guest(&nodes[0], 2), nodes[0].guest(&port(9)));
    configure(&stranger, "fd00:87::5054:ff:fe00:9", "fd00:87::1");
    assert!(one.namespace.reaches("2001:db8::100") && stranger.namespace.reaches("2001:db8::100"));
    assert!(one.namespace.is_cut_off_from("fd00:87::5054:ff:fe00:9"));
    assert!(stranger.namespace.is_cut_off_from(&address(2)));

    let interface = one.namespace.run(|| nix::net::if_::if_nametoindex("eth0")).expect("an interface");
    let servers = [0, 1].map(|node| [7460, 8000].map(|port| listen(&nodes[node].namespace, port)));
    for (node, address) in
        [(0, GATEWAY), (0, &format!("{ROUTER}%{interface}")), (0, "2001:db8::1"), (1, "2001:db8::2")]
    {
        assert!(one.namespace.reaches(&address.replace(&format!("%{interface}"), "%eth0")));
        seen_as(&one.namespace, &format!("[{address}]:8000"), &servers[node][1]);
        assert!(is_closed(&one.namespace, &format!("[{address}]:7460")), "{address}");
    }
}

#[test]
fn guests_of_several_daemons_on_one_host_have_ipv6() {
    if !is_possible("guests_of_several_daemons_on_one_host_have_ipv6", &["ping"]) {
        return;
    }
    let ([host, ..], _site) = &nodes(0);
    let nodes = ["/tmp/dev/n1", "/tmp/dev/n2", "/tmp/dev/n3"].map(|run_dir| host.beside(run_dir));
    settle(&nodes, &wanted(&nodes, &[2, 3, 4].map(|n| vec![port(n)])));
    let guests = [0, 1, 2].map(|node| guest(&nodes[node], node as u8 + 2));
    for guest in &guests {
        for address in [&address(2), &address(3), &address(4), GATEWAY, "2001:db8::100"] {
            assert!(guest.namespace.reaches(address), "{address}");
        }
    }
}
