//! Pauses, renames and the metadata of VMs: a sample of each command with every field, and snapshots with their records.

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::vm::VmMetadata;
use holm_model::*;

use super::cells::{check, state_under};
use super::{networks, steered, uuid, vm};

pub fn metadata() -> VmMetadata {
    VmMetadata {
        description: "The till".into(),
        tags: ["shop".to_owned()].into(),
        protected: true,
        pairs: Default::default(),
    }
}

pub fn commands() -> Vec<Command> {
    let expected = Some(Revision(3));
    vec![
        Command::SetVmPaused(SetVmPaused { vm: vm(), paused: true, expected }),
        Command::RenameVm(RenameVm { vm: vm(), name: "till".into(), expected }),
        Command::DiscardVm(DeleteVm { vm: vm(), expected }),
    ]
}

pub fn create() -> Command {
    Command::CreateVm(CreateVm {
        flavor: FlavorId::default(),
        image: ImageId(uuid(60)),
        scheduling: Default::default(),
        size: Some(Size { vcpus: 2, memory_mib: 2048, disk_gib: 20 }),
        guest: NewGuest { metadata: metadata(), ..NewGuest::default() },
        ..steered(GroupId(uuid(8)))
    })
}

/// Entries with the fields of version 6, by the names of their files.
pub fn full() -> Vec<(&'static str, Command)> {
    let change = MetadataChange {
        description: Some("The till".into()),
        tags: Some(["shop".to_owned()].into()),
        add_tags: ["new".to_owned()].into(),
        remove_tags: ["old".to_owned()].into(),
        protected: Some(true),
        pairs: Default::default(),
    };
    let set = SetVmPolicies { vm: vm(), metadata: Some(Box::new(change)), ..SetVmPolicies::default() };
    let in_cell = NewCellVm { metadata: metadata(), ..super::cells::requested(94, "till") };
    vec![
        ("CreateVm-metadata", create()),
        ("SetVmPolicies-metadata", Command::SetVmPolicies(set)),
        ("CreateCellVms-metadata", Command::CreateCellVms(CreateCellVms { vms: vec![in_cell] })),
    ]
}

#[test]
fn snapshot_with_a_paused_and_tagged_vm_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(7, cluster.chain([networks::disk_image(), create()]));
    let id = *state.vms.keys().next().unwrap();
    assert_eq!(state.vms[&id].metadata, metadata());
    state.vms.get_mut(&id).unwrap().paused = true;
    check("snapshot-metadata.mp", &state);
}
