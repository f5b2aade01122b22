//! Copies file systems that Linux is writing to, and compares all their files with a mounted copy.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{FileExt, MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use holm_guest_files::{Archive, Found};
use holm_testing::{is_full_run, skip, skips_without, until_some};
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sched::{CloneFlags, unshare};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::{find, sh};

/// The options of `mke2fs` and `mount`. Each journal has the smallest size, so that it wraps often.
const VARIANTS: [(&str, &str); 9] = [
    ("-t ext4 -b 4096 -J size=4", "data=ordered"),
    ("-t ext4 -b 1024 -J size=1 -O orphan_file,metadata_csum_seed", "data=ordered"),
    ("-t ext4 -b 1024 -J size=1 -O ^64bit", "data=journal"),
    ("-t ext4 -b 1024 -J size=1 -O ^64bit,^metadata_csum -I 128", "data=writeback"),
    ("-t ext4 -b 4096 -J size=4 -O inline_data", "data=ordered"),
    ("-t ext3 -b 1024 -J size=1", "data=ordered"),
    ("-t ext4 -b 4096 -J size=4 -O bigalloc -C 16384", "data=ordered"),
    ("-t ext4 -b 1024 -J size=1 -O meta_bg,^resize_inode", "data=ordered"),
    ("-t ext4 -b 4096 -J size=4 -O fast_commit", "data=ordered"),
];

/// Permissions, owner, group and date, and the data or the link's target.
type Tree = BTreeMap<PathBuf, ([u64; 4], Vec<u8>)>;

struct Mount(PathBuf);

