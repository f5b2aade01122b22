//! The guarded change of a VM's image, on the VM's node. It needs neither the top nor the client.
//!
//! ```text
//! take a snapshot ─► rebuild ─► check ──────────────────────────► delete the snapshot
//!                       └── failed ─┴─► return to the old root disk ──┘
//! ```
//!
//! Each request has an idempotency key, so it takes effect once, whichever node repeats it.

use std::time::Instant;

use holm_api::{Code, CreateSnapshot, ImageChoice, StopVm, text};
use holm_model::command::{FleetChange, SiteChange};
use holm_model::disk_snapshot::{MAX_PAUSE_S, Snapshot, SnapshotState};
use holm_model::readiness::Attempt;
use holm_model::site::{Update, UpdatePhase};
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{Revision, State};
use holm_node_ops::proof::{held_off_by, is_meant_to_run};
use holm_node_ops::sites::{command, readiness, step};
use holm_node_ops::vms::readiness::attempt;
use holm_node_ops::vms::{power, reimage};
use holm_node_ops::{Accepted, Basis, Failure, Intent, READ_TIMEOUT, Result, perform, snapshots, vm_name};
use holm_wording::Worded;

use super::handle::{Handle, PAUSE, is_transient, overtaken};

const REVERT_ATTEMPTS: u32 = 5;

/// An error means that the work must be repeated.
pub async fn run(site: &Handle, number: Revision) -> Result<()> {
    loop {
        let published = site.app.raft.read(READ_TIMEOUT).await?;
        let update = site
            .record(&published.state)?
            .update
            .as_ref()
            .filter(|it| it.number == number)
            .ok_or_else(overtaken)?;
        let to = Box::pin(Work { site, update }.next_phase()).await?;
        site.change(SiteChange::AdvanceUpdate { number, from: update.phase.clone(), to }).await?;
    }
}

/// The present step in words.
pub fn describe(state: &State, update: &Update) -> String {
    if let Some(cause) = state.vms.get(&update.vm).and_then(|vm| held_off_by(state, vm)) {
        return format!("VM {} waits for the end of {cause}", vm_name(state, update.vm));
    }
    let step = match update.phase {
        UpdatePhase::TakingSnapshot => "taking a snapshot of",
        UpdatePhase::Rebuilding => "rebuilding",
        UpdatePhase::Checking => "checking the readiness of",
        UpdatePhase::Reverting(_) => "restoring the old root disk of",
        UpdatePhase::Ending(_) => "finishing the update of",
    };
    format!("{step} VM {}", vm_name(state, update.vm))
}

struct Work<'a> {
    site: &'a Handle,
    update: &'a Update,
}

