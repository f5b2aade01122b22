//! A repository in a directory, with the records that the cluster's log would hold, and a link that can be cut.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use holm_restic::*;
use holm_store::{Directory, Store, Upload};

pub const PASSPHRASE: &str = "a passphrase of the tests";
pub const CHUNK: usize = 64 << 10;
pub const DISK: &str = "disks/root.raw";

/// Fails every call after a number of them.
pub struct Cuttable {
    store: Directory,
    pub calls_left: AtomicI64,
    /// Listings omit this file.
    pub omitted: OnceLock<PathBuf>,
}

impl Cuttable {
    fn call(&self) -> io::Result<&Directory> {
        if self.calls_left.fetch_sub(1, Ordering::Relaxed) > 0 {
            Ok(&self.store)
        } else {
            Err(io::Error::other("the link is cut"))
        }
    }
}

impl Store for Cuttable {
    fn create(&self, name: &str, max_bytes: u64) -> io::Result<Box<dyn Upload>> {
        self.call()?.create(name, max_bytes)
    }
    fn open(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        self.call()?.open(name)
    }
    fn read_range(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.call()?.read_range(name, offset, length)
    }
    fn remove(&self, name: &str) -> io::Result<()> {
        self.call()?.remove(name)
    }
    fn list(&self, folder: &str) -> io::Result<Vec<holm_store::File>> {
        let mut files = self.call()?.list(folder)?;
        files.retain(|file| self.omitted.get().is_none_or(|path| !path.ends_with(&file.name)));
        Ok(files)
    }
    fn delete(&self, folder: &str) -> io::Result<()> {
        self.call()?.delete(folder)
    }
    fn abort_abandoned(&self, folder: &str, now: SystemTime) -> io::Result<()> {
        self.store.abort_abandoned(folder, now)
    }
    fn cancel(&self) -> io::Result<()> {
        self.store.cancel()
    }
    fn show(&self, name: &str) -> String {
        self.store.show(name)
    }
}

pub struct Site {
    pub dir: tempfile::TempDir,
    pub link: Arc<Cuttable>,
    pub repository: Repository,
    pub key_file: Id,
    pub records: RefCell<Records>,
    /// The disk in each recorded backup.
    pub disks: RefCell<BTreeMap<Id, Vec<u8>>>,
    turn: Cell<u64>,
}

pub type Hook<'a> = Cell<Option<Box<dyn FnOnce() + 'a>>>;

/// Each hook runs once, and can give the turn to other work.
pub struct Turn<'a> {
    site: &'a Site,
    sequence: u64,
    pub records: Records,
    pub on_progress: Hook<'a>,
    pub after_accept: Hook<'a>,
    pub stop_at_bytes: u64,
}

impl Log for Turn<'_> {
    fn accept(&self, added: &[Id], removed: &[Id]) -> Result<()> {
        self.check()?;
        let mut records = self.site.records.borrow_mut();
        records.indexes.retain(|id| !removed.contains(id));
        records.indexes.extend(added);
        drop(records);
        self.after_accept.take().into_iter().for_each(|hook| hook());
        Ok(())
    }

    fn progress(&self, step: Step, done_bytes: u64, _: u64) -> Result<()> {
        self.on_progress.take().into_iter().for_each(|hook| {
            if step == Step::ReadingIndex { self.on_progress.set(Some(hook)) } else { hook() }
        });
        if done_bytes < self.stop_at_bytes { Ok(()) } else { Err(Error::Stopped) }
    }
}

impl Turn<'_> {
    fn check(&self) -> Result<()> {
        if self.site.turn.get() == self.sequence { Ok(()) } else { Err(Error::Stopped) }
    }

    pub fn back_up(&self, disk: &[u8], earlier: Option<Earlier<'_>>) -> Result<(Id, Totals, ChunkList)> {
        let mut writer = Writer::begin(&self.site.repository, &self.records, self, Some(1))?;
        let added = writer.add_file(DISK, &sparse_file(disk), CHUNK as u32, earlier);
        let chunks = added.inspect_err(|_| drop(writer.save_progress()))?;
        writer.add_bytes("vm.json", b"{}")?;
        let (mut totals, writer_id) = (Totals::default(), self.records.writer.clone());
        let id = writer.finish(|tree, counted| {
            totals = counted;
            let holm = Some(Origin {
                writer: writer_id,
                sequence: self.sequence,
                began_ms: 0,
                description: serde_json::Value::Null,
            });
            Snapshot {
                time: "2027-01-01T02:00:00Z".into(),
                tree,
                paths: vec!["/db".into()],
                hostname: "shop".into(),
                tags: Vec::new(),
                holm,
            }
        })?;
        self.check()?;
        self.site.records.borrow_mut().backups.insert(id);
        self.site.records.borrow_mut().open_turns.remove(&(self.sequence, 0));
        self.site.disks.borrow_mut().insert(id, disk.to_vec());
        Ok((id, totals, chunks))
    }

    pub fn prune(&self) -> Result<Pruned> {
        prune(&self.site.repository, &self.records, u64::MAX, self)
    }
}

