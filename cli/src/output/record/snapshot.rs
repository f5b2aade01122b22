//! The output for snapshots, their cost and their schedules.

use std::time::Duration;

use holm_api::sentences::schedule_failure;
use holm_api::{Snapshot, SnapshotCost, SnapshotDisk, SnapshotSchedule};

use super::{Record, field, optional, project};
use crate::output::table;
use crate::output::text::{self, Now};

impl Record for Snapshot {
    const COLUMNS: &'static [&'static str] = &["VM", "NAME", "STATE", "DISKS", "SPACE", "TAKEN", "AGE"];
    const SPARE: &'static [&'static str] = &["DISKS", "TAKEN"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.vm.clone(),
            self.name.clone(),
            self.state.clone(),
            self.disks.len().to_string(),
            format!("{} GiB", self.space_gib),
            taken(self).to_owned(),
            now.age(&self.created_at),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let disk = |disk: &SnapshotDisk| match &disk.volume {
            Some(volume) => format!("volume {volume}, {} GiB", disk.size_gib),
            None => format!("root disk, {} GiB", disk.size_gib),
        };
        let shared: Vec<_> = self.shared_volumes.iter().map(|name| format!("shared volume {name}")).collect();
        table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            project(&self.project),
            field("VM", &self.vm),
            field("Node", &self.node),
            optional("Copies", self.copies.as_deref().map(holders)),
            field("State", &self.state),
            field("Disks", self.disks.iter().map(disk).collect::<Vec<_>>().join("\n")),
            field("Not included", shared.join("\n")),
            field("Data", text::bytes(self.data_bytes)),
            field("Space", format!("{} GiB", self.space_gib)),
            field("Pause", milliseconds(self.paused_ms)),
            field("Taken", taken(self)),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ])
    }
}

/// The nodes that hold a snapshot of a replicated VM.
fn holders(nodes: &[String]) -> String {
    match nodes {
        [] => "no node holds the complete snapshot".to_owned(),
        [node] => format!("only on {node}, so the snapshot would be lost with that node"),
        nodes => nodes.join(", "),
    }
}

fn taken(snapshot: &Snapshot) -> &'static str {
    if snapshot.scheduled { "by schedule" } else { "manually" }
}

pub fn milliseconds(ms: u64) -> String {
    text::short(Duration::from_millis(ms))
}

/// A setting in the largest unit that divides it, as users type it.
pub fn seconds(seconds: u32) -> String {
    let unit = [(86_400, 'd'), (3_600, 'h'), (60, 'm')]
        .into_iter()
        .find(|(length, _)| seconds.is_multiple_of(*length));
    let (length, name) = unit.unwrap_or((1, 's'));
    format!("{}{name}", seconds / length)
}

impl Record for SnapshotCost {
    const COLUMNS: &'static [&'static str] = &["VM", "COPY", "SPACE", "PAUSE"];

    fn name(&self) -> String {
        self.vm.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        let space = format!("{} GiB", self.space_gib);
        vec![self.vm.clone(), text::bytes(self.copy_bytes), space, milliseconds(self.expected_pause_ms)]
    }

    fn detail(&self, _now: Now) -> String {
        let method = match self.instant {
            true => "instant, because the file system shares blocks",
            false => "a copy, because the file system cannot share blocks",
        };
        let without_copy = if self.instant { "a moment at most" } else { "none" };
        table::fields(&[
            field("VM", &self.vm),
            field("Node", &self.node),
            field("Method", method),
            field("Data to copy", text::bytes(self.copy_bytes)),
            field("Space", format!("{} GiB of the node's capacity and the project's quota", self.space_gib)),
            field("Expected pause", pause(self).unwrap_or_else(|| without_copy.to_owned())),
        ]) + "\nThis was a dry run. No snapshot was taken.\n"
    }
}

fn pause(cost: &SnapshotCost) -> Option<String> {
    let unless_idle = if cost.instant { "" } else { ", or less if the disks are idle" };
    (cost.expected_pause_ms > 0)
        .then(|| format!("about {}{unless_idle}", milliseconds(cost.expected_pause_ms)))
}

/// The cost of a snapshot that is a copy.
pub fn cost_sentences(cost: &SnapshotCost) -> String {
    let pause = pause(cost).map(|time| format!(". The guest is paused for {time}")).unwrap_or_default();
    format!(
        "the file system of node {} cannot share blocks, so this snapshot copies {} and counts as {} GiB{pause}",
        cost.node,
        text::bytes(cost.copy_bytes),
        cost.space_gib
    )
}

impl Record for SnapshotSchedule {
    const COLUMNS: &'static [&'static str] = &["VM", "EVERY", "KEEP", "NEXT", "STATE"];

    fn name(&self) -> String {
        self.vm.clone()
    }

    fn row(&self, now: Now) -> Vec<String> {
        let state = if self.failure.is_some() { "failing" } else { "ok" };
        vec![self.vm.clone(), seconds(self.every_s), self.keep.to_string(), next(self, now), state.to_owned()]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("VM", &self.vm),
            project(&self.project),
            field("Every", seconds(self.every_s)),
            field("Keep", self.keep),
            field("Longest pause", seconds(self.max_pause_s)),
            field("Next", format!("{} ({})", next(self, now), self.next_at)),
            optional("Failing since", self.failing_since.as_ref()),
            optional("Failure", self.failure.as_ref()),
        ])
    }

    fn footer(records: &[Self]) -> Vec<String> {
        records.iter().filter_map(|schedule| schedule_failure(&schedule.vm, schedule)).collect()
    }
}

fn next(schedule: &SnapshotSchedule, now: Now) -> String {
    let is_ahead = text::unix_ms(&schedule.next_at).is_some_and(|at| at > now.0);
    if is_ahead { now.until(&schedule.next_at) } else { "due".to_owned() }
}

/// The schedule in a few words, such as `every 1d, keep 7`.
pub fn brief(schedule: &SnapshotSchedule) -> String {
    let failure = schedule.failure.as_ref().map(|reason| format!(", failing: {reason}")).unwrap_or_default();
    format!("every {}, keep {}{failure}", seconds(schedule.every_s), schedule.keep)
}
