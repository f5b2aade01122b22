//! Addresses, MACs and published ports belong to one VM each, from its creation to its end; a disk is large enough for
//! its image; a guest's secrets appear nowhere else.

mod defaults;
mod lan_addresses;
mod security_groups;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::guest::GuestSeed;
use holm_model::image::{ImageDisk, ImageKind};
use holm_model::network::{Addresses, Bridge, NetworkKind};
use holm_model::node::NodeReport;
use holm_model::port::{Port, Protocol, Publish};
use holm_model::vm::{ObservedState, StopMode, WantPower};
use holm_model::*;
use holm_wording::Worded;
use uuid::Uuid;

use crate::reports;

const BOOT: BootId = BootId(Uuid::from_u128(4));

fn tell(state: &mut State, command: Command) -> Result<(), String> {
    tell_under(3, state, command)
}

fn tell_under(rules: u32, state: &mut State, command: Command) -> Result<(), String> {
    let actor = Actor { name: "admin".into(), project: "default".into() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let applied = apply(state, &Entry { at: Timestamp(1), proposal, rules });
    invariant::check(state).unwrap();
    match applied.reply {
        Reply::Done(_) => Ok(()),
        Reply::Rejected(reason) => Err(reason.worded()),
        Reply::Duplicate(_) => unreachable!("no keys here"),
    }
}

fn image(kind: ImageKind, disk: Option<ImageDisk>) -> Command {
    Command::CreateImage(CreateImage {
        id: ImageId(Uuid::from_u128(if kind == ImageKind::Kernel { 1 } else { 2 })),
        name: if kind == ImageKind::Kernel { "banner".into() } else { "debian".into() },
        kind,
        size_bytes: 10,
        sha256: "a".repeat(64),
        holder: NodeId(1),
        properties: BTreeMap::new(),
        disk,
    })
}

fn cluster() -> State {
    let first_node = AddNode { name: "n1".into(), peer_addr: "h:1".into(), api_addr: "h:2".into() };
    let cluster = ClusterId(Uuid::from_u128(1));
    let disk =
        ImageDisk { format: "qcow2".into(), packed: None, size_bytes: 2 << 30, sha256: "b".repeat(64) };
    let mut state = State::default();
    for command in [
        Command::InitCluster(InitCluster { cluster, name: "c".into(), first_node }),
        image(ImageKind::Kernel, None),
        image(ImageKind::Qcow2Disk, Some(disk)),
    ] {
        tell(&mut state, command).unwrap();
    }
    state
}

fn create(n: u128) -> CreateVm {
    CreateVm {
        id: VmId(Uuid::from_u128(n)),
        name: format!("vm{n}"),
        image: ImageId(Uuid::from_u128(2)),
        size: Some(Size { vcpus: 1, memory_mib: 1024, disk_gib: 2 }),
        guest: NewGuest { ports: vec![on(NetworkId::default())], ..NewGuest::default() },
        ..CreateVm::default()
    }
}

fn on(network: NetworkId) -> NewPort {
    NewPort::on(network)
}

/// A VM with one port that differs from the usual one.
fn with_port(n: u128, change: impl FnOnce(&mut NewPort)) -> Command {
    let mut vm = create(n);
    change(&mut vm.guest.ports[0]);
    Command::CreateVm(vm)
}

fn port(state: &State, n: u128) -> Port {
    state.ports_of(VmId(Uuid::from_u128(n)))[0].clone()
}

fn ip(state: &State, n: u128) -> Ipv4Addr {
    port(state, n).ip.unwrap()
}

fn delete(n: u128) -> Command {
    Command::DeleteVm(DeleteVm { vm: VmId(Uuid::from_u128(n)), expected: None })
}

/// Puts the VM on node 1.
fn place(state: &mut State, n: u128) {
    let node = NodeId(1);
    let classes = [(ResourceClass::Vcpu, 8), (ResourceClass::MemoryMb, 65_536), (ResourceClass::DiskGb, 100)];
    let inventory = classes.map(|(class, total)| (class, Inventory::of(total))).into();
    let report = NodeReport { inventory, ..reports::empty(BOOT) };
    let (peer_addr, api_addr) = ("h:1".into(), "h:2".into());
    tell(state, Command::ReportNode(ReportNode { node, sequence: 1, peer_addr, api_addr, report })).unwrap();
    let incarnation = Incarnation(Uuid::from_u128(2));
    tell(state, Command::BeginLeadership(BeginLeadership { node, term: 1, incarnation })).unwrap();
    let leadership = state.leadership.unwrap().revision;
    tell(state, Command::SetNodeUp(SetNodeUp { leadership, node, up: true })).unwrap();
    let placements = vec![Placement { vm: VmId(Uuid::from_u128(n)), node, choice: None }];
    tell(state, Command::PlaceVms(PlaceVms { leadership, placements, atomic: true })).unwrap();
    assert!(state.vms[&VmId(Uuid::from_u128(n))].claim.is_some());
}

/// Stops the VM, as its node reports it.
fn power_off(state: &mut State, n: u128) {
    let vm = VmId(Uuid::from_u128(n));
    let (want, stop) = (WantPower::Off, StopMode::Force);
    tell(
        state,
        Command::SetVmPower(SetVmPower { vm, want, reboot: false, stop, admitted: None, expected: None }),
    )
    .unwrap();
    let epoch = state.vms[&vm].claim.as_ref().unwrap().epoch;
    let report = VmReport { vm, epoch, run: 1, state: ObservedState::Stopped, armed_for: None, note: None };
    let (node, reports) = (NodeId(1), vec![report]);
    tell(state, Command::ReportVms(ReportVms { node, boot_id: BOOT, sequence: 2, reports })).unwrap();
}

#[test]
fn each_vm_gets_an_address_and_a_mac_of_its_own() {
    let mut state = cluster();
    for n in 1..=3 {
        tell(&mut state, Command::CreateVm(create(n))).unwrap();
    }
    assert_eq!([1, 2, 3].map(|n| ip(&state, n)), [2, 3, 4].map(|d| Ipv4Addr::new(10, 86, 0, d)));
    assert_eq!(port(&state, 1).mac.to_string(), "52:54:00:00:00:01");
    // The low bits of the id are the same as another VM's, so the next free MAC is taken.
    tell(&mut state, Command::CreateVm(create((1 << 24) + 1))).unwrap();
    assert_eq!(port(&state, (1 << 24) + 1).mac.to_string(), "52:54:00:00:00:04");
}

#[test]
fn a_freed_address_rests_until_the_others_were_given_out() {
    let mut state = cluster();
    let subnet = "10.90.0.0/29".parse().unwrap();
    let id = NetworkId(Uuid::from_u128(9));
    let network = CreateNetwork {
        id,
        name: "small".into(),
        settings: Default::default(),
        kind: NetworkKind::Nat { subnet },
    };
    tell(&mut state, Command::CreateNetwork(network)).unwrap();
    let vm = |n| with_port(n, |port| port.network = id);
    // .1 is the gateway, .7 the broadcast address.
    for n in 1..=5 {
        tell(&mut state, vm(n)).unwrap();
        assert_eq!(ip(&state, n), Ipv4Addr::new(10, 90, 0, n as u8 + 1));
    }
    let full = tell(&mut state, vm(6)).unwrap_err();
    assert_eq!(full, "limit reached: every address of network `small` is given out");
    tell(&mut state, delete(4)).unwrap();
    tell(&mut state, delete(2)).unwrap();
    tell(&mut state, vm(6)).unwrap();
    assert_eq!(ip(&state, 6), Ipv4Addr::new(10, 90, 0, 3));
}

#[test]
fn an_address_that_is_taken_is_refused_with_its_owner() {
    let mut state = cluster();
    let eight = Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 };
    tell(&mut state, with_port(1, |port| port.publish = vec![eight])).unwrap();
    let (taken, mac) = (ip(&state, 1), port(&state, 1).mac);
    let udp = Publish { protocol: Protocol::Udp, ..eight };
    for (wanted, refusal) in [
        (with_port(2, |port| port.ip = Some(taken)), "ip: 10.86.0.2 is VM `vm1`'s"),
        (with_port(2, |port| port.mac = Some(mac)), "mac: 52:54:00:00:00:01 is VM `vm1`'s"),
        (
            with_port(2, |port| port.publish = vec![udp, eight]),
            "publish: port 8080 of the nodes leads to VM `vm1` already",
        ),
        (with_port(2, |port| port.publish = vec![udp, udp]), "publish: names port 8080 of the nodes twice"),
        (
            with_port(2, |port| port.ip = Some([10, 86, 0, 1].into())),
            "ip: 10.86.0.1 is the gateway of network `default`",
        ),
        (
            with_port(2, |port| port.ip = Some([10, 87, 0, 1].into())),
            "ip: 10.87.0.1 is no machine's address in 10.86.0.0/16 of network `default`",
        ),
    ] {
        assert_eq!(tell(&mut state, wanted), Err(refusal.into()));
    }
    tell(&mut state, with_port(2, |port| port.publish = vec![udp])).unwrap();
}

