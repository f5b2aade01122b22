//! The OpenStack API and the records that exist for it: a sample of each command with every field, and a snapshot with them.

use std::collections::BTreeMap;

use holm_model::access::{AccessRole, Delegation};
use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::network::{NetworkKind, NetworkLabels, NetworkSettings, SubnetLabel};
use holm_model::operation::{CaptureImage, Job, MigrationRequest, Operation, Target, Work};
use holm_model::secret::{Digest, Secret};
use holm_model::vm::Unconfirmed;
use holm_model::*;

use super::cells::{check, state_under};
use super::{committed, entry, networks, uuid, vm, vm_actions};

fn pairs() -> BTreeMap<String, String> {
    [("role".to_owned(), "web".to_owned())].into()
}

fn changes() -> BTreeMap<String, Option<String>> {
    [("role".to_owned(), Some("web".to_owned())), ("old".to_owned(), None)].into()
}

fn with_subnet() -> CreateNetwork {
    let label = |name: &str| Some(SubnetLabel { name: name.into(), description: "tills".into() });
    let labels =
        NetworkLabels { description: "The shop".into(), subnet: label("four"), subnet6: label("six") };
    CreateNetwork {
        id: NetworkId(uuid(50)),
        name: "shop".into(),
        kind: NetworkKind::Nat { subnet: "10.90.0.0/24".parse().unwrap() },
        settings: NetworkSettings { labels, ..NetworkSettings::default() },
    }
}

fn empty_network(number: u128, name: &str, expected: Option<Revision>) -> Command {
    let (id, description) = (NetworkId(uuid(number)), "The shop".into());
    Command::PutEmptyNetwork(PutEmptyNetwork { id, name: name.into(), description, expected })
}

pub fn commands() -> Vec<Command> {
    let (expected, later) = (Some(Revision(3)), Timestamp(1_800_000_000_000));
    let Command::CreateImage(image) = networks::disk_image() else { unreachable!() };
    let delegation = Delegation {
        id: uuid(81),
        owner: Digest::of(b"owner"),
        label: "ci".into(),
        description: "Deploys".into(),
        project: "default".into(),
    };
    vec![
        Command::SetOpenStack(SetOpenStack { key: Some(Secret::new(vec![7; 32])) }),
        Command::RevokeSession(RevokeSession { id: uuid(80), expires_at: later }),
        Command::CreateCredential(CreateCredential {
            name: "anna-app-1".into(),
            secret: Digest::of(b"credential"),
            role: AccessRole::Operator,
            expires_at: Some(later),
            delegation,
        }),
        Command::QueueImage(QueueImage { id: ImageId(uuid(82)), name: "later".into(), properties: pairs() }),
        Command::FillImage(image),
        Command::UpdateImage(UpdateImage {
            id: ImageId(uuid(82)),
            name: Some("new".into()),
            properties: changes(),
            expected,
        }),
        Command::UpdateFlavor(UpdateFlavor { id: FlavorId(uuid(2)), extra_specs: changes(), expected }),
        empty_network(50, "shop", expected),
        Command::AddSubnet(with_subnet()),
        Command::RemoveSubnet(DeleteNetwork { id: NetworkId(uuid(50)), expected }),
        Command::ConfirmVm(ConfirmVm { vm: vm() }),
    ]
}

fn vm_with_pairs() -> Command {
    let Command::CreateVm(mut create) = vm_actions::create() else { unreachable!() };
    create.guest.metadata.pairs = pairs();
    Command::CreateVm(create)
}

#[test]
fn new_fields_of_older_commands_need_version_6_and_are_written_unchanged() {
    let (_, Command::SetVmPolicies(set)) = vm_actions::full().remove(1) else { unreachable!() };
    let metadata = Some(Box::new(MetadataChange { pairs: changes(), ..MetadataChange::default() }));
    let request = MigrationRequest { needs_confirmation: true, ..MigrationRequest::default() };
    let image = CreateVmImage {
        id: ImageId(uuid(83)),
        name: "copy".into(),
        vm: vm(),
        snapshot: None,
        expected: None,
        properties: pairs(),
    };
    for (name, command) in [
        ("CreateVm-pairs", vm_with_pairs()),
        ("SetVmPolicies-pairs", Command::SetVmPolicies(SetVmPolicies { metadata, ..set })),
        (
            "ResizeVm-confirmation",
            Command::ResizeVm(ResizeVm { needs_confirmation: true, ..ResizeVm::default() }),
        ),
        (
            "BeginMigration-confirmation",
            Command::BeginMigration(BeginMigration { vm: vm(), request, leadership: None, expected: None }),
        ),
        ("CreateVmImage-properties", Command::CreateVmImage(image)),
    ] {
        assert_eq!(command.needs_version(), 6, "{name}");
        let entry = Entry { rules: 7, ..entry(command) };
        let bytes = entry.encode();
        let committed = committed(&format!("entry-{name}.mp"), &bytes);
        assert_eq!(Entry::decode(&committed).unwrap(), entry, "{name} is read differently");
        assert_eq!(bytes, committed, "{name} is written differently");
    }
}

/// An image job that has failed.
fn finished_job(vm: VmId) -> Operation {
    let job = CaptureImage {
        image: ImageId(uuid(83)),
        image_name: "copy".into(),
        snapshot: None,
        properties: pairs(),
    };
    Operation {
        id: OperationId(uuid(84)),
        project: "default".into(),
        target: Target { kind: Kind::Vm, id: vm.0, name: "web".into() },
        work: Work::Job(Job::Image(job)),
        actor: "admin".into(),
        node: None,
        is_committing: false,
        starts_vm: false,
        start_failure: None,
        began: Revision(2),
        started_at: Timestamp(5),
        end: Some(operation::End { at: Timestamp(6), result: operation::OperationResult::Recovered }),
        revision: Revision(3),
    }
}

#[test]
fn snapshots_with_the_records_of_openstack_are_read_and_written_unchanged() {
    let owner = CreateAccessToken {
        name: "anna".into(),
        secret: Digest::of(b"owner"),
        role: AccessRole::Operator,
        project: None,
        ttl_ms: None,
        cells: Vec::new(),
        person: None,
        is_service: false,
    };
    let first = [Command::CreateAccessToken(owner), networks::disk_image(), vm_with_pairs()];
    let networks =
        [empty_network(50, "shop", None), empty_network(51, "ship", None), Command::AddSubnet(with_subnet())];
    let cluster = super::samples().into_iter().take(1);
    let mut state =
        state_under(7, cluster.chain(first).chain(commands().into_iter().take(4)).chain(networks));
    let id = *state.vms.keys().next().unwrap();
    state.operations.insert(OperationId(uuid(84)), finished_job(id));
    state.vms.get_mut(&id).unwrap().has_failed_rebuild = true;
    let size = Size { vcpus: 1, memory_mib: 64, disk_gib: 20 };
    for (name, unconfirmed) in [
        ("snapshot-openstack-resized.mp", Unconfirmed::Resize { flavor: FlavorId(uuid(2)), size }),
        ("snapshot-openstack-migrated.mp", Unconfirmed::Migration { from: NodeId(1) }),
    ] {
        state.vms.get_mut(&id).unwrap().unconfirmed = Some(Box::new(unconfirmed));
        check(name, &state);
    }
}
