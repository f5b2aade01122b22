//! The cluster accepts no rule that a node cannot enforce, and no encryption that a node cannot provide.

use holm_model::migration_facts::MigrationFacts;
use holm_model::network::NetworkSettings;
use holm_model::port::PortOptions;
use holm_model::security_group::Rule;

use super::*;

const GROUP: SecurityGroupId = SecurityGroupId(Uuid::from_u128(70));
const VM: VmId = VmId(Uuid::from_u128(1));

fn tell(state: &mut State, command: Command) -> Result<(), String> {
    tell_under(7, state, command)
}

fn group(id: SecurityGroupId) -> Command {
    let (name, description) = (format!("g{}", id.0.as_u128()), String::new());
    Command::CreateSecurityGroup(CreateSecurityGroup { id, name, description, rules: Vec::new() })
}

fn join(groups: &[SecurityGroupId]) -> Command {
    let options = Some(PortOptions { groups: groups.iter().copied().collect(), ..PortOptions::default() });
    let ports = vec![NewPort { options, ..on(NetworkId::default()) }];
    Command::SetVmPorts(SetVmPorts { vm: VM, ports, is_live: false, expected: None })
}

fn report(state: &mut State, sequence: u64, lacks_filtering: bool) {
    let node = NodeId(1);
    let migration = Some(MigrationFacts { lacks_filtering, ..MigrationFacts::default() });
    let report = NodeReport { migration, ..NodeReport::clone(state.nodes[&node].report.as_ref().unwrap()) };
    let (peer_addr, api_addr) = ("h:1".into(), "h:2".into());
    tell(state, Command::ReportNode(ReportNode { node, sequence, peer_addr, api_addr, report })).unwrap();
}

#[test]
fn a_node_that_cannot_filter_gets_no_groups_and_no_rules() {
    let mut state = cluster();
    tell(&mut state, Command::CreateVm(create(1))).unwrap();
    place(&mut state, 1);
    tell(&mut state, group(GROUP)).unwrap();
    tell(&mut state, join(&[GROUP])).unwrap();

    report(&mut state, 2, true);
    assert!(firewall::check_node(&state.vms[&VM], &state.nodes[&NodeId(1)]).is_err());
    let rule = UpdateSecurityGroup { id: GROUP, add: vec![Rule::default()], ..Default::default() };
    let refused = tell(&mut state, Command::UpdateSecurityGroup(rule.clone())).unwrap_err();
    assert!(refused.contains("nf_conntrack_bridge"), "{refused}");
    assert!(tell(&mut state, group(SecurityGroupId(Uuid::from_u128(71)))).is_err());
    tell(&mut state, join(&[])).expect("the VM can still leave its group");
    assert!(firewall::check_node(&state.vms[&VM], &state.nodes[&NodeId(1)]).is_ok());
    let refused = tell(&mut state, join(&[GROUP])).unwrap_err();
    assert!(refused.contains("node n1 cannot enforce the security groups of VM `vm1`"), "{refused}");

    report(&mut state, 3, false);
    tell(&mut state, join(&[GROUP])).unwrap();
    tell(&mut state, Command::UpdateSecurityGroup(rule)).unwrap();
}

#[test]
fn an_open_cluster_encrypts_no_network() {
    let mut state = cluster();
    let settings = NetworkSettings { is_encrypted: true, ..NetworkSettings::default() };
    let change = UpdateNetwork { id: NetworkId::default(), settings, expected: None };
    assert!(tell(&mut state, Command::UpdateNetwork(change)).unwrap_err().contains("holm access close"));
}

#[test]
fn opening_the_cluster_ends_the_encryption_of_its_networks() {
    let mut state = cluster();
    let mut network = state.networks[&NetworkId::default()].clone();
    (network.settings.is_encrypted, state.access.mode) = (true, access::AccessMode::Closed);
    state.networks.insert(network.id, network);
    tell(&mut state, Command::SetAccessMode(SetAccessMode { mode: access::AccessMode::Open })).unwrap();
    assert!(!state.networks[&NetworkId::default()].settings.is_encrypted);
}
