//! The stick's installer classifies real block devices.

use std::process::Command;

use holm_testing::{skip, skips_without};

const SCRIPT: &str = r#"
set -euo pipefail
source "$1"
truncate -s 700M disk
sfdisk --quiet disk <<<$'label: gpt\nsize=64MiB, name=holm-efi\nsize=64MiB, name=holm-root\nname=holm-unfinished'
disk=$(losetup --find --show --partscan disk) || exit 77
trap 'losetup --detach $disk' EXIT
partx --update $disk && [ -b ${disk}p3 ] || exit 77
contents $disk
mkfs.ext4 -q -L holm-stick ${disk}p2 && mkfs.xfs -q -L holm-data ${disk}p3
for file in spare-top.json photo; do
    mount ${disk}p3 /mnt || exit 77
    touch /mnt/$file && umount /mnt
    contents $disk
done
mkfs.ext4 -q -F ${disk}p3
contents $disk
"#;

#[test]
fn interrupted_installation_is_repeated_only_without_other_data() {
    let name = "the installer's survey";
    if skips_without(name, &["sfdisk", "mkfs.xfs", "mkfs.ext4"]) {
        return;
    }
    if !nix::unistd::geteuid().is_root() {
        return skip(name, "needs root");
    }
    let (folder, mut command) = (tempfile::tempdir().unwrap(), Command::new("unshare"));
    let functions = concat!(env!("CARGO_MANIFEST_DIR"), "/xtask/stick/installer/disks.sh");
    let output = command
        .args(["--mount", "bash", "-c", SCRIPT, "survey", functions])
        .current_dir(&folder)
        .output()
        .unwrap();
    if output.status.code() == Some(77) || output.stderr.starts_with(b"unshare:") {
        return skip(name, "needs XFS on a loop device with partitions");
    }
    assert_eq!(String::from_utf8_lossy(&output.stdout), "unfinished\nunfinished\ndata\ndata\n", "{output:?}");
}
