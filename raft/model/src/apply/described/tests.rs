use uuid::Uuid;

use super::*;
use crate::command::{
    Actor, AddNode, Command, CreateImage, CreateNetwork, DeleteVm, Entry, InitCluster, Proposal,
};
use crate::records::disk_snapshot::ScheduleSettings;
use crate::records::image::ImageKind;
use crate::records::network::NetworkKind;
use crate::records::port::{Mac, Protocol, Publish};
use crate::records::vm::{GuestProfile, VmMetadata};
use crate::state::replicated::State;
use crate::values::id::{ClusterId, GroupId, ImageId, NetworkId, NodeId, SecurityGroupId, Timestamp};
use crate::values::reply::Reply;
use crate::values::resources::Size;
use crate::values::version::RULES;

const IMAGE: ImageId = ImageId(Uuid::from_u128(1));
const NETWORK: NetworkId = NetworkId(Uuid::from_u128(2));
const OLD: VmId = VmId(Uuid::from_u128(3));
const NEW: VmId = VmId(Uuid::from_u128(4));

fn actor() -> Actor {
    Actor { name: "admin".into(), project: "default".into() }
}

fn run(state: &mut State, command: Command) {
    let proposal = Proposal { key: None, seen: state.revision, actor: actor(), command };
    let reply = crate::apply(state, &Entry::new(Timestamp(1), proposal)).reply;
    assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
}

/// A cluster with the VM [`OLD`], and a description of it that also has the settings which a creation cannot give.
fn cluster() -> (State, VmDescription) {
    let mut state = State::default();
    let first_node = AddNode { name: "n1".into(), peer_addr: "h:1".into(), api_addr: "h:2".into() };
    let cluster = InitCluster { cluster: ClusterId::default(), name: "shop".into(), first_node };
    let image = CreateImage {
        id: IMAGE,
        name: "debian".into(),
        kind: ImageKind::RawDisk,
        size_bytes: 10,
        sha256: "a".repeat(64),
        holder: NodeId(1),
        properties: Default::default(),
        disk: None,
    };
    let kind = NetworkKind::Nat { subnet: "10.9.0.0/24".parse().unwrap() };
    let network = CreateNetwork { id: NETWORK, name: "office".into(), kind, settings: Default::default() };
    let publish = vec![Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 }];
    let port = NewPort { mac: Some(Mac([2, 0, 0, 0, 0, 1])), publish, ..NewPort::on(NETWORK) };
    let vm = CreateVm {
        id: OLD,
        name: "web".into(),
        image: IMAGE,
        node: Some(NodeId(1)),
        size: Some(Size { vcpus: 1, memory_mib: 64, disk_gib: 1 }),
        guest: NewGuest { ports: vec![port], ..NewGuest::default() },
        ..CreateVm::default()
    };
    run(&mut state, Command::InitCluster(cluster));
    run(&mut state, Command::CreateImage(image));
    run(&mut state, Command::CreateNetwork(network));
    run(&mut state, Command::CreateVm(vm));
    let mut described = state.describe(&state.vms[&OLD]);
    described.metadata = VmMetadata { protected: true, description: "the shop".into(), ..Default::default() };
    described.snapshot_schedule = Some(ScheduleSettings { every_s: 3600, keep: 2, max_pause_s: 5 });
    described.spec.profile = GuestProfile::Original;
    described.spec.extra_specs.insert("resources:CUSTOM_DONGLE".into(), "1".into());
    described.ports[0].slot = Some(3);
    (state, described)
}

fn delete_original(state: &mut State) {
    run(state, Command::DeleteVm(DeleteVm { vm: OLD, expected: None }));
}

/// The description of the new VM, and the codes of the messages.
fn create(
    state: &mut State,
    described: &VmDescription,
    keeps_identity: bool,
) -> (VmDescription, Vec<String>) {
    let (actor, revision) = (actor(), state.revision);
    let mut cx = Cx {
        state,
        at: Timestamp(2),
        actor: &actor,
        seen: revision,
        revision,
        rules: RULES,
        events: Vec::new(),
    };
    let new = Described {
        id: NEW,
        name: "again".into(),
        off: false,
        admitted: None,
        keeps_identity,
        from_top: false,
    };
    let messages = cx.create_described(described, &new).unwrap();
    let codes = messages.iter().map(|message| message.as_coded().unwrap().code().to_owned());
    (state.describe(&state.vms[&NEW]), codes.collect())
}

#[test]
fn successor_of_a_deleted_vm_has_every_setting() {
    let (mut state, old) = cluster();
    delete_original(&mut state);
    let (new, messages) = create(&mut state, &old, true);
    assert_eq!(messages, [""; 0]);
    assert_eq!((new.instance_id(), new.origin.predecessors[0].vm), (OLD, OLD));
    assert_eq!(VmDescription { id: OLD, name: "web".into(), origin: Default::default(), ..new }, old);
}

#[test]
fn successor_names_the_settings_that_another_vm_has() {
    let (mut state, old) = cluster();
    let (new, messages) = create(&mut state, &old, true);
    assert_eq!(
        messages,
        ["described_instance_id_taken", "setting_left_out", "setting_left_out", "setting_left_out"]
    );
    assert_eq!((new.instance_id(), new.ports[0].network, new.ports[0].publish.len()), (NEW, NETWORK, 0));
}

#[test]
fn successor_names_the_settings_that_the_cluster_has_lost() {
    let (mut state, mut old) = cluster();
    delete_original(&mut state);
    let gone = Uuid::from_u128(99);
    (old.spec.flavor, old.spec.node) = (FlavorId(gone), Some(NodeId(9)));
    old.spec.availability = Availability::Failover;
    old.spec.scheduling.group = Some(GroupId(gone));
    old.ports.push(Port { network: NetworkId(gone), ..old.ports[0].clone() });
    old.ports[0].options.groups.insert(SecurityGroupId(gone));
    let (new, messages) = create(&mut state, &old, true);
    let expected = [
        "described_flavor_deleted",
        "described_node_removed",
        "described_group_deleted",
        "described_interface_unfiltered",
        "described_network_deleted",
        "described_port_closed",
        "described_without_failover",
    ];
    assert_eq!(messages, expected);
    assert_eq!((new.ports.len(), new.spec.extra_specs), (1, old.spec.extra_specs));
}

#[test]
fn copy_takes_nothing_from_its_original() {
    let (mut state, old) = cluster();
    let (new, messages) = create(&mut state, &old, false);
    assert_eq!(messages, ["copy_without_placement", "copy_without_published_port"]);
    assert_eq!((new.instance_id(), new.metadata.protected), (NEW, false));
    assert_eq!(new.spec, VmSpec { node: None, ..old.spec });
    assert_eq!(new.snapshot_schedule, old.snapshot_schedule);
}
