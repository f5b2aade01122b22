//! Finds the live VMMs of this host that depend on a lease, and which of them have outlived it.

use std::collections::BTreeSet;
use std::path::Path;

use crate::host;
use crate::lease::ArmedRecord;

/// The result of one look at all VMs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScanResult {
    /// VMMs that live and depend on a lease.
    pub bound: usize,
    /// VMMs whose lease has ended, and facts that could not be read, in words.
    pub outlived: BTreeSet<String>,
}

impl ScanResult {
    /// Whether no VM runs here that may run elsewhere.
    pub fn is_safe(&self) -> bool {
        self.outlived.is_empty()
    }

    /// Describes the result for the operator.
    pub fn describe(&self) -> String {
        match self.is_safe() {
            true => format!("feeding the watchdog again. {} VMs depend on a lease", self.bound),
            false => {
                let outlived: Vec<_> = self.outlived.iter().map(String::as_str).collect();
                format!("stopped feeding the watchdog: {}", outlived.join("; "))
            }
        }
    }
}

/// Looks at every VM with a directory below `run_dir`. A VM whose state cannot be read counts as outlived:
/// better one reset too many than a VM that runs twice.
pub fn look(run_dir: &Path) -> ScanResult {
    let mut sight = ScanResult::default();
    let boot = match host::boot_id() {
        Ok(boot) => boot,
        Err(e) => {
            sight.outlived.insert(format!("cannot read this host's boot id: {e}"));
            return sight;
        }
    };
    let entries = match std::fs::read_dir(run_dir) {
        Ok(entries) => entries,
        // No VM has run since the boot.
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => return sight,
        Err(e) => {
            sight.outlived.insert(format!("cannot list {}: {e}", run_dir.display()));
            return sight;
        }
    };
    for dir in entries.filter_map(|entry| Some(entry.ok()?.path())).filter(|path| path.is_dir()) {
        let record = match ArmedRecord::read(&dir) {
            Ok(Some(record)) => record,
            Ok(None) => continue,
            Err(e) => {
                sight.outlived.insert(format!("cannot read the lease in {}: {e}", dir.display()));
                continue;
            }
        };
        let lives = host::process_start_ticks(record.vmm.pid) == Some(record.vmm.start_ticks);
        if record.boot_id != boot || !lives {
            continue;
        }
        sight.bound += 1;
        if let Err(why) = record.lease.deadline() {
            let vm = dir.file_name().unwrap_or_default().to_string_lossy();
            sight
                .outlived
                .insert(format!("VM {vm} (process {}) is still running although {why}", record.vmm.pid));
        }
    }
    sight
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command};

    use super::*;
    use crate::host::ProcessId;
    use crate::lease::{Lease, LeaseFile, LeaseId};

    const LATER: u64 = u64::MAX / 2;

    /// A process that stands for a VMM; killed when this is dropped.
    struct Vmm(Child);

    impl Vmm {
        fn start() -> Self {
            Self(Command::new("sleep").arg("1000").spawn().expect("sleep runs"))
        }

        fn id(&self) -> ProcessId {
            let pid = self.0.id();
            ProcessId { pid, start_ticks: host::process_start_ticks(pid).expect("it lives") }
        }
    }

    impl Drop for Vmm {
        fn drop(&mut self) {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }

    fn record(run_dir: &Path, vm: &str, lease: &LeaseFile, id: u64, vmm: ProcessId) {
        let dir = run_dir.join(vm);
        std::fs::create_dir_all(&dir).expect("directory");
        let lease = Lease { file: lease.path().to_owned(), id: LeaseId(id) };
        ArmedRecord::new(host::boot_id().expect("boot id"), lease, vmm, vmm).write(&dir).expect("written");
    }

    #[test]
    fn host_is_safe_unless_a_vmm_outlives_its_lease() {
        let dir = tempfile::tempdir().expect("temporary directory");
        assert_eq!(look(&dir.path().join("none")), ScanResult::default());
        let file = LeaseFile::open_or_create(&dir.path().join("lease")).expect("lease file");
        file.grant(LeaseId(1), LATER).expect("granted");
        std::fs::create_dir(dir.path().join("pinned")).expect("directory");
        let (one, two) = (Vmm::start(), Vmm::start());
        record(dir.path(), "one", &file, 1, one.id());
        record(dir.path(), "two", &file, 1, two.id());
        assert_eq!(look(dir.path()), ScanResult { bound: 2, outlived: BTreeSet::new() });

        file.grant(LeaseId(2), LATER).expect("granted");
        record(dir.path(), "two", &file, 2, two.id());
        let sight = look(dir.path());
        assert!(!sight.is_safe());
        assert_eq!(sight.bound, 2);
        assert!(sight.describe().contains("VM one"), "{}", sight.describe());
        assert!(!sight.describe().contains("VM two"), "{}", sight.describe());
        drop(one);
        assert_eq!(look(dir.path()), ScanResult { bound: 1, outlived: BTreeSet::new() });
    }

    #[test]
    fn a_stopped_vmm_counts_as_alive_and_another_process_with_its_id_does_not() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let file = LeaseFile::open_or_create(&dir.path().join("lease")).expect("lease file");
        let vmm = Vmm::start();
        let reused = ProcessId { start_ticks: vmm.id().start_ticks + 1, ..vmm.id() };
        record(dir.path(), "reused", &file, 1, reused);
        assert_eq!(look(dir.path()), ScanResult::default());
        record(dir.path(), "stopped", &file, 1, vmm.id());
        // SAFETY: a plain system call on a child of this process.
        assert_eq!(unsafe { libc::kill(vmm.id().pid as i32, libc::SIGSTOP) }, 0);
        assert_eq!(look(dir.path()).outlived.len(), 1);
    }

    #[test]
    fn unreadable_state_is_not_safe() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let vm = dir.path().join("vm");
        std::fs::create_dir(&vm).expect("directory");
        std::fs::write(vm.join("armed.json"), "{").expect("written");
        assert!(!look(dir.path()).is_safe());
        let vmm = Vmm::start();
        let file = LeaseFile::open_or_create(&dir.path().join("lease")).expect("lease file");
        file.grant(LeaseId(1), LATER).expect("granted");
        record(dir.path(), "vm", &file, 1, vmm.id());
        assert!(look(dir.path()).is_safe());
        std::fs::remove_file(file.path()).expect("removed");
        assert!(!look(dir.path()).is_safe(), "a lease without its file is none");
    }
}
