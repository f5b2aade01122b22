//! Files in a directory.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use uuid::Uuid;

use super::mounts::require_mounted;
use crate::error::Error;
use crate::housekeeping::is_housekeeping_folder;
use crate::link::{Link, Paced};
use crate::store::{self, Store, UNFINISHED, Upload, is_abandoned};

pub struct Directory {
    root: PathBuf,
    requires_mount: bool,
    link: Arc<Link>,
    /// The temporary names of the files that this process has begun.
    begun: Mutex<Vec<PathBuf>>,
}

impl Directory {
    pub fn open(path: &Path) -> Result<Self, Error> {
        match fs::canonicalize(path).and_then(|path| Ok((fs::metadata(&path)?.is_dir(), path))) {
            Ok((true, root)) => {
                Ok(Self { root, requires_mount: false, link: Arc::default(), begun: Mutex::default() })
            }
            Ok((false, _)) => Err(Error::NotDirectory(path.to_owned())),
            Err(cause) => Err(Error::Unusable { path: path.to_owned(), cause }),
        }
    }

    /// Uses the bandwidth limit and the cancellation of `link`.
    pub fn with_link(self, link: Arc<Link>) -> Self {
        Self { link, ..self }
    }

    /// Checks the mount now and before each new file, because a share can be unmounted during a long command.
    pub fn open_mounted(path: &Path) -> Result<Self, Error> {
        require_mounted(path)?;
        Ok(Self { requires_mount: true, ..Self::open(path)? })
    }

    fn collect(&self, folder: &Path, found: &mut Vec<store::File>) -> io::Result<()> {
        let entries = match fs::read_dir(folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            // These are often unreadable, or hold copies of the whole share.
            if entry.file_name().to_str().is_some_and(is_housekeeping_folder) {
                continue;
            }
            let (path, meta) = match entry.metadata() {
                // Another command has renamed or deleted the file meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                meta => (entry.path(), meta?),
            };
            if meta.is_dir() {
                self.collect(&path, found)?;
            } else if let Some(name) = path.strip_prefix(&self.root).ok().and_then(Path::to_str) {
                // The size of a link must be that of the file which `open` reads.
                let meta = if meta.is_symlink() { fs::metadata(&path).unwrap_or(meta) } else { meta };
                found.push(store::File {
                    name: name.to_owned(),
                    bytes: meta.len(),
                    modified: meta.modified().ok(),
                });
            }
        }
        Ok(())
    }
}

