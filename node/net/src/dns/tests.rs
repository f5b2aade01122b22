use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::Name;
use hickory_proto::rr::RecordType::{self, A, AAAA, ANY, AXFR, DS, MX, PTR, SOA};
use holm_model::VmId;

use super::*;
use crate::desired::{self, DesiredState, Kind, Lan, Network, Port};

/// The VMs, with their projects and the numbers of their networks. Each has its position plus 2 as its last byte.
const VMS: [(&str, &str, &[u8]); 7] = [
    ("web", "shop", &[1]),
    ("db", "shop", &[1, 2, 3]),
    ("vault", "shop", &[2]),
    ("till.north", "shop", &[1]),
    ("db", "rival", &[1]),
    ("secret", "rival", &[1]),
    ("printer", "shop", &[3]),
];
const WEB: &str = "10.1.0.2";
const DB: &str = "10.1.0.3";
const FORWARDED: &str = "forwarded";

/// Network 1 has the default domain and IPv6, 2 has a domain that the user set, and 3 is a LAN.
fn state() -> DesiredState {
    let nat = |subnet: &str| Kind::Nat { subnet: subnet.parse().unwrap() };
    let subnet = "10.3.0.0/24".parse().ok();
    let lan =
        Kind::Lan(Lan { device: "eth0".into(), vlan: None, subnet, gateway: None, unmanaged_only: true });
    let kinds = [
        (1, nat("10.1.0.0/16"), "front.internal"),
        (2, nat("10.2.0.0/28"), "example.org"),
        (3, lan, "lan.test"),
    ];
    let networks = kinds.map(|(number, kind, domain): (u8, _, _)| {
        let mut network = Network::new(number.into(), String::new(), kind);
        (network.domain, network.is_domain_shared) = (Some(domain.into()), number > 1);
        network.subnet6 = (number == 1).then(|| "fd00:1::/64".parse().unwrap());
        for (n, (name, project, _)) in (2..).zip(VMS).filter(|(_, vm)| vm.2.contains(&number)) {
            let ip = Ipv4Addr::new(10, number, 0, n);
            let ip6 = network.subnet6.map(|_| format!("fd00:1::{n}").parse().unwrap());
            network.names.push(desired::Name { host_name: name.into(), project: project.into(), ip, ip6 });
            let port = serde_json::json!({
                "vm": VmId(uuid::Uuid::from_u128(n.into())), "index": number, "mac": [2, 0, 0, 0, number, n],
                "ip": ip, "host_name": name, "publish": [], "project": project,
            });
            network.ports.push(serde_json::from_value::<Port>(port).unwrap());
        }
        network
    });
    DesiredState { networks: networks.into(), ..DesiredState::default() }
}

fn query(name: &str, kind: RecordType) -> Message {
    let name = name.parse::<IpAddr>().map_or_else(|_| Name::from_ascii(name).unwrap(), Name::from);
    let mut message = Message::new(7, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(name, kind));
    message
}

fn send(state: &DesiredState, from: &str, message: &[u8], transport: Transport) -> Reply {
    let from: Ipv4Addr = from.parse().unwrap();
    reply(directories(state)[&from.octets()[1].into()].zones_of(from.into()), message, transport)
}

fn response(reply: Reply) -> Message {
    let Reply::Send(bytes) = reply else { panic!("{reply:?}") };
    Message::from_vec(&bytes).unwrap()
}

/// The records of the response, or its kind and zone if it is negative.
fn resolve(from: &str, name: &str, kind: RecordType) -> String {
    let response = match send(&state(), from, &query(name, kind).to_vec().unwrap(), Transport::Udp) {
        Reply::Forward { .. } => return FORWARDED.into(),
        reply => response(reply),
    };
    match (response.metadata.response_code, response.authorities.first()) {
        (ResponseCode::NXDomain, Some(zone)) => format!("NXDOMAIN {}", zone.name),
        (ResponseCode::NoError, Some(zone)) => format!("NODATA {}", zone.name),
        (ResponseCode::NoError, None) => {
            response.answers.iter().map(|record| record.data.to_string()).collect::<Vec<_>>().join(" ")
        }
        (code, _) => format!("{code:?}"),
    }
}

#[track_caller]
fn check(table: &[(&str, &str, RecordType, &str)]) {
    for (from, name, kind, expected) in table {
        assert_eq!(resolve(from, name, *kind), *expected, "{name} {kind} from {from}");
    }
}

#[test]
fn guest_resolves_its_neighbours() {
    check(&[
        (WEB, "db.", A, "10.1.0.3"),
        (WEB, "DB.Front.INTERNAL.", A, "10.1.0.3"),
        (WEB, "db.front.internal.", AAAA, "fd00:1::3"),
        (WEB, "db.front.internal.", ANY, "10.1.0.3 fd00:1::3"),
        (WEB, "till.north.front.internal.", A, "10.1.0.5"),
        (WEB, "10.1.0.5", PTR, "till.north.front.internal."),
        (WEB, "fd00:1::3", PTR, "db.front.internal."),
        (WEB, "front.internal.", SOA, "front.internal. nobody.invalid. 1 3600 1200 604800 5"),
    ]);
}

