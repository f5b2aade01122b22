//! Brings a site back on its restored cluster state, with the requests that an administrator would send.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use holm_api::backups::{CreateBackupRepository, PatchBackupSchedule, RestoreSite};
use holm_api::cell_adoption::AdoptCellSpare;
use holm_api::{Code, Operation, OperationState, PatchAggregate, PatchNode, PatchVm, text};
use holm_model::access::AccessRole;
use holm_model::backup::{SiteEnd, SiteRestore, SiteVm, SiteVmState};
use holm_model::command::BackupRequest;
use holm_model::vm::VmStatus;
use holm_model::{Kind, OperationId, Outcome, State, VmId, WriterId, lost_disks};
use holm_node_base::app::Shared;
use holm_node_base::spare::order::{LostSite, Order};
use holm_node_base::tasks::Backoff;
use holm_node_ops::backups::{find_repository, render, repositories, schedules, site};
use holm_node_ops::{
    Accepted, Caller, Failure, Intent, Project, READ_TIMEOUT, Result, aggregates, nodes, operations, vms,
};
use holm_store::S3;

use super::losses;
use super::reporter::{Reporter, Unwanted};

const ACTOR: &str = "controller/adoption";
const PATIENCE: &str = "If its store does not accept writes, this takes some minutes";
const PERIOD: Duration = Duration::from_secs(1);
/// Each report is an entry in the log of the top.
const PROGRESS_PERIOD: Duration = Duration::from_secs(60);
const RETRY: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(600));

/// The inner error names the parts of the site that have not returned.
pub async fn restore(
    app: &Shared,
    order: &Order,
    lost: &LostSite,
    reporter: &mut Reporter<'_>,
) -> std::result::Result<std::result::Result<(), String>, Unwanted> {
    let request = &order.request;
    let site = Site { app, request, lost, known_vms: &order.vms };
    step(&site, reporter, "removing the old nodes", &|| site.remove_old_nodes().boxed()).await?;
    site.rename_vms().boxed().await;
    // An old machine can write to the repositories until these steps, so they precede the long one. The VMs do not wait for a
    // store that is full or away, so both steps are repeated afterwards.
    reporter.begin(&format!("{}. {PATIENCE}", site.next_backups_step())).await?;
    if let Err(failure) = site.secure_next_backups().boxed().await {
        tracing::warn!(cause = failure.detail, "cannot prepare the next backups, so the VMs come first");
    }
    site.take_over_others(reporter).boxed().await?;
    let restored = step(&site, reporter, "restoring the VMs", &|| site.restore_vms().boxed()).await?;
    restored.warnings.iter().for_each(|it| reporter.warn(it.clone()));
    step(&site, reporter, site.next_backups_step(), &|| site.secure_next_backups().boxed()).await?;
    if request.stolen {
        step(&site, reporter, "beginning the first backup", &|| site.run_schedules().boxed()).await?;
    }
    let repositories = site.take_over_others(reporter).boxed().await?;
    let state = app.raft.state().state.clone();
    let failures = [losses::describe(&state, succeeded(restored).err(), order), repositories].concat();
    let running = state.vms.values().filter(|vm| vm.status == VmStatus::Active).count();
    Ok(match failures.is_empty() {
        true => Ok(()),
        false => Err(format!(
            "The site is back, but not completely. Running VMs: {running}. {}",
            failures.join(". ")
        )),
    })
}

/// Repeats the work until it succeeds. The cell has its link meanwhile, so an administrator can remove the cause.
async fn step<'a, T>(
    site: &Site<'_>,
    reporter: &mut Reporter<'_>,
    name: &str,
    work: &(dyn Fn() -> BoxFuture<'a, Result<T>> + Sync),
) -> std::result::Result<T, Unwanted> {
    let mut backoff = RETRY;
    loop {
        reporter.begin(name).await?;
        let result = tokio::select! {
            result = work() => result,
            Err(unwanted) = site.report_progress(reporter) => return Err(unwanted),
        };
        let failure = match result {
            Ok(done) => return Ok(done),
            Err(failure) => failure.with_hint(),
        };
        reporter.begin(&format!("{name} has failed, and will be repeated: {failure}")).await?;
        backoff.wait().await;
    }
}

/// The cause for which a finished restore is to be repeated.
fn obstacle(state: &State, restore: &SiteRestore) -> Option<String> {
    let is_damaged = |key| state.vault.catalog.get(&key).is_some_and(|it| it.damage.is_some());
    let may_return = |vm: &&SiteVm| vm.state == SiteVmState::Failed && !vm.backup.is_some_and(is_damaged);
    match &restore.end.as_ref()?.1 {
        SiteEnd::Failed { reason } => Some(reason.clone()),
        _ => restore.vms.values().find(may_return)?.messages.last().cloned(),
    }
}

fn intent() -> Intent {
    Intent::new(Caller::new(ACTOR.to_owned(), AccessRole::Administrator, None), Project::default(), &[])
}