impl Mount {
    fn new(dir: &Path, image: &str, options: &str) -> Self {
        sh(
            dir,
            &format!("mkdir -p {image}.d; mount -t ext4 -o loop,noinit_itable,{options} {image} {image}.d"),
        );
        Self(dir.join(format!("{image}.d")))
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        // A process that another test is starting can hold a file for a moment.
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

#[test]
fn captured_files_equal_a_mounted_copy() {
    let test = "captured_files_equal_a_mounted_copy";
    if skips_without(test, &["mke2fs", "debugfs", "mount"]) {
        return;
    } else if !Path::new("/dev/loop-control").exists() || unshare(CloneFlags::CLONE_NEWNS).is_err() {
        return skip(test, "mounting a loop device needs root");
    }
    sh(Path::new("/"), "mount --make-rprivate /");
    let (seeds, rounds) = if is_full_run() { (3 * VARIANTS.len(), 10) } else { (VARIANTS.len(), 2) };
    let (mut compared, mut refusals) = (0, 0);
    for (seed, (format, options)) in VARIANTS.iter().cycle().take(seeds).enumerate() {
        // In memory, the many calls of `fsync` cost no time.
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        sh(dir, "mount -t tmpfs tmpfs .");
        let _memory = Mount(dir.to_owned());
        sh(dir, &format!("mke2fs -q {format} live 32M"));
        let live = Mount::new(dir, "live", options);
        let (mut random, mut open) = (StdRng::seed_from_u64(seed as u64), Vec::new());
        let noise: Vec<u8> = (0..1 << 17).map(|_| random.random()).collect();
        for round in 0..rounds {
            for _ in 0..random.random_range(300..700) {
                if let Err(error) = change(&live.0, &mut random, &noise, &mut open) {
                    let expected = [libc::ENOENT, libc::EEXIST, libc::EOPNOTSUPP, libc::ENOSPC];
                    assert!(expected.contains(&error.raw_os_error().unwrap()), "seed {seed}: {error}");
                }
            }
            capture(dir, &live);
            let context = format!("seed {seed}, round {round}, {format}");
            match find(dir, "/") {
                Ok(found) => compared += compare(dir, &extract(found), &context),
                Err(error) if format.contains("fast_commit") && error.to_string().contains("fast_commit") => {
                    refusals += 1
                }
                Err(error) => panic!("{context}: {error}"),
            }
        }
    }
    println!("{} captures, {compared} entries compared, {refusals} refusals for fast_commit", seeds * rounds);
    assert!(compared > 500);
}

/// Files stay in `open` for a while, so that deleting them leaves orphans.
fn change(root: &Path, random: &mut StdRng, noise: &[u8], open: &mut Vec<File>) -> io::Result<()> {
    let mut choose = || {
        let names: [&[u8]; 4] = [b"file", b"a \"b\"\n<2>", b"\xff\\", &[b'n'; 150]];
        let name = [names[random.random_range(0..4)], &[random.random_range(b'a'..b'g')]].concat();
        root.join(["a", "b", "c", "a/d", "b/e"][random.random_range(0..5)]).join(OsStr::from_bytes(&name))
    };
    let (path, other) = (choose(), choose());
    fs::create_dir_all(path.parent().unwrap())?;
    let scale = [50, 150, 5000, 60_000][random.random_range(0..4)];
    let (offset, length) = (random.random_range(0..scale), random.random_range(1..scale));
    let data = &noise[random.random_range(0..60_000)..][..length as usize];
    let file = File::options().create(true).truncate(false).write(true).open(&path)?;
    let punch = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    match random.random_range(0..100) {
        0..20 => fs::write(&path, data)?,
        20..35 => file.write_all_at(data, offset)?,
        35..40 => (0..12).try_for_each(|at| file.write_all_at(&data[..1], at * 30_000))?,
        40..55 => fallocate(&file, FallocateFlags::empty(), offset as i64, 3 * length as i64)?,
        55..60 => fallocate(&file, punch, offset as i64, length as i64)?,
        60..65 => file.set_len(length)?,
        65..80 => fs::remove_file(&path)?,
        80..87 => fs::rename(&path, other)?,
        87..91 => fs::hard_link(&path, other)?,
        91..96 => symlink("x".repeat(1 + length as usize % 200), path.with_extension("link"))?,
        96..99 => lchown(&path, Some(100_000 + offset as u32), Some(length as u32))?,
        _ => fs::remove_dir_all(path.parent().unwrap())?,
    }
    if random.random_bool(0.3) {
        file.sync_all()?;
    }
    open.insert(0, file);
    open.truncate(8);
    Ok(())
}

/// Copies the disk at one instant, without a sync or a freeze. A copy that overlaps a request of Linux is repeated.
fn capture(dir: &Path, live: &Mount) {
    let device = live.0.metadata().unwrap().dev();
    let counters = format!("/sys/dev/block/{}:{}/stat", libc::major(device), libc::minor(device));
    until_some("the disk was idle during a copy", || {
        let before = fs::read_to_string(&counters).unwrap();
        sh(dir, "cp live disk; cmp -s live disk || rm disk");
        (dir.join("disk").exists() && before == fs::read_to_string(&counters).unwrap()).then_some(())
    });
}

fn extract(found: Found) -> Tree {
    let (mut archive, mut bytes, mut tree) =
        (Archive::new(found.files, &found.inode).unwrap(), Vec::new(), Tree::new());
    assert_eq!(archive.read_to_end(&mut bytes).unwrap() as u64, archive.bytes);
    for entry in tar::Archive::new(&bytes[..]).entries().unwrap() {
        let mut entry = entry.unwrap();
        let mut data = entry.link_name_bytes().unwrap_or_default().into_owned();
        entry.read_to_end(&mut data).unwrap();
        let header = entry.header();
        if header.entry_type().is_hard_link() {
            data = tree[Path::new(OsStr::from_bytes(&data))].1.clone();
        }
        let attributes = [header.mode().map(u64::from), header.uid(), header.gid(), header.mtime()];
        tree.insert(entry.path().unwrap().into_owned(), (attributes.map(Result::unwrap), data));
    }
    tree
}

fn compare(dir: &Path, extracted: &Tree, context: &str) -> usize {
    let copy = Mount::new(dir, "disk", "rw");
    fs::remove_file(dir.join("disk")).unwrap();
    let (mut pending, mut count) = (vec![copy.0.clone()], 0);
    while let Some(directory) = pending.pop() {
        for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
            let meta = path.symlink_metadata().unwrap();
            let data = if meta.is_dir() {
                pending.push(path.clone());
                Vec::new()
            } else if meta.is_symlink() {
                fs::read_link(&path).unwrap().into_os_string().into_vec()
            } else {
                fs::read(&path).unwrap()
            };
            let attributes =
                [meta.mode() & 0o7777, meta.uid(), meta.gid(), meta.mtime() as u32].map(u64::from);
            let found = extracted.get(path.strip_prefix(&copy.0).unwrap());
            assert_eq!(found.map(|it| it.0), Some(attributes), "{context}: {path:?}");
            assert!(found.unwrap().1 == data, "{context}: {path:?} differs");
            count += 1;
        }
    }
    assert_eq!(extracted.len(), count, "{context}");
    count
}
