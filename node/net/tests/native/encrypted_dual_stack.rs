//! An encrypted network across three nodes, with IPv6 and with the flooding that extra addresses need.

use std::net::{IpAddr, SocketAddr};

use holm_model::port::ExtraAddress;
use holm_net::mesh::{Config, Mesh, Peer, PrivateKey};
use holm_net::resolvers::Resolvers;

use crate::dual_stack::{address, guest, link_local, nodes, settle, wanted};
use crate::namespace::is_possible;
use crate::node::port;
use crate::wireguard::prepare;

fn config(own: u8) -> Config {
    let key = |node: u8| PrivateKey::derive(&[node]);
    let peers = (1..=3).filter(|other| *other != own).map(|other| Peer {
        key: key(other).public(),
        address: [240, 0, 0, other].into(),
        endpoint: Some(SocketAddr::from(([192, 0, 2, other], 7461))),
    });
    Config { key: key(own), port: 7461, address: [240, 0, 0, own].into(), peers: peers.collect() }
}

#[test]
fn encrypted_network_waits_for_the_mesh_and_carries_both_ip_versions() {
    let name = "encrypted_network_waits_for_the_mesh_and_carries_both_ip_versions";
    if !is_possible(name, &["nft", "ping", "udhcpc"]) {
        return;
    }
    let (nodes, switch) = nodes(0);
    let Some((scopes, _userspace)) = prepare(name, &nodes) else { return };
    let mut wanted = wanted(&nodes, &[2, 3, 4].map(|n| vec![port(n)]));
    for (own, wanted) in (1..).zip(&mut wanted) {
        let network = &mut wanted.networks[0];
        network.mesh_address = Some([240, 0, 0, own].into());
        network.remote.iter_mut().for_each(|port| port.node = IpAddr::from([240, 0, 0, port.mac[5] - 1]));
    }
    switch.sh("nft add table bridge t; nft add chain bridge t c '{ type filter hook forward priority 0; }'
         nft add rule bridge t c udp dport 4789 counter");
    nodes[0].namespace.sh("ip route add default via 192.0.2.2");
    settle(&nodes, &wanted);
    let _daemon = nodes[0].run(&wanted[0], Resolvers::default());
    let [first, _second, _third] = [0, 1, 2].map(|node| guest(&nodes[node], node as u8 + 2));
    assert!(first.ask_dhcp().expect("an answer").contains(" mtu=1370 "));
    assert!(first.namespace.is_cut_off_from("10.86.0.3"), "the mesh does not exist yet");

    for (own, (node, scope)) in (1..).zip(nodes.iter().zip(scopes)) {
        node.namespace.run(|| Mesh::new(scope).apply(&config(own))).expect("applied");
    }
    let extra = ExtraAddress { subnet: "10.86.0.100/32".parse().expect("a subnet"), mac: None };
    for extra in [None, Some(extra)] {
        wanted.iter_mut().for_each(|wanted| wanted.networks[0].extra_addresses.extend(extra));
        settle(&nodes, &wanted);
        first.namespace.sh("ip neighbour flush all");
        for n in [3, 4] {
            assert!(first.namespace.reaches(&format!("-M do -s 1342 10.86.0.{n}")));
            assert!(first.namespace.reaches(&format!("-M do -s 1322 {}", address(n))));
            assert!(first.namespace.reaches(&format!("{}%eth0", link_local(n))));
        }
    }
    assert!(
        switch.sh("nft list table bridge t").contains("packets 0 "),
        "no plain frame has crossed the LAN"
    );
}
