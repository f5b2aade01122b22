//! Restores a backup to a temporary VM without a network, boots it, and waits for a sign of life on its console.
//!
//! Each step follows from the temporary VM's record, so another turn continues the drill. The leader deletes the VM afterwards.

use std::time::{Duration, Instant};

use holm_api::backups::RestoreBackup;
use holm_api::{BackupImage, VmBackup, text};
use holm_model::backup::{Backup, Drill};
use holm_model::command::{DeleteImage, TurnEnd};
use holm_model::image::PROTECTED;
use holm_model::node::HypervisorKind;
use holm_model::operation::{Operation, OperationResult, Step};
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{Command, ImageId, State, VmId};
use holm_node_base::app::App;
use holm_node_base::consensus::propose::propose;
use holm_node_ops::backups::files;
use holm_node_ops::images::lost;
use holm_node_ops::restores::{self, Disks, Purpose, Request, is_of_drill};
use holm_node_ops::vms::disk::fetch::{Mode, fetch};
use holm_node_ops::vms::power;
use holm_node_ops::{Caller, Intent, Project};
use holm_wording::Worded;

use super::turn::{Ending, Turn, failed};

/// The key in a VM's metadata with the text that its console must show.
const EXPECT_KEY: &str = "drill-expect";
const EXPECTED: &str = "login:";
/// The banner of the simulated hypervisor.
const SIMULATED: &str = "Holm simulated guest";
/// The key in a VM's metadata with the time that it may take, such as `20m`.
const TIMEOUT_KEY: &str = "drill-timeout";
const BOOT_LIMIT: Duration = Duration::from_secs(600);
const BOOT_LIMIT_MAX: Duration = Duration::from_secs(3600);
const PLACEMENT_LIMIT: Duration = Duration::from_secs(120);
const CONSOLE_BYTES: u64 = 1 << 20;
const POLL: Duration = Duration::from_millis(200);

pub async fn run(turn: &Turn, drill: Drill) -> Ending {
    let (app, gone) = (&turn.app, |what: &str| TurnEnd::Failed(format!("{what} was deleted")));
    let backup = turn
        .state()
        .vault
        .catalog
        .get(&(turn.run.repository, drill.backup))
        .ok_or_else(|| gone("the backup"))?;
    let record = files::record(app, backup).await.map_err(failed)?;
    let caller = Caller { name: "drill".to_owned(), ..Caller::root() };
    let project = Project::default().of_record(&turn.state().operations[&turn.operation].project);
    let intent = || Intent::new(caller.clone(), project.clone(), &[]);
    if !turn.state().vault.drill_vms.contains_key(&drill.vm) {
        return Err(gone("the temporary VM"));
    }
    if !turn.state().vms.contains_key(&drill.vm) {
        let images = Box::pin(image_ids(turn, &intent(), &drill, &record)).await?;
        let request = Request {
            record: record.clone(),
            disks: Disks::Repository(backup.clone()),
            options: RestoreBackup::default(),
            purpose: Purpose::Drill { id: drill.vm, images },
            unreadable: Default::default(),
            spared: Vec::new(),
        };
        Box::pin(restores::begin(app, &intent(), request)).await.map_err(failed)?;
    }
    turn.show_progress(Step::WaitingForNode, 0, 0);
    let vm = until(turn, drill.vm, PLACEMENT_LIMIT, None).await?;
    let vm =
        vm.ok_or_else(|| TurnEnd::Failed("no node has the capacity for a second copy of the VM".to_owned()))?;
    if let Some(claim) = vm.claim.as_ref().filter(|claim| claim.node != app.raft.node_id()) {
        let nodes = app.raft.state().state.nodes.clone();
        return match nodes.get(&claim.node).is_some_and(|node| node.up) {
            true => Ok(TurnEnd::Yielded),
            false => Err(TurnEnd::Failed("the node of the temporary VM is down".to_owned())),
        };
    }
    if let Some(operation) = vm.operation {
        let shown = turn.clone();
        let report = move |now: holm_api::backups::FetchProgress| {
            shown.wait_for_window();
            shown.show_progress(Step::ReceivingDisk, now.done_bytes, now.total_bytes)
        };
        fetch(app, &caller, drill.vm, operation, backup, Mode::Drill, report).await.map_err(failed)?;
    }
    // Before cluster version 8, a restore does not include the start.
    let is_completed =
        restore_of(&app.raft.state().state, drill.vm).is_some_and(|it| it.completion().is_some());
    if vm.power.want == WantPower::Off && !is_completed {
        power::start(app, &intent(), &drill.vm.to_string()).await.map_err(failed)?;
    }
    boot(turn, &drill, backup, &record).await
}

fn restore_of(state: &State, vm: VmId) -> Option<&Operation> {
    let restores = state.operations.values().filter(|it| it.vm() == Some(vm) && it.restore().is_some());
    restores.max_by_key(|it| it.began)
}