impl Work<'_> {
    async fn next_phase(&self) -> Result<Option<UpdatePhase>> {
        let state = self.site.app.raft.state().state.clone();
        let name = vm_name(&state, self.update.vm);
        let image = self
            .update
            .image
            .map(|id| state.images.get(&id).map_or_else(|| id.to_string(), |image| image.name.clone()));
        let failed = |why: String| {
            format!("VM {name} does not work with image {}: {why}", image.clone().unwrap_or_default())
        };
        Ok(Some(match &self.update.phase {
            UpdatePhase::TakingSnapshot => match cause(self.take_snapshot().await)? {
                None => UpdatePhase::Rebuilding,
                Some(why) => UpdatePhase::Ending(Some(format!(
                    "VM {name} was not updated, because its snapshot failed: {why}"
                ))),
            },
            UpdatePhase::Rebuilding => cause(self.rebuild().await)?
                .map_or(UpdatePhase::Checking, |why| UpdatePhase::Reverting(failed(why))),
            UpdatePhase::Checking => match (cause(self.check().await)?, &image) {
                (None, _) => UpdatePhase::Ending(None),
                (Some(why), Some(_)) => UpdatePhase::Reverting(failed(why)),
                (Some(why), None) => UpdatePhase::Ending(Some(format!("VM {name} is not ready: {why}"))),
            },
            UpdatePhase::Reverting(why) => UpdatePhase::Ending(Some(match cause(self.revert().await)? {
                None => format!(
                    "{why}. It has returned to its old root disk, and its volumes have kept their data"
                ),
                Some(cause) => {
                    format!("{why}. Its return to snapshot {} failed too: {cause}", self.snapshot_name())
                }
            })),
            UpdatePhase::Ending(failure) => {
                return cause(self.delete_snapshot(failure.is_some()).await).map(|_| None);
            }
        }))
    }

    async fn take_snapshot(&self) -> Result<()> {
        let (state, vm) = self.idle().await?;
        // A VM that only boots a kernel has nothing to keep.
        if vm.spec.size.disk_gib == 0 || self.snapshot(&state, &vm).is_some() {
            return Ok(());
        }
        // The guest is about to be restarted anyway.
        let body = CreateSnapshot { name: Some(self.snapshot_name()), max_pause_s: Some(*MAX_PAUSE_S.end()) };
        self.finish(
            Box::pin(snapshots::create(&self.site.app, &self.intent("snapshot")?, vm.id, &body)).await?,
        )
        .await
    }

    async fn rebuild(&self) -> Result<()> {
        let (_, vm) = self.idle().await?;
        if Some(vm.spec.image) == self.update.image {
            return Ok(());
        }
        let body = ImageChoice { image: self.update.image.map(|id| id.to_string()) };
        self.finish(
            reimage::rebuild(&self.site.app, &self.intent("rebuild")?, &vm.id.to_string(), &body).await?,
        )
        .await
    }

    async fn check(&self) -> Result<()> {
        let (mut begin, test) = (Instant::now(), self.update.readiness.as_ref());
        let limit = readiness::time_limit(test);
        // A check without an image is requested only for a VM that must run.
        let mut must_run = self.update.is_on || self.update.image.is_none();
        loop {
            let (state, vm) = self.vm()?;
            must_run |= is_meant_to_run(&state, &vm);
            if !must_run {
                break;
            }
            if held_off_by(&state, &vm).is_some() {
                self.site.next_state(&state).await;
                begin = Instant::now();
                continue;
            }
            let why = match (vm.status, test) {
                (VmStatus::Error, _) => {
                    return Err(refusal(
                        vm.fault.as_ref().map(|fault| fault.message.worded()).unwrap_or_default(),
                    ));
                }
                (VmStatus::Active, None) if !step::is_busy(&vm) => break,
                (VmStatus::Active, Some(test)) if !step::is_busy(&vm) => {
                    match attempt(&self.site.app, vm.id, test).await {
                        Attempt::Passed => break,
                        Attempt::Failed(why) | Attempt::Obstructed(why) => why,
                    }
                }
                (status, _) => format!("it is {status}"),
            };
            if begin.elapsed() >= limit {
                return Err(refusal(format!("after {}, {why}", text::span(limit))));
            }
            self.site.next_state(&state).await;
        }
        Ok(())
    }

    async fn revert(&self) -> Result<()> {
        let (state, vm) = self.idle().await?;
        let snapshot =
            self.snapshot(&state, &vm).ok_or_else(|| refusal("the VM has no such snapshot".to_owned()))?;
        if vm.spec.image != snapshot.image || vm.has_failed_rebuild {
            // A guest that keeps crashing can be restarting at any moment.
            if vm.status != VmStatus::Active && (vm.power.want == WantPower::On || state.starts_again(&vm)) {
                let stop = StopVm { force: true, timeout_s: None };
                cause(
                    Box::pin(power::stop(&self.site.app, &self.intent("stop")?, &vm.id.to_string(), &stop))
                        .await
                        .map(drop),
                )?;
            }
            let revert = command(FleetChange::RevertRoot(snapshot.id));
            for attempt in 1..=REVERT_ATTEMPTS {
                self.idle().await?;
                let intent = self.intent(&format!("revert-{attempt}"))?;
                match perform(&self.site.app.raft, &intent, Basis::Local, |_| Ok(revert.clone())).await {
                    Err(failure) if failure.code == Code::WrongState && attempt < REVERT_ATTEMPTS => {
                        tokio::time::sleep(PAUSE).await
                    }
                    accepted => {
                        self.finish(accepted?).await?;
                        break;
                    }
                }
            }
        }
        let (_, vm) = self.idle().await?;
        if self.update.is_on && (vm.power.want == WantPower::Off || vm.status == VmStatus::Error) {
            Box::pin(power::start(&self.site.app, &self.intent("start")?, &vm.id.to_string())).await?;
            self.idle().await?;
        }
        Ok(())
    }

    /// The snapshot stays if a failed update has not returned to it.
    async fn delete_snapshot(&self, has_failed: bool) -> Result<()> {
        let (state, vm) = self.vm()?;
        if let Some(snapshot) = self
            .snapshot(&state, &vm)
            .filter(|it| !has_failed || it.image == vm.spec.image && !vm.has_failed_rebuild)
        {
            self.idle().await?;
            snapshots::delete(
                &self.site.app,
                &self.site.intent(),
                &vm.id.to_string(),
                &snapshot.id.to_string(),
            )
            .await?;
        }
        Ok(())
    }

    fn snapshot_name(&self) -> String {
        format!("before-update-{}", self.update.number)
    }

    fn snapshot(&self, state: &State, vm: &Vm) -> Option<Snapshot> {
        state
            .find_snapshot(vm, &self.snapshot_name())
            .filter(|snapshot| snapshot.state == SnapshotState::Ready)
            .cloned()
    }

    fn intent(&self, step: &str) -> Result<Intent> {
        let mut intent = self.site.intent();
        intent.set_key(&format!("update-{}-{}-{step}", self.update.vm, self.update.number)).map(|()| intent)
    }

    fn vm(&self) -> Result<(State, Vm)> {
        let state = self.site.app.raft.state().state.clone();
        let vm = state.vms.get(&self.update.vm).filter(|vm| vm.status != VmStatus::Deleting).cloned();
        vm.map(|vm| (state, vm)).ok_or_else(|| refusal("the VM was deleted".to_owned()))
    }

    /// Waits for the end of the VM's present change, and of a shutdown in which it could not start again.
    async fn idle(&self) -> Result<(State, Vm)> {
        loop {
            let (state, vm) = self.vm()?;
            if vm.claim.is_none() && !vm.recovery.failing_over {
                return Err(refusal("the VM has no node".to_owned()));
            }
            let is_held =
                held_off_by(&state, &vm).is_some() || self.update.is_on && state.holding_shutdown().is_some();
            if !step::is_busy(&vm) && !is_held {
                return Ok((state, vm));
            }
            self.site.next_state(&state).await;
        }
    }

    async fn finish(&self, accepted: Accepted) -> Result<()> {
        self.site.finish(accepted).await.map(drop)
    }
}

fn refusal(detail: String) -> Failure {
    Failure::new(Code::WrongState, detail)
}

/// Why a phase has failed. The error means that it must be repeated.
fn cause(result: Result<()>) -> Result<Option<String>> {
    match result {
        Err(failure) if is_transient(&failure) => Err(failure),
        result => Ok(result.err().map(|failure| failure.detail)),
    }
}