fn operation_of(accepted: &Accepted) -> Result<OperationId> {
    let Outcome::Operation(id) = accepted.done.outcome else { return Err(Failure::unexpected(accepted)) };
    Ok(id)
}

fn succeeded(ended: Operation) -> Result<()> {
    match ended.state {
        OperationState::Succeeded => Ok(()),
        _ => Err(Failure::new(Code::WrongState, ended.result.map(|it| it.message).unwrap_or_default())),
    }
}

struct Site<'a> {
    app: &'a Shared,
    request: &'a AdoptCellSpare,
    lost: &'a LostSite,
    known_vms: &'a BTreeMap<VmId, String>,
}

impl Site<'_> {
    async fn state(&self) -> Result<State> {
        Ok(self.app.raft.read(READ_TIMEOUT).await?.state.clone())
    }

    async fn report_progress(
        &self,
        reporter: &mut Reporter<'_>,
    ) -> std::result::Result<Infallible, Unwanted> {
        loop {
            tokio::time::sleep(PROGRESS_PERIOD).await;
            let state = self.app.raft.state().state.clone();
            if let Some(running) = state.vault.running_site_restore()
                && let Some(Operation { progress: Some(progress), next_step, .. }) =
                    operations::show(&self.app.raft, &state, running.id.0).await
            {
                let advice = next_step.map(|it| format!(". {it}")).unwrap_or_default();
                reporter
                    .begin(&format!(
                        "{}, {} done{advice}",
                        progress.message,
                        text::bytes(progress.done_bytes)
                    ))
                    .await?;
            }
        }
    }

    async fn until_ended(&self, id: OperationId) -> Result<Operation> {
        loop {
            let shown = operations::show(&self.app.raft, &self.state().await?, id.0).await;
            match shown.ok_or_else(|| Failure::not_found(Kind::Operation, &id.to_string()))? {
                running if running.state == OperationState::Running => tokio::time::sleep(PERIOD).await,
                ended => return Ok(ended),
            }
        }
    }

    /// A node that joins meanwhile gets a greater id.
    async fn remove_old_nodes(&self) -> Result<()> {
        let (state, me) = (self.state().await?, self.app.raft.node_id());
        let old = Vec::from_iter(state.nodes.keys().copied().filter(|id| *id < me));
        if !old.is_empty() && !self.lost.labels.is_empty() {
            let labels =
                self.lost.labels.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).collect();
            nodes::update(
                self.app,
                &intent(),
                &me.to_string(),
                &PatchNode { labels, ..PatchNode::default() },
            )
            .await?;
        }
        for name in self.lost.aggregates.iter().filter(|_| !old.is_empty()) {
            let patch = PatchAggregate { add_nodes: vec![me.to_string()], ..PatchAggregate::default() };
            aggregates::update(self.app, &intent(), name, &patch).await?;
        }
        for node in old {
            self.set_protected(false).await?;
            nodes::remove(self.app, &intent(), &node.to_string(), true).await?;
        }
        self.set_protected(true).await
    }

    /// A newer VM may have taken a former name. A VM that cannot be renamed is restored under the name that it had.
    async fn rename_vms(&self) {
        let state = self.app.raft.state().state.clone();
        for (vm, known) in self.known_vms.iter().filter_map(|(id, name)| Some((state.vms.get(id)?, name))) {
            let Some(name) = known.rsplit('/').next().filter(|it| *it != vm.name) else { continue };
            let (mut intent, body) = (intent(), holm_api::vm::RenameVm { name: name.to_owned() });
            intent.project = intent.project.of_record(&vm.project);
            if let Err(failure) =
                Box::pin(vms::metadata::rename(self.app, &intent, &vm.id.to_string(), &body)).await
            {
                tracing::warn!(vm = vm.name, cause = failure.detail, "cannot give a VM its latest name");
            }
        }
    }

    async fn set_protected(&self, protected: bool) -> Result<()> {
        let (state, patch) =
            (self.state().await?, PatchVm { protected: Some(protected), ..PatchVm::default() });
        for id in &self.lost.protected_vms {
            if let Some(vm) = state.vms.get(id).filter(|vm| vm.metadata.protected != protected) {
                let mut intent = intent();
                intent.project = intent.project.of_record(&vm.project);
                Box::pin(vms::settings::update(self.app, &intent, &id.to_string(), &patch)).await?;
            }
        }
        Ok(())
    }

    fn next_backups_step(&self) -> &'static str {
        if self.request.stolen { "creating the new repository" } else { "taking over the repository" }
    }

    async fn secure_next_backups(&self) -> Result<()> {
        match &self.request.new_location {
            Some(place) => self.move_schedules(place).await,
            None => self.take_over(&self.lost.repository).await,
        }
    }

    /// Returns the failures.
    async fn take_over_others(
        &self,
        reporter: &mut Reporter<'_>,
    ) -> std::result::Result<Vec<String>, Unwanted> {
        let mut failures = Vec::new();
        for name in self.lost.other_repositories.iter().filter(|_| !self.request.stolen) {
            reporter.begin(&format!("taking over repository {name}. {PATIENCE}")).await?;
            if let Err(Failure { detail, .. }) = self.take_over(name).await {
                failures.push(format!(
                    "Repository {name} gets no backups until you run `holm backup repository take-over {name}`: {detail}"
                ));
            }
        }
        Ok(failures)
    }

    async fn take_over(&self, name: &str) -> Result<()> {
        if find_repository(&self.state().await?, name)?.writer.is_some() {
            return Ok(());
        }
        let scan = BackupRequest::Scan { writer: Some(WriterId(uuid::Uuid::new_v4())) };
        let id = operation_of(&repositories::begin(self.app, &intent(), name, scan).await?)?;
        succeeded(self.until_ended(id).await?)
    }

    /// The thief has the keys of all earlier repositories, which therefore stay read-only.
    async fn move_schedules(&self, place: &str) -> Result<()> {
        let state = self.state().await?;
        let name = self.lost.original_name.clone();
        if !find_repository(&state, &name).is_ok_and(|it| it.writer.is_some()) {
            let old = render::repository(
                &state,
                find_repository(&state, &self.lost.repository)?,
                self.app.raft.now(),
            );
            let body = CreateBackupRepository {
                name: name.clone(),
                location: place.to_owned(),
                passphrase: self.request.new_passphrase.clone().unwrap_or_default(),
                s3: self.request.s3.clone().filter(|_| place.starts_with(S3)),
                existing: false,
                earlier_versions: false,
                bandwidth_bytes_per_s: old.bandwidth_bytes_per_s,
                window: old.window,
                off_site: None,
            };
            repositories::create(self.app, &intent(), &body).await?;
        }
        let patch = PatchBackupSchedule { repository: Some(name), ..PatchBackupSchedule::default() };
        for schedule in Vec::from_iter(state.vault.schedules.keys().cloned()) {
            schedules::update(self.app, &intent(), &schedule, &patch).await?;
        }
        Ok(())
    }

    async fn restore_vms(&self) -> Result<Operation> {
        let state = self.state().await?;
        let since = state.generations.last().map(|it| it.began).unwrap_or_default();
        let begun =
            state.vault.site_restores.values().filter(|it| it.began > since).max_by_key(|it| it.began);
        // A repository that the cell has not taken over is out of reach, or has the backups of another site or of a thief.
        let uses_all = state.vault.repositories.values().all(|it| it.writer.is_some());
        let body = RestoreSite { repository: (!uses_all).then(|| self.lost.repository.clone()), off: false };
        let id = match begun.filter(|it| obstacle(&state, it).is_none()) {
            Some(begun) => begun.id,
            None => operation_of(&site::begin(self.app, &intent(), &body).await?)?,
        };
        let ended = self.until_ended(id).await?;
        // The VMs that are back need their backups. Site files still wait, because they would create the others blank.
        self.app.is_replacing_site.store(false, Relaxed);
        let state = self.state().await?;
        if let Some(cause) = state.vault.site_restores.get(&id).and_then(|it| obstacle(&state, it)) {
            self.remove_outdated_records(&state, id).await?;
            return Err(Failure::new(Code::WrongState, cause));
        }
        Ok(ended)
    }

    /// A backup can be newer than the cluster state. Its restore is then prevented by the empty record of an earlier VM with its
    /// name, or by a lost volume that it lacks.
    async fn remove_outdated_records(&self, state: &State, restore: OperationId) -> Result<()> {
        for entry in
            state.vault.site_restores[&restore].vms.values().filter(|it| it.state == SiteVmState::Failed)
        {
            let backup = entry.backup.and_then(|key| state.vault.catalog.get(&key));
            let Some((vm, backup)) = state.find_vm(&entry.project, &entry.name).zip(backup) else { continue };
            let mut intent = intent();
            intent.project = intent.project.of_record(&vm.project);
            let is_known = |id: VmId| self.known_vms.contains_key(&id);
            if backup.vm().is_some_and(is_known)
                && !is_known(vm.id)
                && vm.claim.is_none()
                && lost_disks::awaits_restore(state, vm)
            {
                vms::delete(self.app, &intent, &vm.id.to_string(), false).await?;
            }
            for (volume, disk) in state.local_volumes_of(vm) {
                if volume.is_lost()
                    && backup.vm() == Some(vm.id)
                    && !backup.content.chunk_bytes.contains_key(&disk.id)
                {
                    let body = holm_api::VolumeAttachment { volume: volume.id.to_string() };
                    Box::pin(vms::attachments::detach(self.app, &intent, &vm.id.to_string(), &body)).await?;
                }
            }
        }
        Ok(())
    }

    /// A new repository must not stay empty until the next night.
    async fn run_schedules(&self) -> Result<()> {
        let state = self.state().await?;
        for schedule in Vec::from_iter(state.vault.schedules.keys().cloned()) {
            match schedules::run(self.app, &intent(), &schedule).await {
                // It is running already.
                Err(failure) if failure.code == Code::WrongState => {}
                begun => drop(begun?),
            }
        }
        Ok(())
    }
}
