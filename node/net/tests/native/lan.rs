//! Guests on the site's own LAN.

use std::collections::BTreeSet;
use std::process::{Child, Stdio};

use holm_net::desired::{DesiredState, Kind, Lan, Network, Port};
use holm_net::netlink::Netlink;
use holm_net::perform::perform;
use holm_net::resolvers::Resolvers;

use crate::namespace::{Namespace, is_possible};
use crate::node::{Node, port};

/// A network on the LAN behind `eth0`; with a subnet, Holm gives out the addresses.
pub fn lan(ports: Vec<Port>, subnet: Option<&str>) -> DesiredState {
    let subnet = subnet.map(|subnet| subnet.parse().expect("a subnet"));
    let gateway = subnet.map(|_| [192, 0, 2, 100].into());
    let lan = Lan { device: "eth0".into(), vlan: None, subnet, gateway, unmanaged_only: true };
    let network = Network { ports, ..Network::new(2, "office".into(), Kind::Lan(lan)) };
    DesiredState { networks: vec![network], ..DesiredState::default() }
}

/// Port `n`. Its address is given by the site, or by Holm as 192.0.2.`n`.
pub fn lan_port(n: u8, has_address: bool) -> Port {
    Port { ip: has_address.then(|| [192, 0, 2, n].into()), ..port(n) }
}

/// Pings a host a hundred times a second.
struct Witness(Child);

impl Witness {
    fn of(address: &str, from: &Namespace) -> Self {
        let mut ping = from.command("ping");
        ping.args(["-n", "-q", "-i", "0.01", "-W", "1", address]).stdout(Stdio::piped());
        Self(ping.spawn().expect("ping starts"))
    }

    /// Number of pings, and of those without an answer.
    fn asked_and_lost(self) -> (u32, u32) {
        let process = nix::unistd::Pid::from_raw(i32::try_from(self.0.id()).expect("a process"));
        nix::sys::signal::kill(process, nix::sys::signal::Signal::SIGINT).expect("stop it");
        let output = self.0.wait_with_output().expect("it ends");
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        let numbers: Vec<u32> = said
            .lines()
            .find(|line| line.contains("transmitted"))
            .expect("a summary")
            .split_whitespace()
            .filter_map(|word| word.parse().ok())
            .collect();
        (numbers[0], numbers[0] - numbers[1])
    }
}

/// All addresses and routes of a host, whichever interface has them.
fn connections(node: &Node) -> Vec<String> {
    let addresses = node.namespace.sh("ip -o -4 address | awk '{ print $4 }'");
    let routes = node.namespace.sh("ip -4 route | sed 's/ dev [^ ]*//; s/ *$//'");
    let mut all: Vec<String> = addresses.lines().chain(routes.lines()).map(str::to_owned).collect();
    all.sort();
    all
}

#[test]
fn the_host_answers_throughout_while_its_interface_goes_into_a_bridge_and_back() {
    if !is_possible(
        "the_host_answers_throughout_while_its_interface_goes_into_a_bridge_and_back",
        &["ping", "udhcpc"],
    ) {
        return;
    }
    // The last question may still be on its way when the pings end. A busy processor may stop us in the middle of a move: then the
    // next round counts.
    let mut rounds = Vec::new();
    while rounds.last().is_none_or(|lost| *lost > 1) {
        assert!(rounds.len() < 10, "questions without an answer, round by round: {rounds:?}");
        rounds.push(lost_while_moving());
    }
}

/// Moves the interface of a host into a bridge and back, and returns how many pings had no answer meanwhile.
fn lost_while_moving() -> u32 {
    let node = Node::new("192.0.2.1");
    let site = node.site();
    node.namespace
        .sh("ip address add 198.51.100.7/28 dev eth0; ip route add 203.0.113.0/24 via 192.0.2.100 metric 7");
    let before = connections(&node);
    assert!(site.reaches("192.0.2.1"));
    let witness = Witness::of("192.0.2.1", &site);
    let wanted = lan(vec![lan_port(20, true)], Some("192.0.2.0/24"));
    let daemon = node.run(&wanted, Resolvers::default());
    assert!(site.reaches_at_once("192.0.2.1"), "the first question after the move into the bridge");
    assert_eq!(node.reconcile(&wanted).moves, Vec::<Vec<_>>::new());
    assert_eq!(connections(&node), before);
    assert_eq!(node.namespace.sh("ip -4 address show dev eth0"), "", "they are on the bridge now");
    let guest = node.guest(&lan_port(20, true));
    let answer = guest.ask_dhcp().expect("an answer");
    assert!(answer.starts_with("ip=192.0.2.20/24 router=192.0.2.100 "), "{answer}");
    for address in ["192.0.2.1", "192.0.2.100"] {
        assert!(guest.namespace.reaches(address), "{address}");
    }
    assert!(site.reaches("192.0.2.20"), "the site reaches the guest itself");
    drop((guest, daemon));
    node.settle(&DesiredState::default(), "without the network");
    assert!(site.reaches_at_once("192.0.2.1"), "the first question after the move out of the bridge");
    assert_eq!(connections(&node), before);
    assert_eq!(node.namespace.sh("ip -br link | cut -d@ -f1 | cut -d' ' -f1"), "lo\neth0\n");
    let (asked, lost) = witness.asked_and_lost();
    assert!(asked > 1);
    lost
}

