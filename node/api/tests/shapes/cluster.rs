//! JSON shapes of nodes and the cluster.

use std::collections::BTreeMap;

use holm_api::*;
use insta::assert_json_snapshot;

use crate::{at, hypervisor, id, over};

fn node() -> Node {
    let vcpus = Inventory {
        total: 4,
        reserved: 0,
        allocation_ratio: 4.0,
        capacity: 16,
        used: 1,
        min_unit: 1,
        max_unit: Some(2),
        step_size: 1,
    };
    let disk = Condition { since: at(2), message: "/var/lib/holm is 96 % full".to_owned() };
    Node {
        disk_differences: Vec::new(),
        switch_off: None,
        displaced_vms: Vec::new(),
        id: 1,
        name: "n1".to_owned(),
        peer_addr: "10.0.0.1:7461".to_owned(),
        api_addr: "10.0.0.1:7460".to_owned(),
        role: Role::Leader,
        witness: false,
        up: true,
        up_changed_at: at(1),
        enabled: false,
        disabled_reason: Some("disk".to_owned()),
        version: Some("0.1.0".to_owned()),
        hypervisor: Some(hypervisor()),
        inventory: BTreeMap::from([("VCPU".to_owned(), vcpus)]),
        inventory_overrides: BTreeMap::from([("VCPU".to_owned(), over())]),
        availability_zone: "rack-a".to_owned(),
        aggregates: vec!["rack-a".to_owned()],
        labels: BTreeMap::from([("disk".to_owned(), "nvme".to_owned())]),
        taints: vec!["gpu=yes:NoSchedule".parse().unwrap()],
        traits: vec!["CUSTOM_QUIET".to_owned()],
        reported_traits: vec!["HW_CPU_X86_AVX2".to_owned()],
        capabilities: BTreeMap::from([("arch".to_owned(), "x86_64".to_owned())]),
        dedicated_cpus: [(4, 0), (5, 0)].into(),
        pci_devices: [(
            "0000:65:00.0".to_owned(),
            holm_api::PciDevice {
                alias: "gpu".into(),
                vendor: "10de".into(),
                product: "1eb8".into(),
                numa_node: Some(0),
                vm: Some("web".into()),
            },
        )]
        .into(),
        load: Some(0.25),
        load_age_s: Some(8),
        failed_builds: 0,
        conditions: BTreeMap::from([("DiskPressure".to_owned(), disk)]),
        fence: Some(Fence {
            since: at(7),
            lost: vec![LostVm { id: id(1), name: Some("web".to_owned()), epoch: 7 }],
        }),
        drain: Some(NodeDrain {
            since: at(8),
            stop_timeout_s: 60,
            pinned: DrainPinned::Stop,
            done: false,
            migrate: false,
            left_failover: vec!["web".to_owned()],
            left_pinned: vec![],
        }),
        maintenance: Some(Maintenance { since: at(8), reason: Some("new disk".to_owned()) }),
        replication: None,
        incoming: Vec::new(),
        orphans: vec![Orphan { id: id(9), message: "of another cluster".to_owned() }],
        vms: 1,
        created_at: at(0),
        revision: 5,
    }
}

fn freeze() -> Freeze {
    Freeze {
        since: at(1),
        until: at(31),
        reason: None,
        over: false,
        left_ms: None,
        revision: 8,
        extension_ms: None,
    }
}

#[test]
fn shape_of_a_node_is_stable() {
    assert_json_snapshot!(node());
}

#[test]
fn shapes_of_cluster_checkpoint_and_health_are_stable() {
    let n1 = NodeRef { id: 1, name: "n1".to_owned() };
    let member = Member {
        id: 1,
        name: "n1".to_owned(),
        role: Role::Leader,
        up: true,
        peer_addr: "10.0.0.1:7461".to_owned(),
        api_addr: "10.0.0.1:7460".to_owned(),
        silent_ms: Some(12),
        matched_index: Some(40),
    };
    let cluster = Cluster {
        shutdown: None,
        hosts: None,
        release_upgrade: None,
        id: id(9),
        name: "edge".to_owned(),
        created_at: at(0),
        version: 1,
        upgrade: None,
        leader: Some(n1.clone()),
        term: 3,
        members: vec![member],
        node: n1,
        applied_index: 40,
        last_log_index: 41,
        snapshot_index: 0,
        reboot: None,
        recovery: None,
        freeze: Some(freeze()),
        revision: 38,
    };
    let checkpoint = Checkpoint {
        node: "n1".to_owned(),
        node_id: 1,
        log_index: 40,
        revision: 38,
        state_hash: "0".repeat(64),
    };
    let health = Health {
        live: true,
        ready: false,
        reason: Some("no leader".to_owned()),
        node: "n1".to_owned(),
        node_id: 1,
        leader: None,
        version: "0.1.0".to_owned(),
        uptime_s: 5,
        revision: 38,
        removed: false,
        slow_link_s: None,
        moved_from: None,
    };
    assert_json_snapshot!((cluster, checkpoint, health));
}
