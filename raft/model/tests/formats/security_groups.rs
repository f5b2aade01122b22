//! Security groups, the options of ports and the settings of networks: a sample of each command with every field, and a
//! snapshot that contains them.

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::migration_facts::MigrationFacts;
use holm_model::network::{NetworkKind, NetworkSettings};
use holm_model::node::NodeReport;
use holm_model::port::{ExtraAddress, Mac, PortOptions};
use holm_model::security_group::{Direction, Family, Remote, Rule, Spelling, TCP};
use holm_model::vm::Hardware;
use holm_model::*;

use super::{committed, entry, steered, uuid};

fn group() -> SecurityGroupId {
    SecurityGroupId(uuid(70))
}

fn rules() -> Vec<Rule> {
    let egress = Rule { direction: Direction::Egress, ..Rule::default() };
    vec![
        Rule {
            direction: Direction::Ingress,
            family: Some(Family::Ipv6),
            protocol: Some(TCP),
            ports: Some((80, 90)),
            remote: Remote::Group(group()),
            description: "web".into(),
            spelling: None,
        },
        Rule { remote: Remote::Subnet("192.0.2.0/24".parse().unwrap()), ..egress.clone() },
        egress,
    ]
}

fn settings(is_encrypted: bool) -> NetworkSettings {
    NetworkSettings {
        subnet6: Some("fd00:1::/64".parse().unwrap()),
        resolvers: vec!["192.0.2.53".parse().unwrap(), "2001:db8::53".parse().unwrap()],
        domain: Some("shop.example".into()),
        is_encrypted,
        ..Default::default()
    }
}

fn network() -> Command {
    let kind = NetworkKind::Nat { subnet: "10.90.0.0/24".parse().unwrap() };
    Command::CreateNetwork(CreateNetwork {
        id: NetworkId(uuid(50)),
        name: "shop".into(),
        kind,
        settings: settings(false),
    })
}

fn ports() -> Vec<NewPort> {
    let extra =
        ExtraAddress { subnet: "10.90.0.250/32".parse().unwrap(), mac: Some(Mac([0, 0, 0x5e, 0, 1, 1])) };
    let options = Some(PortOptions {
        groups: [group()].into(),
        ingress_bits_per_s: Some(1_000_000),
        egress_bits_per_s: Some(2_000_000),
        extra_addresses: vec![extra],
    });
    vec![NewPort { options, ..NewPort::on(NetworkId(uuid(50))) }]
}

fn vm() -> Command {
    Command::CreateVm(CreateVm {
        id: VmId(uuid(61)),
        flavor: FlavorId::default(),
        image: ImageId(uuid(60)),
        scheduling: Default::default(),
        size: Some(Size { vcpus: 2, memory_mib: 2048, disk_gib: 20 }),
        guest: NewGuest { ports: ports(), ..NewGuest::default() },
        ..steered(GroupId(uuid(8)))
    })
}

pub fn commands() -> Vec<Command> {
    let (id, expected) = (group(), Some(Revision(3)));
    vec![
        Command::CreateSecurityGroup(CreateSecurityGroup {
            id,
            name: "db".into(),
            description: "data".into(),
            rules: rules(),
        }),
        Command::UpdateSecurityGroup(UpdateSecurityGroup {
            id,
            description: Some("more".into()),
            remove: [1, 2].into(),
            add: rules(),
            expected,
        }),
        Command::DeleteSecurityGroup(DeleteSecurityGroup { id, expected }),
        Command::UpdateNetwork(UpdateNetwork {
            id: NetworkId(uuid(50)),
            settings: settings(true),
            lan: None,
            expected,
        }),
    ]
}

#[test]
fn new_fields_of_older_commands_need_version_6_and_are_written_unchanged() {
    let live = SetVmPorts { vm: VmId(uuid(61)), ports: Vec::new(), is_live: true, expected: None };
    let with_options = SetVmPorts { ports: ports(), is_live: false, ..live.clone() };
    let ipv6_address = "2001:db8::1".parse().ok();
    let migration = Some(MigrationFacts { lacks_filtering: true, ipv6_address, ..MigrationFacts::default() });
    let (node, peer_addr, api_addr) = (NodeId(1), "10.0.0.1:7461".into(), "10.0.0.1:7460".into());
    let facts = ReportNode {
        node,
        sequence: 1,
        peer_addr,
        api_addr,
        report: NodeReport { migration, ..super::report() },
    };
    let interfaces = vec![Mac([0x52, 0x54, 0, 1, 2, 3])];
    let has = Some(Hardware { vcpus: 1, memory_mib: 64, disk_gib: 1, volumes: Vec::new(), interfaces });
    let hardware = ReportHardware {
        node,
        vm: super::vm(),
        epoch: super::epoch(),
        run: 2,
        revision: Revision(42),
        obstacle: None,
        has,
    };
    for (name, command) in [
        ("ReportNode-networks", Command::ReportNode(facts)),
        ("ReportHardware-interfaces", Command::ReportHardware(hardware)),
        ("CreateNetwork-settings", network()),
        ("CreateVm-port-options", vm()),
        ("SetVmPorts-live", Command::SetVmPorts(live)),
        ("SetVmPorts-options", Command::SetVmPorts(with_options)),
    ] {
        assert_eq!(command.needs_version(), 6, "{name}");
        let entry = Entry { rules: 7, ..entry(command) };
        let bytes = entry.encode();
        let committed = committed(&format!("entry-{name}.mp"), &bytes);
        assert_eq!(Entry::decode(&committed).unwrap(), entry, "{name} is read differently");
        assert_eq!(bytes, committed, "{name} is written differently");
    }
}

#[test]
fn a_snapshot_with_security_groups_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().find(|command| matches!(command, Command::InitCluster(_)));
    let records = [commands().remove(0), network(), super::networks::disk_image(), vm()];
    let mut state = State::default();
    for command in cluster.into_iter().chain(records) {
        let mut entry = Entry { rules: 7, ..entry(command) };
        entry.proposal.key = None;
        let applied = apply(&mut state, &entry);
        assert!(matches!(applied.reply, Reply::Done(_)), "{:?}: {:?}", entry.proposal.command, applied.reply);
        invariant::check(&state).unwrap();
    }
    // Only a running VM gets an interface on a spare tap.
    state.ports.get_mut(&VmId(uuid(61))).unwrap()[0].slot = Some(9);
    let bytes = snapshot::encode(&state);
    let committed = committed("snapshot-security-groups.mp", &bytes);
    assert_eq!(snapshot::decode(&committed).unwrap(), state);
    assert_eq!(bytes, committed);
}

#[test]
fn spelling_of_a_rule_is_read_and_written_unchanged() {
    let spelling = Spelling { protocol: Some("112".into()), subnet: Some("192.0.2.7".into()) };
    let entry = entry(Command::CreateSecurityGroup(CreateSecurityGroup {
        id: group(),
        name: "db".into(),
        description: String::new(),
        rules: vec![Rule { spelling: Some(Box::new(spelling)), ..Rule::default() }],
    }));
    let committed = committed("entry-CreateSecurityGroup-version-7.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}
