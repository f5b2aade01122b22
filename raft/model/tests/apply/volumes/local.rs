//! Local volumes: their space, their node, and the end of their data.

mod last_step;
mod trash;

use holm_model::vm::{DiskLoss, ObservedState, StopMode, WantPower};

use super::*;

const BOOT: BootId = BootId(Uuid::from_u128(9));

/// Three nodes that are up, with 100 GiB each.
fn nodes() -> State {
    let mut state = cluster();
    let begin = BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation(Uuid::from_u128(1)) };
    tell(&mut state, Command::BeginLeadership(begin)).unwrap();
    for n in 1..=3 {
        let classes =
            [(ResourceClass::Vcpu, 8), (ResourceClass::MemoryMb, 8192), (ResourceClass::DiskGb, 100)];
        let inventory = classes.map(|(class, total)| (class, Inventory::of(total))).into();
        let report = node::NodeReport { inventory, ..reports::empty(BOOT) };
        let (peer_addr, api_addr) = (format!("h{n}:1"), format!("h{n}:2"));
        let report = ReportNode { node: NodeId(n), sequence: 1, peer_addr, api_addr, report };
        tell(&mut state, Command::ReportNode(report)).unwrap();
        set_up(&mut state, n, true);
    }
    state
}

fn set_up(state: &mut State, node: u64, up: bool) {
    let leadership = state.leadership.unwrap().revision;
    tell(state, Command::SetNodeUp(SetNodeUp { leadership, node: NodeId(node), up })).unwrap();
}

fn vm_id(n: u128) -> VmId {
    VmId(Uuid::from_u128(200 + n))
}

/// Creates the VM `n` with these volumes, and runs it on `node`.
fn run(state: &mut State, n: u128, availability: Availability, volumes: &[u128], node: u64) {
    tell(state, vm(n, availability, volumes)).unwrap();
    let (vm, node, leadership) = (vm_id(n), NodeId(node), state.leadership.unwrap().revision);
    let placements = vec![Placement { vm, node, choice: None }];
    tell(state, Command::PlaceVms(PlaceVms { leadership, placements, atomic: false })).unwrap();
    let epoch = state.vms[&vm].claim.as_ref().unwrap().epoch;
    let reports =
        vec![VmReport { vm, epoch, run: 1, state: ObservedState::Running, armed_for: None, note: None }];
    tell(state, Command::ReportVms(ReportVms { node, boot_id: BOOT, sequence: 1, reports })).unwrap();
}

fn delete_vm(state: &mut State, n: u128) {
    let (vm, claim) = (vm_id(n), state.vms[&vm_id(n)].claim.clone().unwrap());
    tell(state, Command::DeleteVm(DeleteVm { vm, expected: None })).unwrap();
    let released = Released { node: claim.node, vm, epoch: claim.epoch, cause: ReleaseCause::Deleted };
    tell(state, Command::Released(released)).unwrap();
}

fn create(n: u128, size_gib: u64) -> Command {
    Command::CreateLocalVolume(CreateLocalVolume {
        id: id(n),
        name: format!("v{n}"),
        size_gib,
        no_backup: false,
    })
}

fn attach(vm: u128, volume: u128) -> Command {
    Command::AttachVolume(AttachVolume { vm: vm_id(vm), volume: id(volume), admitted: None, expected: None })
}

fn detach(vm: u128, volume: u128) -> Command {
    Command::DetachVolume(DetachVolume { vm: vm_id(vm), volume: id(volume), expected: None })
}

fn resize(n: u128, size_gib: u64) -> Command {
    Command::ResizeVolume(ResizeVolume { id: id(n), size_gib, admitted: None, expected: None })
}

fn delete_data(n: u128) -> Command {
    Command::DeleteVolumeData(DeleteVolume { id: id(n), expected: None })
}

fn report(node: u64, n: u128, report: VolumeReport) -> Command {
    Command::ReportVolume(ReportVolume { node: NodeId(node), boot_id: BOOT, volume: id(n), report })
}

/// The GiB that the project uses, and the GiB that are allocated on `node`.
fn used(state: &State, node: u64) -> (u64, u64) {
    let of_project = state.usage.get("default").map_or(0, |usage| usage.get(&ResourceClass::DiskGb));
    (of_project, state.nodes[&NodeId(node)].allocated.get(&ResourceClass::DiskGb))
}