impl Site {
    pub fn new() -> Self {
        let (dir, link) = directory();
        let (repository, key_file) = Repository::create(link.clone(), PASSPHRASE).unwrap();
        repository.take_over("writer", "shop").unwrap();
        let records = RefCell::new(Records { writer: "writer".into(), ..Records::default() });
        Self { dir, link, repository, key_file, records, disks: RefCell::default(), turn: Cell::new(0) }
    }

    pub fn copy(&self) -> Self {
        let (dir, link) = directory();
        for file in self.link.store.list("").unwrap() {
            let to = dir.path().join(&file.name);
            fs::create_dir_all(to.parent().unwrap()).unwrap();
            fs::copy(self.dir.path().join(&file.name), to).unwrap();
        }
        let repository = Repository::open(link.clone(), self.repository.master_key().clone(), None).unwrap();
        Self {
            dir,
            link,
            repository,
            key_file: self.key_file,
            records: self.records.clone(),
            disks: self.disks.clone(),
            turn: self.turn.clone(),
        }
    }

    pub fn turn(&self) -> Turn<'_> {
        self.turn.set(self.turn.get() + 1);
        self.records.borrow_mut().open_turns.insert((self.turn.get(), 0));
        let (sequence, records) = (self.turn.get(), self.records.borrow().clone());
        Turn {
            site: self,
            sequence,
            records,
            on_progress: Cell::new(None),
            after_accept: Cell::new(None),
            stop_at_bytes: u64::MAX,
        }
    }

    pub fn back_up(&self, disk: &[u8]) -> Id {
        self.turn().back_up(disk, None).unwrap().0
    }

    pub fn forget(&self, id: Id) {
        let mut records = self.records.borrow_mut();
        records.backups.remove(&id);
        records.forgotten.insert(id);
        self.disks.borrow_mut().remove(&id);
    }

    pub fn check(&self, cursor: Option<Id>, bytes: u64) -> Checked {
        let (turn, sample) = (self.turn(), Sample { cursor, bytes, suspect: None, key_file: self.key_file });
        let checked = check(&self.repository, &turn.records, sample, true, &turn).unwrap();
        self.records.borrow_mut().damaged.clone_from(&checked.damaged_files);
        checked
    }

    pub fn read(&self, id: Id) -> Result<Vec<u8>> {
        Reader::new(&self.repository)?.open(id, DISK)?.read_to_end()
    }

    pub fn assert_all_restore(&self) {
        for (id, disk) in self.disks.borrow().iter() {
            assert!(self.read(*id).unwrap() == *disk, "backup {id} differs");
        }
    }

    /// The files of a folder, the largest first.
    pub fn files(&self, folder: &str) -> Vec<PathBuf> {
        let mut files = self.link.store.list(folder).unwrap();
        files.sort_by_key(|file| std::cmp::Reverse(file.bytes));
        files.into_iter().map(|file| self.dir.path().join(file.name)).collect()
    }
}

fn directory() -> (tempfile::TempDir, Arc<Cuttable>) {
    // Every file is synced, which takes no time in memory.
    let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
    let link = Arc::new(Cuttable {
        store: Directory::open(dir.path()).unwrap(),
        calls_left: i64::MAX.into(),
        omitted: OnceLock::new(),
    });
    (dir, link)
}

/// A disk with one chunk for each seed. Seed 0 is a hole, and no other chunk can be compressed.
pub fn disk(seeds: impl IntoIterator<Item = u64>) -> Vec<u8> {
    let chunk = |seed: u64| {
        let next = |x: &u64| Some(x ^ x << 13).map(|x| x ^ x >> 7).map(|x| x ^ x << 17);
        std::iter::successors(Some(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)), next)
            .take(CHUNK / 8)
            .flat_map(u64::to_le_bytes)
    };
    seeds.into_iter().flat_map(chunk).collect()
}

fn sparse_file(bytes: &[u8]) -> File {
    let file = tempfile::tempfile().unwrap();
    file.set_len(bytes.len() as u64).unwrap();
    for (at, page) in bytes.chunks(4096).enumerate().filter(|(_, page)| page.iter().any(|byte| *byte != 0)) {
        file.write_all_at(page, at as u64 * 4096).unwrap();
    }
    file
}
