//! VMs prefer the nodes that have their USB devices, but never wait for one.

use holm_model::accepted_risk::{LossKind, Weakness};
use holm_model::command::{CreateUsbDevice, FenceNode, ReportImage, ReportScreen};
use holm_model::screen::{self, ScreenDevices, ScreenRun};
use holm_model::usb::{Attachment, Controller, PluggedDevice, Selector, UsbRun};
use holm_model::vm::{Availability, DiskLoss};
use holm_model::{Command, NodeId, VmId};
use holm_sched::Policy;
use holm_sched::explain::{Verdict, explain};
use holm_sched::questions::risk::Assessor;
use holm_sched::what_if::Voters;
use holm_wording::Worded;

use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM};
use crate::migrating::to;

const ID: &str = "04b8:0e15";

/// The weighers prefer node 2.
fn site(with_printers: &[u64]) -> Cluster {
    let mut cluster =
        Cluster::of(&[MEDIUM, HostSize { vcpus: 64, memory_mib: 65_536, disk_gib: 1000 }, MEDIUM]);
    for (port, n) in with_printers.iter().enumerate() {
        let printer = PluggedDevice { port: format!("x/{port}"), id: ID.into(), ..PluggedDevice::default() };
        cluster.report_with(*n, |report| report.usb.get_or_insert_default().plugged.push(printer));
    }
    let selector = Selector { id: Some(ID.into()), ..Selector::default() };
    cluster.done(Command::CreateUsbDevice(CreateUsbDevice {
        name: "printer".into(),
        selector,
        ..Default::default()
    }));
    cluster
}

fn till(cluster: &mut Cluster) -> VmId {
    cluster.create(SMALL_VM, |vm| {
        (vm.availability, vm.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate);
        vm.usb = ["printer".to_owned()].into();
    })
}

fn report_run(cluster: &mut Cluster, vm: VmId, controller: Controller, printer: Attachment) {
    let (epoch, run) = (cluster.record(vm).claim.as_ref().unwrap().epoch, cluster.record(vm).power.run);
    let run = UsbRun { epoch, run, controller, devices: [("printer".to_owned(), printer)].into() };
    cluster.report_with(1, |report| _ = report.usb.get_or_insert_default().runs.insert(vm, run));
}

fn obstacles(cluster: &Cluster, vm: VmId) -> String {
    cluster.outlook(vm, to(2)).obstacles.iter().map(|it| it.message.worded()).collect()
}

#[test]
fn node_with_exactly_one_matching_device_is_preferred() {
    for (printers, taken) in [(&[3][..], 3), (&[], 2), (&[2, 2, 1], 1)] {
        let mut cluster = site(printers);
        let vm = till(&mut cluster);
        let explained = explain(&cluster.state, &Policy::default(), cluster.record(vm));
        assert_eq!(matches!(explained.hosts[1].verdict, Verdict::Refused { .. }), taken != 2);
        assert_eq!((cluster.placed_on(vm), explained.best), (Some(taken), Some(NodeId(taken))));
    }
}

#[test]
fn risk_names_the_vm_exactly_if_its_failover_would_lose_the_device() {
    for (printers, is_cordoned, taken) in [(&[1][..], false, 2), (&[1, 3], false, 3), (&[1, 3], true, 2)] {
        let mut cluster = site(printers);
        let vm = cluster.running_on(1, till);
        for image in Vec::from_iter(cluster.state.images.keys().copied()) {
            cluster.done(Command::ReportImage(ReportImage { node: NodeId(2), image, held: true }));
        }
        if is_cordoned {
            cluster.cordon(3, "new fan");
        }
        let risk = Assessor::new(&cluster.state, &Voters::All, cluster.now)
            .assess(cluster.record(vm), LossKind::Node);
        assert_eq!(risk.exposure.weaknesses.contains(&Weakness::MissingUsbDevice), taken == 2, "{risk:?}");
        cluster.done(Command::FenceNode(FenceNode { leadership: cluster.leadership(), node: NodeId(1) }));
        assert_eq!(cluster.placed_on(vm), Some(taken));
    }
}

#[test]
fn only_an_attached_device_or_a_held_controller_prevents_a_live_migration() {
    let mut cluster = site(&[1]);
    let vm = cluster.running_on(1, till);
    report_run(&mut cluster, vm, Controller::Removable, Attachment::Attached { port: "x/0".into() });
    assert!(obstacles(&cluster, vm).contains("printer"));
    report_run(&mut cluster, vm, Controller::Held, Attachment::Missing);
    assert!(obstacles(&cluster, vm).contains("does not release"));
    report_run(&mut cluster, vm, Controller::Removable, Attachment::Missing);
    assert_eq!(obstacles(&cluster, vm), "");
}

#[test]
fn screen_migrates_live_from_a_current_run_to_a_node_with_screens() {
    let mut cluster = site(&[]);
    let vm = cluster.running_on(1, |cluster| cluster.create(SMALL_VM, |vm| vm.has_screen = true));
    let (epoch, run) = (cluster.record(vm).claim.as_ref().unwrap().epoch, cluster.record(vm).power.run);
    let found = ScreenRun { epoch, run, devices: ScreenDevices::Present { drives: [None, None] } };
    cluster.done(Command::ReportScreen(ReportScreen { vm, found }));
    assert!(obstacles(&cluster, vm).contains("before the upgrade"));
    report_run(&mut cluster, vm, Controller::Removable, Attachment::Missing);
    assert_eq!(obstacles(&cluster, vm), "");
    cluster
        .report_with(2, |report| _ = report.capabilities.insert(screen::CAPABILITY.into(), "no ROM".into()));
    assert!(obstacles(&cluster, vm).contains("no ROM"));
}