#[test]
fn a_kill_at_any_step_of_a_move_leaves_the_host_its_addresses() {
    if !is_possible("a_kill_at_any_step_of_a_move_leaves_the_host_its_addresses", &["ping"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let before = connections(&node);
    let (wanted, nothing) = (lan(vec![lan_port(20, true)], Some("192.0.2.0/24")), DesiredState::default());
    for (from, to) in [(&nothing, &wanted), (&wanted, &nothing)] {
        let mut count = 0;
        loop {
            node.settle_with_closed_taps(from, "before the move");
            let is_cut = node.namespace.run(|| {
                let mut netlink = Netlink::open().expect("netlink");
                let todo = node.host.compare(&mut netlink, to, &BTreeSet::new()).expect("a look");
                // Taps of guests that ended keep an interface in its bridge.
                for step in todo.steps.iter().filter(|_| to == &nothing) {
                    perform(&mut netlink, step).expect("a step");
                }
                let todo = node.host.compare(&mut netlink, to, &BTreeSet::new()).expect("a look");
                let steps: Vec<_> = todo.moves.concat();
                steps.iter().take(count).for_each(|step| perform(&mut netlink, step).expect("a step"));
                count < steps.len()
            });
            let has_address = |text: String| text.contains("192.0.2.1/24");
            assert!(has_address(node.namespace.sh("ip -o -4 address")), "after {count} steps");
            node.reconcile(to);
            assert!(site.reaches("192.0.2.1"), "after {count} steps and a look");
            assert_eq!(connections(&node), before, "after {count} steps and a look");
            assert!(node.namespace.reaches("192.0.2.100"), "after {count} steps and a look");
            if !is_cut {
                break;
            }
            count += 1;
        }
        assert!(count >= 4, "there were several steps");
    }
}

#[test]
fn a_bridge_that_is_there_is_used_as_it_is_and_the_site_gives_the_addresses() {
    if !is_possible(
        "a_bridge_that_is_there_is_used_as_it_is_and_the_site_gives_the_addresses",
        &["ping", "udhcpc"],
    ) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    node.namespace.sh("ip link add br0 type bridge; ip link set br0 up; ip link set eth0 master br0
                       ip address flush dev eth0; ip address add 192.0.2.1/24 dev br0");
    let conf = tempfile::NamedTempFile::new().expect("a file");
    let leases = conf.path().with_extension("leases");
    let text = format!(
        "start 192.0.2.50\nend 192.0.2.50\ninterface eth0\nlease_file {}\noption subnet 255.255.255.0\noption router 192.0.2.100\noption mtu 1500\n",
        leases.display()
    );
    std::fs::write(conf.path(), text).expect("write it");
    let mut server = site
        .command("busybox")
        .args(["udhcpd", "-f"])
        .arg(conf.path())
        .stderr(Stdio::null())
        .spawn()
        .expect("a DHCP server");
    let _daemon = node.run(&lan(vec![lan_port(20, false)], None), Resolvers::default());
    let guest = node.guest(&lan_port(20, false));
    let answer = guest.ask_dhcp();
    server.kill().expect("stop it");
    server.wait().expect("it ends");
    drop(std::fs::remove_file(leases));
    assert!(answer.expect("an answer").starts_with("ip=192.0.2.50/24 "));
    assert!(guest.namespace.reaches("192.0.2.100"));
    guest.namespace.sh("ip link set eth0 address 52:54:00:00:00:21");
    assert!(guest.namespace.is_cut_off_from("192.0.2.100"), "with another's MAC");
    drop(guest);
    node.reconcile(&DesiredState::default());
    assert!(site.reaches("192.0.2.1"), "the bridge stays");
}
