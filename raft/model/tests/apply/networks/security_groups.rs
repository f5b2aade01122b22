//! The cluster accepts no rule that a node cannot enforce, and no encryption that a node cannot provide.

use holm_model::migration_facts::MigrationFacts;
use holm_model::mirror::{MeshKey, ReplicationFacts};
use holm_model::network::NetworkSettings;
use holm_model::port::{ExtraAddress, Mac, PortOptions};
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
    let facts = MigrationFacts { lacks_filtering, ..MigrationFacts::default() };
    change_report(state, sequence, |report| report.migration = Some(facts));
}

fn change_report(state: &mut State, sequence: u64, change: impl FnOnce(&mut NodeReport)) {
    let node = NodeId(1);
    let mut report = NodeReport::clone(state.nodes[&node].report.as_ref().unwrap());
    change(&mut report);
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
    assert!(
        firewall::check_node(firewall::needs_of(&state, &state.vms[&VM]), &state.nodes[&NodeId(1)]).is_err()
    );
    let rule = UpdateSecurityGroup { id: GROUP, add: vec![Rule::default()], ..Default::default() };
    let refused = tell(&mut state, Command::UpdateSecurityGroup(rule.clone())).unwrap_err();
    assert!(refused.contains("nf_tables"), "{refused}");
    assert!(tell(&mut state, group(SecurityGroupId(Uuid::from_u128(71)))).is_err());
    tell(&mut state, join(&[])).expect("the VM can still leave its group");
    assert!(
        firewall::check_node(firewall::needs_of(&state, &state.vms[&VM]), &state.nodes[&NodeId(1)]).is_ok()
    );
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
    let change = UpdateNetwork { id: NetworkId::default(), settings, lan: None, expected: None };
    assert!(tell(&mut state, Command::UpdateNetwork(change)).unwrap_err().contains("holm access close"));
}

#[test]
fn an_encrypted_network_keeps_the_cluster_closed_and_its_vms_on_nodes_with_wireguard() {
    let mut state = cluster();
    tell(&mut state, Command::CreateVm(create(1))).unwrap();
    place(&mut state, 1);
    let report_mesh = |state: &mut State, sequence, no_mesh: Option<&str>| {
        let facts = ReplicationFacts {
            mesh_key: Some(MeshKey([7; 32])),
            no_mesh: no_mesh.map(Into::into),
            ..Default::default()
        };
        change_report(state, sequence, |report| report.replication = Some(Box::new(facts)));
    };
    report_mesh(&mut state, 2, None);
    let key = SetNodeKey { node: NodeId(1), key: secret::Digest([1; 32]) };
    tell(&mut state, Command::SetNodeKey(key)).unwrap();
    state.access.mode = access::AccessMode::Closed;
    let encrypt = |is_encrypted| {
        let settings = NetworkSettings { is_encrypted, ..NetworkSettings::default() };
        Command::UpdateNetwork(UpdateNetwork {
            id: NetworkId::default(),
            settings,
            lan: None,
            expected: None,
        })
    };
    tell(&mut state, encrypt(true)).unwrap();
    let open = Command::SetAccessMode(SetAccessMode { mode: access::AccessMode::Open });
    assert!(tell(&mut state, open.clone()).unwrap_err().contains("--encryption off"));

    report_mesh(&mut state, 3, Some("wg is missing"));
    let refusal = firewall::check_node(firewall::needs_of(&state, &state.vms[&VM]), &state.nodes[&NodeId(1)])
        .unwrap_err();
    assert!(refusal.worded().contains("wg is missing"));
    tell(&mut state, encrypt(false)).unwrap();
    assert!(
        firewall::check_node(firewall::needs_of(&state, &state.vms[&VM]), &state.nodes[&NodeId(1)]).is_ok()
    );
    tell(&mut state, open).unwrap();
}

#[test]
fn no_other_vm_gets_an_extra_address_or_its_mac() {
    let mut state = cluster();
    let ipv6 = |subnet6| {
        let settings = NetworkSettings { subnet6, ..NetworkSettings::default() };
        Command::UpdateNetwork(UpdateNetwork {
            id: NetworkId::default(),
            settings,
            lan: None,
            expected: None,
        })
    };
    tell(&mut state, ipv6("fd00::/64".parse().ok())).unwrap();
    let (shared, derived) = (Mac([0, 0, 0x5e, 0, 1, 7]), Mac([0x52, 0x54, 0, 1, 2, 3]));
    let extra = |subnet: &str, mac| ExtraAddress { subnet: subnet.parse().unwrap(), mac };
    let extra_addresses =
        vec![extra("10.86.0.3/32", Some(shared)), extra("fd00::5054:ff:fe01:203/128", None)];
    let mut options = PortOptions { extra_addresses, ..PortOptions::default() };
    tell(&mut state, with_port(1, |port| port.options = Some(options.clone()))).unwrap();
    for mac in [shared, derived] {
        let refused = tell(&mut state, with_port(2, |port| port.mac = Some(mac))).unwrap_err();
        assert!(refused.contains("extra address of VM `vm1`"), "{refused}");
    }
    tell(&mut state, Command::CreateVm(create(2))).unwrap();
    assert_eq!(ip(&state, 2), Ipv4Addr::new(10, 86, 0, 4));

    tell(&mut state, ipv6(None)).unwrap();
    options.egress_bits_per_s = Some(64_000);
    let ports = vec![NewPort { options: Some(options), ..on(NetworkId::default()) }];
    let change = SetVmPorts { vm: VM, ports, is_live: false, expected: None };
    tell(&mut state, Command::SetVmPorts(change)).expect("the IPv6 address is not checked again");
}
