//! Finds a `cloud-hypervisor` program that can be used, or says what to do if there is none.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use sha2::{Digest, Sha256};

/// The oldest version whose behaviour is known.
pub const MIN_VERSION: (u32, u32) = (53, 0);
/// The name of the program, on `PATH` and in the folder of a release.
pub const BINARY: &str = "cloud-hypervisor";
/// The first release that needs this kernel. It prints its version on an older one, but starts no VM.
const KERNEL_MIN: (u32, (u32, u32)) = (55, (6, 8));
/// Time-out for printing the version, which takes milliseconds.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// A `cloud-hypervisor` binary that can be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Binary {
    pub path: PathBuf,
    /// The version as the binary prints it, without the program's name: `v53.0-246-gae44c2971`.
    pub version: String,
}

impl Binary {
    /// The major and the minor version.
    pub fn numbers(&self) -> Option<(u32, u32)> {
        parse_version(&self.version)
    }

    /// Why the program starts no VM on a kernel with this release. The text names the kernel to install.
    pub fn kernel_obstacle(&self, kernel: &str) -> Option<String> {
        let (since, (major, minor)) = KERNEL_MIN;
        let needs_it = self.needs_kvm() && parse_version(&self.version) >= Some((since, 0));
        (needs_it && parse_version(&format!("v{kernel}"))? < (major, minor)).then(|| {
            format!(
                "Cloud Hypervisor {} needs Linux {major}.{minor} or later, but this host runs {kernel}. Install such a kernel, and \
                 reboot. On Debian 12, it is linux-image-amd64 from bookworm-backports",
                self.version
            )
        })
    }

    /// Only the stand-in VMM of the tests works without KVM. Its version string identifies it.
    pub fn needs_kvm(&self) -> bool {
        !self.version.ends_with("-stand-in")
    }
}

/// Remembers the programs that it has checked.
#[derive(Debug, Default)]
pub struct Finder {
    known: Mutex<BTreeMap<PathBuf, (String, Binary)>>,
}

/// A text that changes with every upgrade of the file, and when the file is given privileges.
pub fn identity(path: &Path) -> String {
    let found =
        path.metadata().map(|it| format!("{} {} {}.{}", it.ino(), it.size(), it.ctime(), it.ctime_nsec()));
    format!("{} {}", path.display(), found.unwrap_or_default())
}

impl Finder {
    /// As [`find`], without running the binary again while the file is the same.
    pub async fn find(&self, path: &Path) -> Result<Binary, String> {
        let before = identity(path);
        if let Some((_, binary)) = self.known.lock().get(path).filter(|(of, _)| *of == before) {
            return Ok(binary.clone());
        }
        let binary = find(path).await?;
        // A file that has changed meanwhile has another identity at the next call.
        self.known.lock().insert(path.to_owned(), (before, binary.clone()));
        Ok(binary)
    }
}

/// Checks a program. The error says what to do.
pub async fn find(path: &Path) -> Result<Binary, String> {
    let path = path.to_owned();
    check_file(&path)?;
    let version = version(&path).await?;
    let numbers = parse_version(&version).ok_or_else(|| {
        format!(
            "{} printed {version:?} instead of a Cloud Hypervisor version. Check that the path is correct",
            path.display()
        )
    })?;
    if numbers < MIN_VERSION {
        return Err(format!(
            "{} is {version}, but Holm needs v{}.{} or later. Install a newer version",
            path.display(),
            MIN_VERSION.0,
            MIN_VERSION.1
        ));
    }
    Ok(Binary { path, version })
}

/// The SHA-256 of a program or a firmware, in hexadecimal.
pub fn file_sha256(path: &Path) -> std::io::Result<String> {
    Ok(hex::encode(Sha256::digest(std::fs::read(path)?)))
}

/// The program that the host has apart from any release of Holm.
pub fn on_path() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let dirs = std::env::split_paths(&path).filter(|dir| !dir.as_os_str().is_empty());
    dirs.map(|dir| dir.join(BINARY)).find(|file| file.is_file())
}

/// An executable file without privileges of its own: set-id bits and file capabilities would clear the
/// parent-death signal, so that a VMM could outlive its shim.
fn check_file(path: &Path) -> Result<(), String> {
    let shown = path.display();
    let meta = path
        .metadata()
        .map_err(|e| format!("cannot use {shown} ({e}). Install Cloud Hypervisor, or correct its path"))?;
    if !meta.is_file() || meta.permissions().mode() & 0o111 == 0 {
        return Err(format!("{shown} is not an executable file. Correct the path or the file's permissions"));
    }
    check_privileges(path)
}

