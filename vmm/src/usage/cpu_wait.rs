//! Counts the time for which the vCPUs of a VMM were ready to run, but had no host CPU.
//!
//! The kernel counts this per thread and forgets it when the thread ends, which happens at each reboot of a guest. A sum
//! of its counters could therefore fall, so this module adds up their increases.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::Path;

use super::parse;

const NS_PER_MS: u64 = 1_000_000;

#[derive(Clone, Copy)]
enum Thread {
    /// A new thread has its parent's name for a moment, so its name is read once more.
    Unconfirmed,
    Other,
    Vcpu {
        waited_ns: u64,
    },
}

/// The wait of one process since its first reading.
#[derive(Default)]
pub struct CpuWait {
    threads: BTreeMap<OsString, Thread>,
    total_ns: Option<u64>,
}

impl CpuWait {
    /// Reads the threads in `tasks`, which is `/proc/PID/task`. Returns none unless all vCPUs were measured.
    pub fn read_ms(&mut self, tasks: &Path) -> Option<u64> {
        let (mut threads, mut increase_ns) = (BTreeMap::new(), None);
        for entry in fs::read_dir(tasks).ok()? {
            let id = entry.ok()?.file_name();
            let file = |name: &str| fs::read_to_string(tasks.join(&id).join(name)).ok();
            let known = self.threads.get(&id).copied();
            let earlier_ns = match known {
                Some(Thread::Vcpu { waited_ns }) => Some(waited_ns),
                Some(Thread::Other) => None,
                Some(Thread::Unconfirmed) | None => {
                    let Some(name) = file("comm") else { continue };
                    parse::is_vcpu(&name).then_some(0)
                }
            };
            let thread = match earlier_ns {
                Some(earlier_ns) => {
                    let waited_ns = parse::waited_ns(&file("schedstat")?)?;
                    *increase_ns.get_or_insert(0) += waited_ns.saturating_sub(earlier_ns);
                    Thread::Vcpu { waited_ns }
                }
                None if known.is_some() => Thread::Other,
                None => Thread::Unconfirmed,
            };
            threads.insert(id, thread);
        }
        self.threads = threads;
        let increase_ns: u64 = increase_ns?;
        let total_ns = self.total_ns.map_or(0, |total_ns| total_ns + increase_ns);
        self.total_ns = Some(total_ns);
        Some(total_ns / NS_PER_MS)
    }
}
