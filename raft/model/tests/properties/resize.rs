//! The generator of resizes and hardware reports, and the rules that they follow.

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::node::NodeReport;
use holm_model::vm::{DiskLoss, Hardware, ObservedState, Obstacle, StopMode, TaskState, Vm, WantPower};
use holm_model::*;
use holm_wording::Worded;
use proptest::prelude::*;

use crate::commands::{claim, command_of};
use crate::steps::{Step, boot, create, flavor_id, judged, report, vm_id};
use crate::{begin, entry};

pub fn step() -> impl Strategy<Value = Step> {
    let sizes = (proptest::option::of(0..5u32), proptest::option::of(0..9u64), proptest::option::of(0..4u64));
    let resize = (0..8u8, sizes, proptest::option::weighted(0.2, 0..3u8), any::<bool>());
    prop_oneof![
        4 => resize.prop_map(|(vm, (vcpus, memory, disk_gib), flavor, restart)| Step::Command(Command::ResizeVm(ResizeVm {
            vm: vm_id(vm),
            flavor: flavor.map(flavor_id),
            vcpus,
            memory_mib: memory.map(|steps| steps * 128),
            disk_gib,
            restart,
            through_top: restart,
            admitted: judged(vm),
            expected: None, needs_confirmation: false }))),
        3 => (0..8u8, any::<bool>(), any::<bool>()).prop_map(|(vm, is_complete, stale)| Step::Hardware { vm, is_complete, stale }),
        1 => (0..8u8, 1..4u32).prop_map(|(vm, vcpus)| Step::Command(Command::ResizeCellVm(ResizeCellVm {
            vm: vm_id(vm),
            size: Size { vcpus, memory_mib: 256, disk_gib: 1 },
            expected: None,
        }))),
    ]
}

/// The report of the VM's node. An incomplete one has the hardware that was last confirmed.
pub fn hardware_report(state: &State, vm: u8, is_complete: bool, stale: bool) -> ReportHardware {
    let (node, epoch, run) = claim(state, vm, stale);
    let record = state.vms.get(&vm_id(vm));
    ReportHardware {
        node,
        vm: vm_id(vm),
        epoch,
        run,
        revision: record.map(Vm::hardware_revision).unwrap_or_default(),
        obstacle: (!is_complete).then_some(Obstacle::CannotShrink),
        has: record.and_then(|vm| vm.pending.as_ref()).map(|pending| pending.has.clone()),
    }
}

/// A cluster with one VM of 2 vCPUs, 256 MiB and 1 GiB. Its node has capacity for 4 vCPUs, 1999 MiB and 49 GiB.
struct Cluster(State);

impl Cluster {
    fn with_waiting_vm(flavor: u8, prepare: impl FnOnce(&mut Self)) -> Self {
        let mut cluster = Self(begin());
        prepare(&mut cluster);
        cluster.send(Command::CreateVm(CreateVm { flavor: flavor_id(flavor), ..create(1) })).unwrap();
        cluster
    }

    fn running() -> Self {
        Self::with_waiting_vm(0, |_| {}).started()
    }

    fn started(mut self) -> Self {
        self.step(&Step::Place { node: 1, vms: vec![1], atomic: false });
        self.observe(ObservedState::Running);
        self
    }

    fn send(&mut self, command: Command) -> Result<(), Reason> {
        let before = self.0.clone();
        let reply = apply(&mut self.0, &entry(command, None, 100, before.revision)).reply;
        invariant::check(&self.0).unwrap();
        let Reply::Rejected(reason) = reply else { return Ok(()) };
        assert_eq!(
            State { revision: before.revision, ..self.0.clone() },
            before,
            "a refusal changes nothing"
        );
        Err(reason)
    }

    fn step(&mut self, step: &Step) {
        self.send(command_of(step, &self.0, self.0.revision.0)).unwrap();
    }

    fn observe(&mut self, state: ObservedState) {
        self.step(&Step::Report { vm: 1, state, stale: false, run_back: 0 });
    }

    fn resize(&mut self, resize: ResizeVm) -> Result<(), String> {
        self.send(Command::ResizeVm(ResizeVm { vm: vm_id(1), ..resize })).map_err(|reason| reason.worded())
    }

    fn report(&self, is_complete: bool) -> Command {
        Command::ReportHardware(hardware_report(&self.0, 1, is_complete, false))
    }