#[track_caller]
fn assert_refused(state: &mut State, command: Command, words: &str) {
    let before = state.clone();
    let refusal = tell(state, command).unwrap_err();
    assert!(refusal.contains(words), "{refusal}");
    assert_eq!(State { revision: before.revision, ..state.clone() }, before);
}

/// The volume `v1` of 40 GiB is attached to `vm1` on `n1`.
fn attached() -> State {
    let mut state = nodes();
    tell(&mut state, create(1, 40)).unwrap();
    run(&mut state, 1, Availability::Pinned, &[1], 1);
    state
}

#[test]
fn space_is_counted_until_the_node_has_deleted_the_file() {
    let mut state = nodes();
    tell(&mut state, create(1, 40)).unwrap();
    assert_eq!(used(&state, 2), (40, 0));
    run(&mut state, 1, Availability::Pinned, &[], 2);
    tell(&mut state, attach(1, 1)).unwrap();
    tell(&mut state, resize(1, 60)).unwrap();
    delete_vm(&mut state, 1);
    assert_refused(&mut state, report(2, 1, VolumeReport::Deleted), "the report is older");
    tell(&mut state, delete_data(1)).unwrap();
    assert_eq!(used(&state, 2), (60, 60));
    assert_refused(&mut state, vm(2, Availability::Pinned, &[1]), "is being deleted");
    assert_refused(&mut state, report(1, 1, VolumeReport::Deleted), "the report is older");
    tell(&mut state, report(2, 1, VolumeReport::Deleted)).unwrap();
    assert_eq!((used(&state, 2), state.volumes.len(), state.disks.len()), ((0, 0), 0, 0));
}

#[test]
fn bad_requests_change_nothing() {
    let mut state = attached();
    run(&mut state, 2, Availability::Pinned, &[], 1);
    tell(&mut state, create(2, 61)).unwrap();
    tell(&mut state, Command::CreateVolume(volume(3, VolumeLock::None))).unwrap();
    let limits = [(ResourceClass::DiskGb, Some(170))].into();
    tell(&mut state, Command::SetQuota(SetQuota { project: "default".into(), limits })).unwrap();
    for (command, words) in [
        (create(1, 1), "the volume name `v1` is taken"),
        (create(4, 0), "size_gib: must be between 1 and 65536"),
        (create(4, 70), "It uses 101 of 170 DISK_GB"),
        (resize(1, 39), "size_gib: must be at least 40 GiB"),
        (resize(1, 101), "n1"),
        (resize(2, 131), "It uses 101 of 170 DISK_GB"),
        (resize(3, 1), "is a shared volume"),
        (attach(2, 1), "the volume `v1` is in use by vm1"),
        (attach(2, 2), "n1"),
        (detach(2, 1), "is not attached to VM `vm2`"),
        (delete_data(1), "the volume `v1` is in use by vm1"),
        (delete_data(3), "cannot be used with the shared volume `v3`"),
        (Command::DeleteVolume(DeleteVolume { id: id(2), expected: None }), "v2 --delete-data"),
    ] {
        assert_refused(&mut state, command, words);
    }
}

#[test]
fn volume_is_in_use_until_its_detachment_is_confirmed() {
    let mut state = nodes();
    tell(&mut state, create(1, 40)).unwrap();
    (1..=2).for_each(|n| run(&mut state, n, Availability::Pinned, &[], 1));
    // The node has not even confirmed the attachment.
    tell(&mut state, attach(1, 1)).unwrap();
    tell(&mut state, detach(1, 1)).unwrap();
    assert_refused(&mut state, attach(2, 1), "is in use by vm1");
    assert_refused(&mut state, delete_data(1), "is in use by vm1");
    tell(&mut state, attach(1, 1)).unwrap();
}

#[test]
fn volume_of_another_node_is_refused() {
    let mut state = attached();
    delete_vm(&mut state, 1);
    tell(&mut state, create(2, 1)).unwrap();
    run(&mut state, 2, Availability::Pinned, &[2], 2);
    assert_refused(&mut state, attach(2, 1), "is stored on node `n1`, but VM `vm2` belongs on node `n2`");
    delete_vm(&mut state, 2);
    assert_refused(&mut state, vm(3, Availability::Pinned, &[1, 2]), "must be on one node");
    let Command::CreateVm(request) = vm(3, Availability::Pinned, &[1]) else { unreachable!() };
    let on_n3 = Command::CreateVm(CreateVm { node: Some(NodeId(3)), ..request });
    assert_refused(&mut state, on_n3, "node: must be `n1`");
}