/// The part of [`find`] that the shim repeats before it starts the program: the file may have changed since.
pub fn check_privileges(path: &Path) -> Result<(), String> {
    let shown = path.display();
    let mode = path.metadata().map_err(|e| format!("cannot use {shown}: {e}"))?.mode();
    if mode & 0o6000 != 0 {
        return Err(format!(
            "{shown} has a setuid or setgid bit, so it could outlive its shim. Remove the bit with \
             `chmod ug-s`"
        ));
    }
    let c_path = std::ffi::CString::new(path.as_os_str().as_bytes())
        .map_err(|_| format!("{shown} contains a NUL byte. Correct the path"))?;
    // SAFETY: both strings end in NUL; a null buffer of length 0 asks for the size only.
    let len =
        unsafe { libc::getxattr(c_path.as_ptr(), c"security.capability".as_ptr(), std::ptr::null_mut(), 0) };
    if len > 0 {
        return Err(format!(
            "{shown} has file capabilities, so it could outlive its shim. Remove them with `setcap -r`"
        ));
    }
    Ok(())
}

async fn version(path: &Path) -> Result<String, String> {
    let shown = path.display();
    let mut command = tokio::process::Command::new(path);
    command.arg("--version").stdin(std::process::Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(VERSION_TIMEOUT, command.output())
        .await
        .map_err(|_| format!("{shown} --version timed out. Check that this program is Cloud Hypervisor"))?
        .map_err(|e| format!("cannot run {shown}: {e}"))?;
    if !output.status.success() {
        let cause = format!("{} {}", output.status, String::from_utf8_lossy(&output.stderr));
        return Err(format!("{shown} --version failed ({}). Replace or remove that file", cause.trim()));
    }
    let line = String::from_utf8_lossy(&output.stdout).lines().next().unwrap_or_default().to_owned();
    Ok(line.trim_start_matches(BINARY).trim().to_owned())
}

/// Major and minor version: (53, 0) for `v53.0-246-gae44c2971`.
fn parse_version(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.strip_prefix('v')?.split(|c: char| !c.is_ascii_digit());
    Some((parts.next()?.parse().ok()?, parts.next().and_then(|p| p.parse().ok()).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    fn program(dir: &Path) -> PathBuf {
        let (draft, path) = (dir.join("draft"), dir.join("vmm"));
        std::fs::write(&draft, "#!/bin/sh\necho cloud-hypervisor v53.0.0\n").expect("written");
        // Another process writes the file: a program that a forked child has open for writing cannot be
        // started.
        let installed =
            std::process::Command::new("install").args(["-m", "755"]).arg(draft).arg(&path).status();
        assert!(installed.expect("`install` runs").success());
        path
    }

    #[tokio::test]
    async fn privileges_that_a_binary_is_given_later_are_noticed() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = program(dir.path());
        let finder = Finder::default();
        finder.find(&path).await.expect("usable");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o4755)).expect("mode");
        let refused = finder.find(&path).await.expect_err("set-id");
        assert!(refused.contains("setuid or setgid bit") && refused.contains("chmod ug-s"), "{refused}");
        assert_eq!(check_privileges(&path), Err(refused), "the shim looks too");
    }

    #[tokio::test]
    async fn a_binary_with_file_capabilities_is_refused() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = program(dir.path());
        let finder = Finder::default();
        finder.find(&path).await.expect("usable");
        // Version 2, effective, CAP_NET_ADMIN permitted.
        let mut capability = [0u8; 20];
        capability[..8].copy_from_slice(&[1, 0, 0, 2, 0, 0x10, 0, 0]);
        let c_path = std::ffi::CString::new(path.as_os_str().as_bytes()).expect("no NUL");
        // SAFETY: both strings end in NUL, and the buffer is as long as it says.
        let set = unsafe {
            let (name, value) = (c"security.capability".as_ptr(), capability.as_ptr().cast());
            libc::setxattr(c_path.as_ptr(), name, value, capability.len(), 0)
        };
        if set < 0 {
            let why = io::Error::last_os_error();
            holm_testing::skip("file capabilities", format!("they cannot be given here: {why}"));
            return;
        }
        let refused = finder.find(&path).await.expect_err("capabilities");
        assert!(refused.contains("setcap -r"), "{refused}");
        assert_eq!(check_privileges(&path), Err(refused), "the shim looks too");
    }

    #[test]
    fn versions_compare_by_number() {
        assert_eq!(parse_version("v53.0-246-gae44c2971-dirty"), Some((53, 0)));
        assert_eq!(parse_version("v53.0.0"), Some((53, 0)));
        assert_eq!(parse_version("v9.1"), Some((9, 1)));
        assert_eq!(parse_version("v54"), Some((54, 0)));
        assert_eq!(parse_version("53.0"), None);
        assert!((9, 1) < MIN_VERSION);
    }
}
