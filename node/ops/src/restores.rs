//! The one request that recreates a VM from its description, for repositories, files, drills, moves and whole sites.
//!
//! `plan.rs` decides everything from one state, and the result is one proposal. The cluster then owns the operation, and
//! `holm_node_background::backups::restore` or an upload brings the disks.

mod backup_space;
mod conflict;
mod fit;
mod hold;
mod identity;
pub mod images;
mod in_place;
mod new_vm;
mod plan;
mod readers;
mod request;
mod selection;
pub mod space;
mod target;
mod warnings;

use std::collections::BTreeMap;
use std::sync::Arc;

use holm_api::backups::RestoreBackup;
use holm_api::restores::{CreateRestore, RestorePlan, RestoreUpload};
use holm_api::{Code, Consistency};
use holm_model::reply::{Done, Outcome};
use holm_model::{OperationId, State, VmId};
use holm_node_base::app::{App, Shared};
use holm_raft::Published;

pub use self::conflict::Conflict;
pub use self::images::is_of_drill;
pub use self::new_vm::conflicts;
use self::plan::{Plan, Step};
pub use self::request::{Disks, Purpose, Request};
use self::target::Target;
use super::admission::perform_admitted;
use super::backups::files;
use super::vms::{create, lost};
use super::{Accepted, Basis, Failure, Intent, Project, READ_TIMEOUT, Result, Snapshot, run_blocking};

pub struct Begun {
    pub accepted: Accepted,
    pub vm: VmId,
    pub operation: OperationId,
    /// Every difference between the backup and the restored VM. A repeated request finds most of them in the operation.
    pub warnings: Vec<String>,
    pub conflicts: Vec<Conflict>,
}

/// Reads the description that `body` names. The returned intent is in the project of the backup, unless `body` names another.
pub async fn resolve(app: &App, intent: &Intent, body: CreateRestore) -> Result<(Intent, Request)> {
    let CreateRestore { backup, record, upload, options } = body;
    let ((record, unreadable), disks) = match (backup, record) {
        (Some(reference), None) if upload == RestoreUpload::default() => {
            let backup = files::readable(app, &intent.caller, &intent.project, &reference).await?;
            (Box::pin(readers::read(app, &backup)).await?, Disks::Repository(backup))
        }
        (Some(_), _) => return Err(Failure::invalid("backup", "cannot be used with `record` or `upload`")),
        (None, Some(record)) => ((*record, BTreeMap::new()), Disks::Upload(upload)),
        (None, None) => return Err(Failure::missing("backup", "is required without `record`")),
    };
    let project = options.project.as_ref().unwrap_or(&record.project);
    let mut intent = intent.clone();
    intent.project = Project::new(&intent.caller, Some(project.clone()))?;
    let mut request =
        Request { record, disks, options, purpose: Purpose::Restore, unreadable, spared: Vec::new() };
    // An id can name a VM of another project, which must also get the images.
    let published = app.raft.read(READ_TIMEOUT).await?;
    let found = published.state.find_vm(intent.project.name(), request.name());
    if let Some(vm) = intent.project.visible(found, |vm| &vm.project) {
        intent.project = Project::new(&intent.caller, Some(vm.project.clone()))?;
    }
    request.spared = selection::spared(&published.state, &intent, &request);
    Ok((intent, request))
}

/// Begins the restore of a backup in a repository.
pub async fn of_backup(
    app: &Shared,
    intent: &Intent,
    reference: &str,
    options: &RestoreBackup,
) -> Result<Begun> {
    let body = CreateRestore {
        backup: Some(reference.to_owned()),
        options: options.clone(),
        ..CreateRestore::default()
    };
    let (intent, request) = resolve(app, intent, body).await?;
    begin(app, &intent, request).await
}

/// Reports what [`begin`] would do, or its refusal.
pub async fn dry_run(app: &App, intent: &Intent, request: &Arc<Request>) -> Result<(Snapshot, RestorePlan)> {
    request.check(intent)?;
    let snapshot = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let (published, intent, request) = (snapshot.published(), intent.clone(), Arc::clone(request));
    let target = target::find(&published.state, &intent, &request)?;
    Box::pin(backup_space::check(app, &published.state, &request, &target)).await?;
    Ok((snapshot, run_blocking(move || plan::preview(&published.state, &intent, &request)).await??))
}

