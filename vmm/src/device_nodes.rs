//! The private device nodes through which a VMM opens replicated disks.

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use holm_model::{DiskId, VmId};

/// The directory of the VM's device nodes. Landlock rules refer to its inode, so it must not be replaced while a VMM runs.
pub fn device_dir(vm: VmId) -> PathBuf {
    Path::new("/dev/holm").join(vm.to_string())
}

/// The device node of a replicated disk.
pub fn device_path(vm: VmId, disk: DiskId) -> PathBuf {
    device_dir(vm).join(disk.to_string())
}

/// The size of the device at `path`. The error explains why it is not yet usable as a disk of `size_gib`.
///
/// This reads no data, so it does not wait while DRBD holds the device's I/O.
pub fn usable_bytes(path: &Path, size_gib: u64) -> Result<u64, String> {
    let measure = || -> io::Result<u64> { File::open(path)?.seek(SeekFrom::End(0)) };
    match measure() {
        Ok(bytes) if bytes > 0 && bytes >= size_gib << 30 => Ok(bytes),
        Ok(_) => Err(format!("the replicated disk {} has not grown to {size_gib} GiB yet", path.display())),
        Err(error) => Err(format!("cannot open the replicated disk {}: {error}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_or_small_device_is_not_usable() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = dir.path().join("device");
        assert!(usable_bytes(&path, 1).expect_err("missing").contains("cannot open"));
        File::create(&path).and_then(|file| file.set_len(2 << 30)).expect("created");
        assert!(usable_bytes(&path, 3).expect_err("small").contains("has not grown to 3 GiB"));
        assert_eq!(usable_bytes(&path, 1), Ok(2 << 30));
    }
}