#[test]
fn failover_vms_take_only_locked_shared_volumes() {
    let mut state = attached();
    tell(&mut state, create(2, 1)).unwrap();
    tell(&mut state, Command::CreateVolume(volume(3, VolumeLock::None))).unwrap();
    tell(&mut state, Command::CreateVolume(volume(4, VolumeLock::PersistentReservation))).unwrap();
    assert_refused(&mut state, vm(2, Availability::Failover, &[2]), "`v2` is a local volume");
    run(&mut state, 2, Availability::Failover, &[], 1);
    assert_refused(&mut state, attach(2, 2), "`v2` is a local volume");
    assert_refused(&mut state, attach(2, 3), "`v3` has no lock");
    tell(&mut state, attach(2, 4)).unwrap();
    let failover = Command::SetVmPolicies(SetVmPolicies {
        vm: vm_id(1),
        availability: Some(Availability::Failover),
        disk_loss: Some(DiskLoss::Recreate),
        ..SetVmPolicies::default()
    });
    assert_refused(&mut state, failover.clone(), "`v1` is a local volume");
    tell(&mut state, detach(1, 1)).unwrap();
    assert_refused(&mut state, failover, "`v1` is a local volume");
}

#[test]
fn vm_is_evacuated_only_without_its_volumes() {
    let mut state = attached();
    set_up(&mut state, 1, false);
    let evacuate = EvacuateVm { vm: vm_id(1), confirm_node_off: true, admitted: None, expected: None };
    assert_refused(
        &mut state,
        Command::EvacuateVm(evacuate.clone()),
        "its volume `v1` is stored on node `n1`",
    );
    tell(&mut state, detach(1, 1)).unwrap();
    tell(&mut state, Command::EvacuateVm(evacuate)).unwrap();
    assert_eq!(used(&state, 1), (40, 40));
}

#[test]
fn volume_of_a_removed_node_is_lost() {
    let mut state = attached();
    tell(&mut state, create(2, 10)).unwrap();
    run(&mut state, 2, Availability::Pinned, &[2], 2);
    delete_vm(&mut state, 2);
    let remove = |n, confirm_node_off| Command::RemoveNode(RemoveNode { node: NodeId(n), confirm_node_off });
    assert_refused(&mut state, remove(2, false), "node `n2` stores local volumes: v2");
    assert_refused(&mut state, remove(2, true), "node `n2` stores local volumes: v2");
    tell(&mut state, delete_data(2)).unwrap();
    for n in 1..=2 {
        set_up(&mut state, n, false);
        tell(&mut state, remove(n, true)).unwrap();
    }
    assert_eq!((state.volumes.len(), used(&state, 3)), (1, (40, 0)));

    let (want, stop) = (WantPower::On, StopMode::Force);
    let start = SetVmPower { vm: vm_id(1), want, reboot: false, stop, admitted: None, expected: None };
    assert_refused(&mut state, Command::SetVmPower(start.clone()), "`holm vm detach vm1 v1`");
    assert_refused(&mut state, resize(1, 50), "was lost");
    tell(&mut state, detach(1, 1)).unwrap();
    tell(&mut state, Command::SetVmPower(start)).unwrap();
    assert_refused(&mut state, vm(3, Availability::Pinned, &[1]), "was lost");
    tell(&mut state, delete_data(1)).unwrap();
    assert_eq!((state.volumes.len(), used(&state, 3)), (0, (0, 0)));
}

#[test]
fn only_a_created_file_can_be_missing() {
    let mut state = attached();
    assert_refused(&mut state, report(1, 1, VolumeReport::Missing), "the report is older");
    let present = || report(1, 1, VolumeReport::Present { size_gib: 40 });
    tell(&mut state, present()).unwrap();
    tell(&mut state, report(1, 1, VolumeReport::Missing)).unwrap();
    assert_eq!(state.volumes[&id(1)].file.problem, Some(holm_model::volume::FileProblem::Missing));
    tell(&mut state, present()).unwrap();
    assert_eq!(state.volumes[&id(1)].file.problem, None);
}