async fn boot(turn: &Turn, drill: &Drill, backup: &Backup, record: &VmBackup) -> Ending {
    turn.show_progress(Step::BootingGuest, 0, 0);
    // The settings of the VM as it is now let the user correct a drill without a new backup.
    let metadata = turn.state().vms.get(&drill.source).map_or(&record.metadata, |vm| &vm.metadata.pairs);
    let report = turn.state().nodes.get(&turn.app.raft.node_id()).and_then(|node| node.report.as_ref());
    let is_simulated = report.is_some_and(|report| report.hypervisor.kind == HypervisorKind::Simulated);
    let expected =
        metadata.get(EXPECT_KEY).map_or(if is_simulated { SIMULATED } else { EXPECTED }, String::as_str);
    let limit = metadata.get(TIMEOUT_KEY).map(|time| humantime::parse_duration(time)).transpose();
    let limit = limit.map_err(|error| {
        TurnEnd::Failed(format!("the VM's metadata `{TIMEOUT_KEY}` is not a duration such as 20m: {error}"))
    })?;
    let (limit, begin) = (limit.unwrap_or(BOOT_LIMIT).min(BOOT_LIMIT_MAX), Instant::now());
    if until(turn, drill.vm, limit, Some(expected)).await?.is_none() {
        return Err(TurnEnd::Failed(format!(
            "its console did not show `{expected}` within {}. If the guest prints another text or needs longer, set its metadata \
             `{EXPECT_KEY}` or `{TIMEOUT_KEY}`",
            text::span(limit)
        )));
    }
    let (id, name, took) = (backup.short_id(), &drill.source_name, text::short(begin.elapsed()));
    let guest = if is_simulated { "The guest was only simulated. Its" } else { "Its" };
    let sign = if expected.is_empty() {
        "state was ACTIVE".to_owned()
    } else {
        format!("console showed `{expected}`")
    };
    let excluded = record.excluded_volumes.iter().map(|volume| format!(" or its volume {}", volume.name));
    let excluded: String = excluded.collect();
    Ok(TurnEnd::Drilled {
        summary: format!(
            "Restored backup {id} of VM {name}, and started it without a network{excluded}. {guest} {sign} after {took}"
        ),
    })
}

/// Waits until the temporary VM has a node, or until its console shows `text`. None after `limit`.
async fn until(turn: &Turn, id: VmId, limit: Duration, text: Option<&str>) -> Result<Option<Vm>, TurnEnd> {
    let begin = Instant::now();
    while begin.elapsed() < limit {
        let vm =
            turn.app.raft.state().state.vms.get(&id).filter(|vm| vm.status != VmStatus::Deleting).cloned();
        let vm = vm.ok_or_else(|| TurnEnd::Failed("the temporary VM was deleted".to_owned()))?;
        if vm.status == VmStatus::Error {
            let cause = vm.fault.as_ref().map(|fault| fault.message.worded()).unwrap_or_default();
            return Err(TurnEnd::Failed(format!("the temporary VM has failed: {cause}")));
        }
        let end = restore_of(&turn.app.raft.state().state, id).and_then(|it| it.end.clone());
        if let Some(OperationResult::Incomplete { remains }) = end.map(|end| end.result) {
            return Err(TurnEnd::Failed(remains.worded()));
        }
        let is_ready = match text {
            None => vm.claim.is_some() && vm.task_state.is_none() || vm.power.want == WantPower::On,
            Some(text) => {
                let console = turn.app.hypervisor.log(id, CONSOLE_BYTES).await.unwrap_or_default();
                vm.status == VmStatus::Active && String::from_utf8_lossy(&console).contains(text)
            }
        };
        if is_ready {
            return Ok(Some(vm));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(None)
}

/// The images of the temporary VM. A disk whose image was deleted gets a temporary record without a file.
async fn image_ids(
    turn: &Turn,
    intent: &Intent,
    drill: &Drill,
    record: &VmBackup,
) -> Result<Vec<ImageId>, TurnEnd> {
    let (state, own, mut ids) = (turn.state(), ImageId(drill.vm.0), Vec::new());
    let project = &state.operations[&turn.operation].project;
    for saved in &record.images {
        let found = state
            .images
            .values()
            .filter(|image| image.sha256 == saved.sha256 && state.can_use_image(project, image))
            .filter(|image| image.id == own || !is_of_drill(image))
            .max_by_key(|image| (!image.holders.is_empty(), image.project == record.project));
        if found.is_none_or(|image| image.holders.is_empty()) && record.boot_images().contains(&saved) {
            return Err(TurnEnd::Failed(format!(
                "the cluster no longer has its image {}, which it boots from. Import it with `holm image import`",
                saved.name
            )));
        }
        if found.is_none() {
            let mut temporary = BackupImage { name: Drill::name_of(drill.vm), ..saved.clone() };
            temporary.properties.remove(PROTECTED);
            lost::record(&turn.app, intent, own, temporary).await.map_err(failed)?;
        }
        ids.push(found.map_or(own, |image| image.id));
    }
    Ok(ids)
}

/// Deletes the temporary image records of the drills that have ended.
pub async fn remove_unused_images(app: &App) {
    let published = app.raft.state();
    let state = &published.state;
    let unused = state.images.values().find(|image| {
        is_of_drill(image)
            && !state.vault.drill_vms.contains_key(&VmId(image.id.0))
            && state.users_of_image(image.id).next().is_none()
    });
    if let Some(image) = unused {
        propose(&app.raft, Command::DeleteImage(DeleteImage { id: image.id, expected: None })).await;
    }
}
