//! Begins a run: copies the images here, checks once more that record and lease still allow it, and hands everything to
//! the hypervisor. A failed start is reported, or the VM is given back for another host to try.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::disk_faults::{has_root_disk, may_create_root_disk, root_missing};
use holm_model::image::{Image, ImageKind};
use holm_model::screen::Drive;
use holm_model::vm::{ObservedState, TaskState, Vm, VmStatus};
use holm_model::{Epoch, ImageId, State, VmId, limits};
use holm_node_base::app::networks::Interfaces;
use holm_node_base::consensus::propose::PROPOSE_TIMEOUT;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::lease::Status;
use holm_raft::Published;
use holm_vmm::hypervisor::{Boot, Error, NewRootDisk, Nic};
use holm_vmm::lease::Lease;
use holm_wording::Worded;
use tokio::sync::SemaphorePermit;

use super::executor::{Executor, Failure, RetryState, wanted};
use super::hardware_interfaces::lack_note;
use super::mirror::gate::{self, Use};
use super::plan::{Report, needs_lease};
use super::start_spec::{self, Boots};
use super::{guest_hardware, images, lost_root};

/// How long a start waits for the replica to apply the entries that a just renewed lease requires.
const CATCH_UP: Duration = Duration::from_secs(2);
/// How long a start waits for the copies of a replicated VM before it reports the reason.
const MIRROR_PATIENCE: Duration = Duration::from_secs(5);

/// Permission to begin a run, with the state that gives it: everything that the run gets comes from that state.
struct Permission {
    published: Arc<Published>,
    lease: Option<Lease>,
}

impl Executor {
    pub(super) async fn start(
        &self,
        vm: VmId,
        epoch: Epoch,
        run: u64,
        confirm: bool,
        retry: &mut RetryState,
    ) -> Result<(), Failure> {
        let published = if confirm {
            // The VM has nothing here yet: only a current state may begin it (FENCING.md, rule 13).
            let read = self.app.raft.read(PROPOSE_TIMEOUT).await;
            // A host that the cluster may still find to be a copy does not begin it either (rule 24).
            read.ok().filter(|_| self.app.caught_up()).ok_or(Failure::NotConfirmed)?
        } else {
            self.app.raft.state()
        };
        let Some(record) = wanted(&published.state, vm, epoch, run) else { return Ok(()) };
        self.require_hypervisor(record, epoch).await?;
        if record.task_state.is_none() {
            self.report_restart(record, epoch);
        }
        let may_wait = |vm: &Vm, retry: &mut RetryState| {
            retry.may_wait(run, vm.status == VmStatus::Build, Instant::now())
        };
        if record.mirror.is_some() {
            self.until_copies_allow_start(record, epoch, retry).await?;
        }
        let is_lost = lost_root::is_lost(&self.app, &published.state, record);
        if is_lost && !record.root.is_missing && !lost_root::record(&self.app, vm).await {
            return Err(Failure::NotConfirmed);
        }
        if is_lost && !may_create_root_disk(&published.state, record) {
            self.app.storage.compare_files.notify_one();
            let reason = limits::clip(&root_missing(&published.state, record).worded());
            return self.report_state(vm, epoch, run, ObservedState::Failed { reason }).await;
        }
        let booted = match self.boots(&published.state, record, epoch).await {
            Ok(boots) => match self.start_with_networks(vm, epoch, run, boots).await {
                Err(Error::NotYet(why)) if may_wait(record, retry) => {
                    self.report_waiting(vm, epoch, run, retry, &why).await;
                    return Err(Error::NotYet(why).into());
                }
                started => started,
            },
            Err(NoBoot::Image(error)) if error.is_transient() && may_wait(record, retry) => {
                let why = format!("waiting for its image: {}", chain(&error));
                self.report_waiting(vm, epoch, run, retry, &why).await;
                return Err(Failure::Image(error));
            }
            Err(no_boot) => Err(Error::BuildFailed(chain(&no_boot))),
        };
        retry.waits = None;
        retry.failed_start = None;
        let reason = match booted {
            Ok(()) => return Ok(()),
            Err(Error::BuildFailed(reason) | Error::NotYet(reason)) => reason,
            Err(error @ Error::Io { .. }) => chain(&error),
            Err(error) => return Err(error.into()),
        };
        tracing::warn!(vm = %record.name, node = %self.app.raft.node_id(), %epoch, reason, "cannot start a VM");
        retry.failed_start = Some((epoch, run));
        if record.status == VmStatus::Build {
            self.give_up(vm, epoch, run, &reason, retry).await
        } else {
            self.report_failed_start(vm, epoch, run, reason).await
        }
    }