#[test]
fn a_vm_keeps_its_address_when_its_networks_change() {
    let mut state = cluster();
    tell(&mut state, Command::CreateVm(create(1))).unwrap();
    let before = port(&state, 1);
    let lan = NetworkId(Uuid::from_u128(9));
    let bridge = Bridge { device: "br0".into(), vlan: None, addresses: None, unmanaged_only: false };
    let network = CreateNetwork {
        id: lan,
        name: "lan".into(),
        settings: Default::default(),
        kind: NetworkKind::Bridge(bridge),
    };
    tell(&mut state, Command::CreateNetwork(network)).unwrap();
    let set = |ports| {
        Command::SetVmPorts(SetVmPorts {
            vm: VmId(Uuid::from_u128(1)),
            is_live: false,
            ports,
            expected: None,
        })
    };
    let both = || vec![on(lan), on(NetworkId::default())];
    tell(&mut state, set(vec![on(NetworkId::default())])).unwrap();
    place(&mut state, 1);
    let refused = tell(&mut state, set(both()));
    assert_eq!(refused, Err("VM `vm1` is on: stop it first, then change its networks".into()));
    let publish = vec![Publish { protocol: Protocol::Tcp, node_port: 80, guest_port: 80 }];
    let published = NewPort { publish, ..on(NetworkId::default()) };
    tell(&mut state, set(vec![published])).unwrap();
    tell(&mut state, set(vec![on(NetworkId::default())])).unwrap();
    power_off(&mut state, 1);
    tell(&mut state, set(both())).unwrap();
    let ports = state.ports_of(VmId(Uuid::from_u128(1)));
    assert_eq!((ports[0].ip, &ports[1]), (None, &before));
    assert!(ports[0].mac != ports[1].mac);
    let used = tell(&mut state, Command::DeleteNetwork(DeleteNetwork { id: lan, expected: None }));
    assert_eq!(used, Err("the network `lan` is in use by vm1".into()));
    tell(&mut state, set(Vec::new())).unwrap();
    tell(&mut state, Command::DeleteNetwork(DeleteNetwork { id: lan, expected: None })).unwrap();
}

