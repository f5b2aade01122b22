//! Costs of faults: the time until the cluster was whole again, and the growth of the log and the CPU time of a daemon
//! that was cut off.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::harness::Daemon;
use crate::history::FaultKind;

/// Log size and CPU time of a daemon at some time.
#[derive(Clone, Copy, Debug)]
pub struct ResourceSample {
    pid: Option<i32>,
    at: Instant,
    log_bytes: u64,
    cpu_ticks: u64,
}

impl ResourceSample {
    pub fn of(daemon: &Daemon) -> Self {
        let log_bytes = daemon.log_file().metadata().map_or(0, |meta| meta.len());
        let pid = daemon.pid();
        Self { pid, at: Instant::now(), log_bytes, cpu_ticks: pid.and_then(ticks).unwrap_or(0) }
    }
}

/// User and system time of a process, in clock ticks.
fn ticks(pid: i32) -> Option<u64> {
    let stat = procfs::process::Process::new(pid).ok()?.stat().ok()?;
    Some(stat.utime + stat.stime)
}

/// The worst measurement of each kind.
#[derive(Clone, Debug, Default)]
pub struct WorstMeasurements {
    recovered: BTreeMap<String, Vec<Duration>>,
    /// Growth of the log in bytes a minute.
    log_bytes: Option<u64>,
    /// CPU time in per cent of one CPU.
    cpu: Option<u64>,
    /// Longest time without an acknowledged probe.
    pub unavailable: Duration,
}

impl WorstMeasurements {
    /// Records the time from the end of a fault until every node served again.
    pub fn recovered(&mut self, kind: FaultKind, took: Duration) {
        self.recovered.entry(format!("{kind:?}")).or_default().push(took);
    }

    /// Records a daemon's costs while it was cut off, between these two measurements.
    pub fn cut_off(&mut self, before: &ResourceSample, after: &ResourceSample) {
        let ms = u64::try_from((after.at - before.at).as_millis()).unwrap_or(u64::MAX).max(1);
        let bytes = after.log_bytes.saturating_sub(before.log_bytes) * 60_000 / ms;
        self.log_bytes = self.log_bytes.max(Some(bytes));
        // After a kill it is another process, whose start must not count.
        if before.pid == after.pid {
            let cpu = after.cpu_ticks.saturating_sub(before.cpu_ticks) * 10 * 100 / ms;
            self.cpu = self.cpu.max(Some(cpu));
        }
    }

    /// The measurements, one a line.
    pub fn figures(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.unavailable.is_zero() {
            lines.push(format!("nobody could write for {} ms, at most", self.unavailable.as_millis()));
        }
        for (kind, took) in &self.recovered {
            let longest = took.iter().max().copied().unwrap_or_default();
            lines.push(format!("every node served {} ms after {kind} ended, at most", longest.as_millis()));
        }
        if let Some(bytes) = self.log_bytes {
            let cpu = self.cpu.unwrap_or(0);
            lines.push(format!(
                "a daemon cut off logged {bytes} bytes a minute and took {cpu} % of a CPU, at most"
            ));
        }
        lines
    }
}
