//! Existing networks get isolation and encryption only where that cuts no guest.

use holm_model::access::AccessMode;
use holm_model::alert::AlertKind;
use holm_model::mirror::ReplicationFacts;
use holm_model::network::NetworkSettings;
use holm_model::node::HypervisorKind;
use holm_model::version::RULES;

use super::*;

const VM: VmId = VmId(Uuid::from_u128(1));
const UNUSED: NetworkId = NetworkId(Uuid::from_u128(90));

/// A closed cluster that has just been upgraded. Its only node lacks WireGuard, and has a VM on `default`.
fn upgraded() -> State {
    let mut state = cluster();
    tell(&mut state, Command::CreateVm(create(1))).unwrap();
    place(&mut state, 1);
    tell(&mut state, new_network(UNUSED, false)).unwrap();
    tell(&mut state, Command::SetNodeKey(SetNodeKey { node: NodeId(1), key: secret::Digest([1; 32]) }))
        .unwrap();
    state.access.mode = AccessMode::Closed;
    tell_under(RULES, &mut state, Command::RaiseVersion(RaiseVersion { to: 11 })).unwrap();
    let mut report = NodeReport::clone(state.nodes[&NodeId(1)].report.as_ref().unwrap());
    report.hypervisor.kind = HypervisorKind::CloudHypervisor;
    report.replication =
        Some(Box::new(ReplicationFacts { no_mesh: Some("wg is missing".into()), ..Default::default() }));
    let (peer_addr, api_addr) = ("h:1".into(), "h:2".into());
    let report = ReportNode { node: NodeId(1), sequence: 9, peer_addr, api_addr, report };
    tell_under(RULES, &mut state, Command::ReportNode(report)).unwrap();
    state
}

fn new_network(id: NetworkId, is_encrypted: bool) -> Command {
    let number = id.0.as_u128();
    let kind = NetworkKind::Nat { subnet: format!("10.{number}.0.0/16").parse().unwrap() };
    let settings = NetworkSettings { is_encrypted, ..Default::default() };
    Command::CreateNetwork(CreateNetwork { id, name: format!("net{number}"), kind, settings })
}

fn add_second_host(state: &mut State) {
    state.access.mode = AccessMode::Open;
    let node = AddNode { name: "n2".into(), peer_addr: "other:1".into(), api_addr: "other:2".into() };
    tell_under(RULES, state, Command::AddNode(node)).unwrap();
    let key = SetNodeKey { node: NodeId(2), key: secret::Digest([2; 32]) };
    tell_under(RULES, state, Command::SetNodeKey(key)).unwrap();
    state.access.mode = AccessMode::Closed;
}

fn protections(state: &State, id: NetworkId) -> (bool, bool) {
    (state.networks[&id].settings.is_isolated, state.networks[&id].settings.is_encrypted)
}

fn has_problem(state: &State, kind: AlertKind) -> bool {
    problems::all(state, &Default::default()).iter().any(|problem| problem.kind == kind)
}

#[test]
fn upgrade_switches_only_the_unused_network() {
    let mut state = upgraded();
    assert_eq!(
        [NetworkId::default(), UNUSED].map(|id| protections(&state, id)),
        [(false, false), (true, true)]
    );
    assert!(has_problem(&state, AlertKind::NetworkNotIsolated));
    assert!(!has_problem(&state, AlertKind::NetworkUnencrypted));
    add_second_host(&mut state);
    assert!(has_problem(&state, AlertKind::NetworkUnencrypted));
}

#[test]
fn only_a_second_host_needs_wireguard() {
    let mut state = upgraded();
    let settings = NetworkSettings { is_encrypted: true, ..Default::default() };
    let encrypt = UpdateNetwork { id: NetworkId::default(), settings, lan: None, expected: None };
    tell_under(RULES, &mut state, Command::UpdateNetwork(encrypt)).unwrap();
    let fits = |state: &State| {
        firewall::check_node(firewall::needs_of(state, &state.vms[&VM]), &state.nodes[&NodeId(1)]).is_ok()
    };
    assert!(fits(&state));
    add_second_host(&mut state);
    assert!(!fits(&state));
    let refusal =
        tell_under(RULES, &mut state, new_network(NetworkId(Uuid::from_u128(91)), true)).unwrap_err();
    assert!(refusal.contains("wg is missing"), "{refusal}");
}

#[test]
fn opening_the_cluster_ends_only_a_default_encryption() {
    let mut state = upgraded();
    let open = Command::SetAccessMode(SetAccessMode { mode: AccessMode::Open });
    state.networks.get_mut(&UNUSED).unwrap().settings.is_encryption_chosen = true;
    assert!(tell_under(RULES, &mut state, open.clone()).unwrap_err().contains("--encryption off"));
    state.networks.get_mut(&UNUSED).unwrap().settings.is_encryption_chosen = false;
    tell_under(RULES, &mut state, open).unwrap();
    assert_eq!(protections(&state, UNUSED), (true, false));
}
