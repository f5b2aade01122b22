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

/// Runs commands with the installer's functions, on a machine whose disks have these sizes.
fn with_disks(sizes: &str, commands: &str) -> String {
    let functions = concat!(env!("CARGO_MANIFEST_DIR"), "/xtask/stick/installer/disks.sh");
    let script = format!(
        "source {functions}; disks() {{ echo {sizes}; }}; is_internal() {{ :; }}; property() {{ echo $1; }}; {commands}"
    );
    let folder = tempfile::tempdir().unwrap();
    let output = Command::new("bash").args(["-c", &script]).current_dir(&folder).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn emmc_of_a_nominal_16_gb_is_large_enough() {
    let suitable = with_disks(
        "15634268160 15269888000 7818182656",
        "for disk in $(disks); do is_suitable $disk && echo $disk; done",
    );
    assert_eq!(suitable, "15634268160\n15269888000\n");
}

#[test]
fn raid_mode_is_named_only_when_no_disk_is_visible() {
    let explain = "mkdir controller; echo 0x010400 >controller/class; explain_missing_disks .";
    assert!(
        with_disks("", explain)
            .starts_with("No internal disk is visible, and the disk controller is in RAID mode.")
    );
    assert!(
        with_disks("", "explain_missing_disks .")
            .contains(r#"change "RAID", "Intel RST" or "VMD" to "AHCI""#)
    );
    assert_eq!(with_disks("64000000000", explain), "");
}
