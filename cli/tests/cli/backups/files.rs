//! Single files, listings and archives from a backup.

use std::fs;
use std::process::Command;

use holm_testing::skips_without;

use super::{Site, noise, succeeded};

#[test]
fn single_files_come_from_a_partition_with_ext4() {
    let Some(site) = Site::new(1) else { return };
    let large = noise(3 << 20);
    fs::create_dir_all(site.path("root/etc")).unwrap();
    fs::write(site.path("root/etc/fstab"), "LABEL=root / ext4\n").unwrap();
    fs::write(site.path("root/large"), &large).unwrap();
    site.use_directory();
    site.good("backup create db");
    site.bad(
        "backup extract db /etc/fstab",
        &["no ext4 file system", "holm backup restore", "--name db-copy"],
    );
    if skips_without("single_files_come_from_a_partition_with_ext4", &["sfdisk", "mkfs.ext4", "debugfs"]) {
        return;
    }
    let script = "echo start=2048 | sfdisk -q \"$1\" && mkfs.ext4 -qF -E offset=1048576,nodiscard -d \"$2\" \"$1\" 64M";
    let made = Command::new("sh")
        .args(["-c", script, "sh"])
        .arg(site.disk("db"))
        .arg(site.path("root"))
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    site.good("backup create db");
    assert_eq!(site.good("backup extract db /etc/fstab"), "LABEL=root / ext4\n");
    assert_eq!(site.good("backup extract db /"), "etc/\nlarge\nlost+found/\n");
    site.good("backup extract db /large --to @/large");
    assert!(fs::read(site.path("large")).unwrap() == large);
    site.bad("backup extract db /large --to @/large", &["already exists"]);
    site.bad("backup extract db /etc/none", &["/etc/none: no ext4 file system of the disk has this path"]);
    site.bad("backup extract db /etc --volume data", &["--volume", "is not in the backup"]);
}

/// In partition 1, `/app/allocated` has the blocks of a deleted file. Partition 3 is smaller.
const TWO_PARTITIONS: &str = r"
    mkdir -p root/app small/app
    yes secret | head -c 65536 >root/app/deleted
    touch root/app/allocated
    echo small >small/app/allocated
    mkfs.ext4 -q -b 4096 -d root one 16M
    mkfs.ext4 -q -d small three 4M
    printf '%s\n' 'cd app' 'rm deleted' 'fallocate allocated 0 63' 'sif allocated size 262144' \
        'sif allocated mtime @1700000000' | debugfs -w -f - one
    printf 'p1: start=2048,size=32768\np3: start=34816,size=8192\n' | sfdisk -q $0
    cat one three | dd of=$0 bs=1M seek=1 conv=notrunc";

#[test]
fn preallocated_file_holds_no_deleted_data() {
    if skips_without("preallocated_file_holds_no_deleted_data", &["sfdisk", "mkfs.ext4", "debugfs", "tar"]) {
        return;
    }
    let Some(site) = Site::new(1) else { return };
    let sh = |script: &str| {
        let output =
            Command::new("sh").args(["-ec", script]).arg(site.disk("db")).current_dir(site.path("")).output();
        succeeded(script, output.unwrap())
    };
    sh(TWO_PARTITIONS);
    site.use_directory();
    site.good("backup create db");
    let (output, zeros) = (site.run("backup extract db /app/allocated"), "\0".repeat(262_144));
    let notes = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(succeeded("extract", output) == zeros, "the file has wrong bytes");
    let source =
        "reading partition 1. Choose another with --partition: 1 (ext4, 16.0 MiB); 3 (ext4, 4.0 MiB)";
    assert!(notes.contains(source), "{notes}");
    assert_eq!(site.good("backup extract db /app/allocated --partition 3"), "small\n");
    site.bad("backup extract db /app --partition 2", &["no partition 2", "3 (ext4, 4.0 MiB)"]);

    let listed = site.list("backup extract db /app --long");
    assert_eq!(listed[0]["size_bytes"], 262_144);
    assert_eq!(listed[0]["modified_at"], "2023-11-14T22:13:20.000Z");
    assert!(site.good("backup extract db /app --long").contains("256.0 KiB"));
    site.good("backup extract db / --tar --to @/all.tar");
    assert!(sh("tar -xOf all.tar app/allocated") == zeros);
    site.bad("backup extract db /app/allocated --tar", &["is not a directory"]);

    // The extended partition is the largest, as with Debian's separate /home.
    sh(
        r"printf '2048,32768\n34816,100000,5\n36864,2048,82\n40960,8192\n' | sfdisk -q $0; dd if=three of=$0 bs=1M seek=20 conv=notrunc",
    );
    site.good("backup create db");
    assert!(site.good("backup extract db /app/allocated") == zeros);
    assert_eq!(site.good("backup extract db /app/allocated --partition 6"), "small\n");
}
