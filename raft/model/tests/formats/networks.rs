//! Networks, ports, key pairs and seeds: a sample of each command about them, with every field, and a snapshot that
//! contains them.

use std::collections::BTreeMap;

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::guest::GuestSeed;
use holm_model::image::{ImageDisk, ImageKind};
use holm_model::network::{Addresses, Bridge, NetworkKind};
use holm_model::port::{Mac, Protocol, Publish};
use holm_model::*;

use super::{committed, entry, steered, uuid};

fn lan() -> NetworkKind {
    NetworkKind::Bridge(Bridge {
        device: "eth0".into(),
        vlan: Some(20),
        addresses: Some(Addresses {
            subnet: "192.168.7.0/24".parse().unwrap(),
            gateway: Some([192, 168, 7, 1].into()),
            first: [192, 168, 7, 100].into(),
            last: [192, 168, 7, 150].into(),
        }),
        unmanaged_only: false,
    })
}

fn unmanaged_lan() -> Command {
    let bridge = Bridge { device: "eth0".into(), vlan: None, addresses: None, unmanaged_only: true };
    let kind = NetworkKind::Bridge(bridge);
    Command::CreateNetwork(CreateNetwork {
        id: NetworkId(uuid(50)),
        name: "lan".into(),
        settings: Default::default(),
        kind,
    })
}

fn changed_lan() -> Command {
    let lan = Some(Bridge { device: "br1".into(), vlan: Some(5), addresses: None, unmanaged_only: true });
    let (id, settings) = (NetworkId(uuid(50)), Default::default());
    Command::UpdateNetwork(UpdateNetwork { id, settings, lan, expected: None })
}

fn port(network: u128) -> NewPort {
    NewPort {
        network: NetworkId(uuid(network)),
        mac: Some(Mac([0x52, 0x54, 0, 1, 2, 3])),
        ip: Some([192, 168, 7, 110].into()),
        publish: Vec::new(),
        options: None,
    }
}

fn published() -> NewPort {
    let publish = vec![Publish { protocol: Protocol::Udp, node_port: 5353, guest_port: 53 }];
    NewPort { publish, ..NewPort::on(NetworkId::default()) }
}

pub fn commands() -> Vec<Command> {
    let expected = Some(Revision(3));
    vec![
        Command::CreateNetwork(CreateNetwork {
            id: NetworkId(uuid(50)),
            name: "lan".into(),
            settings: Default::default(),
            kind: lan(),
        }),
        Command::DeleteNetwork(DeleteNetwork { id: NetworkId(uuid(50)), expected }),
        Command::SetVmPorts(SetVmPorts {
            vm: VmId(uuid(61)),
            is_live: false,
            ports: vec![port(50), published()],
            expected,
        }),
        Command::CreateKeypair(CreateKeypair {
            name: "anna".into(),
            public_key: "ssh-ed25519 AAAA anna".into(),
        }),
        Command::DeleteKeypair(DeleteKeypair { name: "anna".into(), expected }),
    ]
}

pub fn disk_image() -> Command {
    Command::CreateImage(CreateImage {
        id: ImageId(uuid(60)),
        name: "debian".into(),
        kind: ImageKind::Qcow2Disk,
        size_bytes: 300 << 20,
        sha256: "cd".repeat(32),
        holder: NodeId(1),
        properties: BTreeMap::from([("os_admin_user".into(), "debian".into())]),
        disk: Some(ImageDisk {
            format: "qcow2".into(),
            packed: Some("xz".into()),
            size_bytes: 2 << 30,
            sha256: "ef".repeat(32),
        }),
    })
}

fn guest() -> Command {
    let seed = GuestSeed {
        password_hash: None,
        ssh_keys: vec!["ssh-ed25519 AAAA anna".into()],
        user_data: Some("#cloud-config\n".into()),
    };
    Command::CreateVm(CreateVm {
        id: VmId(uuid(61)),
        name: "web".into(),
        flavor: FlavorId::default(),
        image: ImageId(uuid(60)),
        scheduling: Default::default(),
        size: Some(Size { vcpus: 2, memory_mib: 2048, disk_gib: 20 }),
        guest: NewGuest { ports: vec![port(50), published()], seed: Some(seed), ..NewGuest::default() },
        ..steered(GroupId(uuid(8)))
    })
}

#[test]
fn entries_about_guests_are_read_and_written_unchanged() {
    let off = CreateVm { guest: NewGuest { off: true, ..NewGuest::default() }, ..steered(GroupId(uuid(8))) };
    for (name, rules, command) in [
        ("CreateImage-disk", 3, disk_image()),
        ("CreateVm-guest", 3, guest()),
        ("CreateVm-off", 5, Command::CreateVm(off)),
        ("CreateNetwork-unmanaged", 7, unmanaged_lan()),
        ("UpdateNetwork-lan", 10, changed_lan()),
    ] {
        let entry = Entry { rules, ..entry(command) };
        let bytes = entry.encode();
        let committed = committed(&format!("entry-{name}.mp"), &bytes);
        assert_eq!(Entry::decode(&committed).unwrap(), entry, "{name} is read differently");
        assert_eq!(bytes, committed, "{name} is written differently");
    }
}

#[test]
fn a_snapshot_with_networks_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().find(|command| matches!(command, Command::InitCluster(_)));
    let is_create = |command: &Command| command.name().starts_with("Create");
    let records = commands().into_iter().filter(is_create).chain([disk_image(), guest()]);
    let mut state = State::default();
    for command in cluster.into_iter().chain(records) {
        let mut entry = Entry { rules: 3, ..entry(command) };
        entry.proposal.key = None;
        let applied = apply(&mut state, &entry);
        assert!(matches!(applied.reply, Reply::Done(_)), "{:?}: {:?}", entry.proposal.command, applied.reply);
        invariant::check(&state).unwrap();
    }
    let bytes = snapshot::encode(&state);
    let committed = committed("snapshot-6.mp", &bytes);
    assert_eq!(snapshot::decode(&committed).unwrap(), state);
    assert_eq!(bytes, committed);
}
