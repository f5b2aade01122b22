//! Paths, partitions, damage and limits. These tests need no privileges.

use std::cell::Cell;
use std::io;
use std::rc::Rc;

use holm_guest_files::{Disk, Found, Partition, Result};
use holm_testing::skips_without;
use tempfile::TempDir;

use crate::{find, find_with, reader, sh};

/// Replaces the content of `/etc/a`, but only in the journal.
const JOURNAL: &str = r#"printf new >block; truncate -s 4096 block
    printf 'jo -c\njw -b %s block\njc\n' "$(debugfs -R 'bmap /etc/a 0' disk)" | debugfs -w -f - disk"#;

fn image(prepare: &str, size: &str) -> Option<TempDir> {
    if skips_without("files from images", &["mkfs.ext4", "debugfs"]) {
        return None;
    }
    let dir = tempfile::tempdir().unwrap();
    sh(dir.path(), &format!("mkdir -p root/etc; cd root; printf old >etc/a; {prepare}"));
    sh(
        dir.path(),
        &format!("mkfs.ext4 -q -b 4096 -E lazy_itable_init,lazy_journal_init -d root disk {size}"),
    );
    Some(dir)
}

/// The content, or the error.
fn text(found: Result<Found>) -> String {
    let content = found.and_then(|found| Ok(io::read_to_string(found.files.into_content(&found.inode)?)?));
    content.unwrap_or_else(|error| error.to_string())
}

#[test]
fn links_and_odd_names_are_resolved() {
    let prepare = "ln -s /etc etc/top; ln -s ../../etc/a etc/up; ln -s loop loop; printf odd >'<2> \"\nquit'";
    let Some(dir) = image(prepare, "16M") else { return };
    assert_eq!(text(find(dir.path(), "/etc/top/./up")), "old");
    assert_eq!(text(find(dir.path(), "/<2> \"\nquit")), "odd");
    assert_eq!(text(find(dir.path(), "/loop")), "reading this path exceeds the limit of 40 symbolic links");
    assert_eq!(text(find(dir.path(), "/etc/a/b")), "no ext4 file system of the disk has this path");
}

#[test]
fn refusals_name_their_cause() {
    for (change, cause) in [
        ("sif /etc flags 0x80800", "encrypted"),
        ("zap_block -f <8> 0", "journal"),
        ("feature FEATURE_I30", "unknown features 0x40000000"),
        ("feature fast_commit needs_recovery", "fast_commit"),
        ("sif /etc/a block[0] 7", "extent header"),
        ("sif /etc/a block[5] 99999", "outside the partition"),
        ("zap_block -f /etc -o 200 -l 1 -p 7 0", "checksum"),
        ("zap_block -f <8> -o 200 -l 1 -p 7 2", "checksum"),
        ("zap_block -f <8> -o 200 -l 1 -p 7 3", "corrupt"),
    ] {
        let Some(dir) = image("", "16M") else { return };
        sh(dir.path(), &format!("{JOURNAL}; debugfs -w -R '{change}' disk"));
        let text = text(find(dir.path(), "/etc/a"));
        assert!(text.contains(cause), "{change}: {text}");
    }
}

#[test]
fn unreadable_partition_stops_the_search() {
    let Some(dir) = image("", "16M") else { return };
    let dir = dir.path();
    let partitions = [
        Partition { number: 1, start: 0, bytes: 16 << 20 },
        Partition { number: 2, start: 16 << 20, bytes: 20 << 20 },
    ];
    let read =
        |only| text(Disk::new(reader(&dir.join("both")), partitions).unwrap().find(b"/etc/a", only, dir));
    sh(dir, "mkfs.ext4 -q large 20M; cat disk large >both");
    assert_eq!(read(None), "old");
    assert_eq!(read(Some(3)), "the disk has no partition 3");
    for damage in ["debugfs -w -R 'clri <2>' large", "truncate -s 0 large; truncate -s 20M large"] {
        sh(dir, &format!("{damage}; cat disk large >both"));
        assert!(read(None).starts_with("partition 2 cannot be read"), "{}", read(None));
        assert_eq!(read(Some(1)), "old");
    }
}

#[test]
fn any_failed_download_is_an_error() {
    let Some(dir) = image("", "16M") else { return };
    sh(dir.path(), JOURNAL);
    for failing in 1.. {
        let (mut inner, calls) = (reader(&dir.path().join("disk")), Rc::new(Cell::new(0)));
        let counted = Rc::clone(&calls);
        let read_at = move |offset, buffer: &mut [u8]| {
            counted.set(counted.get() + 1);
            if counted.get() == failing { Err(io::Error::other("offline")) } else { inner(offset, buffer) }
        };
        let text = text(find_with(Box::new(read_at), dir.path(), "/etc/a"));
        if calls.get() < failing {
            return assert_eq!(text, "new");
        }
        assert_eq!(text, "offline");
    }
}

#[test]
fn terabyte_disk_needs_less_than_a_megabyte() {
    let Some(dir) = image("", "1T") else { return };
    sh(dir.path(), JOURNAL);
    let (mut inner, mut bytes) = (reader(&dir.path().join("disk")), 0);
    let read_at = move |offset, buffer: &mut [u8]| {
        bytes += buffer.len();
        assert!(bytes < 1 << 20);
        inner(offset, buffer)
    };
    assert_eq!(text(find_with(Box::new(read_at), dir.path(), "/etc/a")), "new");
}

#[test]
fn file_larger_than_the_cache_is_exact() {
    let Some(dir) = image("seq 5000000 >large", "64M") else { return };
    assert!(
        text(find(dir.path(), "/large")) == std::fs::read_to_string(dir.path().join("root/large")).unwrap()
    );
}
