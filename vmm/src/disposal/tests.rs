use holm_model::trash::{Cause, Source, Stage, TrashItem, TrashedDisk};
use holm_model::{NodeId, Revision, Timestamp};
use uuid::Uuid;

use super::*;

const VM: VmId = VmId(Uuid::from_u128(1));
const SNAPSHOT: SnapshotId = SnapshotId(Uuid::from_u128(2));

pub(crate) fn item(number: u64, stage: Stage) -> TrashItem {
    TrashItem {
        id: TrashId(Uuid::from_u128(100 + u128::from(number))),
        project: "default".into(),
        name: "web".into(),
        node: NodeId(1),
        cause: Cause::Deleted,
        source: Source::Trash,
        stage,
        keeps: true,
        vm: None,
        disks: vec![TrashedDisk { id: VM.into(), size_gib: 1, volume: None }],
        snapshots: Vec::new(),
        since: Timestamp(0),
        began: Revision(number),
        hold: None,
        from_top: false,
        counts_from: None,
        is_newer: false,
    }
}

pub(crate) fn write(path: &Path, content: &str) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, content).unwrap();
}

fn read(path: PathBuf) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

#[test]
fn a_snapshot_without_a_record_outlives_the_purge_of_its_vm() {
    let root = tempfile::tempdir().unwrap();
    let (home, disk) = (root.path().join(VM.to_string()), file_name(VM.into()));
    write(&home.join(ROOT_DISK), "root");
    write(&home.join(SNAPSHOTS).join(SNAPSHOT.to_string()).join(&disk), "snapshot");

    dispose_of_home(root.path(), &home, VM, &Disposal::NOTHING).unwrap();
    assert_eq!(read(home.join(ROOT_DISK)).as_deref(), Some("root"));

    let purge = TrashItem { keeps: false, ..item(1, Stage::Pending) };
    dispose_of_home(root.path(), &home, VM, &purge.disposal()).unwrap();
    assert!(!has_guest_data(&home) && !item_dir(root.path(), purge.id).exists());
    assert_eq!(read(item_dir(root.path(), TrashId(SNAPSHOT.0)).join(disk)).as_deref(), Some("snapshot"));
}

#[test]
fn a_repeated_replacement_keeps_the_first_disk() {
    let root = tempfile::tempdir().unwrap();
    let (target, new, id) =
        (root.path().join(ROOT_DISK), root.path().join("new"), item(1, Stage::Pending).id);
    write(&target, "old");
    for content in ["first attempt", "second attempt"] {
        write(&new, content);
        replace_disk(root.path(), &new, &target, VM.into(), Some(id)).unwrap();
    }
    assert_eq!(read(target).as_deref(), Some("second attempt"));
    assert_eq!(read(item_dir(root.path(), id).join(file_name(VM.into()))).as_deref(), Some("old"));
}

#[test]
fn guest_data_is_never_scratch() {
    let root = tempfile::tempdir().unwrap();
    let (home, disk) = (root.path().join(VM.to_string()), file_name(VM.into()));
    let snapshot = home.join(SNAPSHOTS).join(SNAPSHOT.to_string());
    let trashed = item_dir(root.path(), item(1, Stage::Stored).id).join(&disk);
    for file in [home.join(ROOT_DISK), snapshot.join(&disk), volume_path(root.path(), VM.into()), trashed] {
        write(&file, "data");
        for path in file.ancestors().take_while(|path| *path != root.path()) {
            assert!(remove_scratch(path).is_err(), "{}", path.display());
        }
        assert!(file.exists());
    }
    for scratch in
        [home.join("seed.img"), home.join("rescue").join(ROOT_DISK), home.join("staged").join(&disk)]
    {
        write(&scratch, "data");
        assert!(remove_scratch(&scratch).unwrap(), "{}", scratch.display());
    }
}

#[test]
fn the_last_link_of_a_volume_becomes_the_volume() {
    let root = tempfile::tempdir().unwrap();
    let link = root.path().join("attached").join(file_name(VM.into()));
    write(&link, "data");
    remove_volume_link(root.path(), &link).unwrap();
    assert_eq!(read(volume_path(root.path(), VM.into())).as_deref(), Some("data"));
}

#[test]
fn a_snapshot_without_a_record_outlives_its_item() {
    let dir = tempfile::tempdir().unwrap();
    let (root, item) = (dir.path(), item(1, Stage::Deleting));
    let file = file_name(VM.into());
    write(&item_dir(root, item.id).join(SNAPSHOTS).join(SNAPSHOT.to_string()).join(&file), "only copy");
    delete_item(root, item.id, &item.disposal()).unwrap();
    assert_eq!(read(item_dir(root, TrashId(SNAPSHOT.0)).join(file)).as_deref(), Some("only copy"));
    assert!(!item_dir(root, item.id).exists());
}

#[test]
fn device_node_of_a_copy_needs_no_record() {
    let devices = tempfile::tempdir().unwrap();
    let node = devices.path().join(format!("{VM}/{VM}"));
    write(&node, "");
    assert!(remove_scratch(&node).unwrap());
}
