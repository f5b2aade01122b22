//! The isolation of networks, and the addresses of hosts.

use holm_model::migration_facts::MigrationFacts;
use holm_model::network::NetworkSettings;

use super::*;

#[test]
fn entries_with_isolation_need_version_11_and_stay_unchanged() {
    let allowed =
        ["host:123/udp", "projects:office+shop", "low-ports"].map(|text| text.parse().unwrap()).into();
    let settings =
        NetworkSettings { is_encryption_chosen: true, is_isolated: true, allowed, ..Default::default() };
    let facts = MigrationFacts {
        addresses: ["10.0.0.1".parse().unwrap(), "fd00::1".parse().unwrap()].into(),
        ..Default::default()
    };
    let (peer_addr, api_addr) = ("10.0.0.1:7461".into(), "10.0.0.1:7460".into());
    let report = NodeReport { migration: Some(facts), ..report() };
    for command in [
        Command::UpdateNetwork(UpdateNetwork {
            id: NetworkId(uuid(50)),
            settings,
            lan: None,
            expected: None,
        }),
        Command::ReportNode(ReportNode { node: NodeId(1), sequence: 1, peer_addr, api_addr, report }),
    ] {
        assert_eq!(command.needs_version(), 11);
        let (name, entry) = (format!("entry-{}-isolation.mp", command.name()), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}
