//! Security groups, interfaces and the settings of networks, as a user manages them on real daemons.

mod encryption;
mod guests;
mod isolation;

use crate::dev::Dev;

/// A cluster with the VMs `till` and `db`, each in the security group of its name with an `s` added.
fn cluster() -> Option<Dev> {
    let dev = Dev::new()?;
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let dir = tempfile::tempdir().expect("there is a temporary directory");
    let image = dir.path().join("debian.raw");
    std::fs::write(&image, vec![7; 1 << 20]).expect("a file can be written");
    dev.good(&["image", "import", image.to_str().expect("it is text")]);
    for name in ["till", "db"] {
        good(&dev, &format!("security-group create {name}s"));
        good(&dev, &format!("vm create {name} --image debian --memory 64M --security-group {name}s"));
    }
    Some(dev)
}

fn good(dev: &Dev, command: &str) -> String {
    dev.good(&command.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn says(dev: &Dev, command: &str, expected: &str) {
    let output = good(dev, command);
    assert!(output.contains(expected), "{command}: {output}");
}

#[test]
fn explain_finds_the_second_network_over_which_a_connection_passes() {
    let Some(dev) = cluster() else { return };
    good(&dev, "network create back");
    for name in ["till", "db"] {
        good(&dev, &format!("vm interface attach {name} back --no-security-groups"));
    }
    says(&dev, "network explain till db:5432 -o json", r#""verdict": "allowed""#);
    says(&dev, "network explain till db:5432", "back");
    assert!(!good(&dev, "network explain till db:5432 -o json").contains("blocked"));
    says(&dev, "network explain till db:5432 --network default", "blocked");
}

#[test]
fn explain_follows_the_rules_and_names_the_one_that_decides() {
    let Some(dev) = cluster() else { return };
    let verdict =
        |question: &str| good(&dev, &format!("network explain {question} -o name")).trim().to_owned();
    assert_eq!(verdict("till db:5432"), "blocked");
    says(
        &dev,
        "security-group allow dbs --from tills --port 5432",
        "rule 2 of dbs allows incoming tcp on port 5432 from group tills",
    );
    says(&dev, "network explain till db:5432", "rule 2");
    for question in [
        "till db:22",
        "till db:5432/udp",
        "db till:5432",
        "till db --protocol icmp",
        "till db:5432 --family ipv6",
    ] {
        assert_eq!(verdict(question), "blocked", "{question}");
    }
    good(&dev, "security-group allow dbs --from 10.86.0.1 --port 2222");
    assert_eq!([verdict("n1 db:2222"), verdict("n1 db:5432")], ["allowed", "blocked"]);
    good(&dev, "network set default --ipv6 on");
    for question in ["till db:5432", "till db:5432 --family ipv6", "till 198.51.100.7:443"] {
        assert_eq!(verdict(question), "allowed", "{question}");
    }
    good(&dev, "security-group allow dbs --from tills --port 5433,53/udp --replace 2");
    assert_eq!([verdict("till db:5432"), verdict("till db:53/udp")], ["blocked", "allowed"]);
    says(&dev, "security-group revoke tills 1", "outgoing traffic of all protocols to any address");
    assert_eq!(verdict("till db:5433"), "blocked");
    says(&dev, "vm set till --no-security-groups", "left security groups: tills");
    assert_eq!(verdict("till db:5433"), "blocked", "the VM is no longer a member");
    good(&dev, "vm stop till");
    says(&dev, "network explain db till:80", "not running");
}

#[test]
fn refusals_name_their_cause_and_change_nothing() {
    let Some(dev) = cluster() else { return };
    good(&dev, "security-group allow dbs --from tills --port 5432");
    good(&dev, "network create shop --subnet 10.90.0.0/24 --subnet6 fd00:90::/64");
    good(&dev, "vm set till --no-security-groups");
    let records = || ["security-group", "network"].map(|noun| good(&dev, &format!("{noun} list -o json")));
    let (before, ports) = (records(), || good(&dev, "vm show db -o json"));
    let vm = ports();
    for (command, expected) in [
        ("security-group allow dbs --from any --port 80,90-80", "90-80 is not a valid range"),
        ("security-group allow dbs --from any --port 70000", "--port"),
        (
            "security-group allow dbs --from any --port 80 --protocol icmp",
            "requires the protocol tcp, udp or sctp",
        ),
        ("security-group allow dbs --from any --protocol tpc", "is not a protocol"),
        ("security-group allow dbs --from 10.0.0.300", "is not an address or a subnet"),
        ("security-group allow dbs --from 10.0.0.7/24", "10.0.0.0/24"),
        ("security-group allow dbs --from 10.0.0.0/24 --family ipv6", "is not an IPv6 subnet"),
        ("security-group allow dbs --from nobody", "holm security-group list"),
        ("security-group allow dbs --from tills --port 5432", "already has this rule"),
        ("security-group revoke dbs 2 9", "9 is not a rule"),
        ("security-group create any", "every address"),
        ("security-group allow dbs --from 10.0.0.7-10.0.0.9", "is not an address or a subnet"),
        ("network explain db 224.0.0.18 --protocol vrrp", "name one of the receivers"),
        ("security-group create dbs", "is taken"),
        ("security-group delete dbs", "VM db"),
        ("security-group delete tills", "a rule of security group dbs"),
        ("network create other --subnet 10.90.0.128/25", "overlaps"),
        ("network create other --subnet6 fd00:90::/64", "overlaps the subnet of network `shop`"),
        ("network set default --subnet6 fd00:91::/48", "/64"),
        ("network set shop --domain shop_floor", "is not a valid domain"),
        ("network set shop --resolver 127.0.0.53", "cannot be reached from every node"),
        ("network set shop --encryption on", "holm access close"),
        ("vm set db --security-group nobody", "holm security-group list"),
        ("vm interface attach db default", "already has an interface"),
        ("vm interface detach db shop", "has no interface on network `shop`"),
        ("vm interface set db default --egress-limit 1kbit", "--egress-limit"),
        ("vm interface set db default --allow-address 10.86.0.1", "gateway"),
    ] {
        let errors = dev.bad(&command.split(' ').collect::<Vec<_>>());
        assert!(errors.contains(expected), "{command}: {errors}");
    }
    assert_eq!((records(), ports()), (before, vm));
}

#[test]
fn an_interface_keeps_its_options_until_they_are_changed() {
    let Some(dev) = cluster() else { return };
    good(&dev, "network create shop --domain Shop.Example. --resolver 192.0.2.53");
    says(&dev, "network set shop --ipv6 on", "domain shop.example, resolvers 192.0.2.53, not encrypted");
    says(
        &dev,
        "vm interface attach db shop --egress-limit 1.5Mbit",
        "security groups dbs, egress limit 1.5 Mbit/s",
    );
    good(&dev, "vm set db --publish 8080:80");
    says(
        &dev,
        "vm interface set db shop --allow-address 192.168.0.0/16",
        "1.5 Mbit/s, extra addresses 192.168.0.0/16",
    );
    says(&dev, "vm interface set db shop --egress-limit none", "security groups dbs, extra addresses");
    let detached = good(&dev, "vm interface detach db default -o json");
    let vm: serde_json::Value = serde_json::from_str(&detached).expect("it is JSON");
    assert_eq!((&vm["closed_ports"][0], &vm["ports"][0]["network"]), (&"8080:80".into(), &"shop".into()));
    assert!(vm["pending"].is_null() && vm["ports"][0]["ip6"].is_string(), "{vm}");
    let last = dev.holm_with(&["vm", "interface", "detach", "db", "shop"], &[]);
    assert!(String::from_utf8_lossy(&last.stderr).contains("--security-group dbs"), "{last:?}");
}

#[test]
fn changed_lan_renumbers_only_the_vms_that_no_longer_fit() {
    let Some(dev) = cluster() else { return };
    good(&dev, "network create other --device shop9");
    good(&dev, "network create lan --device shop0 --subnet 203.0.113.0/24 --range 203.0.113.10-203.0.113.20");
    good(&dev, "vm interface attach till lan");
    good(&dev, "vm interface attach db lan");
    let addresses = || {
        ["till", "db"].map(|name| {
            let vm: serde_json::Value =
                serde_json::from_str(&good(&dev, &format!("vm show {name} -o json"))).expect("it is JSON");
            vm["ports"][1]["ip"].as_str().unwrap_or("none").to_owned()
        })
    };
    for (options, expected) in [
        ("default --subnet 10.91.0.0/16", "is a `nat` network"),
        ("lan --device shop9", "already belongs to network `other`"),
        ("lan --subnet 198.51.100.0/24", "is not a range of host addresses"),
        ("lan --range 203.0.113.11-203.0.113.11", "need 2"),
        ("other --gateway 203.0.113.1", "requires a subnet"),
    ] {
        let errors = dev.bad(&format!("network set {options}").split(' ').collect::<Vec<_>>());
        assert!(errors.contains(expected), "{options}: {errors}");
    }
    for (options, expected) in [
        ("--device shop1 --vlan 5", ["203.0.113.10", "203.0.113.11"]),
        ("--subnet 198.51.100.0/24 --range 198.51.100.5-198.51.100.20", ["198.51.100.10", "198.51.100.11"]),
        ("--range 198.51.100.11-198.51.100.20", ["198.51.100.12", "198.51.100.11"]),
        ("--gateway 198.51.100.11", ["198.51.100.12", "198.51.100.13"]),
        ("--site-dhcp", ["none", "none"]),
    ] {
        says(&dev, &format!("network set lan {options}"), "device shop1, VLAN 5");
        assert_eq!(addresses(), expected, "{options}");
    }

    let file = tempfile::NamedTempFile::new().expect("there is a temporary file");
    let path = file.path().to_str().expect("it is text");
    let declare = |network: &str| {
        std::fs::write(path, format!("version: 1\nname: shop\nnetworks:\n  - {{{network}}}\n"))
            .expect("written");
    };
    for (more, expected) in [
        (", subnet: 203.0.113.0/24, range: 203.0.113.7-203.0.113.8", ["203.0.113.7", "203.0.113.8"]),
        ("", ["none", "none"]),
    ] {
        declare(&format!("name: lan, kind: bridge, device: shop2{more}"));
        dev.good(&["apply", "-f", path]);
        assert_eq!(addresses(), expected, "{more}");
    }
    says(&dev, "network set lan --no-gateway", "device shop2, addresses from the site's DHCP");
}