#[test]
fn subnets_that_cannot_work_are_refused_by_field() {
    let mut state = cluster();
    let nat = |subnet: &str| NetworkKind::Nat { subnet: subnet.parse().unwrap() };
    let lan = |first: [u8; 4], last: [u8; 4]| {
        let subnet = "192.168.1.0/24".parse().unwrap();
        let addresses = Addresses { subnet, gateway: None, first: first.into(), last: last.into() };
        NetworkKind::Bridge(Bridge {
            device: "eth0".into(),
            vlan: None,
            addresses: Some(addresses),
            unmanaged_only: false,
        })
    };
    for (kind, refusal) in [
        (nat("10.86.5.0/24"), "subnet: 10.86.5.0/24 overlaps 10.86.0.0/16 of network `default`"),
        (nat("10.0.0.0/8"), "subnet: 10.0.0.0/8 overlaps 10.86.0.0/16 of network `default`"),
        (nat("10.90.0.7/24"), "subnet: 10.90.0.7/24 is an address in a subnet: write 10.90.0.0/24"),
        (nat("10.90.0.0/31"), "subnet: 10.90.0.0/31: its prefix must be /8 to /29"),
        (nat("127.0.0.0/16"), "subnet: 127.0.0.0/16 holds addresses that no machine may have"),
        (lan([192, 168, 1, 9], [192, 168, 1, 2]), "range: 192.168.1.9-192.168.1.2 is no range"),
        (lan([192, 168, 1, 9], [192, 168, 2, 2]), "range: 192.168.1.9-192.168.2.2 is no range"),
    ] {
        let id = NetworkId(Uuid::from_u128(9));
        let refused = tell(
            &mut state,
            Command::CreateNetwork(CreateNetwork {
                id,
                name: "x".into(),
                settings: Default::default(),
                kind,
            }),
        );
        let refused = refused.unwrap_err();
        assert!(refused.starts_with(refusal), "{refused}");
    }
}

#[test]
fn a_disk_smaller_than_its_image_is_refused_with_both_sizes() {
    let mut state = cluster();
    let size = Some(Size { vcpus: 1, memory_mib: 1024, disk_gib: 1 });
    let refused = tell(&mut state, Command::CreateVm(CreateVm { size, ..create(1) })).unwrap_err();
    assert_eq!(refused, "disk_gib: is 1, and image `debian` needs 2 (2147483648 bytes)");
}

