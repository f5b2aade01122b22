//! What a backup reads and uploads, and who may write.

use holm_restic::{Earlier, Error, Reader, Repository, Writer};

use crate::site::{CHUNK, DISK, PASSPHRASE, Site, disk};

const CHUNK_BYTES: u64 = CHUNK as u64;

#[test]
fn disks_of_any_shape_come_back() {
    let site = Site::new();
    let mut odd = disk([1, 0, 0, 2]);
    odd[CHUNK + 5000] = 9;
    odd.extend(b"tail");
    for shape in [Vec::new(), vec![0; 5], disk([0; 200]), [disk([3]), vec![0; 4097]].concat(), odd.clone()] {
        site.back_up(&shape);
    }
    site.assert_all_restore();
    let mut file = Reader::new(&site.repository).unwrap().open(site.back_up(&odd), DISK).unwrap();
    let mut part = vec![1; 3 * CHUNK + 10];
    file.read_at(CHUNK_BYTES - 3, &mut part).unwrap();
    assert!(part == [&odd[CHUNK - 3..], &[0; 3]].concat());
}

#[test]
fn only_changed_chunks_are_read_and_only_unknown_ones_uploaded() {
    let site = Site::new();
    let (_, first, chunks) = site.turn().back_up(&disk([1, 2, 0, 3, 1]), None).unwrap();
    assert_eq!(
        (first.read_bytes, first.data_bytes / CHUNK_BYTES, first.uploaded_bytes / CHUNK_BYTES),
        (4 * CHUNK_BYTES, 4, 3)
    );
    let changed = [CHUNK_BYTES + 1..CHUNK_BYTES + 2, 3 * CHUNK_BYTES..4 * CHUNK_BYTES];
    let earlier = Some(Earlier { chunks: &chunks, changed: &changed });
    let (_, second, _) = site.turn().back_up(&disk([1, 4, 0, 0, 1, 2]), earlier).unwrap();
    assert_eq!((second.read_bytes, second.uploaded_bytes / CHUNK_BYTES), (2 * CHUNK_BYTES, 1));
    assert_eq!(site.turn().back_up(&disk([1, 4, 0, 0, 1, 2]), None).unwrap().1.uploaded_bytes, 0);
    site.assert_all_restore();
}

#[test]
fn unchanged_chunk_that_the_store_lacks_is_read_again() {
    let site = Site::new();
    let (_, _, chunks) = site.turn().back_up(&disk(1..5), None).unwrap();
    std::fs::remove_file(&site.files("data")[0]).unwrap();
    let (_, totals, _) =
        site.turn().back_up(&disk(1..5), Some(Earlier { chunks: &chunks, changed: &[] })).unwrap();
    assert_eq!(totals.read_bytes, 4 * CHUNK_BYTES);
    site.assert_all_restore();
}

#[test]
fn only_the_passphrase_opens_a_repository_and_only_an_empty_store_gets_one() {
    let site = Site::new();
    assert!(matches!(Repository::unlock(site.link.clone(), "wrong"), Err(Error::Passphrase(_))));
    assert_eq!(
        Repository::unlock(site.link.clone(), PASSPHRASE).map(|(_, key)| key).ok(),
        Some(site.key_file)
    );
    assert!(matches!(Repository::create(site.link.clone(), PASSPHRASE), Err(Error::NotEmpty(_))));
}

#[test]
fn former_owner_neither_writes_nor_deletes() {
    let site = Site::new();
    site.forget(site.back_up(&disk(1..3)));
    site.repository.take_over("other", "plant").unwrap();
    let before = site.files("");
    assert!(matches!(site.turn().back_up(&disk([9]), None), Err(Error::TakenOver(name)) if name == "plant"));
    assert!(matches!(site.turn().prune(), Err(Error::TakenOver(_))));
    assert_eq!(site.files(""), before);
}

#[test]
fn prune_keeps_the_snapshots_of_another_writer() {
    let site = Site::new();
    site.back_up(&disk(1..3));
    site.repository.take_over("new", "shop").unwrap();
    *site.records.borrow_mut() = holm_restic::Records { writer: "new".into(), ..Default::default() };
    let pruned = site.turn().prune().unwrap();
    assert_eq!((pruned.foreign_snapshots, pruned.freed_bytes), (1, 0));
    site.assert_all_restore();
}

/// Other bytes would make the first backup after an upgrade upload every tree again.
#[test]
fn trees_keep_their_stored_form() {
    let site = Site::new();
    let id = site.back_up(&[disk([1, 0, 2]), disk([0; 40]), disk([3]), disk([0; 20]), vec![0; 5]].concat());
    assert_eq!(site.repository.snapshot(id).unwrap().tree.short(), "073dd67d");
}

#[test]
#[ignore = "slow: hashes 1 GiB"]
fn backup_that_could_not_be_read_is_refused() {
    let (site, file) = (Site::new(), tempfile::tempfile().unwrap());
    file.set_len(8 << 40).unwrap();
    let turn = site.turn();
    let mut writer = Writer::begin(&site.repository, &turn.records, &turn, None).unwrap();
    for number in 0..16 {
        writer.add_file(&format!("disks/{number}"), &file, 8 << 20, None).unwrap();
    }
    assert!(matches!(writer.finish(|_, _| panic!("the tree was stored")), Err(Error::TooLarge)));
}
