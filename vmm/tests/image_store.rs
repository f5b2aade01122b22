//! Tests of what the image store promises: images are whole or not at all, verified, resumable, nothing left
//! behind.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, stream};
use holm_testing::skip;
use holm_vmm::image_store::{Error, ImageStore, IncomingImage, Piece, StoredImage, receive, send};

/// SHA-256 of `hello world`.
const HELLO: &str = "b94d27b9934d3e08a52e52d7da7dabfac484efe37a5380ee9088f7ace2efcde9";
const OTHER: &str = "0000000000000000000000000000000000000000000000000000000000000000";

type Part = Result<Piece, String>;

fn data(bytes: &'static [u8]) -> Part {
    Ok(Piece::Data(Bytes::from_static(bytes)))
}

/// The pieces that a peer sends, with the disk space that they need.
fn incoming(
    parts: impl IntoIterator<Item = Part>,
) -> IncomingImage<impl futures::Stream<Item = Part> + Unpin> {
    let parts: Vec<_> = parts.into_iter().collect();
    IncomingImage { data_bytes: 11, pieces: stream::iter(parts) }
}

fn files(dir: &Path) -> Vec<String> {
    let mut names: Vec<_> = std::fs::read_dir(dir)
        .expect("list")
        .map(|entry| entry.expect("entry").file_name().into_string().expect("text"))
        .collect();
    names.sort();
    names
}

/// Waits until nothing is left of an upload that was dropped, whose file another thread removes.
async fn until_empty(dir: &Path) {
    let removed = async {
        while !files(dir).is_empty() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), removed).await.expect("nothing is left");
}

async fn upload(
    store: &ImageStore,
    parts: &[&'static str],
    sha256: Option<&str>,
) -> Result<StoredImage, Error> {
    let mut upload = store.begin().await?;
    for part in parts {
        upload.write(Bytes::from_static(part.as_bytes())).await?;
    }
    upload.finish(sha256).await
}

#[tokio::test]
async fn an_upload_is_named_by_its_digest_and_cannot_be_written_to() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().to_owned()).expect("store");
    let stored = upload(&store, &["hello", " world"], Some(HELLO)).await.expect("stored");
    assert_eq!(stored, StoredImage { sha256: HELLO.to_owned(), size_bytes: 11 });
    let path = store.path(HELLO).expect("there");
    assert_eq!(std::fs::read(&path).expect("bytes"), b"hello world");
    assert_eq!(std::fs::metadata(&path).expect("metadata").permissions().mode() & 0o777, 0o444);
    assert_eq!(files(dir.path()), [HELLO]);
    assert_eq!(store.used_bytes(), 11);
    assert_eq!(store.list().into_iter().map(|held| held.sha256).collect::<Vec<_>>(), [HELLO]);

    upload(&store, &["hello world"], None).await.expect("the same again is no error");
    store.remove(HELLO).expect("removed");
    store.remove(HELLO).expect("removed again");
    assert!(!store.contains(HELLO));
    assert_eq!(files(dir.path()), [""; 0]);
}

#[tokio::test]
async fn zeros_take_no_room_and_are_part_of_the_image() {
    use std::os::unix::fs::MetadataExt;
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().to_owned()).expect("store");
    let mut upload = store.begin().await.expect("upload");
    for _ in 0..64 {
        upload.write(Bytes::from_static(&[0; 100_000])).await.expect("written");
    }
    upload.write(Bytes::from_static(b"end")).await.expect("written");
    upload.write(Bytes::from_static(&[0; 5000])).await.expect("written");
    let stored = upload.finish(None).await.expect("stored");
    assert_eq!(stored.size_bytes, 6_405_003);
    let path = store.path(&stored.sha256).expect("there");
    let mut expected = vec![0; 6_405_003];
    expected[6_400_000..6_400_003].copy_from_slice(b"end");
    assert!(std::fs::read(&path).expect("bytes") == expected);
    assert!(std::fs::metadata(&path).expect("metadata").blocks() * 512 <= 64 << 10);
    assert!(store.used_bytes() <= 64 << 10);
}