#[test]
fn user_data_is_deleted_with_its_vm_and_never_printed() {
    let mut state = cluster();
    let seed = GuestSeed {
        password_hash: None,
        ssh_keys: vec!["ssh-ed25519 AAAA anna".into()],
        user_data: Some("#cloud-config\npassword: secret\n".into()),
    };
    assert!(!format!("{seed:?}").contains("secret"));
    let guest = NewGuest { seed: Some(seed), ..NewGuest::default() };
    let kernel = CreateVm { image: ImageId(Uuid::from_u128(1)), guest: guest.clone(), ..create(1) };
    let refused = tell(&mut state, Command::CreateVm(kernel)).unwrap_err();
    assert!(refused.starts_with("user_data: image `banner` is a kernel"), "{refused}");
    tell(&mut state, Command::CreateVm(CreateVm { guest, ..create(1) })).unwrap();
    assert_eq!(state.seeds.len(), 1);
    tell(&mut state, delete(1)).unwrap();
    assert_eq!((state.seeds.len(), state.ports.len()), (0, 0));
}

#[test]
fn a_private_key_is_refused() {
    let mut state = cluster();
    let create =
        |key: &str| Command::CreateKeypair(CreateKeypair { name: "anna".into(), public_key: key.into() });
    let refused = tell(&mut state, create("-----BEGIN OPENSSH PRIVATE KEY-----")).unwrap_err();
    assert!(refused.contains("give the public one"), "{refused}");
    tell(&mut state, create("ssh-ed25519 AAAA anna")).unwrap();
    assert_eq!(tell(&mut state, create("ssh-ed25519 AAAB")), Err("the key pair name `anna` is taken".into()));
}

#[test]
fn entries_of_earlier_rules_make_no_ports_and_no_networks() {
    let mut state = cluster();
    let actor = Actor { name: "admin".into(), project: "default".into() };
    let flavor = CreateFlavor {
        id: FlavorId(Uuid::from_u128(7)),
        name: "f".into(),
        size: Size { vcpus: 1, memory_mib: 64, disk_gib: 2 },
        extra_specs: BTreeMap::new(),
    };
    tell(&mut state, Command::CreateFlavor(flavor)).unwrap();
    let command = Command::CreateVm(CreateVm { flavor: FlavorId(Uuid::from_u128(7)), ..create(1) });
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let applied = apply(&mut state, &Entry { at: Timestamp(1), proposal, rules: 2 });
    assert!(matches!(applied.reply, Reply::Done(_)), "{:?}", applied.reply);
    assert!(state.ports.is_empty());
    assert_eq!(state.vms[&VmId(Uuid::from_u128(1))].spec.size.memory_mib, 64, "the flavor's");
}

#[test]
fn vms_of_a_batch_get_the_seed_of_the_first() {
    let mut state = cluster();
    let seed =
        GuestSeed { ssh_keys: vec!["ssh-ed25519 AAAA anna".into()], user_data: None, password_hash: None };
    let mut items: Vec<CreateVm> = (1..=3).map(create).collect();
    items[0].guest.seed = Some(seed.clone());
    tell(&mut state, Command::CreateVms(CreateVms { items, atomic: true })).unwrap();
    assert!(state.seeds.len() == 3 && state.seeds.values().all(|other| *other == seed));
}

#[test]
fn a_flavor_too_small_for_its_image_is_refused_in_the_words_of_its_rules() {
    let mut state = cluster();
    let flavor = FlavorId(Uuid::from_u128(7));
    let size = Size { vcpus: 1, memory_mib: 64, disk_gib: 1 };
    let create_flavor = CreateFlavor { id: flavor, name: "f".into(), size, extra_specs: BTreeMap::new() };
    tell(&mut state, Command::CreateFlavor(create_flavor)).unwrap();
    let released = "flavor: its disk of 1 GiB is smaller than image `debian` (2147483648 bytes)";
    for (rules, words) in [(2, released.to_owned()), (3, format!("{released}: use one of 2 GiB or more"))] {
        let command =
            Command::CreateVm(CreateVm { flavor, size: None, guest: NewGuest::default(), ..create(1) });
        let actor = Actor { name: "admin".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: state.revision, actor, command };
        let Reply::Rejected(refusal) = apply(&mut state, &Entry { at: Timestamp(1), proposal, rules }).reply
        else {
            panic!("a disk of 1 GiB holds no image of 2 GiB");
        };
        assert_eq!(refusal.worded(), words);
    }
}