impl Store for Directory {
    fn create(&self, name: &str, _max_bytes: u64) -> io::Result<Box<dyn Upload>> {
        let path = self.root.join(name);
        let folder = path.parent().unwrap_or(&self.root).to_owned();
        if self.requires_mount {
            require_mounted(&folder).map_err(io::Error::other)?;
        }
        // User data and disks are for their owner alone.
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        // Another command may write the same file.
        let mut unfinished = path.clone().into_os_string();
        unfinished.push(format!(".{}{UNFINISHED}", Uuid::new_v4()));
        let unfinished = PathBuf::from(unfinished);
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unfinished)?;
        self.begun.lock().push(unfinished.clone());
        if let Ok(now) = file.metadata().and_then(|meta| meta.modified()) {
            remove_cut_off(&folder, &path, now);
        }
        Ok(Box::new(Unfinished {
            file,
            unfinished,
            path,
            root: self.root.clone(),
            link: Arc::clone(&self.link),
        }))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        Ok(Box::new(Paced(Arc::clone(&self.link), File::open(self.root.join(name))?)))
    }

    fn read_range(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.link.pass(length)?;
        let mut bytes = vec![0; length];
        File::open(self.root.join(name))?.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let path = self.root.join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            // The order of deletions must survive a power cut.
            removed => removed.and_then(|()| File::open(path.parent().unwrap_or(&self.root))?.sync_all()),
        }
    }

    fn list(&self, folder: &str) -> io::Result<Vec<store::File>> {
        let mut found = Vec::new();
        self.collect(&self.root.join(folder), &mut found)?;
        // A share that was unmounted meanwhile looks empty.
        if self.requires_mount {
            require_mounted(&self.root).map_err(io::Error::other)?;
        }
        Ok(found)
    }

    fn top_level(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.root)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            let is_folder = kind.is_dir() || (kind.is_symlink() && entry.path().is_dir());
            names.push(format!("{}{}", entry.file_name().display(), if is_folder { "/" } else { "" }));
        }
        names.sort();
        Ok(names)
    }

    fn delete(&self, folder: &str) -> io::Result<()> {
        match fs::remove_dir_all(self.root.join(folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn abort_abandoned(&self, _folder: &str, _now: SystemTime) -> io::Result<()> {
        // A directory has no hidden uploads.
        Ok(())
    }

    fn cancel(&self) -> io::Result<()> {
        self.begun.lock().iter().for_each(|unfinished| discard(unfinished, &self.root));
        Ok(())
    }

    fn show(&self, name: &str) -> String {
        self.root.join(name).display().to_string()
    }
}

/// Removes what earlier commands left of the file at `path` when they were ended.
fn remove_cut_off(folder: &Path, path: &Path, now: SystemTime) {
    let Some(name) = path.file_name().map(|name| format!("{}.", name.display())) else { return };
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let found = entry.file_name();
        let found = found.to_string_lossy();
        let changed = || entry.metadata()?.modified();
        if found.starts_with(&name)
            && found.ends_with(UNFINISHED)
            && changed().is_ok_and(|changed| is_abandoned(changed, now))
        {
            // What cannot be removed only takes room.
            let _ = fs::remove_file(entry.path());
        }
    }
}

struct Unfinished {
    file: File,
    unfinished: PathBuf,
    path: PathBuf,
    root: PathBuf,
    link: Arc<Link>,
}

impl Write for Unfinished {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = self.file.write(&bytes[..self.link.step(bytes.len())])?;
        self.link.pass(length)?;
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Upload for Unfinished {
    fn finish(self: Box<Self>) -> io::Result<()> {
        self.file.sync_all()?;
        fs::rename(&self.unfinished, &self.path)?;
        // The folders up to the root may be new too.
        let folders = self.path.ancestors().skip(1).take_while(|folder| folder.starts_with(&self.root));
        folders.into_iter().try_for_each(|folder| File::open(folder)?.sync_all())
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        discard(&self.unfinished, &self.root);
    }
}

fn discard(unfinished: &Path, root: &Path) {
    // After `finish` there is no such file, and its folder is not empty.
    let _ = fs::remove_file(unfinished);
    let _ = unfinished.parent().filter(|folder| *folder != root).map(fs::remove_dir);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::ABANDONED_AFTER;

    #[test]
    fn file_is_there_when_it_is_finished_and_gone_when_it_is_not() {
        let dir = tempfile::tempdir().expect("directory");
        let store = Directory::open(dir.path()).expect("opened");
        let mut upload = store.create("web/1/disk", 3).expect("begun");
        upload.write_all(b"all").expect("written");
        assert!(store.open("web/1/disk").is_err(), "nobody takes it for whole");
        upload.finish().expect("finished");
        let listed = store.list("web").expect("list").into_iter().map(|file| (file.name, file.bytes));
        assert_eq!(listed.collect::<Vec<_>>(), [("web/1/disk".to_owned(), 3)]);
        drop(store.create("web/1/other", 3).expect("begun"));
        assert_eq!(fs::read_dir(dir.path().join("web/1")).expect("list").count(), 1);
        let long_ago = SystemTime::now() - 2 * ABANDONED_AFTER;
        for (name, changed) in [("disk.a.unfinished", long_ago), ("disk.b.unfinished", SystemTime::now())] {
            let file = File::create(dir.path().join("web/1").join(name)).expect("made");
            file.set_modified(changed).expect("an old file");
        }
        drop(store.create("web/1/disk", 3).expect("begun"));
        assert_eq!(
            store.list("web").expect("list").len(),
            2,
            "another command may still write to the later one"
        );
        let _running = store.create("web/2/disk", 3).expect("begun");
        store.cancel().expect("cancelled");
        assert!(!dir.path().join("web/2").exists());
        store.delete("web/1").expect("deleted");
        assert_eq!(store.list("").expect("list"), []);
        assert_eq!(store.list("never").expect("list"), []);
    }
}