#[tokio::test]
async fn a_packed_image_boots_from_a_raw_disk_that_is_made_once_and_verified() {
    // "disk" after 511 zeros, packed with gzip.
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    let disk = [&[0; 508][..], b"disk"].concat();
    std::io::Write::write_all(&mut packer, &disk).expect("packed");
    let packed = packer.finish().expect("packed");
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().to_owned()).expect("store");
    let mut upload = store.begin().await.expect("upload");
    upload.write(Bytes::from(packed.clone())).await.expect("written");
    let sha256 = upload.finish(None).await.expect("stored").sha256;

    let made = store.make_disk(&sha256).expect("made");
    // Other nodes, of other versions too, must come to the same digest.
    let digest = "9a40c5be86d2f7e3c3f0ac67b0d71790a99c31978723590613d33210114b08a5";
    assert_eq!((made.converted, made.disk.digest.as_deref()), (true, Some(digest)));
    let bootable = store.bootable(&sha256, Some(digest)).expect("there");
    assert_eq!(std::fs::read(&bootable).expect("read"), disk);
    // An image without a disk in its record boots as it was uploaded.
    assert_eq!(std::fs::read(store.bootable(&sha256, None).expect("there")).expect("read"), packed);

    std::fs::remove_file(&bootable).expect("removed");
    assert_eq!(store.bootable(&sha256, Some(digest)), None);
    let different = store.make_bootable(&sha256, Some(OTHER)).expect_err("different");
    assert!(different.to_string().contains("differs from the one at the import"), "{different}");
    assert_eq!(store.make_bootable(&sha256, Some(digest)).expect("made"), bootable);
    store.remove(&sha256).expect("removed");
    assert_eq!(files(dir.path()), [""; 0]);
}

#[tokio::test]
async fn a_wrong_checksum_an_empty_image_and_a_dropped_upload_leave_nothing() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().to_owned()).expect("store");
    let wrong = upload(&store, &["hello world"], Some(OTHER)).await;
    assert!(matches!(&wrong, Err(Error::WrongChecksum { got, .. }) if got == HELLO), "{wrong:?}");
    let cut = upload(&store, &["hello wor"], Some(HELLO)).await;
    assert!(matches!(cut, Err(Error::WrongChecksum { .. })), "{cut:?}");
    assert!(matches!(upload(&store, &[], None).await, Err(Error::Empty)));
    let mut dropped = store.begin().await.expect("upload");
    dropped.write(Bytes::from_static(b"hello")).await.expect("written");
    drop(dropped);
    until_empty(dir.path()).await;
}

#[tokio::test]
async fn next_open_removes_uploads_that_a_crash_cut_short_and_keeps_partial_pulls() {
    let dir = tempfile::tempdir().expect("temporary directory");
    std::fs::write(dir.path().join("upload-0.tmp"), b"hel").expect("written");
    std::fs::write(dir.path().join(format!("{HELLO}.partial")), b"hel").expect("written");
    ImageStore::open(dir.path().to_owned()).expect("store");
    assert_eq!(files(dir.path()), [format!("{HELLO}.partial")]);
}

#[tokio::test]
async fn a_pull_that_broke_goes_on_where_it_stopped() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().to_owned()).expect("store");
    let broken = store
        .pull(
            HELLO,
            11,
            |_| async { Ok::<_, String>(incoming([data(b"hello"), Err("connection reset".to_owned())])) },
            |_| {},
        )
        .await;
    assert!(matches!(broken, Err(Error::Transfer { at_bytes: 5, .. })), "{broken:?}");
    assert!(!store.contains(HELLO));

    let mut asked = Vec::new();
    let mut heard = Vec::new();
    let stored = store
        .pull(
            HELLO,
            11,
            |offset| {
                asked.push(offset);
                async { Ok::<_, String>(incoming([data(b" world")])) }
            },
            |bytes| heard.push(bytes),
        )
        .await
        .expect("pulled");
    assert_eq!((asked, heard), (vec![5], vec![5, 11]));
    assert_eq!(stored.sha256, HELLO);
    assert_eq!(files(dir.path()), [HELLO]);
}

#[tokio::test]
async fn holes_do_not_cross_the_link_and_are_there_on_the_other_side() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let (here, there) = (dir.path().join("here"), dir.path().join("there"));
    let (here, there) = (ImageStore::open(here).expect("store"), ImageStore::open(there).expect("store"));
    let mut upload = here.begin().await.expect("upload");
    for part in [&b"start"[..], &[0; 3 << 20], &[7; 300_000], &[0; 1 << 20]] {
        upload.write(Bytes::copy_from_slice(part)).await.expect("written");
    }
    let stored = upload.finish(None).await.expect("stored");
    // The image is also sent from the middle on, as after a link that broke.
    for from in [0, 3, 2 << 20, stored.size_bytes - 1] {
        let sent = Arc::new(AtomicU64::new(0));
        let path = here.path(&stored.sha256).expect("there");
        let partial = dir.path().join("there").join(format!("{}.partial", stored.sha256));
        let whole = std::fs::read(&path).expect("read");
        std::fs::write(partial, &whole[..from as usize]).expect("written");
        let fetch = |offset| {
            let (path, sent) = (path.clone(), Arc::clone(&sent));
            async move {
                assert_eq!(offset, from);
                let (data_bytes, bytes) = send(&path, offset)?;
                // The stream arrives in small parts, as a network delivers them.
                let parts = bytes.flat_map(|part| {
                    let part = part.expect("read");
                    stream::iter(part.chunks(4097).map(Bytes::copy_from_slice).map(Ok).collect::<Vec<_>>())
                });
                let counted = parts.inspect(move |part: &std::io::Result<Bytes>| {
                    sent.fetch_add(part.as_ref().expect("part").len() as u64, Ordering::Relaxed);
                });
                Ok::<_, std::io::Error>(IncomingImage { data_bytes, pieces: receive(Box::pin(counted)) })
            }
        };
        let pulled = there.pull(&stored.sha256, stored.size_bytes, fetch, |_| {}).await.expect("pulled");
        assert_eq!(pulled, stored);
        assert!(sent.load(Ordering::Relaxed) < 350_000, "{sent:?} bytes were sent");
        assert!(from > 0 || there.used_bytes() < 350_000, "{} bytes are taken", there.used_bytes());
        there.remove(&stored.sha256).expect("removed");
    }
}