    fn add_flavor(&mut self, n: u8, size: Size, extra_specs: &[(&str, &str)]) {
        let extra_specs =
            extra_specs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        self.send(Command::CreateFlavor(CreateFlavor {
            id: flavor_id(n),
            name: format!("f{n}"),
            size,
            extra_specs,
        }))
        .unwrap();
    }

    fn vm(&self) -> &Vm {
        &self.0.vms[&vm_id(1)]
    }

    /// The memory that the VM holds on its node, including 16 MiB for the VMM.
    fn held_mib(&self) -> u64 {
        self.0.nodes[&NodeId(1)].allocated.get(&ResourceClass::MemoryMb)
    }
}

fn memory(mib: u64) -> ResizeVm {
    ResizeVm { memory_mib: Some(mib), ..ResizeVm::default() }
}

#[test]
fn claim_holds_the_largest_size_until_the_latest_change_is_confirmed() {
    let mut cluster = Cluster::running();
    cluster.resize(memory(1024)).unwrap();
    let outdated = cluster.report(true);
    cluster.resize(memory(256)).unwrap();
    assert_eq!(cluster.held_mib(), 1040, "the guest may already have the larger size");
    assert_eq!(cluster.0.usage["default"].get(&ResourceClass::MemoryMb), 256);
    assert_eq!(cluster.send(outdated), Err(Reason::StaleReport));
    cluster.send(cluster.report(true)).unwrap();
    assert_eq!((cluster.held_mib(), &cluster.vm().pending), (272, &None));
}

#[test]
fn obstacle_keeps_the_claim_and_cannot_follow_the_confirmation() {
    let mut cluster = Cluster::running();
    cluster.resize(memory(128)).unwrap();
    let obstacle = cluster.report(false);
    cluster.send(obstacle.clone()).unwrap();
    assert_eq!(cluster.vm().pending.as_ref().unwrap().obstacle, Some(Obstacle::CannotShrink));
    assert_eq!((cluster.held_mib(), cluster.vm().power.run), (272, 1));
    cluster.send(cluster.report(true)).unwrap();
    assert_eq!(cluster.send(obstacle), Err(Reason::StaleReport));
    assert_eq!(cluster.held_mib(), 144);
}

#[test]
fn permitted_restart_happens_once() {
    let mut cluster = Cluster::running();
    cluster.resize(ResizeVm { restart: true, ..memory(128) }).unwrap();
    let obstacle = cluster.report(false);
    cluster.send(obstacle.clone()).unwrap();
    assert_eq!((cluster.vm().power.run, cluster.vm().task_state), (2, Some(TaskState::Rebooting)));
    assert_eq!(cluster.send(obstacle), Err(Reason::StaleReport));
    cluster.observe(ObservedState::Running);
    cluster.send(cluster.report(false)).unwrap();
    assert_eq!((cluster.vm().power.run, cluster.vm().task_state), (2, None));
}

#[test]
fn run_from_an_outdated_record_becomes_pending_again() {
    let mut cluster = Cluster::running();
    let has = Some(Hardware { memory_mib: 512, ..cluster.0.wanted_hardware(cluster.vm()) });
    cluster
        .send(Command::ReportHardware(ReportHardware { has, ..hardware_report(&cluster.0, 1, false, false) }))
        .unwrap();
    assert_eq!((cluster.vm().pending.as_ref().unwrap().has.memory_mib, cluster.held_mib()), (512, 528));
}

#[test]
fn bad_sizes_are_refused() {
    let mut cluster = Cluster::running();
    cluster.add_flavor(1, Size { vcpus: 1, memory_mib: 512, disk_gib: 0 }, &[]);
    cluster.add_flavor(2, Size { vcpus: 1, memory_mib: 512, disk_gib: 1 }, &[("hw:cpu_policy", "dedicated")]);
    let limits = [(ResourceClass::Vcpu, Some(3))].into();
    cluster.send(Command::SetQuota(SetQuota { project: "default".into(), limits })).unwrap();
    let none = ResizeVm::default;
    for (resize, expected) in [
        (ResizeVm { disk_gib: Some(0), ..memory(512) }, "disk_gib: must be at least 1 GiB"),
        (ResizeVm { disk_gib: Some(50), ..none() }, "DISK_GB: 50 wanted, 49 free of 49"),
        (ResizeVm { flavor: Some(flavor_id(1)), ..none() }, "add --disk 1G"),
        (ResizeVm { flavor: Some(flavor_id(2)), ..none() }, "flavor: has different extra specs"),
        (ResizeVm { vcpus: Some(0), ..none() }, "vcpus: must be between 1 and"),
        (ResizeVm { vcpus: Some(4), ..none() }, "It uses 2 of 3 VCPU, and the request needs 2 more"),
        (memory(1984), "MEMORY_MB: 2000 wanted, 1999 free of 1999"),
    ] {
        let refusal = cluster.resize(resize).unwrap_err();
        assert!(refusal.contains(expected), "{refusal}");
    }
    cluster.resize(ResizeVm { vcpus: Some(3), disk_gib: Some(49), ..memory(1982) }).unwrap();
}

