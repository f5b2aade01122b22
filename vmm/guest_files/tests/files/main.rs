//! Reads file systems that e2fsprogs and Linux have written.

mod captures;
mod images;

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;

use holm_guest_files::{Disk, Found, Partition, ReadAt, Result};

fn sh(dir: &Path, script: &str) {
    let output = Command::new("sh").args(["-ec", script]).current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

fn reader(image: &Path) -> ReadAt {
    let file = File::open(image).unwrap();
    Box::new(move |offset, buffer| file.read_exact_at(buffer, offset))
}

/// Looks into the file `disk` of `dir`.
fn find(dir: &Path, path: &str) -> Result<Found> {
    find_with(reader(&dir.join("disk")), dir, path)
}

fn find_with(read_at: ReadAt, dir: &Path, path: &str) -> Result<Found> {
    let whole = Partition { number: 0, start: 0, bytes: dir.join("disk").metadata()?.len() };
    Disk::new(read_at, [whole])?.find(path.as_bytes(), None, dir)
}
