//! Each change of disks is interrupted after each of its steps. The disks are then wholly old or wholly new, no other
//! file is left, and repeating the change completes it.
//!
//! The interrupted program is this test itself, started again with [`JOB`] in its environment.

use std::path::Path;
use std::process::Command;

use holm_harness::disk::FileSystem;
use holm_model::{DiskId, VmId};
use holm_testing::Sweep;
use holm_vmm::Hypervisor;
use holm_vmm::storage::{Placement, Progress, Target};
use uuid::Uuid;

use super::host::{Host, Mounted, PLACED, ROOT, SNAPSHOT, VM, VOLUME};
use super::stepper::{self, CHANGES, SYNCS};

/// The number of the change and the directory, separated by a space.
const JOB: &str = "HOLM_STORAGE_JOB";
const CLONE: VmId = VmId(Uuid::from_u128(11));
const NEW_VOLUME: DiskId = DiskId(Uuid::from_u128(12));

#[derive(Clone, Copy, Debug)]
enum Change {
    SnapshotStopped,
    SnapshotRunning,
    DeleteSnapshot,
    Restore,
    Clone,
    CreateVolume,
    GrowVolume,
    GrowRoot,
}

const ALL: [Change; 8] = [
    Change::SnapshotStopped,
    Change::SnapshotRunning,
    Change::DeleteSnapshot,
    Change::Restore,
    Change::Clone,
    Change::CreateVolume,
    Change::GrowVolume,
    Change::GrowRoot,
];

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    /// Everything that was not synced is lost.
    PowerCut,
    /// The file system's journal has just been written, so names survive and data that was not synced does not.
    PowerCutAfterJournal,
}

/// The byte and the size in GiB of each disk that exists.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Disks {
    root: Option<(u8, u64)>,
    volume: Option<(u8, u64)>,
    snapshot: Option<Vec<(u8, u64)>>,
    clone: Option<(u8, u64)>,
    new_volume: Option<(u8, u64)>,
}

impl Disks {
    fn of(host: &Host) -> Self {
        let disks = Self {
            root: host.content(VM, ROOT),
            volume: host.content(VM, VOLUME),
            snapshot: host.snapshot_content(),
            clone: host.content(CLONE, CLONE.into()),
            new_volume: host.content(CLONE, NEW_VOLUME),
        };
        let own = [disks.root, disks.volume, disks.clone, disks.new_volume].iter().flatten().count();
        assert_eq!(host.disk_files(), own + disks.snapshot.as_ref().map_or(0, Vec::len), "a file has leaked");
        disks
    }
}

impl Change {
    async fn prepare(self, root: &Path) {
        let host = Host::with_vm(root, 1);
        match self {
            Self::SnapshotRunning => host.driver.start(crate::spec(1)).await.expect("started"),
            Self::DeleteSnapshot | Self::Restore => host.snapshot().await.expect("snapshot"),
            _ => {}
        }
        host.fill(2);
        nix::unistd::syncfs(std::fs::File::open(root).expect("directory")).expect("synced");
    }

    async fn make(self, host: &Host) {
        let storage = &host.storage;
        let made = match self {
            Self::SnapshotStopped | Self::SnapshotRunning => host.snapshot().await,
            Self::DeleteSnapshot => storage.delete_snapshot(VM, SNAPSHOT, &crate::any_disposal()),
            Self::Restore => host.restore(PLACED, 3),
            Self::Clone => {
                let targets = [(CLONE.into(), ROOT), (NEW_VOLUME, VOLUME)];
                let targets = targets.map(|(disk, from)| Target { disk, from, size_gib: 2 });
                let captured = host.capture().await.expect("captured");
                let staged = storage.stage(CLONE, &captured, &targets, &Progress::default()).expect("staged");
                storage.commit(Placement { vm: CLONE, ..PLACED }, staged, &crate::any_disposal())
            }
            Self::CreateVolume => storage.ensure_volume(NEW_VOLUME, 5),
            Self::GrowVolume => storage.ensure_volume(VOLUME, 5),
            Self::GrowRoot => storage.grow_root(VM, 5),
        };
        made.expect("changed");
    }