#[tokio::test]
async fn a_pull_of_other_bytes_is_thrown_away() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().to_owned()).expect("store");
    let cases: [(&'static [u8], u64); 3] =
        [(b"hello warld", 11), (b"hello world and more", 11), (b"hello", 5)];
    for (bytes, size) in cases {
        let fetch = |_| async move { Ok::<_, String>(incoming([data(bytes)])) };
        let refused = store.pull(HELLO, size, fetch, |_| {}).await;
        assert!(matches!(refused, Err(Error::WrongChecksum { .. } | Error::WrongSize { .. })), "{refused:?}");
        assert_eq!(files(dir.path()), [""; 0]);
    }
}

#[tokio::test]
async fn a_pull_of_less_than_announced_keeps_what_came() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().to_owned()).expect("store");
    let fetch = |_| async { Ok::<_, String>(incoming([data(b"hello")])) };
    let short = store.pull(HELLO, 11, fetch, |_| {}).await;
    assert!(matches!(short, Err(Error::Transfer { at_bytes: 5, .. })), "{short:?}");
    let unreachable = store.pull(
        HELLO,
        11,
        |_| async { Err::<IncomingImage<stream::Empty<Part>>, _>("no route".to_owned()) },
        |_| {},
    );
    let error = unreachable.await.expect_err("unreachable");
    assert_eq!(error.to_string(), "the transfer failed after 5 bytes: no route");
}

#[tokio::test]
async fn a_name_that_is_no_digest_never_reaches_the_file_system() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let store = ImageStore::open(dir.path().join("images")).expect("store");
    for name in ["", "../../etc/passwd", "ABCD", &HELLO.to_uppercase(), &HELLO[1..]] {
        assert_eq!(store.path(name), None);
        assert!(matches!(store.remove(name), Err(Error::NotSha256(_))));
        assert!(matches!(upload(&store, &["x"], Some(name)).await, Err(Error::NotSha256(_))));
    }
}

#[tokio::test]
async fn a_full_disk_is_a_clear_error_and_leaves_nothing() {
    // A file system of one MiB needs root.
    let dir = tempfile::tempdir().expect("temporary directory");
    let mounted = nix::mount::mount(
        Some("none"),
        dir.path(),
        Some("tmpfs"),
        nix::mount::MsFlags::empty(),
        Some("size=1m"),
    );
    if let Err(e) = mounted {
        skip("a full disk is a clear error", format!("cannot mount a small tmpfs: {e}"));
        return;
    }
    struct Unmount<'a>(&'a Path);
    impl Drop for Unmount<'_> {
        fn drop(&mut self) {
            let _ = nix::mount::umount2(self.0, nix::mount::MntFlags::MNT_DETACH);
        }
    }
    let _unmount = Unmount(dir.path());
    let store = ImageStore::open(dir.path().join("images")).expect("store");
    let mut upload = store.begin().await.expect("upload");
    let full = upload.write(Bytes::from(vec![7; 2 << 20])).await;
    assert!(matches!(full, Err(Error::NoSpace(_))), "{full:?}");
    let after = upload.finish(None).await;
    assert!(after.is_err(), "{after:?}");
    until_empty(&dir.path().join("images")).await;

    // A tenth of the file system is never taken: it is kept for the log.
    let mut upload = store.begin().await.expect("upload");
    upload.write(Bytes::from(vec![7; 900 << 10])).await.expect("fits");
    let last = upload.write(Bytes::from(vec![7; 32 << 10])).await;
    assert!(matches!(&last, Err(Error::NoSpace(short)) if short.floor_bytes == 104_857), "{last:?}");
    drop(upload);
    until_empty(&dir.path().join("images")).await;

    // A pull that cannot end does not begin, and gives back what an earlier one brought.
    std::fs::write(dir.path().join(format!("images/{HELLO}.partial")), b"hello").expect("partial");
    let fetch = |_| async {
        Ok::<_, String>(IncomingImage { data_bytes: 950 << 10, pieces: stream::empty::<Part>() })
    };
    let large = store.pull(HELLO, 950 << 10, fetch, |_| {}).await;
    assert!(matches!(large, Err(Error::NoSpace(_))), "{large:?}");
    assert_eq!(store.used_bytes(), 0);
}
