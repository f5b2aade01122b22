//! Shows that a VM awaits its restore, prepares it for that, and gives its data up on request.

use std::collections::BTreeSet;

use holm_api::backups::LostDisks;
use holm_api::restore::import_command;
use holm_api::{Code, ResizeVm, VmBackup};
use holm_model::access::AccessRole;
use holm_model::command::BackupChange;
use holm_model::disk_faults::has_root_disk;
use holm_model::image::ImageKind;
use holm_model::reply::{Kind, Outcome};
use holm_model::version::Feature;
use holm_model::vm::{Vm, WantPower};
use holm_model::{Command, State, holds, lost_disks};
use holm_node_base::app::{App, Shared};
use holm_wording::Worded;

use super::recipe::recipe;
use super::resize::resize;
use crate::admission::Admitted;
use crate::{Accepted, Basis, Failure, Intent, Result, perform, timestamp};

pub fn shown(state: &State, vm: &Vm) -> Option<LostDisks> {
    Some(LostDisks {
        since: timestamp(state.vault.lost.get(&vm.id)?.at),
        message: lost_disks::describe(state, vm)?.worded(),
        has_new_disk: !lost_disks::stays_empty(state, vm),
        backup: lost_disks::backup_of(state, vm, None).map(|backup| backup.id.to_string()),
    })
}

pub async fn accept(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Vm, name), |state| {
        let vm = intent.project.find_vm(state, name)?.id;
        Ok(Command::ChangeBackups(Box::new(BackupChange::AcceptLoss { vm, expected: intent.expected })))
    })
    .await
}

/// Refuses to give a lost VM other data while the trash has its latest disk.
pub fn check_has_no_left_disk(state: &State, vm: &Vm) -> Result<()> {
    let is_left = lost_disks::stays_empty(state, vm) && lost_disks::left_disk(state, vm).is_some();
    if is_left { check_has_data(state, vm) } else { Ok(()) }
}

/// Refuses an action that would hide the loss of the VM's data, or of another part.
pub fn check_has_data(state: &State, vm: &Vm) -> Result<()> {
    let loss = lost_disks::describe(state, vm).or_else(|| holds::incompleteness(state, vm));
    loss.map_or(Ok(()), |loss| Err(Failure::new(Code::WrongState, loss.worded())))
}

/// Enlarges the root disk of a lost VM for its own backup, which can be newer than the cluster state. Returns the warnings.
pub async fn fit_to_backup(
    app: &Shared,
    intent: &Intent,
    state: &State,
    vm: &Vm,
    saved: &VmBackup,
) -> Result<Vec<String>> {
    let is_own = holm_model::backups::lineage(state, vm.id).any(|id| id.0 == saved.id)
        || saved.predecessors.iter().any(|it| it.vm == vm.id.0);
    if !is_own || !lost_disks::is_empty(state, vm) {
        return Ok(Vec::new());
    }
    let mut notes = Vec::new();
    if let Some(gib) = saved.vm.disk_gib.filter(|gib| (1..*gib).contains(&vm.spec.size.disk_gib)) {
        let unkeyed = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
        let body = ResizeVm { disk_gib: Some(gib), ..ResizeVm::default() };
        Box::pin(resize(app, &unkeyed, &vm.id.0.to_string(), &body, false)).await?;
        notes.push(format!("the root disk grows to {gib} GiB, as in the backup"));
    }
    let differences = differences(&recipe(state, &intent.project, vm, app.raft.now()), saved);
    if !differences.is_empty() {
        notes.push(format!(
            "the VM keeps its settings, but these differ in the backup: {}. To get those of the backup, change the VM, or \
             restore the backup under another name",
            differences.join(", ")
        ));
    }
    Ok(notes)
}

/// Names the settings that differ. Only numbers are shown, because other values can be secrets.
fn differences(present: &VmBackup, saved: &VmBackup) -> Vec<String> {
    /// The loss or the restore changes these.
    const IGNORED: [&str; 4] = ["disk_gib", "flavor", "node", "user_data"];
    let [present, saved] = [present, saved].map(|it| {
        let mut settings = serde_json::json!(it.vm);
        settings["description"] = serde_json::json!(it.description);
        settings["tags"] = serde_json::json!(it.tags);
        settings["metadata"] = serde_json::json!(it.metadata);
        settings["copies"] = serde_json::json!(it.copies);
        settings["snapshot_schedule"] = serde_json::json!(it.snapshot_schedule);
        settings
    });
    let objects = present.as_object().into_iter().chain(saved.as_object());
    let names: BTreeSet<&str> = objects.flat_map(serde_json::Map::keys).map(String::as_str).collect();
    let changed = names.into_iter().filter(|name| !IGNORED.contains(name) && present[*name] != saved[*name]);
    changed
        .map(|name| {
            saved[name].as_i64().map_or_else(|| name.to_owned(), |number| format!("{name} ({number})"))
        })
        .collect()
}

/// Adds the warnings of a start or an evacuation about lost data, and about an image that the VM will wait for.
pub fn with_warnings(mut admitted: Admitted) -> Admitted {
    let state = &admitted.accepted.published.state;
    if let Outcome::Vm(id) = admitted.accepted.done.outcome
        && let Some(vm) = state.vms.get(&id)
    {
        admitted.warnings.extend(lost_data(state, vm).into_iter().chain(missing_image(state, vm)));
    }
    admitted
}

fn lost_data(state: &State, vm: &Vm) -> Option<String> {
    if state.supports(Feature::LostDisks) {
        return lost_disks::describe(state, vm).map(|message| message.worded());
    }
    // An earlier cluster version has no record of the loss.
    let gets_new_disk = vm.waits() && !vm.keeps_disks() && vm.spec.size.disk_gib > 0;
    (gets_new_disk && lost_disks::backup_of(state, vm, None).is_some()).then(|| {
        format!("VM {} gets a new disk without its data. {}", vm.name, lost_disks::advice(state, vm).worded())
    })
}

fn missing_image(state: &State, vm: &Vm) -> Option<String> {
    let image = vm.spec.images().filter_map(|id| state.images.get(&id)).find(|image| {
        let is_needed = image.kind == ImageKind::Kernel || !has_root_disk(state, vm);
        is_needed && vm.power.want == WantPower::On && !state.holds_image(image)
    })?;
    Some(format!(
        "VM {} waits for its image {}, which no running node has. Import the same file with `{}`",
        vm.name,
        image.name,
        import_command(&image.name, &image.project)
    ))
}
