//! Reads the counters that the kernel keeps for a process.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;
use procfs::process::Process;

/// The totals of a process since its start.
#[derive(Clone, Copy)]
pub struct Count {
    /// Includes threads and child programs that have ended.
    pub cpu_ms: f64,
    /// Voluntary context switches. The others depend on the load of the machine.
    pub wake_ups: f64,
    pub switches: f64,
    pub written_kib: f64,
}

/// The kernel forgets the context switches of a thread when it ends, so call [`Meter::read`] regularly.
pub struct Meter {
    process: Process,
    /// The voluntary and the other context switches of every thread that was seen.
    threads: BTreeMap<i32, (u64, u64)>,
}

impl Meter {
    pub fn new(pid: i32) -> anyhow::Result<Self> {
        Ok(Self { process: Process::new(pid).context("the daemon has ended")?, threads: BTreeMap::new() })
    }

    pub fn read(&mut self) -> anyhow::Result<Count> {
        for thread in self.process.tasks()?.flatten() {
            // The thread may just have ended.
            let Ok(status) = thread.status() else { continue };
            let switches = status.voluntary_ctxt_switches.zip(status.nonvoluntary_ctxt_switches);
            self.threads.insert(thread.tid, switches.context("the kernel counts no context switches")?);
        }
        let own = Duration::from(clock_getcpuclockid(Pid::from_raw(self.process.pid))?.now()?);
        let stat = self.process.stat()?;
        let children_s = (stat.cutime + stat.cstime) as f64 / procfs::ticks_per_second() as f64;
        Ok(Count {
            cpu_ms: (own.as_secs_f64() + children_s) * 1e3,
            wake_ups: self.threads.values().map(|it| it.0).sum::<u64>() as f64,
            switches: self.threads.values().map(|it| it.0 + it.1).sum::<u64>() as f64,
            written_kib: self.process.io()?.write_bytes as f64 / 1024.0,
        })
    }
}
