//! Backups of VMs are read for as long as they are kept: their record never changes but by new fields.

use holm_api::{
    BackupImage, BackupPart, BackupParts, BackupProgress, CreateVm, ImageKind, Timestamp, VmBackup, backup,
};
use uuid::Uuid;

pub fn record() -> VmBackup {
    VmBackup {
        frozen: false,
        freeze_problem: None,
        cluster_id: None,
        instance_id: None,
        predecessors: Vec::new(),
        format: backup::FORMAT,
        id: Uuid::from_u128(1),
        cluster: "plant".into(),
        project: "default".into(),
        taken_at: Timestamp("2027-01-31T02:00:00.125Z".into()),
        vm: CreateVm {
            name: "web".into(),
            vcpus: Some(2),
            memory_mib: Some(2048),
            disk_gib: Some(20),
            image: "debian".into(),
            availability: Some(holm_api::Availability::Pinned),
            user_data: Some("#cloud-config\n".into()),
            ..CreateVm::default()
        },
        was_on: true,
        images: vec![BackupImage {
            name: "debian".into(),
            kind: ImageKind::Qcow2Disk,
            sha256: "ab".into(),
            size_bytes: 7,
            properties: [("os_admin_user".to_owned(), "debian".to_owned())].into(),
        }],
        disk_bytes: Some(20 << 30),
        paused_ms: 12,
        left_out: vec!["the data on its shared volumes (data)".into()],
        volumes: Vec::new(),
        excluded_volumes: Vec::new(),
        other_excluded_serials: Vec::new(),
        profile: None,
        description: String::new(),
        tags: Vec::new(),
        protected: false,
        copies: None,
        has_shifted_interfaces: false,
        hold: None,
        readiness: None,
        screen: false,
        metadata: Default::default(),
        snapshot_schedule: None,
        extra_specs: Default::default(),
        usb: Vec::new(),
        smbios: None,
        limits: None,
        one_socket: false,
    }
}

#[test]
fn record_of_a_backup_is_stable() {
    let text = serde_json::to_string_pretty(&record()).expect("it is JSON");
    insta::assert_snapshot!(text);
    assert_eq!(serde_json::from_str::<VmBackup>(&text).expect("it is read again"), record());
    let with_more = text.replacen('{', "{\"of_a_later_release\": 1,", 1);
    assert_eq!(serde_json::from_str::<VmBackup>(&with_more).expect("new fields are skipped"), record());
}

/// Earlier releases refuse unknown fields inside `vm`.
#[test]
fn copies_add_only_one_field_at_the_top_level() {
    let mut expected = serde_json::to_value(record()).expect("it is JSON");
    expected["copies"] = 2.into();
    assert_eq!(serde_json::to_value(VmBackup { copies: Some(2), ..record() }).expect("it is JSON"), expected);
}

#[test]
fn parts_are_whole_or_not_there_however_they_arrive() {
    let parts = [
        BackupPart::News(BackupProgress::Vm(Box::new(record()))),
        BackupPart::Disk(vec![7; 300]),
        BackupPart::News(BackupProgress::End),
    ];
    let sent: Vec<u8> = parts.iter().flat_map(BackupPart::to_bytes).collect();
    for size in [1, 7, sent.len()] {
        let (mut reader, mut read) = (BackupParts::default(), Vec::new());
        for chunk in sent.chunks(size) {
            reader.push(chunk);
            while let Some(part) = reader.next_part().expect("valid") {
                read.push(part);
            }
        }
        assert_eq!(read, parts);
    }
    let mut reader = BackupParts::default();
    reader.push(b"HTTP/1.1 200 OK");
    assert!(reader.next_part().is_err());
}
