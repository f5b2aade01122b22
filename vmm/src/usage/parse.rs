//! Parses the few needed numbers of the files in `/proc`. The `procfs` crate parses every field, which is too slow for
//! hundreds of VMs every few seconds.

use std::collections::BTreeMap;

use super::Traffic;
use crate::screen::PROCESS_NAME;

pub struct ProcessStat {
    pub cpu_ticks: u64,
    pub start_ticks: u64,
    pub resident_pages: u64,
}

/// Parses `/proc/PID/stat` of a process that has not ended.
pub fn process_stat(text: &str) -> Option<ProcessStat> {
    // The name of the program can contain spaces and parentheses.
    let fields: Vec<&str> = text.rsplit_once(") ")?.1.split(' ').take(22).collect();
    if matches!(*fields.first()?, "Z" | "X") {
        return None;
    }
    Some(ProcessStat {
        cpu_ticks: number(&fields, 11)? + number(&fields, 12)?,
        start_ticks: number(&fields, 19)?,
        resident_pages: number(&fields, 21)?,
    })
}

/// Parses `/proc/PID/io`. Unlike `rchar` and `wchar`, these counters include `io_uring` and exclude the network.
pub fn process_io(text: &str) -> Option<Traffic> {
    let (in_bytes, out_bytes) = (named(text, "read_bytes:")?, named(text, "write_bytes:")?);
    Some(Traffic { device: String::new(), in_bytes, out_bytes })
}

/// Whether a thread's `comm` is the name that Cloud Hypervisor gives a vCPU.
pub fn is_vcpu(name: &str) -> bool {
    name.trim_end().strip_prefix("vcpu").is_some_and(|number| number.parse::<u32>().is_ok())
}

/// The time on a run queue in a thread's `schedstat`. A kernel that does not count it reports no time slices.
pub fn waited_ns(text: &str) -> Option<u64> {
    let fields: Vec<&str> = text.split_ascii_whitespace().collect();
    let (waited_ns, time_slices) = (number(&fields, 1)?, number(&fields, 2)?);
    (time_slices > 0).then_some(waited_ns)
}

/// The private memory in `/proc/PID/status`, if that is the process of a screen.
pub fn screen_bytes(text: &str) -> Option<u64> {
    let is_screen = text.split_ascii_whitespace().nth(1)?.as_bytes() == PROCESS_NAME.to_bytes();
    named(text, "RssAnon:").filter(|_| is_screen).map(|kib| kib << 10)
}

/// The busy ticks and the number of CPUs in `/proc/stat`. The user time includes the time of guests.
pub fn host_cpu(text: &str) -> Option<(u64, u32)> {
    const USER_NICE_SYSTEM_IRQ_SOFTIRQ: [usize; 5] = [1, 2, 3, 6, 7];
    let mut lines = text.lines().take_while(|line| line.starts_with("cpu"));
    let fields: Vec<&str> = lines.next()?.split_ascii_whitespace().collect();
    let busy: Option<u64> = USER_NICE_SYSTEM_IRQ_SOFTIRQ.iter().map(|at| number(&fields, *at)).sum();
    Some((busy?, u32::try_from(lines.count()).ok()?))
}

/// The used and the total bytes in `/proc/meminfo`. Caches that the kernel can drop do not count as used.
pub fn host_memory(text: &str) -> Option<(u64, u64)> {
    let (total_kib, available_kib) = (named(text, "MemTotal:")?, named(text, "MemAvailable:")?);
    Some((total_kib.saturating_sub(available_kib) << 10, total_kib << 10))
}

/// The received and transmitted bytes of each interface in `/proc/net/dev`.
pub fn interfaces(text: &str) -> BTreeMap<&str, (u64, u64)> {
    let counters = text.lines().filter_map(|line| {
        let (name, fields) = line.split_once(':')?;
        let mut fields = fields.split_ascii_whitespace();
        Some((name.trim(), (fields.next()?.parse().ok()?, fields.nth(7)?.parse().ok()?)))
    });
    counters.collect()
}

/// The read and written bytes of each device in `/proc/diskstats`, whose sectors always have 512 bytes.
pub fn disks(text: &str) -> BTreeMap<&str, (u64, u64)> {
    let counters = text.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        Some((*fields.get(2)?, (number(&fields, 5)? * 512, number(&fields, 9)? * 512)))
    });
    counters.collect()
}

fn number(fields: &[&str], at: usize) -> Option<u64> {
    fields.get(at)?.parse().ok()
}

fn named(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name))?.split_ascii_whitespace().next()?.parse().ok()
}