    /// Waits until DRBD is ready for the guest. A new VM whose first copy cannot be made is given back after a while.
    async fn until_copies_allow_start(
        &self,
        record: &Vm,
        epoch: Epoch,
        retry: &mut RetryState,
    ) -> Result<(), Failure> {
        let (vm, run) = (record.id, record.power.run);
        while let Err(why) = gate::enter(&self.app, vm, Use::Run, MIRROR_PATIENCE).await {
            let mirror = self.app.raft.state().state.vms.get(&vm).and_then(|now| now.mirror.clone());
            let is_stuck = mirror.is_some_and(|it| !it.is_established && !it.problems.is_empty());
            if is_stuck && !retry.may_wait(run, record.status == VmStatus::Build, Instant::now()) {
                self.give_up(vm, epoch, run, &why, retry).await?;
                return Err(Error::BuildFailed(why).into());
            }
            self.report_waiting(vm, epoch, run, retry, &why).await;
            // An error of DRBD itself ends the wait at once.
            tokio::time::sleep(MIRROR_PATIENCE / 20).await;
        }
        Ok(())
    }

    /// Reports a waiting VM, but seldom: each report changes the record, and the worker looks again at once.
    async fn report_waiting(&self, vm: VmId, epoch: Epoch, run: u64, retry: &mut RetryState, why: &str) {
        if retry.is_report_due() {
            let state = ObservedState::Progress { step: why.to_owned() };
            // The report is only for people: nothing depends on its being accepted.
            let _ = self.report_state(vm, epoch, run, state).await;
        }
    }

    /// Reports that a VM starts again after its host was down or its lease had ended. The record should show the
    /// interruption; the start does not wait for that, since there may be no leader.
    fn report_restart(&self, record: &Vm, epoch: Epoch) {
        let state = ObservedState::Progress { step: "starting again".to_owned() };
        let (executor, vm, run) = (self.clone(), record.id, record.power.run);
        holm_vmm::task::spawn(async move {
            let told = executor.report_state(vm, epoch, run, state).await;
            tracing::debug!(%vm, ?told, "reported that a VM is starting again");
        });
    }

    /// Starts a VM. If this host cannot make its network, it starts without one, and its record says so.
    async fn start_with_networks(&self, vm: VmId, epoch: Epoch, run: u64, boots: Boots) -> Result<(), Error> {
        let published = self.app.raft.state();
        let state = &published.state;
        if let Some(record) = wanted(state, vm, epoch, run) {
            super::volumes::check_not_detached(&self.app, state, record)?;
            super::volumes::prepare(&self.app, &self.images, state, record).await?;
        }
        let is_multi_queue =
            state.vms.get(&vm).is_some_and(|vm| guest_hardware::has_multi_queue_nics(state, vm));
        let networks = self.app.networks.ensure(state.ports_of(vm), vm, is_multi_queue);
        let (interfaces, permit) =
            tokio::join!(networks, self.prepare_disk(state, vm, epoch, run, &boots.own));
        drop(permit);
        let Interfaces { nics, lacks } = interfaces.map_err(Error::NotYet)?;
        self.try_start(vm, epoch, run, boots, nics).await?;
        if let Some(why) = lacks {
            let note = Some(lack_note(&why));
            let report = Report { epoch, run, state: ObservedState::Running, armed_for: None, note };
            // The report is only for people: the VM runs.
            let _ = self.report(vm, report).await;
        }
        Ok(())
    }