/// Begins a restore in the project of `intent`, or continues the one that is restoring this backup to this VM.
pub async fn begin(app: &Shared, intent: &Intent, request: Request) -> Result<Begun> {
    request.check(intent)?;
    let request = Arc::new(request.isolated_for_drill());
    let published = app.raft.read(READ_TIMEOUT).await?;
    if let Some(done) = intent.answered(&published.state)? {
        return begun(&request, Accepted { done, duplicate: true, published }, Vec::new(), Vec::new());
    }
    let notes = Box::pin(prepare(app, intent, &request, &published.state)).await?;
    Box::pin(propose(app, intent, &request, app.raft.read(READ_TIMEOUT).await?, notes)).await
}

/// Frees the VM's name and provides its images. Returns the warnings.
async fn prepare(
    app: &Shared,
    intent: &Intent,
    request: &Arc<Request>,
    state: &State,
) -> Result<Vec<String>> {
    let target = target::find(state, intent, request)?;
    Box::pin(backup_space::check(app, state, request, &target)).await?;
    let mut notes = Vec::from_iter(warnings::replaced_restore(state, request, &target));
    if let Target::Obsolete(vm) = target {
        target::remove(app, intent, state, vm).await?;
    }
    if let Target::InPlace(vm) = target {
        notes.extend(lost::fit_to_backup(app, intent, state, vm, &request.record).await?);
    }
    let Some(missing) = plan::missing_images(state, intent, request, &target).pop() else { return Ok(notes) };
    // A restore that is refused must not leave an image behind.
    dry_run(app, intent, request).await?;
    match &request.disks {
        Disks::Repository(backup) => {
            notes.extend(Box::pin(readers::provide_images(app, intent, backup, request)).await?.warnings);
        }
        Disks::Upload(_) if matches!(target, Target::InPlace(_)) => {}
        Disks::Upload(_) => return Err(images::not_imported(&missing, intent.project.name())),
    }
    Ok(notes)
}

async fn propose(
    app: &Shared,
    intent: &Intent,
    request: &Arc<Request>,
    published: Arc<Published>,
    notes: Vec<String>,
) -> Result<Begun> {
    let planned = {
        let (published, intent, request) = (Arc::clone(&published), intent.clone(), Arc::clone(request));
        run_blocking(move || plan::plan(&published.state, &intent, &request, notes))
    };
    let Plan { step, mut warnings, conflicts, .. } = planned.await??;
    let (accepted, of_admission) = match step {
        Step::Create(body, command) => {
            let (names, build) = ([body.name.clone()], |_: &State| Ok((*command).clone()));
            let created = create::admit(app, intent, &body, &names, &build).await?;
            (created.accepted, created.warnings)
        }
        Step::Change(command) => {
            let build = |_: &State| Ok((*command).clone());
            let admitted = perform_admitted(app, intent, Basis::Local, &build).await?;
            (admitted.accepted, admitted.warnings)
        }
        Step::Keep(vm) => {
            let done = Done { revision: published.state.revision, outcome: Outcome::Vm(vm) };
            (Accepted { done, duplicate: true, published }, Vec::new())
        }
    };
    warnings.extend(of_admission);
    begun(request, accepted, warnings, conflicts)
}

fn begun(
    request: &Request,
    accepted: Accepted,
    mut notes: Vec<String>,
    conflicts: Vec<Conflict>,
) -> Result<Begun> {
    let state = &accepted.published.state;
    let Outcome::Vm(vm) = accepted.done.outcome else { return Err(Failure::unexpected(&accepted)) };
    // The restore may have ended, and another may have begun, if the request is a repeated one.
    let of_vm = state.operations.values().filter(|it| it.vm() == Some(vm) && it.restore().is_some());
    let latest = of_vm.filter(|it| it.began <= accepted.done.revision).max_by_key(|it| it.began);
    let operation = latest.map(|it| it.id).ok_or_else(|| {
        Failure::new(Code::WrongState, "this restore has ended, and its record was removed")
            .hint("`holm vm list` shows whether the VM exists")
    })?;
    notes.extend(warnings::of_volumes(state, request, vm));
    Ok(Begun { accepted, vm, operation, warnings: notes, conflicts })
}
