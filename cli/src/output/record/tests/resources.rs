//! The output for flavors, images, aggregates, groups, volumes and projects.

use holm_api::{
    Aggregate, AvailabilityZone, Deleted, Flavor, GroupMember, GroupPolicy, Image, ImageDisk, ImageKind,
    Project, ServerGroup, Volume, VolumeKind, VolumeLock,
};

use super::*;

#[test]
fn flavors_are_printed_in_all_formats() {
    let flavor = Flavor {
        id: id(2),
        name: "small".into(),
        vcpus: 2,
        memory_mib: 512,
        disk_gib: 4,
        extra_specs: [("hw:numa_nodes".to_owned(), "1".to_owned())].into(),
        created_at: at("11:00:00"),
        revision: 7,
        warnings: Vec::new(),
    };
    insta::assert_snapshot!(all_formats(&[flavor]));
}

#[test]
fn images_are_printed_in_all_formats() {
    let image = Image {
        id: id(3),
        name: "debian-13".into(),
        project: "default".into(),
        kind: ImageKind::Qcow2Disk,
        size_bytes: 440_401_920,
        sha256: "ab".repeat(32),
        disk: Some(ImageDisk { format: "qcow2".into(), packed: Some("xz".into()), size_bytes: 3 << 30 }),
        properties: [("hw_architecture".to_owned(), "x86_64".to_owned())].into(),
        shared: false,
        holders: vec![node_ref(1, "n1"), node_ref(2, "n2")],
        created_at: at("11:00:00"),
        revision: 8,
        warnings: Vec::new(),
        next_steps: Vec::new(),
    };
    insta::assert_snapshot!(all_formats(&[image]));
}

#[test]
fn aggregates_and_zones_are_printed_in_all_formats() {
    let aggregate = Aggregate {
        id: id(6),
        name: "rack-a".into(),
        nodes: vec![node_ref(1, "n1"), node_ref(2, "n2")],
        availability_zone: Some("rack-a".into()),
        metadata: [("availability_zone".to_owned(), "rack-a".to_owned())].into(),
        inventory: [("VCPU".to_owned(), over())].into(),
        created_at: at("11:00:00"),
        revision: 9,
    };
    let zone = AvailabilityZone {
        name: "rack-a".into(),
        available: true,
        nodes: aggregate.nodes.clone(),
        aggregates: vec!["rack-a".into()],
        vms: 3,
    };
    insta::assert_snapshot!(all_formats(&[aggregate]) + &all_formats(&[zone]));
}

#[test]
fn groups_are_printed_in_all_formats() {
    let member = |name: &str, node: Option<&str>| GroupMember {
        id: id(0x17),
        name: name.into(),
        node: node.map(Into::into),
    };
    let group = ServerGroup {
        id: id(7),
        name: "web".into(),
        project: "default".into(),
        policy: GroupPolicy::AntiAffinity,
        max_server_per_host: Some(2),
        members: vec![member("web-1", Some("n1")), member("web-2", None)],
        created_at: at("11:00:00"),
        revision: 9,
    };
    insta::assert_snapshot!(all_formats(&[group]));
}

#[test]
fn volumes_are_printed_in_all_formats() {
    let data = Volume {
        id: id(8),
        name: "data".into(),
        project: "default".into(),
        path: "/dev/disk/by-id/wwn-0x5000c500a0b1c2d3".into(),
        read_only: false,
        lock: VolumeLock::PersistentReservation,
        no_backup: false,
        kind: VolumeKind::Shared,
        status: "in-use".into(),
        problem: None,
        size_gib: None,
        node: None,
        node_up: None,
        copies: Vec::new(),
        serial: "data".into(),
        guest_path: "/dev/disk/by-id/virtio-data".into(),
        vms: vec!["db".into()],
        created_at: at("11:00:00"),
        revision: 9,
    };
    let tools = Volume {
        name: "tools".into(),
        path: "/srv/tools.iso".into(),
        read_only: true,
        lock: VolumeLock::None,
        vms: vec!["web-1".into(), "web-2".into()],
        serial: "tools".into(),
        guest_path: "/dev/disk/by-id/virtio-tools".into(),
        ..data.clone()
    };
    let logs = Volume {
        name: "logs".into(),
        kind: VolumeKind::Local,
        size_gib: Some(100),
        node: Some("n1".into()),
        node_up: Some(true),
        path: String::new(),
        lock: VolumeLock::None,
        serial: "logs".into(),
        guest_path: "/dev/disk/by-id/virtio-logs".into(),
        ..data.clone()
    };
    insta::assert_snapshot!(all_formats(&[data, tools, logs]));
}

#[test]
fn projects_are_printed_in_all_formats() {
    let project = |name: &str, description: &str| Project {
        id: id(9),
        name: name.into(),
        description: description.into(),
        vms: 2,
        server_groups: 1,
        images: 0,
        volumes: 0,
        created_at: at("11:00:00"),
        revision: 12,
    };
    insta::assert_snapshot!(all_formats(&[project("default", ""), project("shop", "tills")]));
}

#[test]
fn deletions_are_printed_in_all_formats() {
    insta::assert_snapshot!(all_formats(&[Deleted {
        ended: Vec::new(),
        remaining: Vec::new(),
        unconfirmed: Vec::new(),
        trash_ms: None,
        id: id(0x17).to_string(),
        name: None,
        revision: 50,
        warnings: Vec::new(),
        kept_volumes: Vec::new()
    }]));
}
