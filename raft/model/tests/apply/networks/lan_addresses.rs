//! The addresses of VMs on a LAN are compared with those of their hosts.

use holm_model::alert::{AlertKind, Subject};
use holm_model::alerts::{Readings, Verdict, verdicts};
use holm_model::network::HostLan;

use super::*;

const OLD_ROUTER: [u8; 4] = [192, 168, 1, 1];

/// The problem of a VM with the address 192.168.1.100, whose host has this address and gateway.
fn problem(kind: AlertKind, address: &str, gateway: [u8; 4], responding: Option<[u8; 4]>) -> Option<String> {
    let (mut state, id) = (cluster(), NetworkId(Uuid::from_u128(9)));
    let addresses = Some(Addresses {
        subnet: "192.168.1.0/24".parse().unwrap(),
        gateway: Some(OLD_ROUTER.into()),
        first: [192, 168, 1, 100].into(),
        last: [192, 168, 1, 150].into(),
    });
    let bridge = Bridge { device: "eth0".into(), vlan: None, addresses, unmanaged_only: false };
    let lan = CreateNetwork {
        id,
        name: "lan".into(),
        settings: Default::default(),
        kind: NetworkKind::Bridge(bridge),
    };
    tell(&mut state, Command::CreateNetwork(lan)).unwrap();
    tell(&mut state, with_port(1, |port| *port = on(id))).unwrap();
    place(&mut state, 1);
    let own = HostLan {
        addresses: vec![address.parse().unwrap()],
        gateway: Some(gateway.into()),
        responding: responding.map(Into::into),
    };
    let mut node = state.nodes[&NodeId(1)].clone();
    node.report.as_mut().unwrap().lans.insert(id, own);
    state.nodes.insert(node.id, node);
    let key = (kind, Subject::Vm(VmId(Uuid::from_u128(1))));
    match BTreeMap::from_iter(verdicts(&state, &Readings::default())).remove(&key) {
        Some(Verdict::Problem(message)) => Some(message.worded()),
        _ => None,
    }
}

#[test]
fn new_subnet_is_reported_with_a_range_that_avoids_the_host() {
    let warning = problem(AlertKind::VmLanMismatch, "10.1.0.140/24", [10, 1, 0, 1], None).unwrap();
    let repair = "network set lan --subnet 10.1.0.0/24 --range 10.1.0.100-10.1.0.139 --gateway 10.1.0.1`";
    assert!(warning.contains("VM vm1") && warning.contains(repair), "{warning}");
    assert_eq!(problem(AlertKind::VmImpaired, "10.1.0.140/24", [10, 1, 0, 1], None), None);
}

#[test]
fn second_subnet_with_its_own_router_is_no_problem() {
    assert_eq!(problem(AlertKind::VmLanMismatch, "10.1.0.2/24", [10, 1, 0, 1], Some(OLD_ROUTER)), None);
}

#[test]
fn host_with_the_address_of_a_vm_is_a_fault() {
    let fault = problem(AlertKind::VmImpaired, "192.168.1.100/24", OLD_ROUTER, None).unwrap();
    assert!(fault.contains("VM vm1 has lost its address 192.168.1.100 to node n1"), "{fault}");
    assert_eq!(problem(AlertKind::VmImpaired, "192.168.1.2/24", OLD_ROUTER, None), None);
}
