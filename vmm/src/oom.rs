//! Makes the kernel end the VM with the lowest priority first when the host runs out of memory.
//!
//! The kernel ends the process with the largest sum of its adjustment and its share of the memory in thousandths. Only a gap of 1,000
//! outweighs every difference in size, and the range has no space for such a gap per priority. So only the VMs with the lowest priority
//! are marked, and the next ones when those have ended.

use std::io::{self, Read, Write};

use crate::host::ProcessId;

const FIRST: i16 = 1_000;

/// The adjustment for a VM with `priority` among running VMs with `priorities`. Among equals, the kernel ends the largest process.
fn adjustment(priority: i32, priorities: &[i32]) -> i16 {
    let is_lowest = priorities.iter().all(|other| *other >= priority);
    if is_lowest && priorities.iter().any(|other| *other > priority) { FIRST } else { 0 }
}

/// Adjusts the VMMs of all running VMs, each with its priority. Returns the first failure.
pub fn rank(vmms: &[(ProcessId, i32)]) -> io::Result<()> {
    let priorities = Vec::from_iter(vmms.iter().map(|(_, priority)| *priority));
    let results = vmms.iter().map(|(vmm, priority)| adjust(*vmm, adjustment(*priority, &priorities)));
    results.fold(Ok(()), Result::and)
}

fn adjust(vmm: ProcessId, wanted: i16) -> io::Result<()> {
    let path = format!("/proc/{}/oom_score_adj", vmm.pid);
    let adjusted = std::fs::OpenOptions::new().read(true).write(true).open(path).and_then(|mut file| {
        let mut present = String::new();
        file.read_to_string(&mut present)?;
        // The open file stays with its process, even if another one takes the pid after this check.
        if present.trim().parse() != Ok(wanted) && is_running(vmm) {
            file.write_all(wanted.to_string().as_bytes())?;
        }
        Ok(())
    });
    adjusted.or_else(|error| if is_running(vmm) { Err(error) } else { Ok(()) })
}

fn is_running(vmm: ProcessId) -> bool {
    crate::host::process_start_ticks(vmm.pid) == Some(vmm.start_ticks)
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;

    #[test]
    fn only_the_lowest_of_several_priorities_goes_first() {
        let adjustments = |all: &[i32]| Vec::from_iter(all.iter().map(|it| adjustment(*it, all)));
        assert_eq!(adjustments(&[5, -1, 0, -1]), [0, 1_000, 0, 1_000]);
        assert_eq!(adjustments(&[7, 7]), [0, 0]);
    }

    #[test]
    fn next_priority_is_marked_when_the_lowest_has_ended() {
        let start = || Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let id = |child: &Child| ProcessId {
            pid: child.id(),
            start_ticks: crate::host::process_start_ticks(child.id()).unwrap(),
        };
        let is_first = |process: ProcessId| {
            std::fs::read_to_string(format!("/proc/{}/oom_score_adj", process.pid)).unwrap() == "1000\n"
        };
        if is_first(ProcessId { pid: std::process::id(), start_ticks: 0 }) {
            return holm_testing::skip("order of the OOM killer", "this process has the highest adjustment");
        }
        let mut children = [start(), start(), start()];
        let [low, middle, high] = [0, 1, 2].map(|at| id(&children[at]));
        // A container can forbid an adjustment below its own.
        let _ = rank(&[(ProcessId { start_ticks: 1, ..high }, -1), (middle, 0)]);
        assert!(!is_first(high), "another process with the same pid stays as it is");
        let _ = rank(&[(low, 1), (middle, 2), (high, 3)]);
        assert_eq!([low, middle, high].map(is_first), [true, false, false]);
        let _ = rank(&[(middle, 2), (high, 3)]);
        assert_eq!([middle, high].map(is_first), [true, false]);
        for child in &mut children {
            child.wait().unwrap();
        }
    }
}