    /// Creates the root disk of a new VM while its network is prepared. A VM that needs a lease has no directory until
    /// [`permission`](Self::permission) allows it to start. Returns its permit, because the copy may still run.
    async fn prepare_disk(
        &self,
        state: &State,
        vm: VmId,
        epoch: Epoch,
        run: u64,
        boot: &Boot,
    ) -> Option<SemaphorePermit<'_>> {
        let record = wanted(state, vm, epoch, run)
            .filter(|record| !needs_lease(record) && !has_root_disk(state, record))?;
        // If all permits are taken, the start creates the disk when its turn comes.
        let permit = self.starts.try_acquire().ok()?;
        let (cluster, disk_gib) = (self.app.raft.identity().cluster, record.spec.size.disk_gib);
        self.app
            .hypervisor
            .prepare_disk(NewRootDisk { vm, epoch, cluster, boot: boot.clone(), disk_gib })
            .await;
        Some(permit)
    }

    async fn try_start(
        &self,
        vm: VmId,
        epoch: Epoch,
        run: u64,
        boots: Boots,
        nics: Vec<Nic>,
    ) -> Result<(), Error> {
        let _permit = self.starts.acquire().await.expect("the semaphore is never closed");
        let _turn = gate::enter(&self.app, vm, Use::Run, MIRROR_PATIENCE).await.map_err(Error::Unknown)?;
        // Images and other starts took their time, so ask for permission now: from here to the exec nothing waits any
        // more.
        let Some(Permission { published, lease }) = self.permission(vm, epoch, run).await? else {
            return Ok(());
        };
        let state = &published.state;
        let Some(record) = wanted(state, vm, epoch, run) else { return Ok(()) };
        if let Some(problem) = self.app.storage_problem() {
            return Err(Error::Unknown(problem));
        }
        if record.mirror.is_some() && !record.keeps_disks() {
            return Err(Error::Unknown("the VM got a second copy while it was being started".to_owned()));
        }
        if record.spec.size.vcpus == 1 && nics.iter().any(|nic| nic.is_multi_queue) {
            return Err(Error::Unknown("the VM was resized while its network was prepared".to_owned()));
        }
        self.app
            .hypervisor
            .start(start_spec::build(&self.app, state, record, epoch, boots, nics, lease)?)
            .await
    }

    /// Returns a permission if the record still asks for this run and the node has the lease that it needs (FENCING.md,
    /// rule 11). The shim checks the lease's deadline once more.
    async fn permission(&self, vm: VmId, epoch: Epoch, run: u64) -> Result<Option<Permission>, Error> {
        self.catch_up_with_lease().await;
        let published = self.app.raft.state();
        let Some(record) = wanted(&published.state, vm, epoch, run) else { return Ok(None) };
        if !needs_lease(record) {
            return Ok(Some(Permission { published, lease: None }));
        }
        if self.app.is_fenced(&published.state) {
            return Err(Error::NoLease("this node was fenced".to_owned()));
        }
        match self.app.lease.status(published.log_index) {
            Status::Ready(id) => Ok(Some(Permission { lease: Some(self.app.lease.of(id)), published })),
            Status::Behind(id) => Err(Error::NoLease(format!(
                "this node has not yet applied the changes that lease {id} requires"
            ))),
            Status::None => Err(Error::NoLease("this node has not been granted a lease".to_owned())),
        }
    }

    /// Waits a moment for the replica: a lease that was just renewed requires entries that are on their way.
    async fn catch_up_with_lease(&self) {
        let Some(seen) = self.app.lease.live().and_then(|lease| lease.read_index) else { return };
        let mut states = self.app.raft.watch();
        let caught_up = states.wait_for(|published| published.log_index >= seen);
        // After a time-out the permission is refused, with the reason.
        let _ = tokio::time::timeout(CATCH_UP, caught_up).await;
    }

    async fn boots(&self, state: &State, record: &Vm, epoch: Epoch) -> Result<Boots, NoBoot> {
        let own = self.boot(state, record, epoch, record.spec.image).await?;
        let mut boots = Boots { own, rescue: None, isos: [None, None], initramfs: None };
        if let Some(initramfs) = holm_model::guests::initramfs(state, record) {
            boots.initramfs = Some(self.fetch(record, epoch, find(state, initramfs)?).await?);
        }
        if let Some(rescue) = record.rescue {
            boots.rescue = Some(self.boot(state, record, epoch, rescue.image).await?);
        } else {
            for drive in Drive::ALL {
                boots.isos[drive.index()] = self.iso(state, record, epoch, drive).await?;
            }
        }
        Ok(boots)
    }

    /// The file for `drive`. Only an installation depends on it. `screens.rs` inserts any other CD when its image arrives.
    async fn iso(
        &self,
        state: &State,
        record: &Vm,
        epoch: Epoch,
        drive: Drive,
    ) -> Result<Option<std::path::PathBuf>, NoBoot> {
        let Some(id) = record.cd(drive) else { return Ok(None) };
        let image = find(state, id)?;
        let is_recovery =
            record.recovery.failing_over || matches!(record.task_state, None | Some(TaskState::Restarting));
        let installs = record.installer() == Some(id) && !record.root.exists && !is_recovery;
        if installs || !record.spec.has_screen {
            return self.fetch(record, epoch, image).await.map(Some);
        }
        // A user who starts the VM may want it to boot from the CD.
        let is_available =
            image.holders.iter().any(|holder| state.nodes.get(holder).is_some_and(|node| node.up));
        Ok(if is_available && !is_recovery {
            self.fetch(record, epoch, image).await.ok()
        } else {
            self.images.stored(image)
        })
    }

    /// Copies `image` here, reports the progress, and returns its file.
    async fn fetch(&self, record: &Vm, epoch: Epoch, image: &Image) -> Result<std::path::PathBuf, NoBoot> {
        let (vm, run) = (record.id, record.power.run);
        let progress = move |step: String| async move {
            // The report is only for people, as above.
            let _ = self.report_state(vm, epoch, run, ObservedState::Progress { step }).await;
        };
        Ok(self.images.ensure(image, progress).await?)
    }

    /// Copies `image` and the VM's kernel here, and returns their files.
    async fn boot(&self, state: &State, record: &Vm, epoch: Epoch, image: ImageId) -> Result<Boot, NoBoot> {
        let (image, root) = (find(state, image)?, self.app.hypervisor.storage().root_path(record.id));
        // A root disk that came with a migration is complete without its image.
        let has_root = record.rescue.is_none() && image.kind != ImageKind::Kernel && root.is_file();
        let source = match has_root && self.images.stored(image).is_none() {
            true => root,
            false => self.fetch(record, epoch, image).await?,
        };
        let kernel = match record.spec.kernel {
            Some(id) => Some(self.fetch(record, epoch, find(state, id)?).await?),
            None => None,
        };
        Ok(start_spec::boot(image, source, kernel))
    }
}

/// Why there is no image to boot.
#[derive(Debug, thiserror::Error)]
enum NoBoot {
    #[error("image {0} no longer exists")]
    Gone(ImageId),
    #[error(transparent)]
    Image(#[from] images::Error),
}

fn find(state: &State, id: ImageId) -> Result<&Image, NoBoot> {
    state.images.get(&id).ok_or(NoBoot::Gone(id))
}
