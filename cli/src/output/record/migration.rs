//! The output for a migration: its plan, a running one, and its result.

use std::time::Duration;

use holm_api::{HypervisorKind, MigrationCost, MigrationObstacle, MigrationPlan, Operation, Vm, VmMigration};

use super::vm::place;
use super::{Record, field, optional};
use crate::output::table;
use crate::output::text::{self, Now};

/// Greatest number of obstacles that a plan lists.
const OBSTACLES_MAX: usize = 10;

impl Record for MigrationPlan {
    const COLUMNS: &'static [&'static str] = &["VM", "FROM", "TO", "SUMMARY"];

    fn name(&self) -> String {
        self.vm.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.vm.clone(), self.from.clone(), self.to.clone().unwrap_or_default(), self.summary.clone()]
    }

    fn detail(&self, _now: Now) -> String {
        let pause = self.cost.and_then(|cost| cost.expected_pause_ms).map(|pause_ms| {
            format!(
                "about {}. It grows with the data, because the file system of {} has no reflinks",
                text::short(Duration::from_millis(pause_ms)),
                self.from
            )
        });
        table::fields(&[
            field("Migration", format!("{}{}", self.summary, simulated_mark(self.simulated))),
            field(if self.to.is_some() { "Other nodes" } else { "Obstacles" }, obstacles(&self.obstacles)),
            optional(
                "Alternative",
                self.cold_alternative.as_ref().map(|node| {
                    format!("with --cold, the VM is shut down, migrates to {node} and starts there")
                }),
            ),
            optional("Data", self.cost.as_ref().and_then(data)),
            optional("Pause", pause),
            field("Warnings", self.warnings.join("\n")),
        ])
    }
}

fn obstacles(all: &[MigrationObstacle]) -> String {
    let lines = all.iter().take(OBSTACLES_MAX).map(|MigrationObstacle { node, message }| match node {
        Some(node) => format!("{node}: {message}"),
        None => message.clone(),
    });
    let more = all.len().checked_sub(OBSTACLES_MAX).filter(|more| *more > 0);
    lines
        .chain(more.map(|more| format!("and {more} more, which -o json lists")))
        .collect::<Vec<_>>()
        .join("\n")
}

/// The data to copy, such as `2.0 GiB of disks, 512.0 MiB of memory`. None if there is no data.
pub fn data(cost: &MigrationCost) -> Option<String> {
    let parts =
        [(cost.disk_bytes, "disks"), (cost.snapshot_bytes, "snapshots"), (cost.memory_bytes, "memory")];
    let parts = parts.iter().filter(|(bytes, _)| *bytes > 0);
    let parts: Vec<_> = parts.map(|(bytes, what)| format!("{} of {what}", text::bytes(*bytes))).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

/// The label that follows a sentence about a simulated VM.
pub fn simulated_mark(is_simulated: bool) -> &'static str {
    if is_simulated { " (simulated: no guest runs)" } else { "" }
}

/// A running migration, such as `live from n1 to n2 (operation 4f9c21d7)`.
pub fn running(migration: &VmMigration) -> String {
    let VmMigration { operation, from, to, live } = migration;
    let mode = if *live { "live" } else { "cold" };
    let to = to.as_ref().map_or(", queued".to_owned(), |to| format!(" to {to}"));
    format!("{mode} from {from}{to} (operation {})", super::operation::shortened(*operation))
}

/// The result of a migration that has succeeded after `took`.
pub fn migrated(done: &Operation, vm: &Vm, took: Duration) -> String {
    let detail = |key: &str| done.details.get(key).map_or("", String::as_str);
    let pause = match (detail("mode"), detail("pause_ms").parse()) {
        ("live", Ok(pause_ms)) => {
            format!(". The guest was paused for {}", text::short(Duration::from_millis(pause_ms)))
        }
        ("live", Err(_)) if !vm.pause_requested => ". The guest's pause was not measured".to_owned(),
        _ => String::new(),
    };
    let is_simulated = vm.hypervisor.as_ref().is_some_and(|found| found.kind == HypervisorKind::Simulated);
    format!(
        "VM {} is {} on {} after a {} migration of {} from {}{pause}{}",
        vm.full_name(),
        vm.status,
        place(vm),
        detail("mode"),
        text::short(took),
        detail("from"),
        simulated_mark(is_simulated)
    )
}
