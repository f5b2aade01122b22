//! The output for current and past resource use. A figure that was not measured is shown as `-`, never as zero.

use std::collections::BTreeSet;
use std::time::{Duration, UNIX_EPOCH};

use holm_api::{Usage, UsageHistory, UsageState, VmUsage};
use serde::Serialize;

use super::{Record, field, indented, optional};
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

/// A VM or a node with its usage as a further field.
#[derive(Serialize)]
pub struct WithUsage<R> {
    #[serde(flatten)]
    pub record: R,
    pub usage: Usage,
}

impl<R: Record> Record for WithUsage<R> {
    const COLUMNS: &'static [&'static str] = R::COLUMNS;

    fn name(&self) -> String {
        self.record.name()
    }

    fn row(&self, now: Now) -> Vec<String> {
        self.record.row(now)
    }

    fn detail(&self, now: Now) -> String {
        format!("{}\n{}", self.record.detail(now), section(&self.usage))
    }
}

impl Record for VmUsage {
    const COLUMNS: &'static [&'static str] = &[
        "NAME", "NODE", "STATE", "CORES", "CPU", "MEMORY", "DISK", "READ/S", "WRITE/S", "RX/S", "TX/S",
        "WAIT",
    ];
    const SPARE: &'static [&'static str] = &["CORES", "NODE", "DISK", "STATE"];

    name_from_field!();

    fn row(&self, _now: Now) -> Vec<String> {
        let of = &self.usage;
        let mut row = vec![
            self.name.clone(),
            self.node.clone().unwrap_or_default(),
            state(of.state).to_owned(),
            cores(of.cpu_cores),
            percentage(of.cpu_percent),
        ];
        let amounts = [
            of.memory_bytes,
            of.disk_used_bytes,
            of.disk_read_bytes_per_s,
            of.disk_write_bytes_per_s,
            of.network_receive_bytes_per_s,
            of.network_transmit_bytes_per_s,
        ];
        row.extend(amounts.map(bytes));
        row.push(percentage(of.cpu_wait_percent));
        row
    }

    fn detail(&self, _now: Now) -> String {
        section(&self.usage)
    }

    fn footer(records: &[Self]) -> Vec<String> {
        let unusual =
            records.iter().filter(|vm| !matches!(vm.usage.state, UsageState::Stopped | UsageState::Unplaced));
        let reasons: BTreeSet<String> = unusual.filter_map(|vm| explanation(&vm.usage)).collect();
        reasons.into_iter().collect()
    }
}

impl Record for UsageHistory {
    const COLUMNS: &'static [&'static str] =
        &["TIME (UTC)", "CORES", "MEMORY", "DISK", "READ/S", "WRITE/S", "RX/S", "TX/S", "WAITING"];

    fn name(&self) -> String {
        self.node.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        interval(self, self.times_s.len().saturating_sub(1))
    }

    /// The intervals from the first one that has figures.
    fn detail(&self, _now: Now) -> String {
        let rows = (0..self.times_s.len()).map(|at| interval(self, at));
        let rows: Vec<_> = rows.skip_while(|row| row[1..].iter().all(String::is_empty)).collect();
        if rows.is_empty() {
            return match self.simulated {
                true => "simulated: no guest runs, so there are no figures\n".to_owned(),
                false => format!("node {} has recorded no usage in this period\n", self.node),
            };
        }
        let mut table = Table::new(Self::COLUMNS);
        rows.into_iter().for_each(|row| table.row(row));
        table.render()
    }
}

fn interval(history: &UsageHistory, at: usize) -> Vec<String> {
    let amounts = [
        &history.memory_bytes,
        &history.disk_used_bytes,
        &history.disk_read_bytes_per_s,
        &history.disk_write_bytes_per_s,
        &history.network_receive_bytes_per_s,
        &history.network_transmit_bytes_per_s,
    ];
    let time = history.times_s.get(at).map(|time_s| minute(*time_s)).unwrap_or_default();
    let mut row = vec![time, cores(history.cpu_cores.get(at).copied().flatten())];
    row.extend(amounts.map(|column| bytes(column.get(at).copied().flatten())));
    row.push(cores(history.cpu_wait_cores.get(at).copied().flatten()));
    row
}

/// For example, `2026-11-30 12:35`.
fn minute(time_s: u64) -> String {
    const END_OF_9999_S: u64 = 253_402_300_799;
    let time = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(time_s.min(END_OF_9999_S)));
    time.to_string()[..16].replace('T', " ")
}

fn section(usage: &Usage) -> String {
    let of = |used: Option<u64>, total: Option<u64>| {
        Some(format!("{} of {}", text::bytes(used?), text::bytes(total?)))
    };
    let rates = |one: Option<u64>, word: &str, other: Option<u64>, other_word: &str| {
        Some(format!("{}/s {word}, {}/s {other_word}", text::bytes(one?), text::bytes(other?)))
    };
    let cpu = usage.cpu_percent.zip(usage.cpus);
    let figures = table::fields(&[
        optional(
            "CPU",
            cpu.map(|(percent, cpus)| format!("{percent:.1}% of {}", text::count(cpus as usize, "CPU"))),
        ),
        optional("CPU wait", usage.cpu_wait_percent.map(|percent| format!("{percent:.1}% of the time"))),
        optional("Memory", of(usage.memory_bytes, usage.memory_total_bytes)),
        optional("Disk space", of(usage.disk_used_bytes, usage.disk_total_bytes.filter(|total| *total > 0))),
        optional(
            "Disk I/O",
            rates(usage.disk_read_bytes_per_s, "read", usage.disk_write_bytes_per_s, "written"),
        ),
        optional(
            "Network",
            rates(usage.network_receive_bytes_per_s, "received", usage.network_transmit_bytes_per_s, "sent"),
        ),
    ]);
    let heading =
        explanation(usage).map_or("Usage:\n".to_owned(), |why| table::fields(&[field("Usage", why)]));
    heading + &indented(&figures)
}

/// Why figures are missing, such as ``unreachable: node `n2` is down``.
fn explanation(usage: &Usage) -> Option<String> {
    usage.reason.as_ref().map(|reason| format!("{}: {reason}", state(usage.state)))
}

fn state(state: UsageState) -> &'static str {
    match state {
        UsageState::Measured => "measured",
        UsageState::Pending => "pending",
        UsageState::Stopped => "stopped",
        UsageState::Simulated => "simulated",
        UsageState::Unplaced => "unplaced",
        UsageState::InCell => "in-cell",
        UsageState::Unreachable => "unreachable",
        UsageState::Unsupported => "unsupported",
        UsageState::Unavailable => "unavailable",
    }
}

fn percentage(percent: Option<f64>) -> String {
    percent.map(|percent| format!("{percent:.1}%")).unwrap_or_default()
}

fn cores(cores: Option<f64>) -> String {
    cores.map(|cores| format!("{cores:.2}")).unwrap_or_default()
}

fn bytes(bytes: Option<u64>) -> String {
    bytes.map(text::bytes).unwrap_or_default()
}
