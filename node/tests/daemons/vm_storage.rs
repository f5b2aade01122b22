//! `holmd init --storage-file` and `--storage-device`, on real loop devices in a mount namespace.

use std::process::Command;

use holm_harness::disk::FileSystem;
use holm_testing::skip;

/// Hides systemd, so that no unit is installed on this host. `init` prints its errors too.
const PRELUDE: &str = r#"set -eu
mount -t tmpfs run /run
init() { "$HOLMD" init --name n1 --data-dir "$PWD/node" "$@" 2>&1 || echo "exit $?"; }
"#;

/// The output of a script, or none if it cannot run here.
fn shell(test: &str, script: &str) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let free = nix::sys::statvfs::statvfs(folder.path())
        .map(|it| it.blocks_available() * it.fragment_size())
        .unwrap();
    if let Some(why) =
        FileSystem::Xfs.missing().or((free < 4 << 30).then(|| "less than 4 GiB are free".to_owned()))
    {
        skip(test, why);
        return None;
    }
    let mut command = Command::new("unshare");
    command.args(["--mount", "--propagation", "private", "sh", "-c", &format!("{PRELUDE}{script}")]);
    let output =
        command.env("HOLMD", env!("CARGO_BIN_EXE_holmd")).current_dir(folder.path()).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    Some(printed)
}

#[track_caller]
fn assert_has(printed: &str, expected: &[&str]) {
    let mut rest = printed;
    for words in expected {
        rest = rest.split_once(words).unwrap_or_else(|| panic!("`{words}` is missing from:\n{printed}")).1;
    }
}

#[test]
fn file_is_preallocated_and_is_never_formatted_again() {
    let script = r#"
        init --storage-file 100M
        init --storage-file 900T
        mkdir -p node/vms && touch node/vms/old && init --storage-file 1G && rm node/vms/old
        init --storage-file 1G
        echo "allocated $(($(stat -c %b node/xfs.img) >= 2097152)), on $(findmnt -no FSTYPE node/vms) and $(findmnt -no FSTYPE node/images)"
        mkdir node/vms/guest && echo data >node/vms/guest/root.img
        umount node/vms
        "$HOLMD" run --data-dir node 2>&1 || true
        "$HOLMD" reset --data-dir node --confirm n1 2>&1 || mount --bind node/xfs/vms node/vms
        "$HOLMD" reset --data-dir node --confirm n1
        echo "left [$(ls -A node/vms)]"
        umount node/vms node/images node/xfs
        init
        init --storage-file 2G
        init --storage-file 1G
        cat node/xfs/disks-of-n1/guest/root.img
    "#;
    let Some(printed) = shell("file_is_preallocated_and_is_never_formatted_again", script) else { return };
    let expected = [
        "is out of range",
        "has space for only",
        "contains files, which the new file system would hide",
        "add these lines to /etc/fstab",
        "is prepared",
        "allocated 1, on xfs and xfs",
        "storage is not mounted",
        "storage is not mounted",
        "are kept in",
        "left []",
        "storage is not mounted",
        "already has a file system of 1",
        "Using the file system",
        "is prepared",
        "data\n",
    ];
    assert_has(&printed, &expected);
}

#[test]
fn device_is_formatted_only_if_every_byte_is_zero() {
    let script = r#"
        truncate -s 512M disk
        device=$(losetup --find --show disk)
        trap 'losetup --detach $device' EXIT
        init --storage-device disk
        printf x | dd of=$device bs=1 seek=300000001 conv=fsync status=none
        init --storage-device $device
        echo "kept $(tr -d '\0' <$device)"
        mkfs.xfs -q -f $device
        init --storage-device $device --storage-quick-check
        mkdir other && mount $device other && init --storage-device $device && umount other
        blkdiscard --force --zeroout $device
        init --storage-device $device
        echo "on $(findmnt -no FSTYPE node/vms)"
        umount node/vms node/images node/xfs && rm -r node
        init --storage-device $device
    "#;
    let Some(printed) = shell("device_is_formatted_only_if_every_byte_is_zero", script) else { return };
    let expected = [
        "is not a disk or partition",
        "data at byte 300000001",
        "kept x",
        "data of the type xfs",
        "is in use",
        "is prepared",
        "on xfs",
        "contains the VM disks and images of a Holm node",
    ];
    assert_has(&printed, &expected);
}
