//! How the record of each kind of work shows its progress and its result.

use std::cell::OnceCell;

use holm_api::operation::WaitStatus;
use holm_api::rollout::ImagePushes;
use holm_api::site::{SiteStatus, Stage};
use holm_api::spare::{SILENT, Spare, SpareState, SparesQuery};
use holm_api::vm::Power;
use holm_api::wait::{NOT_STARTED, VmGoal, of_drain, of_keys, of_move, of_rotation, of_vm, of_volume, step};
use holm_api::{AccessStatus, List, Node, Operation, OperationState, RollingReboot, Vm, VmStatus};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::client::path;
use crate::work::Work;

const FAILURES: [(&str, &str); 3] = [("/state", "failed"), ("/state", "cancelled"), ("/status", "ERROR")];
const MESSAGES: [&str; 6] =
    ["/cell_move/message", "/fault/message", "/pending/reason", "/problem", "/message", "/status"];

/// The records to follow, with the first one last.
pub fn stages(work: Work<'_>) -> Vec<Fallback<'_>> {
    let record = Fallback::at(work.record().unwrap_or_default());
    vec![match work {
        Work::Operation => return Vec::new(),
        Work::Job(job) => start_after(job),
        Work::Vm(_, goal) => with_goal(record, goal).described_by(move |vm| of_vm(vm, goal)),
        Work::NewVm(_, goal) => with_goal(record, goal)
            .described_by(move |vm| of_vm(vm, goal).or_else(|| of_vm(vm, VmGoal::Protected))),
        Work::Unlisting { id, .. } => record.described_by(move |list: &List<Vm>| {
            list.items.iter().any(|vm| vm.id.to_string() == id).then(|| busy("deleting"))
        }),
        Work::Move(_) => record.described_by(of_move).expecting("/cell_move", ()),
        Work::Volume(_) | Work::VolumeDeletion(_) => record.described_by(of_volume).expecting("/problem", ()),
        Work::Storage(_) => record.described_by(|node: &Node| {
            node.conditions.contains_key("StorageUnrecognised").then(|| busy("not confirmed"))
        }),
        Work::Drain(_) => record.described_by(of_drain),
        Work::Reboot(id) => record.described_by(move |run: &RollingReboot| {
            let done = run.nodes.iter().filter(|node| node.done).count();
            (run.id == id && run.state == OperationState::Running)
                .then(|| busy(&format!("[{}/{}] {}", done + 1, run.nodes.len(), run.message)))
        }),
        Work::SnapshotDeletion(_) | Work::Upgrade => record,
        Work::Shutdown => record.busy_while("/phase", "stopping"),
        Work::Adoption(adoption) => {
            // The spare leaves the list when it has joined.
            let query = SparesQuery { address: Some(adoption.spare.address.clone()) };
            let joining = Fallback::at(path::with_query("/v1/spares", &query, &[])).described_by(
                |list: &List<Spare>| {
                    list.items.first().map(|spare| match spare.state {
                        SpareState::Joining => busy(&spare.message),
                        _ => WaitStatus::failed(
                            "failed",
                            format!("the spare has not joined: {}", spare.message),
                        ),
                    })
                },
            );
            let reporting =
                Fallback::at(format!("/v1/nodes/{}", adoption.node)).described_by(|node: &Node| {
                    (node.id == adoption.old_id || !node.up)
                        .then(|| WaitStatus::running(SILENT, "the node has not reported"))
                });
            return vec![reporting, joining];
        }
        Work::Keys => record.described_by(|now: &AccessStatus| {
            let lacking: Vec<_> = now.nodes.iter().filter(|it| !it.has_key).map(|it| &*it.name).collect();
            of_keys(now.fingerprint.is_some(), &lacking)
        }),
        Work::Rotation { down } => record.described_by(move |now: &AccessStatus| {
            let waiting = now
                .nodes
                .iter()
                .filter(|it| it.needs_new_key)
                .map(|it| (&*it.name, !down.contains(&it.name)));
            of_rotation(now.needs_new_authority, &waiting.collect::<Vec<_>>())
        }),
        Work::TopSecret => record.busy_while("/needs_new_secret", true),
        Work::Push(_, cells) => record.described_by(move |now: &ImagePushes| {
            let lacking =
                now.cells.iter().filter(|it| !it.is_held && (cells.is_empty() || cells.contains(&it.cell)));
            let cell = lacking.max_by_key(|it| it.up)?;
            let step = if cell.up { "fetching_image" } else { step::NODE_DOWN };
            Some(WaitStatus::running(step, format!("waiting for cell {}", cell.cell)))
        }),
        Work::Download(_) => record.busy_while("/state", "downloading").busy_while("/state", "importing"),
        Work::Site(_, number) => {
            record.expecting("/stage", Stage::Succeeded).described_by(move |now: &SiteStatus| {
                (now.application == number && !now.stage.has_ended()).then(|| busy(&now.message))
            })
        }
        Work::Rollout(_) => record.expecting("/state", "done"),
    }]
}

fn busy(message: &str) -> WaitStatus {
    WaitStatus::running("unknown", message)
}

fn with_goal(record: Fallback<'_>, goal: VmGoal) -> Fallback<'_> {
    match goal {
        VmGoal::Gone => record,
        VmGoal::Running | VmGoal::Booted(_) => record.expecting("/status", VmStatus::Active),
        VmGoal::Off => record.expecting("/status", VmStatus::Shutoff),
        VmGoal::Paused => record.expecting("/status", VmStatus::Paused),
        VmGoal::Reconfigured => record.expecting("/pending", ()),
        VmGoal::Cd(_) => record.expecting("/run_screen/pending_cds", json!([])),
        VmGoal::Settled | VmGoal::Reported | VmGoal::Protected => record.expecting("/task_state", ()),
    }
}

fn start_after(job: &Operation) -> Fallback<'_> {
    let starts = OnceCell::new();
    Fallback::at(format!("/v1/vms/{}", job.target.id)).described_by(move |vm: &Vm| {
        // Before cluster version 8, the node completes a restore after the end of its operation.
        if vm.restore.as_ref().is_some_and(|it| it.operation == job.id) {
            return Some(busy("the VM has its disks, but its node has not completed the restore yet"));
        }
        if !*starts.get_or_init(|| vm.power == Power::On && !vm.pause_requested) {
            return None;
        }
        let failed = || WaitStatus::failed(NOT_STARTED, format!("The VM is {}", vm.status));
        of_vm(vm, VmGoal::Running).or_else(|| (vm.status != VmStatus::Active).then(failed))
    })
}

type Describe<'a> = Box<dyn Fn(&Value) -> Option<WaitStatus> + 'a>;

/// A record, and its fields as JSON pointers. A missing field counts as null.
pub struct Fallback<'a> {
    pub path: String,
    busy: Vec<(&'static str, Value)>,
    describe: Option<Describe<'a>>,
    expected: Vec<(&'static str, Value)>,
}

impl<'a> Fallback<'a> {
    fn at(path: String) -> Self {
        Self { path, busy: vec![("/state", json!("running"))], describe: None, expected: Vec::new() }
    }

    fn busy_while(mut self, field: &'static str, value: impl Serialize) -> Self {
        self.busy.push((field, json!(value)));
        self
    }

    /// The record is busy exactly while `describe` returns its progress.
    fn described_by<T: DeserializeOwned + 'a>(
        self,
        describe: impl Fn(&T) -> Option<WaitStatus> + 'a,
    ) -> Self {
        let describe: Describe<'a> = Box::new(move |record| match T::deserialize(record) {
            Ok(typed) => describe(&typed),
            Err(_) if record.is_null() => None,
            Err(error) => Some(WaitStatus::failed("unknown", format!("The record cannot be read: {error}"))),
        });
        Self { describe: Some(describe), ..self }
    }

    fn expecting(mut self, field: &'static str, value: impl Serialize) -> Self {
        self.expected.push((field, json!(value)));
        self
    }

    pub fn has_progress(&self) -> bool {
        self.describe.is_some()
    }

    pub fn progress(&self, record: &Value) -> Option<WaitStatus> {
        self.describe.as_ref().and_then(|describe| describe(record))
    }

    /// The status of a record that exists.
    pub fn status(&self, record: &Value, is_deletion: bool) -> WaitStatus {
        let has = |(field, value): &(&str, Value)| record.pointer(field).unwrap_or(&Value::Null) == value;
        let message =
            MESSAGES.iter().find_map(|field| record.pointer(field)?.as_str()).unwrap_or("not finished");
        let has_failed = FAILURES.iter().any(|&(field, value)| has(&(field, json!(value))));
        if let Some(progress) = self.progress(record) {
            progress
        } else if !self.has_progress() && (is_deletion || self.busy.iter().any(has)) {
            busy(message)
        } else if is_deletion || has_failed || !self.expected.iter().all(has) {
            WaitStatus::failed("failed", message)
        } else {
            WaitStatus::succeeded(message)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_record_is_no_success() {
        assert_eq!(stages(Work::Keys)[0].status(&json!("text"), false).state.as_str(), "failed");
    }

    #[test]
    fn only_an_idle_record_with_the_expected_fields_succeeds() {
        for (state, expected) in
            [("running", "running"), ("done", "succeeded"), ("failed", "failed"), ("paused", "failed")]
        {
            let status = stages(Work::Rollout("/v1/x"))[0].status(&json!({"state": state}), false);
            assert_eq!(status.state.as_str(), expected, "{state}");
        }
    }
}
