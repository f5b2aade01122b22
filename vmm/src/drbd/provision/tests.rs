//! These tests need `drbdmeta`, but not the kernel module.

use std::os::unix::fs::FileExt;

use holm_model::{ClusterId, Epoch, Revision, VmId};
use tempfile::TempDir;

use super::*;
use crate::drbd::programs::Program;

const VM: VmId = VmId(uuid::Uuid::from_u128(1));
const ROOT: DiskId = DiskId(VM.0);
const KEEP: Origin = Origin::Own { create: None };

struct Node {
    dir: TempDir,
    files: CopyFiles,
}

impl Node {
    fn new() -> Option<Self> {
        if Program::Drbdmeta.find().is_err() {
            let name = std::thread::current().name().unwrap_or_default().to_owned();
            holm_testing::skip(name, "drbdmeta is not installed");
            return None;
        }
        let dir = tempfile::tempdir().expect("temporary directory");
        Some(Self { files: CopyFiles::new(dir.path(), VM), dir })
    }

    /// Gives the root disk its files, and returns whether it is pristine.
    fn provide(&self, lineage: u64, origin: Origin) -> Result<bool, Error> {
        let disk = LaidOutDisk { id: ROOT, number: 0, size_gib: 1, lineage: Revision(lineage), origin };
        let (cluster, began) = (ClusterId::default(), Revision(1));
        let layout = Layout { cluster, began, slot: 0, disks: Vec::new(), resync_rate_bytes_per_s: 0 };
        let mut provision = Provision::begin(&self.files, &layout)?;
        if !provision.has_files(&disk)? {
            provision.create(&Session::begin(&self.dir.path().join("run"), VM)?, &disk)?;
        }
        Ok(provision.is_pristine(ROOT))
    }

    fn image(&self) -> Content {
        let path = self.dir.path().join("image");
        std::fs::write(&path, "image").expect("written");
        Content::Image(path)
    }

    fn add_plain_root(&self, content: &str) {
        let dir = self.files.vm_dir();
        dir.begin_epoch(Epoch(Revision(1)), None).expect("begun");
        std::fs::write(dir.plain_root_disk(), content).expect("written");
    }

    fn content(&self) -> [u8; 5] {
        first_bytes(&self.files.data(ROOT))
    }

    /// The size and the UUID in the metadata.
    fn identity(&self) -> [u8; 16] {
        first_bytes(&self.files.metadata(ROOT))
    }

    fn is_consistent(&self) -> bool {
        metadata::read(&self.files.metadata(ROOT)).expect("readable").expect("valid").is_consistent
    }
}

fn first_bytes<const N: usize>(path: &Path) -> [u8; N] {
    let mut bytes = [0; N];
    File::open(path).and_then(|file| file.read_exact_at(&mut bytes, 0)).expect("read");
    bytes
}

#[test]
fn same_copy_equals_its_pristine_seed_for_one_lineage() {
    let (Some(seeder), Some(peer)) = (Node::new(), Node::new()) else { return };
    assert!(seeder.provide(5, Origin::Own { create: Some(seeder.image()) }).expect("seeded"));
    peer.provide(5, Origin::Same(peer.image())).expect("created");
    assert_eq!((&peer.content(), peer.identity(), peer.is_consistent()), (b"image", seeder.identity(), true));
    peer.provide(6, Origin::Same(peer.image())).expect("replaced");
    assert_ne!(peer.identity(), seeder.identity());
}

#[test]
fn existing_root_disk_is_adopted_and_is_not_pristine() {
    for (content, expected) in [("guest", b"guest"), ("", &[0; 5])] {
        let Some(node) = Node::new() else { return };
        node.add_plain_root(content);
        assert!(!node.provide(5, Origin::Own { create: Some(node.image()) }).expect("seeded"));
        assert_eq!(&node.content(), expected);
        assert!(!node.files.vm_dir().plain_root_disk().exists());
    }
}

#[test]
fn copy_that_lost_a_file_is_inconsistent_and_keeps_its_data() {
    for (loses_data, expected) in [(false, b"image"), (true, &[0; 5])] {
        let Some(node) = Node::new() else { return };
        node.provide(5, Origin::Same(node.image())).expect("created");
        let lost = if loses_data { node.files.data(ROOT) } else { node.files.metadata(ROOT) };
        std::fs::remove_file(lost).expect("removed");
        node.provide(5, Origin::Same(node.image())).expect("created again");
        assert_eq!((&node.content(), node.is_consistent()), (expected, false));
    }
}

#[test]
fn missing_inconsistent_or_ambiguous_disk_is_not_seeded() {
    let Some(node) = Node::new() else { return };
    assert!(matches!(node.provide(5, KEEP), Err(Error::MissingDisk(ROOT))));
    node.provide(5, Origin::Empty).expect("created");
    assert!(matches!(node.provide(6, KEEP), Err(Error::Inconsistent(ROOT))));
    node.add_plain_root("guest");
    assert!(matches!(node.provide(6, KEEP), Err(Error::TwoRootDisks { .. })));
}
