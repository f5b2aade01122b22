//! Resizes and pending hardware: a sample of each command with every field, and each kind of obstacle.

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::vm::{AttachedVolume, GuestProfile, Hardware, Obstacle, PendingHardware};
use holm_model::*;

use super::{check_snapshot, committed, entry, epoch, networks, steered, uuid, vm};

fn hardware() -> Hardware {
    let volumes = vec![AttachedVolume { id: VolumeId(uuid(80)), size_gib: 5 }];
    Hardware { vcpus: 1, memory_mib: 1024, disk_gib: 10, volumes, interfaces: Vec::new() }
}

fn report(obstacle: Obstacle) -> Command {
    Command::ReportHardware(ReportHardware {
        node: NodeId(1),
        vm: vm(),
        epoch: epoch(),
        run: 2,
        revision: Revision(42),
        obstacle: Some(obstacle),
        has: Some(hardware()),
    })
}

pub fn commands() -> Vec<Command> {
    let expected = Some(Revision(3));
    vec![
        Command::ResizeVm(ResizeVm {
            vm: vm(),
            flavor: Some(FlavorId(uuid(2))),
            vcpus: Some(2),
            memory_mib: Some(4096),
            disk_gib: Some(40),
            restart: true,
            through_top: true,
            admitted: Some(Revision(2)),
            expected,
            needs_confirmation: false,
        }),
        Command::ResizeCellVm(ResizeCellVm {
            vm: vm(),
            size: Size { vcpus: 2, memory_mib: 4096, disk_gib: 40 },
            expected,
        }),
        report(Obstacle::Failed { reason: "no space left".into() }),
    ]
}

#[test]
fn every_obstacle_is_read_and_written_unchanged() {
    for obstacle in [
        Obstacle::StartedByEarlierRelease,
        Obstacle::NoHeadroom,
        Obstacle::MemoryStep { step_mib: 128 },
        Obstacle::CannotShrink,
        Obstacle::VolumeNeedsRestart,
        Obstacle::GuestKeepsDevice,
        Obstacle::GuestPaused,
    ] {
        let name = format!("entry-ReportHardware-{}.mp", obstacle.code());
        let entry = Entry { rules: 7, ..entry(report(obstacle)) };
        let bytes = entry.encode();
        let committed = committed(&name, &bytes);
        assert_eq!((Entry::decode(&committed).unwrap(), bytes), (entry, committed));
    }
}

#[test]
fn snapshot_with_a_pending_change_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().find(|command| matches!(command, Command::InitCluster(_)));
    let create = Command::CreateVm(CreateVm {
        flavor: FlavorId::default(),
        image: ImageId(uuid(60)),
        scheduling: Default::default(),
        size: Some(Size { vcpus: 2, memory_mib: 2048, disk_gib: 20 }),
        ..steered(GroupId(uuid(8)))
    });
    let mut state = State::default();
    for command in cluster.into_iter().chain([networks::disk_image(), create]) {
        let mut entry = Entry { rules: 7, ..entry(command) };
        entry.proposal.key = None;
        assert!(matches!(apply(&mut state, &entry).reply, Reply::Done(_)));
    }
    let id = *state.vms.keys().next().unwrap();
    let vm = state.vms.get_mut(&id).unwrap();
    vm.spec.profile = GuestProfile::Resizable;
    let has = Hardware { volumes: Vec::new(), ..hardware() };
    let pending =
        PendingHardware { revision: Revision(3), has, obstacle: Some(Obstacle::NoHeadroom), restart: true };
    vm.pending = Some(Box::new(pending));
    check_snapshot("snapshot-pending-hardware.mp", &state);
}
