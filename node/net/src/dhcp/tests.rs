use super::*;

const GUEST: Mac = [0x52, 0x54, 0, 0, 0, 2];

fn leases() -> Leases {
    let lease = Lease {
        ip: [10, 86, 0, 2].into(),
        subnet: "10.86.0.0/16".parse().unwrap(),
        gateway: Some([10, 86, 0, 1].into()),
        host_name: "web".into(),
        server: Server {
            bridge: "bridge".into(),
            ip: [10, 86, 0, 1].into(),
            mac: [2; 6],
            mtu: 1450,
            resolvers: vec![[10, 86, 0, 1].into()],
            domain: Some("shop.internal".into()),
        },
    };
    [(GUEST, lease)].into()
}

fn ask(
    message_type: DhcpMessageType,
    mac: Mac,
    requested: Option<[u8; 4]>,
    server: Option<[u8; 4]>,
) -> Vec<u8> {
    let mut repr = DhcpRepr {
        message_type,
        transaction_id: 7,
        secs: 0,
        client_hardware_address: EthernetAddress(mac),
        client_ip: Ipv4Addr::UNSPECIFIED,
        your_ip: Ipv4Addr::UNSPECIFIED,
        server_ip: Ipv4Addr::UNSPECIFIED,
        router: None,
        subnet_mask: None,
        relay_agent_ip: Ipv4Addr::UNSPECIFIED,
        broadcast: false,
        requested_ip: requested.map(Into::into),
        client_identifier: None,
        server_identifier: server.map(Into::into),
        parameter_request_list: None,
        dns_servers: None,
        max_size: None,
        lease_duration: None,
        renew_duration: None,
        rebind_duration: None,
        additional_options: &[],
    };
    repr.broadcast = true;
    let mut message = vec![0; repr.buffer_len()];
    repr.emit(&mut DhcpPacket::new_unchecked(&mut message[..])).unwrap();
    let mut frame = vec![0; 14 + 20 + 8 + message.len()];
    frame[6..12].copy_from_slice(&mac);
    frame[12..14].copy_from_slice(&[8, 0]);
    let length = u16::try_from(frame.len() - 14).unwrap().to_be_bytes();
    frame[14] = 0x45;
    frame[16..18].copy_from_slice(&length);
    frame[23] = 17;
    frame[34..38].copy_from_slice(&[0, 68, 0, 67]);
    let length = u16::try_from(8 + message.len()).unwrap().to_be_bytes();
    frame[38..40].copy_from_slice(&length);
    frame[42..].copy_from_slice(&message);
    frame
}

/// Kind of the answer, and the address that it gives.
fn answered(question: &[u8]) -> Option<(DhcpMessageType, Ipv4Addr)> {
    let answer = answer(&leases(), question)?;
    let packet = DhcpPacket::new_checked(&answer[42..]).unwrap();
    let repr = DhcpRepr::parse(&packet).unwrap();
    assert_eq!(repr.transaction_id, 7);
    let receiver = if repr.message_type == DhcpMessageType::Nak { [0xff; 6] } else { GUEST };
    assert_eq!(answer[..6], receiver, "{:?}", repr.message_type);
    Some((repr.message_type, repr.your_ip))
}

#[test]
fn a_guest_is_offered_and_given_its_address_and_refused_any_other() {
    use DhcpMessageType::{Ack, Discover, Inform, Nak, Offer, Release, Request};
    let (mine, others, none) = ([10, 86, 0, 2], [10, 86, 0, 9], Ipv4Addr::UNSPECIFIED);
    let table = [
        (Discover, None, None, Some((Offer, mine.into()))),
        (Discover, Some(others), None, Some((Offer, mine.into()))),
        (Request, Some(mine), Some([10, 86, 0, 1]), Some((Ack, mine.into()))),
        (Request, Some(others), None, Some((Nak, none))),
        (Request, Some(mine), Some([192, 0, 2, 1]), None),
        (Inform, None, None, Some((Ack, none))),
        (Release, None, None, None),
    ];
    for (kind, requested, server, expected) in table {
        assert_eq!(
            answered(&ask(kind, GUEST, requested, server)),
            expected,
            "{kind:?} {requested:?} {server:?}"
        );
    }
}

#[test]
fn strangers_and_broken_frames_are_not_answered() {
    let question = ask(DhcpMessageType::Discover, [0x52, 0x54, 0, 0, 0, 9], None, None);
    assert_eq!(answer(&leases(), &question), None);
    let question = ask(DhcpMessageType::Discover, GUEST, None, None);
    for length in 0..question.len() {
        let _ = answer(&leases(), &question[..length]);
    }
    for broken in 0..question.len() {
        let mut question = question.clone();
        question[broken] ^= 0xff;
        let _ = answer(&leases(), &question);
    }
}

#[test]
fn only_a_refusal_is_broadcast() {
    let destination = |requested: [u8; 4]| {
        let mut request = ask(DhcpMessageType::Request, GUEST, Some(requested), None);
        // A guest that renews its lease sends its address, and does not set the broadcast flag.
        request[52..54].fill(0);
        request[54..58].copy_from_slice(&requested);
        let response = answer(&leases(), &request).unwrap();
        (response[..6].to_vec(), response[30..34].to_vec())
    };
    assert_eq!(destination([10, 86, 0, 9]), (vec![0xff; 6], vec![255; 4]));
    assert_eq!(destination([10, 86, 0, 2]), (GUEST.to_vec(), vec![10, 86, 0, 2]));
}

#[test]
fn domain_is_announced_as_name_and_search_list() {
    let options = |domain: &str| {
        let mut leases = leases();
        leases.get_mut(&GUEST).unwrap().server.domain = Some(domain.into());
        let response = answer(&leases, &ask(DhcpMessageType::Discover, GUEST, None, None)).unwrap();
        assert!(response.len() <= 14 + 576);
        let packet = DhcpPacket::new_checked(&response[42..]).unwrap();
        [15, 119].map(|kind| packet.options().find(|it| it.kind == kind).map(|it| it.data.to_vec()))
    };
    assert_eq!(
        options("shop.internal"),
        [Some(b"shop.internal".into()), Some(b"\x04shop\x08internal\0".into())]
    );
    let longest = ["a".repeat(63), "b".repeat(63), "c".repeat(61)].join(".");
    assert_eq!(options(&longest), [Some(longest.clone().into_bytes()), None]);
}