#[test]
fn negative_responses_tell_missing_names_from_missing_records() {
    check(&[
        (WEB, "nobody.front.internal.", A, "NXDOMAIN front.internal."),
        (WEB, "x.db.front.internal.", A, "NXDOMAIN front.internal."),
        (WEB, "*.front.internal.", A, "NXDOMAIN front.internal."),
        (WEB, "db.front.internal.", MX, "NODATA front.internal."),
        (WEB, "north.front.internal.", A, "NODATA front.internal."),
        (WEB, "front.internal.", A, "NODATA front.internal."),
        (WEB, "10.1.9.9", PTR, "NXDOMAIN 1.10.in-addr.arpa."),
        (WEB, "10.1.0.3", A, "NODATA 1.10.in-addr.arpa."),
        (WEB, "9.1.10.in-addr.arpa.", PTR, "NODATA 1.10.in-addr.arpa."),
        (WEB, "x.3.0.1.10.in-addr.arpa.", PTR, "NXDOMAIN 1.10.in-addr.arpa."),
        (WEB, "fd00:1::99", PTR, "NXDOMAIN 0.0.0.0.0.0.0.0.1.0.0.0.0.0.d.f.ip6.arpa."),
        (DB, "10.2.0.9", PTR, "NXDOMAIN 0.2.10.in-addr.arpa."),
        (DB, "vault.example.org.", AAAA, "NODATA example.org."),
    ]);
}

#[test]
fn other_projects_and_networks_stay_hidden() {
    check(&[
        ("10.1.0.7", "db.", A, "10.1.0.6"),
        (WEB, "secret.", A, FORWARDED),
        (WEB, "secret.front.internal.", A, "NXDOMAIN front.internal."),
        (WEB, "10.1.0.7", PTR, "NXDOMAIN 1.10.in-addr.arpa."),
        ("10.1.0.7", "north.front.internal.", A, "NXDOMAIN front.internal."),
        (WEB, "vault.", A, FORWARDED),
        (WEB, "db.example.org.", A, FORWARDED),
        (WEB, "10.2.0.3", PTR, FORWARDED),
        ("10.1.9.9", "db.front.internal.", A, "NXDOMAIN front.internal."),
        (WEB, "front.internal.", AXFR, "Refused"),
    ]);
}

#[test]
fn each_gateway_serves_all_networks_of_the_guest() {
    check(&[
        (DB, "vault.", A, "10.2.0.4"),
        (DB, "printer.lan.test.", A, "10.3.0.8"),
        (DB, "10.3.0.8", PTR, "printer.lan.test."),
        (DB, "db.", A, "10.1.0.3"),
        ("10.2.0.3", "db.", A, "10.2.0.3"),
    ]);
}

#[test]
fn names_of_other_servers_are_forwarded() {
    check(&[
        (DB, "www.example.org.", A, FORWARDED),
        (DB, "example.org.", MX, FORWARDED),
        (DB, "10.2.0.16", PTR, FORWARDED),
        (DB, "10.3.0.99", PTR, FORWARDED),
        (WEB, "10.in-addr.arpa.", SOA, FORWARDED),
        (WEB, "till.north.", A, FORWARDED),
        (WEB, "db.", DS, FORWARDED),
        (WEB, ".", SOA, FORWARDED),
    ]);
}

#[test]
fn invalid_messages_are_never_forwarded() {
    let state = state();
    let changed = |change: fn(&mut Message)| {
        let mut message = query("example.com.", A);
        change(&mut message);
        send(&state, WEB, &message.to_vec().unwrap(), Transport::Udp)
    };
    let code = |change| u16::from(response(changed(change)).metadata.response_code);
    assert_eq!(changed(|message| message.metadata.message_type = MessageType::Response), Reply::Ignore);
    assert_eq!(code(|message| message.queries.clear()), 1);
    assert_eq!(code(|message| message.queries.push(Query::new())), 1);
    assert_eq!(code(|message| message.metadata.op_code = OpCode::Update), 4);
    assert_eq!(code(|message| message.edns = Some(Edns::new().set_version(1).clone())), 16);
    let valid = query("db.front.internal.", A).to_vec().unwrap();
    for at in 0..valid.len() {
        match send(&state, WEB, &valid[..at], Transport::Udp) {
            Reply::Ignore => assert!(at < 12),
            reply => assert_eq!(response(reply).metadata.response_code, ResponseCode::FormErr),
        }
        for byte in [0, 0x3f, 0xc0, 0xff] {
            let damaged = [&valid[..at], &[byte], &valid[at + 1..]].concat();
            send(&state, WEB, &damaged, Transport::Udp);
        }
    }
}

#[test]
fn large_response_is_truncated_only_for_udp() {
    let mut state = state();
    let db = state.networks[0].names[1].clone();
    state.networks[0].names.extend((0..40).map(|n| desired::Name { ip: [10, 1, 1, n].into(), ..db.clone() }));
    let message = query("db.", A).to_vec().unwrap();
    let [udp, tcp] = [Transport::Udp, Transport::Tcp].map(|over| response(send(&state, WEB, &message, over)));
    assert_eq!((udp.metadata.truncation, udp.answers.len()), (true, 0));
    assert_eq!((tcp.metadata.truncation, tcp.answers.len()), (false, 41));
}

#[test]
fn flood_uses_up_only_the_allowance_of_its_sender() {
    let (directory, mut limits) = (&directories(&state())[&1], Limits::default());
    let mut of = |address: &str| limits.of(directory, address.parse().unwrap());
    let now = Instant::now();
    let mut accepted = |address, at| (0..5000).filter(|_| of(address).take_query(at)).count();
    assert_eq!([WEB, WEB, DB].map(|guest| accepted(guest, now)), [1000, 0, 1000]);
    assert_eq!(accepted(WEB, now + Duration::from_millis(100)), 100);
    assert_eq!(["10.1.9.1", "10.1.9.2"].map(|other| accepted(other, now)), [1000, 0]);
    let forwarded: Vec<_> = std::iter::from_fn(|| of(WEB).forward()).collect();
    let connections: Vec<_> = std::iter::from_fn(|| of(WEB).connect()).collect();
    assert_eq!((forwarded.len(), connections.len()), (128, 16));
    assert!(of(DB).forward().is_some() && of(DB).connect().is_some());
    drop(forwarded);
    assert!(of(WEB).forward().is_some());
}
