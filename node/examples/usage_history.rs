//! Measures the disk writes, file size and memory of the usage history over simulated days. `cargo xtask bench` runs it.
//!
//! Usage: `usage_history DIRECTORY VMS DAYS`. The directory must be on a real disk. Prints one JSON object per line.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use holm_node_base::usage::history::History;
use holm_node_base::usage::series::{Figures, Subject};

const START_S: u64 = 1_800_000_000;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [parent, vms, days] = &arguments[..] else { panic!("usage: usage_history DIRECTORY VMS DAYS") };
    let (vms, days): (u64, u64) =
        (vms.parse().expect("VMS is a number"), days.parse().expect("DAYS is a number"));
    let dir = Path::new(parent).join(format!("usage-history-{}", std::process::id()));
    let resident_kib = own("status", "VmRSS:");
    let mut history = History::new(dir.clone(), Box::new(|| true));
    let (mut random, mut written, mut largest) = (1, Vec::new(), 0);
    for day in 0..days {
        let before = own("io", "write_bytes:");
        for minute in day * 1440..(day + 1) * 1440 {
            let samples: Vec<_> = (0..=vms).map(|n| (Subject::from(n), idle(minute, &mut random))).collect();
            history.record(START_S + minute * 60, &samples);
        }
        written.push(own("io", "write_bytes:") - before);
        largest = largest.max(occupied(&dir));
    }
    let recorded = history.read(START_S, Subject::from(vms), true);
    assert_eq!((&recorded.restarted, &recorded.error), (&None, &None));
    assert!(recorded.points.iter().map(|point| point.weight).sum::<u64>() >= days.min(31) * 1440);
    let print = |what: &str, bytes: u64, note: &str| {
        let (name, value) = (format!("usage history, {vms} idle VMs: {what}"), bytes as f64 / 1e6);
        println!(r#"{{"name":"{name}","unit":"MB","value":{value},"note":"{note}"}}"#);
    };
    let period = format!("in {days} simulated days");
    print("written on the first day", written[0], "target < 20");
    print(
        "most written in a day",
        written.iter().copied().max().unwrap_or(0),
        &format!("target < 20, {period}"),
    );
    print("largest size on disk", largest, &period);
    print("memory", own("status", "VmRSS:").saturating_sub(resident_kib) << 10, "after reading all of it");
    drop(history);
    std::fs::remove_dir_all(dir).expect("the history can be removed");
}

/// The figures of an idle Linux system, which has a little random CPU, memory, disk and network activity in every minute.
fn idle(minute: u64, random: &mut u64) -> Figures {
    let mut below = |limit: u64| {
        *random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (*random >> 33) % limit
    };
    let (memory, disk) = ((400 << 20) + below(64 << 10), (2 << 30) + minute / 30 * 4096);
    [2 + below(8), memory, disk, 0, below(30) * 68, below(120), below(40), below(3)].map(Some)
}

fn own(file: &str, name: &str) -> u64 {
    let text = std::fs::read_to_string(format!("/proc/self/{file}")).expect("Linux has the file");
    let value =
        text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok());
    value.expect("the file has the value")
}

fn occupied(path: &Path) -> u64 {
    let within: u64 =
        path.read_dir().into_iter().flatten().flatten().map(|entry| occupied(&entry.path())).sum();
    within + path.metadata().map_or(0, |metadata| metadata.blocks() * 512)
}
