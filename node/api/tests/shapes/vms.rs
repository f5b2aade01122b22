//! JSON shapes of VMs, flavors and images.

use std::collections::BTreeMap;

use holm_api::*;
use insta::assert_json_snapshot;
use serde_json::json;

use crate::{advice, at, decision, hypervisor, id};

fn vm() -> Vm {
    let host = |by: &str, message: &str| vm::HostReason {
        node: "n2".to_owned(),
        node_id: 2,
        by: by.to_owned(),
        message: message.to_owned(),
    };
    Vm {
        iso: None,
        second_iso: None,
        screen: false,
        run_screen: None,
        starts_again: false,
        readiness_status: None,
        cell: None,
        cell_move: None,
        cell_up: None,
        name_with_cell: None,
        phase: None,
        allowed_actions: Vec::new(),
        pause_requested: false,
        description: String::new(),
        tags: Vec::new(),
        protected: false,
        move_changes: Vec::new(),
        snapshots: Vec::new(),
        snapshot_schedule: None,
        operation: None,
        migration: None,
        restore: None,
        origin: None,
        lost_disks: None,
        pending: None,
        rescue: None,
        ports: Vec::new(),
        id: id(1),
        name: "web".to_owned(),
        project: "default".to_owned(),
        status: VmStatus::Build,
        task_state: Some(vm::TaskState::Spawning),
        node: Some("n1".to_owned()),
        node_id: Some(1),
        node_up: Some(true),
        hypervisor: Some(hypervisor()),
        epoch: Some(7),
        disk_epoch: None,
        flavor: vm::VmFlavor { id: id(2), name: "small".to_owned(), vcpus: 1, memory_mib: 64, disk_gib: 0 },
        image: vm::ImageRef { id: id(3), name: "guest".to_owned() },
        kernel: None,
        initramfs: None,
        no_seed: false,
        cmdline: Some("console=ttyS0".to_owned()),
        volumes: vec!["data".to_owned()],
        disks: Vec::new(),
        requested_node: None,
        on_no_host: vm::OnNoHost::Queue,
        availability: Availability::Failover,
        availability_in_force: Some(Availability::Pinned),
        copies: None,
        replication: None,
        last_backup_at: None,
        disk_loss: DiskLoss::Recreate,
        restart_policy: RestartPolicy::OnFailure,
        start_order: -3,
        readiness: None,
        start_delay_s: 30,
        recovery: vm::Recovery {
            task_since: Some(at(4)),
            overdue: false,
            task_deadline: Some(at(59)),
            failing_over: true,
            lost_host: None,
            restarts: 2,
            next_restart_at: Some(at(9)),
            leaving: Some(vm::PendingMove { since: at(5), reason: "drain of n1".to_owned() }),
            stopped_for_drain_of: Some("n1".to_owned()),
            moved_to: None,
        },
        scheduling: Scheduling {
            availability_zone: Some("rack-a".to_owned()),
            node_selector: vec!["disk in (nvme,ssd)".parse().unwrap(), "gpu".parse().unwrap()],
            tolerations: vec!["gpu=yes:NoSchedule".parse().unwrap(), "*".parse().unwrap()],
            group: Some("web".to_owned()),
            different_host: vec!["db".to_owned()],
            ..Scheduling::default()
        },
        decision: Some(decision()),
        power: vm::Power::On,
        run: 1,
        fault: Some(vm::Fault {
            message: "out of memory".to_owned(),
            node: Some("n2".to_owned()),
            at: at(3),
            next_actions: Vec::new(),
        }),
        observed: Some(vm::Observed {
            state: vm::ObservedState::Progress,
            step: Some("fetching image 40 %".to_owned()),
            reason: None,
            run: 1,
            at: at(4),
        }),
        excluded: vec![host("start", "out of memory")],
        refusals: vec![host("Capacity", "MEMORY_MB: 80 wanted, 12 free of 900")],
        advice: vec![advice()],
        allocations: [("VCPU".to_owned(), 1), ("MEMORY_MB".to_owned(), 80)].into(),
        reserved_node: None,
        cpus: vec![4, 5],
        pci_devices: vec!["0000:65:00.0".into()],
        waiting_since: Some(at(1)),
        build_deadline: Some(at(59)),
        created_at: at(0),
        updated_at: at(4),
        revision: 9,
        closed_ports: vec![],
        warnings: vec![],
        metadata: Default::default(),
        usb: Vec::new(),
        smbios: None,
        limits: None,
        expected_pause_s: None,
        last_pause_ms: None,
    }
}

#[test]
fn shape_of_a_vm_list_is_stable() {
    assert_json_snapshot!(List { items: vec![vm()], next: Some(id(1).to_string()), revision: 12 });
}

#[test]
fn shapes_of_flavor_and_image_are_stable() {
    let flavor = Flavor {
        id: id(2),
        name: "small".to_owned(),
        vcpus: 1,
        memory_mib: 64,
        disk_gib: 0,
        extra_specs: BTreeMap::from([("hw:cpu_policy".to_owned(), "dedicated".to_owned())]),
        created_at: at(0),
        revision: 2,
        warnings: Vec::new(),
    };
    let image = Image {
        id: id(3),
        name: "guest".to_owned(),
        project: "default".to_owned(),
        kind: ImageKind::RawDisk,
        size_bytes: 512,
        sha256: "0".repeat(64),
        disk: Some(ImageDisk { format: "vmdk".to_owned(), packed: Some("ova".to_owned()), size_bytes: 1024 }),
        properties: BTreeMap::from([("hw_architecture".to_owned(), "x86_64".to_owned())]),
        shared: false,
        holders: vec![NodeRef { id: 1, name: "n1".to_owned() }],
        created_at: at(0),
        revision: 3,
        warnings: vec!["it may not boot".to_owned()],
        next_steps: Vec::new(),
    };
    assert_json_snapshot!((flavor, image));
}

#[test]
fn a_client_reads_what_a_newer_node_adds() {
    let mut newer = serde_json::to_value(vm()).unwrap();
    newer["colour"] = json!("green");
    assert_eq!(serde_json::from_value::<Vm>(newer).unwrap(), vm());
    assert_eq!(serde_json::from_value::<Code>(json!("out_of_coffee")).unwrap(), Code::Other);
}
