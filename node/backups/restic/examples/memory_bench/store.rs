//! A directory that lists as many packs as chunks of the real size would fill.

use std::io::{self, Read};
use std::time::SystemTime;

use holm_store::{Directory, File, Store, Upload};

pub struct Padded {
    pub store: Directory,
    pub packs: u64,
}

impl Store for Padded {
    fn list(&self, folder: &str) -> io::Result<Vec<File>> {
        let mut files = self.store.list(folder)?;
        if folder == "data" && !files.is_empty() {
            let pack = |number| File { name: format!("data/00/{number:064x}"), bytes: 0, modified: None };
            files.extend((0..self.packs).map(pack));
        }
        Ok(files)
    }
    fn create(&self, name: &str, max_bytes: u64) -> io::Result<Box<dyn Upload>> {
        self.store.create(name, max_bytes)
    }
    fn open(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        self.store.open(name)
    }
    fn read_range(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.store.read_range(name, offset, length)
    }
    fn remove(&self, name: &str) -> io::Result<()> {
        if name.starts_with("data/00/0000000000000000") { Ok(()) } else { self.store.remove(name) }
    }
    fn delete(&self, folder: &str) -> io::Result<()> {
        self.store.delete(folder)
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