#[test]
fn vm_names_a_flavor_only_if_it_was_sized_from_it() {
    let mut cluster = Cluster::running();
    cluster.resize(memory(256)).unwrap();
    assert_eq!((cluster.vm().spec.flavor_name.as_str(), &cluster.vm().pending), ("f0", &None));
    cluster.resize(memory(512)).unwrap();
    assert_eq!(cluster.vm().spec.flavor_name, "");
    cluster.resize(ResizeVm { flavor: Some(flavor_id(0)), ..ResizeVm::default() }).unwrap();
    assert_eq!((cluster.vm().spec.flavor_name.as_str(), cluster.vm().spec.size.memory_mib), ("f0", 256));
}

#[test]
fn vm_without_a_node_is_resized_at_once() {
    let mut cluster = Cluster::with_waiting_vm(0, |_| {});
    cluster.resize(memory(512)).unwrap();
    assert_eq!(cluster.vm().pending, None);
    assert_eq!(cluster.started().held_mib(), 528);
}

#[test]
fn lost_node_ends_the_change_and_the_waiting_vm_can_only_shrink() {
    let mut cluster = Cluster::running();
    cluster.0.vms.get_mut(&vm_id(1)).unwrap().spec.policies.disk_loss = DiskLoss::Recreate;
    cluster.resize(memory(512)).unwrap();
    cluster
        .send(Command::SetNodeUp(SetNodeUp { leadership: Revision(4), node: NodeId(1), up: false }))
        .unwrap();
    let evacuate = EvacuateVm { vm: vm_id(1), confirm_node_off: true, admitted: None, expected: None };
    cluster.send(Command::EvacuateVm(evacuate)).unwrap();
    assert_eq!((cluster.held_mib(), &cluster.vm().pending), (0, &None));
    assert!(cluster.resize(memory(1024)).unwrap_err().contains("can only be made smaller"));
    cluster.resize(memory(128)).unwrap();
}

#[test]
fn dedicated_cpus_change_only_while_the_vm_is_off() {
    let prepare = |cluster: &mut Cluster| {
        let mut report: NodeReport = report(boot(0), 2, 2000);
        report.offer.cpus = [(4, 0), (5, 0)].into();
        report.inventory.insert(ResourceClass::Custom("PCPU".into()), Inventory::of(2));
        let (peer_addr, api_addr) = ("h1:1".to_owned(), "h1:2".to_owned());
        cluster
            .send(Command::ReportNode(ReportNode {
                node: NodeId(1),
                sequence: 2,
                peer_addr,
                api_addr,
                report,
            }))
            .unwrap();
        cluster.add_flavor(
            1,
            Size { vcpus: 1, memory_mib: 256, disk_gib: 0 },
            &[("hw:cpu_policy", "dedicated")],
        );
    };
    let mut cluster = Cluster::with_waiting_vm(1, prepare).started();
    let vcpus = |count| ResizeVm { vcpus: Some(count), ..ResizeVm::default() };
    assert!(cluster.resize(vcpus(2)).unwrap_err().contains("holm vm stop"));
    assert!(
        cluster.resize(ResizeVm { disk_gib: Some(1), ..memory(512) }).unwrap_err().contains("no root disk")
    );
    let (want, stop) = (WantPower::Off, StopMode::Force);
    cluster
        .send(Command::SetVmPower(SetVmPower {
            vm: vm_id(1),
            want,
            reboot: false,
            stop,
            admitted: None,
            expected: None,
        }))
        .unwrap();
    cluster.observe(ObservedState::Stopped);
    assert!(cluster.resize(vcpus(3)).unwrap_err().contains("PCPU: 3 wanted"));
    cluster.resize(vcpus(2)).unwrap();
    assert_eq!(cluster.vm().claim.as_ref().unwrap().parts.cpus, [4, 5]);
    assert_eq!(cluster.vm().spec.flavor_name, "f1");
}