    fn before_and_after(self) -> (Disks, Disks) {
        let snapshot = matches!(self, Self::DeleteSnapshot | Self::Restore).then(|| vec![(1, 1); 2]);
        let before =
            Disks { root: Some((2, 1)), volume: Some((2, 1)), snapshot, clone: None, new_volume: None };
        let same = before.clone();
        let after = match self {
            Self::SnapshotStopped | Self::SnapshotRunning => {
                Disks { snapshot: Some(vec![(2, 1); 2]), ..same }
            }
            Self::DeleteSnapshot => Disks { snapshot: None, ..same },
            Self::Restore => Disks { root: Some((1, 3)), volume: Some((1, 3)), ..same },
            Self::Clone => Disks { clone: Some((2, 2)), new_volume: Some((2, 2)), ..same },
            Self::CreateVolume => Disks { new_volume: Some((0, 5)), ..same },
            Self::GrowVolume => Disks { volume: Some((2, 5)), ..same },
            Self::GrowRoot => Disks { root: Some((2, 5)), ..same },
        };
        (before, after)
    }
}

async fn interrupt_every_step(test: &str, file_system: FileSystem, fault: Fault) {
    if let Ok(job) = std::env::var(JOB) {
        let (number, root) = job.split_once(' ').expect("a change and a directory");
        return ALL[number.parse::<usize>().expect("a number")].make(&Host::open(Path::new(root))).await;
    }
    let Some(mut mounted) = Mounted::new(test, file_system) else { return };
    let root = mounted.root();
    let free_at_first = free_bytes(&mounted);
    // Only a sync changes what a plain power cut leaves behind.
    let calls = if matches!(fault, Fault::PowerCut) { SYNCS } else { CHANGES };
    for (number, change) in ALL.into_iter().enumerate() {
        let (before, after) = change.before_and_after();
        let attempt = async |step: u32| {
            change.prepare(&root).await;
            let mut command = Command::new(std::env::current_exe().expect("this program"));
            command.args(["--exact", "--nocapture", &format!("storage::interruptions::{test}")]);
            command.env(JOB, format!("{number} {}", root.display()));
            let was_interrupted = stepper::interrupt(command, calls, step as usize, &|| match fault {
                Fault::Kill => {}
                Fault::PowerCut => mounted.disk.cut().expect("power cut"),
                Fault::PowerCutAfterJournal => mounted.disk.cut_after_journal().expect("power cut"),
            });
            if !matches!(fault, Fault::Kill) {
                mounted.disk.unmount().and_then(|()| mounted.disk.mount()).expect("mounted again");
            }
            let host = Host::open(&root);
            let found = Disks::of(&host);
            assert!(
                found == after || was_interrupted && found == before,
                "{change:?}, step {step}: {found:?}"
            );
            change.make(&host).await;
            assert_eq!(Disks::of(&host), after, "{change:?}, repeated after step {step}");
            std::fs::remove_dir_all(&root).expect("removed");
            was_interrupted
        };
        Sweep::of_at_least(1).every(1).run(attempt).await;
    }
    // Mounting completes the deletions that the file system has deferred. One leaked copy would take 512 KiB.
    mounted.disk.unmount().and_then(|()| mounted.disk.mount()).expect("mounted again");
    assert!(free_bytes(&mounted) + (256 << 10) > free_at_first, "space has leaked");
}

fn free_bytes(mounted: &Mounted) -> u64 {
    let space = nix::sys::statvfs::statvfs(mounted.disk.mount_point()).expect("space");
    space.blocks_free() * space.fragment_size()
}

macro_rules! tests {
    ($($name:ident: $file_system:ident, $fault:ident;)*) => {$(
        #[tokio::test]
        async fn $name() {
            interrupt_every_step(stringify!($name), FileSystem::$file_system, Fault::$fault).await;
        }
    )*};
}

tests! {
    kill_leaves_whole_disks_on_ext4: Ext4, Kill;
    kill_leaves_whole_disks_on_xfs: Xfs, Kill;
    power_cut_leaves_whole_disks_on_ext4: Ext4, PowerCut;
    power_cut_leaves_whole_disks_on_xfs: Xfs, PowerCut;
    power_cut_after_the_journal_leaves_whole_disks_on_ext4: Ext4, PowerCutAfterJournal;
    power_cut_after_the_journal_leaves_whole_disks_on_xfs: Xfs, PowerCutAfterJournal;
}
