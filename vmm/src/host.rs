//! Facts about this host: boot, memory, CPUs, disks, KVM, and other processes by (pid, start time), which
//! names a process uniquely within one boot.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use holm_model::BootId;
use kvm_ioctls::{Cap, Kvm};
use procfs::Current;
use serde::{Deserialize, Serialize};

/// The current boot of the host.
pub fn boot_id() -> io::Result<BootId> {
    let text = std::fs::read_to_string("/proc/sys/kernel/random/boot_id")?;
    text.trim().parse().map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))
}

/// Nanoseconds since the boot of the host, time asleep included.
pub fn boottime_ns() -> u64 {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the kernel fills the structure it is given; this clock is always there.
    unsafe { libc::clock_gettime(libc::CLOCK_BOOTTIME, &mut now) };
    u64::try_from(now.tv_sec).unwrap_or(0) * 1_000_000_000 + u64::try_from(now.tv_nsec).unwrap_or(0)
}

/// Memory the kernel manages, in MiB.
pub fn memory_mib() -> io::Result<u64> {
    let memory = procfs::Meminfo::current().map_err(io::Error::other)?;
    Ok(memory.mem_total >> 20)
}

/// Numbers of the CPUs that are online, whether or not this process may run there.
pub fn online_cpus() -> io::Result<BTreeSet<u32>> {
    let text = std::fs::read_to_string("/sys/devices/system/cpu/online")?;
    cpu_list(text.trim()).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, text))
}

/// Reads a list of CPUs as Linux writes it: `0-2,5` is 0, 1, 2 and 5.
pub fn cpu_list(text: &str) -> Option<BTreeSet<u32>> {
    let mut cpus = BTreeSet::new();
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        cpus.extend(first.parse::<u32>().ok()?..=last.parse::<u32>().ok()?);
    }
    Some(cpus)
}

/// Size and free space of a file system, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    pub total_bytes: u64,
    /// Bytes that an unprivileged process may still write.
    pub free_bytes: u64,
}

/// Space of the file system that holds `dir`.
pub fn disk_space(dir: &Path) -> io::Result<DiskSpace> {
    let stat = nix::sys::statvfs::statvfs(dir)?;
    let block = stat.fragment_size();
    Ok(DiskSpace { total_bytes: stat.blocks() * block, free_bytes: stat.blocks_available() * block })
}

/// Abilities of KVM on this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvmFacts {
    pub max_vcpus: usize,
}

/// Opens `/dev/kvm` and asks for its abilities. The error says what is wrong and what to do about it.
pub fn kvm() -> Result<KvmFacts, String> {
    let kvm = Kvm::new().map_err(|e| match io::Error::from(e).kind() {
        io::ErrorKind::NotFound => {
            "/dev/kvm is missing. Load the module kvm_intel or kvm_amd, or enable virtualisation in the \
             firmware"
                .to_owned()
        }
        io::ErrorKind::PermissionDenied => {
            "/dev/kvm is not accessible. Run holmd as root or as a member of the group kvm".to_owned()
        }
        _ => format!("cannot open /dev/kvm: {}", io::Error::from(e)),
    })?;
    match kvm.get_api_version() {
        12 => {}
        other => {
            return Err(format!(
                "/dev/kvm has API version {other}, but Holm needs version 12. Update the kernel"
            ));
        }
    }
    Ok(KvmFacts { max_vcpus: kvm.get_max_vcpus() })
}

/// The CPU features that KVM offers to guests, with one value for each of [`CPUID_WORDS`](holm_model::migration_facts::CPUID_WORDS).
/// Empty if KVM cannot be opened.
#[cfg(target_arch = "x86_64")]
pub fn guest_cpu_features() -> Vec<u32> {
    /// `KVM_MAX_CPUID_ENTRIES` of Linux.
    const ENTRIES_MAX: usize = 256;
    let Ok(cpuid) = Kvm::new().and_then(|kvm| kvm.get_supported_cpuid(ENTRIES_MAX)) else {
        return Vec::new();
    };
    let value = |word: &holm_model::migration_facts::CpuidWord| {
        let entry =
            cpuid.as_slice().iter().find(|entry| (entry.function, entry.index) == (word.leaf, word.subleaf));
        entry.map_or(0, |entry| [entry.eax, entry.ebx, entry.ecx, entry.edx][word.register])
    };
    holm_model::migration_facts::CPUID_WORDS.iter().map(value).collect()
}

/// Empty, because only the CPU features of x86 are compared.
#[cfg(not(target_arch = "x86_64"))]
pub fn guest_cpu_features() -> Vec<u32> {
    Vec::new()
}

/// The width of the physical addresses of a guest that boots here: that of the CPU, up to Cloud Hypervisor's default limit.
pub fn guest_address_bits() -> u8 {
    const LIMIT: u8 = 46;
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::x86_64::__cpuid;
        /// The width of a CPU that does not report one.
        const UNREPORTED: u8 = 36;
        let is_reported = __cpuid(0x8000_0000).eax >= 0x8000_0008;
        if is_reported { __cpuid(0x8000_0008).eax.to_le_bytes()[0].min(LIMIT) } else { UNREPORTED }
    }
    #[cfg(not(target_arch = "x86_64"))]
    LIMIT
}

/// Whether KVM can give a guest the Hyper-V interfaces.
pub fn kvm_has_hyperv() -> bool {
    Kvm::new().is_ok_and(|kvm| kvm.check_extension(Cap::HypervSynic))
}

/// A process, named uniquely within one boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessId {
    pub pid: u32,
    pub start_ticks: u64,
}

/// For example `6.1.0-37-amd64`.
pub fn kernel_release() -> String {
    std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default().trim_end().to_owned()
}

/// The effective capabilities of this process, one per bit.
pub fn capabilities() -> Option<u64> {
    Some(procfs::process::Process::myself().ok()?.status().ok()?.capeff)
}

/// The user and group of a confined VMM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmmUser {
    pub uid: u32,
    pub gid: u32,
}

/// When the process `pid` began, in clock ticks since boot; `None` if no such process lives.
pub fn process_start_ticks(pid: u32) -> Option<u64> {
    let stat = procfs::process::Process::new(i32::try_from(pid).ok()?).ok()?.stat().ok()?;
    (!matches!(stat.state, 'Z' | 'X')).then_some(stat.starttime)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_has_a_start_time_and_a_dead_one_has_none() {
        assert!(process_start_ticks(std::process::id()).is_some());
        let mut child = std::process::Command::new("true").spawn().expect("true runs");
        child.wait().expect("true ends");
        assert_eq!(process_start_ticks(child.id()), None);
    }

    #[test]
    fn a_list_of_cpus_has_numbers_and_ranges() {
        assert_eq!(cpu_list("0-2,5"), Some(BTreeSet::from([0, 1, 2, 5])));
        assert_eq!(cpu_list("7"), Some(BTreeSet::from([7])));
        assert_eq!(cpu_list("a-b"), None);
        assert!(online_cpus().expect("this host's").contains(&0));
    }

    #[test]
    fn the_host_has_memory_and_a_boot_id() {
        assert!(memory_mib().expect("memory") > 0);
        assert_eq!(boot_id().expect("boot id"), boot_id().expect("boot id"));
        let space = disk_space(Path::new("/")).expect("disk of /");
        assert!(space.total_bytes >= space.free_bytes);
    }
}
