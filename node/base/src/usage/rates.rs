//! Turns consecutive readings of counters into rates. A rate is unknown if its counter may have been reset. This module
//! is pure.

use std::collections::BTreeMap;

use holm_model::{Timestamp, VmId};
use holm_vmm::usage::{Reading, Readings, Traffic};

use super::series::{Figures, HOST, Subject};

/// Readings that are further apart, for example after a suspend, do not describe the present.
const INTERVAL_MAX_MS: u64 = 60_000;

/// The readings of one moment, with their rates since the previous sample.
pub struct Sample {
    pub at: Timestamp,
    /// The time since the host booted, which changes of the wall clock do not affect.
    pub boot_ms: u64,
    pub readings: Readings,
    pub host: Figures,
    pub vms: BTreeMap<VmId, Figures>,
}

impl Sample {
    pub fn new(previous: Option<&Self>, readings: Readings, at: Timestamp, boot_ms: u64) -> Self {
        let elapsed_ms = previous.map_or(0, |previous| boot_ms.saturating_sub(previous.boot_ms));
        let earlier = previous.map(|previous| &previous.readings);
        let of_vm = |(vm, reading): (&VmId, &Reading)| {
            (*vm, figures(earlier.and_then(|earlier| earlier.vms.get(vm)), reading, elapsed_ms))
        };
        let vms = readings.vms.iter().map(of_vm).collect();
        let host = figures(earlier.map(|earlier| &earlier.host), &readings.host, elapsed_ms);
        Self { at, boot_ms, readings, host, vms }
    }

    /// The figures of the host and of all VMs.
    pub fn by_subject(&self) -> Vec<(Subject, Figures)> {
        self.vms.iter().map(|(vm, figures)| (vm.0.as_u128(), *figures)).chain([(HOST, self.host)]).collect()
    }
}

fn figures(earlier: Option<&Reading>, later: &Reading, elapsed_ms: u64) -> Figures {
    let earlier = earlier
        .filter(|earlier| earlier.process == later.process && (1..=INTERVAL_MAX_MS).contains(&elapsed_ms));
    let per_second = |increase: u64| increase.saturating_mul(1000) / elapsed_ms;
    let cpu_ms = earlier.and_then(|earlier| later.cpu_ms?.checked_sub(earlier.cpu_ms?));
    let wait_ms = earlier.and_then(|earlier| later.cpu_wait_ms?.checked_sub(earlier.cpu_wait_ms?));
    let (read, written) = earlier.and_then(|earlier| increase(&earlier.disks, &later.disks)).unzip();
    let (received, sent) =
        earlier.and_then(|earlier| increase(&earlier.interfaces, &later.interfaces)).unzip();
    [
        cpu_ms.map(per_second),
        later.memory_bytes,
        later.disk_used_bytes,
        read.map(per_second),
        written.map(per_second),
        received.map(per_second),
        sent.map(per_second),
        wait_ms.map(per_second),
    ]
}

/// The incoming and outgoing bytes of the devices that both readings have.
fn increase(earlier: &[Traffic], later: &[Traffic]) -> Option<(u64, u64)> {
    let mut total = None;
    for later in later {
        if let Some(earlier) = earlier.iter().find(|earlier| earlier.device == later.device) {
            let (in_bytes, out_bytes) = total.get_or_insert((0, 0));
            *in_bytes += later.in_bytes.checked_sub(earlier.in_bytes)?;
            *out_bytes += later.out_bytes.checked_sub(earlier.out_bytes)?;
        }
    }
    total
}

#[cfg(test)]
mod tests {
    use holm_vmm::host::ProcessId;

    use super::*;

    const LEVELS_ONLY: Figures = [None, Some(64), Some(32), None, None, None, None, None];

    fn traffic(device: &str, bytes: u64) -> Traffic {
        Traffic { device: device.to_owned(), in_bytes: bytes, out_bytes: 2 * bytes }
    }

    fn reading(pid: u32, count: u64) -> Reading {
        Reading {
            process: Some(ProcessId { pid, start_ticks: 1 }),
            cpu_ms: Some(count),
            cpu_wait_ms: Some(count / 2),
            memory_bytes: Some(64),
            disk_used_bytes: Some(32),
            disks: vec![traffic("", 10 * count)],
            interfaces: vec![traffic("0", count), traffic("1", 2 * count)],
        }
    }

    #[test]
    fn rates_are_per_second() {
        let expected = [500, 64, 32, 5000, 10_000, 1500, 3000, 250].map(Some);
        assert_eq!(figures(Some(&reading(1, 1000)), &reading(1, 3500), 5000), expected);
    }

    #[test]
    fn reset_counters_give_no_rates() {
        assert_eq!(figures(None, &reading(1, 10), 5000), LEVELS_ONLY);
        assert_eq!(figures(Some(&reading(1, 1000)), &reading(1, 10), 5000), LEVELS_ONLY);
        assert_eq!(
            figures(Some(&reading(1, 10)), &reading(2, 1000), 5000),
            LEVELS_ONLY,
            "the VM was restarted"
        );
    }

    #[test]
    fn empty_and_long_intervals_give_no_rates() {
        for elapsed_ms in [0, 60_001] {
            assert_eq!(figures(Some(&reading(1, 10)), &reading(1, 1000), elapsed_ms), LEVELS_ONLY);
        }
    }

    #[test]
    fn added_and_removed_devices_cause_no_spike() {
        let earlier = [traffic("eth0", 100), traffic("usb0", 5000)];
        let later = [traffic("eth0", 110), traffic("eth1", 9000)];
        assert_eq!(increase(&earlier, &later), Some((10, 20)));
        assert_eq!(increase(&[], &later), None);
    }

    #[test]
    fn wall_clock_does_not_affect_rates() {
        let readings = |count| Readings { host: reading(1, count), ..Readings::default() };
        let first = Sample::new(None, readings(0), Timestamp(9_000_000), 1000);
        let second = Sample::new(Some(&first), readings(2000), Timestamp(5), 2000);
        assert_eq!(second.host[0], Some(2000));
    }
}
