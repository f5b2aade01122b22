//! Encrypted networks: the frames of guests cross the LAN only inside WireGuard.

use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, Ipv4Addr, UdpSocket};

use holm_net::desired::{DesiredState, RemotePort};
use holm_net::mesh::Mesh;
use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};

use crate::guest::Guest;
use crate::namespace::Namespace;
use crate::node::{nat, port};
use crate::tunnels::{next, send};
use crate::wireguard::MeshedNodes;

const SECRET: &[u8] = b"guest-data";

/// The network on node `own`, which is 1 or 2. Node 1 has guest 2, and node 2 has guest 3.
fn wanted(own: u8, is_encrypted: bool) -> DesiredState {
    let other = 3 - own;
    let mut wanted = nat(vec![port(own + 1)]);
    let node = IpAddr::from(if is_encrypted { [240, 0, 0, other] } else { [192, 0, 2, other] });
    wanted.networks[0].remote = vec![RemotePort { mac: port(other + 1).mac, ip: port(other + 1).ip, node }];
    wanted.networks[0].mesh_address = is_encrypted.then_some(Ipv4Addr::new(240, 0, 0, own));
    wanted.members = [other, 3].map(|node| IpAddr::from([192, 0, 2, node])).into();
    wanted
}

fn switch_to(meshed: &MeshedNodes, is_encrypted: bool) {
    for (own, node) in (1..).zip(&meshed.nodes) {
        node.reconcile(&wanted(own, is_encrypted));
    }
}

/// Starts the network and both guests.
fn guests(meshed: &MeshedNodes, is_encrypted: bool) -> [Guest; 2] {
    switch_to(meshed, is_encrypted);
    let guests = [2, 3].map(|n| {
        let guest = meshed.nodes[usize::from(n) - 2].guest(&port(n));
        guest.configure(n);
        guest
    });
    assert!(guests[0].namespace.reaches("10.86.0.3"));
    guests
}

/// The frames that cross the switch during `work`.
fn capture(switch: &Namespace, work: impl FnOnce()) -> Vec<Vec<u8>> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let opened = switch.run(|| socket(AddressFamily::Packet, SockType::Raw, flags, SockProtocol::EthAll));
    let (mut socket, mut frame) = (File::from(opened.expect("a packet socket")), vec![0; 1 << 16]);
    work();
    std::iter::from_fn(|| socket.read(&mut frame).ok().map(|length| frame[..length].to_vec())).collect()
}

fn has_secret(frames: &[Vec<u8>]) -> bool {
    frames.iter().any(|frame| frame.windows(SECRET.len()).any(|bytes| bytes == SECRET))
}

/// Whether guest 3 responds to a packet of `mtu` bytes that is filled with the secret.
fn ping(guest: &Guest, mtu: usize, seconds: u8) -> bool {
    let pattern: String = SECRET.iter().map(|byte| format!("{byte:02x}")).collect();
    guest
        .namespace
        .succeeds(&format!("ping -n -c 1 -W {seconds} -M do -s {} -p {pattern} 10.86.0.3", mtu - 28))
}

#[test]
fn full_size_packets_are_readable_only_without_encryption() {
    let Some(meshed) = MeshedNodes::new("full_size_packets_are_readable_only_without_encryption", &["ping"])
    else {
        return;
    };
    let [guest, _other] = guests(&meshed, false);
    for (is_encrypted, mtu, longest_frame) in [(false, 1450, 1514), (true, 1370, 1494), (false, 1450, 1514)] {
        switch_to(&meshed, is_encrypted);
        assert!(guest.namespace.reaches("10.86.0.3"));
        let node = &meshed.nodes[0];
        let bridge = node.namespace.sh(&format!("ip link show {}", node.host.scope.bridge(1)));
        assert!(bridge.contains(&format!(" mtu {mtu} ")), "{bridge}");
        let frames = capture(&meshed.switch, || assert!(ping(&guest, mtu, 30)));
        assert_eq!(has_secret(&frames), !is_encrypted);
        assert_eq!(frames.iter().map(Vec::len).max(), Some(longest_frame));
        let is_fragment =
            |frame: &Vec<u8>| frame[12..14] == [8, 0] && (frame[20] & 0x3f, frame[21]) != (0, 0);
        assert!(!frames.iter().any(is_fragment));
    }
}

#[test]
fn plain_frames_of_a_member_do_not_enter_an_encrypted_network() {
    let Some(meshed) =
        MeshedNodes::new("plain_frames_of_a_member_do_not_enter_an_encrypted_network", &["ping"])
    else {
        return;
    };
    let [guest, _other] = guests(&meshed, true);
    let (lan, [node, inner]) = (&meshed.switch, [[192, 0, 2, 1], [240, 0, 0, 1]].map(IpAddr::from));
    lan.sh("ip address add 192.0.2.3/24 dev switch; ip address add 240.0.0.2/32 dev switch");
    lan.sh("ip route add 240.0.0.1 via 192.0.2.1");
    assert!(lan.reaches("192.0.2.1"));
    let heard = guest.namespace.run(|| UdpSocket::bind("0.0.0.0:9")).expect("a socket");
    for (from, to) in [("192.0.2.3", node), ("192.0.2.3", inner), ("240.0.0.2", inner)] {
        send(lan, from, to, 1);
    }
    send(&meshed.nodes[1].namespace, "240.0.0.2", inner, 2);
    assert_eq!(next(&heard), 2, "only the frame from the mesh arrives");
}

#[test]
fn frames_stay_on_the_node_when_the_mesh_is_gone() {
    let Some(meshed) = MeshedNodes::new("frames_stay_on_the_node_when_the_mesh_is_gone", &["nft", "ping"])
    else {
        return;
    };
    let [guest, _other] = guests(&meshed, true);
    let node = &meshed.nodes[0].namespace;
    assert!(node.run(|| Mesh::new(meshed.scopes[0]).remove()).expect("removed"));
    node.sh("ip address add 240.0.0.1/32 dev eth0; ip route add default via 192.0.2.2");
    assert!(node.reaches("192.0.2.2"));
    assert!(!has_secret(&capture(&meshed.switch, || assert!(!ping(&guest, 100, 1)))));

    node.sh(&format!("nft delete table inet {}", meshed.nodes[0].host.scope.table()));
    let frames = capture(&meshed.switch, || assert!(!ping(&guest, 100, 1)));
    assert!(has_secret(&frames), "only the rules have kept the frames back");
}
