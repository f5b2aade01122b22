//! Interfaces that systemd-networkd or NetworkManager manages, as their state files describe them.

use std::path::Path;

use holm_net::Problem;
use holm_net::desired::Kind;
use holm_net::interfaces;
use holm_net::managers::{Manager, Managers};
use tempfile::TempDir;

use crate::lan::{lan, lan_port};
use crate::namespace::{Namespace, is_possible};
use crate::node::Node;

/// A node with the interface `eth0`, and files in which `N` stands for its index.
fn node_with(files: &[(&str, &str)]) -> (Node, Namespace, TempDir) {
    let (mut node, root) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let site = node.site();
    node.host.managers = Managers(root.path().into());
    let index = node.namespace.sh("ip -o link show eth0 | cut -d: -f1");
    for (path, text) in files {
        let path = root
            .path()
            .join(path.strip_suffix("/N").map_or(path.to_string(), |dir| format!("{dir}/{}", index.trim())));
        std::fs::create_dir_all(path.parent().unwrap_or(Path::new("/"))).expect("a directory");
        std::fs::write(path, text).expect("a file");
    }
    (node, site, root)
}

fn bridge_config(node: &Node) -> Option<String> {
    let found = node.namespace.run(|| interfaces::list(&node.host.managers)).expect("the interfaces");
    found.into_iter().find(|interface| interface.name == "eth0").and_then(|eth0| eth0.bridge_config)
}

const NETWORKD: &str = "run/systemd/netif/links/N";
const NETWORK_MANAGER: &str = "run/NetworkManager/devices/N";

#[test]
fn managed_interface_is_left_alone_unless_the_network_is_older_or_forced() {
    if !is_possible("managed_interface_is_left_alone_unless_the_network_is_older_or_forced", &[]) {
        return;
    }
    for (file, manager) in [
        ((NETWORKD, "ADMIN_STATE=configured\n"), Manager::Networkd),
        ((NETWORK_MANAGER, "[device]\nmanaged=true\n"), Manager::NetworkManager),
    ] {
        let (node, _site, _root) = node_with(&[file]);
        let problem = |is_taken| [Problem::Managed { device: "eth0".into(), manager, is_taken }];
        let is_bridged = || node.namespace.sh("ip link show eth0").contains("master");
        let mut wanted = lan(vec![lan_port(2, false)], None);
        assert_eq!((node.reconcile(&wanted).problems, is_bridged()), (problem(false).into(), false));
        let Kind::Lan(stored) = &mut wanted.networks[0].kind else { unreachable!() };
        stored.unmanaged_only = false;
        assert_eq!((node.reconcile(&wanted).problems, is_bridged()), (problem(true).into(), true));
        assert!(bridge_config(&node).is_some(), "the operator still gets the configuration");
    }
}

#[test]
fn unmanaged_interface_and_existing_bridge_need_no_configuration() {
    if !is_possible("unmanaged_interface_and_existing_bridge_need_no_configuration", &[]) {
        return;
    }
    let files = [(NETWORKD, "ADMIN_STATE=unmanaged\n"), (NETWORK_MANAGER, "[device]\nmanaged=false\n")];
    let (unmanaged, _site, _root) = node_with(&files);
    let (bridged, _other_site, _other_root) = node_with(&[(NETWORKD, "ADMIN_STATE=configured\n")]);
    bridged.namespace.sh("ip link add br0 up type bridge; ip link set eth0 master br0");
    for node in [unmanaged, bridged] {
        assert_eq!(bridge_config(&node), None);
        assert_eq!(node.reconcile(&lan(vec![lan_port(2, false)], None)).problems, []);
    }
}

#[test]
fn bridge_configuration_keeps_addresses_routes_and_dns() {
    if !is_possible("bridge_configuration_keeps_addresses_routes_and_dns", &[]) {
        return;
    }
    let file = "[Match]\nName=eth0\n\n[Network]\nAddress=192.0.2.1/24\nGateway=192.0.2.100\nDNS=192.0.2.53\n";
    let (node, _site, _root) = node_with(&[
        (NETWORKD, "ADMIN_STATE=configured\nNETWORK_FILE=/etc/systemd/network/lan.network\n"),
        ("run/systemd/netif/leases/N", "CLIENTID=ff0000010000020000ab11\n"),
        ("etc/systemd/network/lan.network", file),
        ("etc/systemd/network/lan.network.d/search.conf", "[Network]\nDomains=shop.example\n"),
    ]);
    let config = bridge_config(&node).expect("a configuration");
    let expected = "[Match]\nName=br0\n[Network]\nAddress=192.0.2.1/24\nGateway=192.0.2.100\nDNS=192.0.2.53\n\
                    [Network]\nDomains=shop.example\n[DHCPv4]\nIAID=256\nEND\n";
    assert!(config.contains(expected), "{config}");

    let (node, _site, _root) = node_with(&[
        (NETWORKD, "ADMIN_STATE=configured\nNETWORK_FILE=/run/systemd/network/10-netplan-eth0.network\n"),
        ("run/systemd/network/10-netplan-eth0.network", file),
    ]);
    let config = bridge_config(&node).expect("a configuration");
    let expected = r#"      addresses: ["192.0.2.1/24"]
      routes: [{to: "0.0.0.0/0", via: "192.0.2.100"}]
      nameservers: {addresses: ["192.0.2.53"], search: []}
"#;
    assert!(config.ends_with(expected), "{config}");
}
