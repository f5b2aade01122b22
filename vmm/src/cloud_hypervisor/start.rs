//! Begins a run: validates everything, prepares the directory once per epoch, writes `spec.json`, starts a
//! shim, waits for its answer. Once the shim runs, the start goes on without the daemon.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use holm_model::{ClusterId, Epoch, VmId};
use tokio::process::{Child, Command};

use super::boot_files::{self, Payload, RootDisk};
use super::relay_socket::RelaySocket;
use super::{CloudHypervisor, firmware, give_up_volumes, host_devices, landlock, screen_rom};
use crate::durable::{self, Sync};
use crate::host::{self, VmmUser};
use crate::hypervisor::{Error, ExitCause, StartSpec};
use crate::migration::channel::{Offer, failure};
use crate::program;
use crate::shim::client::Connection;
use crate::shim::protocol::Op;
use crate::shim::setup::Args;
use crate::shim::{EXIT_BUSY, EXIT_NO_LEASE, EXIT_NOT_YET};
use crate::vm_dir::{ShimRecord, VmDir};
use crate::vm_files::{self, io_error};
use crate::vm_state::Phase;
use crate::vmm_process::config::{self, Incoming, RunSpec};
use crate::vmm_process::validate::validate;
use crate::volume_links;
use crate::{confinement, last_run, seal};

/// A shim detaches and forks within milliseconds; a loaded host may take seconds.
pub(super) const SHIM_PATIENCE: Duration = Duration::from_secs(30);
/// A guest with much memory to prefault boots for seconds. Past this the outcome is unknown, and the
/// observation says what the VMM does not answer.
const START_PATIENCE: Duration = Duration::from_secs(20);

/// The parts of the host that a run uses.
#[derive(Clone)]
pub(super) struct Host {
    binary: program::Binary,
    vfio_groups: Vec<PathBuf>,
}

impl CloudHypervisor {
    pub(super) async fn start_vm(&self, spec: StartSpec) -> Result<(), Error> {
        let dir = self.dir(spec.vm);
        vm_files::require_complete_disks(&dir, spec.epoch)?;
        if self.refuse_or_join(&dir, &spec)? {
            return self.await_start(&dir, &spec).await;
        }
        let host = self.check_start(&spec).await?;
        if let Err(error) = self.launch(&dir, &spec, host).await {
            if matches!(dir.is_locked(), Ok(false)) {
                // The next start, or the detachment of a volume, removes links that remain.
                let _ = volume_links::keep_only(&dir, &[]);
            }
            return Err(error);
        }
        match self.await_start(&dir, &spec).await {
            // Cloud Hypervisor panics in this case, and reports only a closed channel.
            Err(Error::BuildFailed(reason)) if spec.hyperv && !host::kvm_has_hyperv() => {
                Err(Error::BuildFailed(format!(
                    "the image has the property `os_type=windows`, but KVM on this node lacks the Hyper-V \
                     interfaces. Use a kernel with CONFIG_KVM_HYPERV, or import the image without the \
                     property. Cause: {reason}"
                )))
            }
            started => started,
        }
    }

    /// Starts a shim whose VMM waits for a guest on the returned socket. The disks are not touched.
    pub(super) async fn start_receiver(
        &self,
        mut spec: StartSpec,
        offer: Offer,
    ) -> Result<(RunSpec, RelaySocket), Error> {
        // The setting is for the next start.
        spec.extras.has_screen = offer.has_screen();
        let (vm, dir) = (spec.vm, self.dir(spec.vm));
        let (hardware, headroom) = offer.hardware.ok_or_else(|| failure("the source sent no hardware"))?;
        if self.refuse_or_join(&dir, &spec)? {
            return Err(Error::Refused("this run of the VM is already active".to_owned()));
        }
        let host = self.check_start(&spec).await?;
        let payload = match spec.boot.kernel() {
            Some(_) => Payload { kernel: Some(dir.kernel()), firmware: None },
            None => {
                let firmware =
                    firmware::find(self.settings.firmware.as_deref()).map_err(Error::BuildFailed)?;
                Payload { kernel: None, firmware: Some(firmware) }
            }
        };
        let user = self.begin_run(&dir, &spec, &host)?;
        boot_files::grant(&dir, &spec, user)?;
        let socket = RelaySocket::create(&self.run_dir(vm), user)?;
        socket.let_vmm_listen()?;
        let mut run = RunSpec {
            changed: Some(hardware),
            incoming: Some(Incoming { socket: socket.path(), headroom, controller: offer.controller }),
            ..self.run_spec(&dir, StartSpec { profile: offer.profile, ..spec }, &payload, host, user)
        };
        // The guest keeps the devices that it was booted with, whatever its record says now.
        run.vm_config.add_agent_device(&self.run_dir(vm));
        self.start_shim(&dir, &run).await?;
        Ok((run, socket))
    }

    async fn check_start(&self, spec: &StartSpec) -> Result<Host, Error> {
        validate(spec).map_err(Error::BuildFailed)?;
        vm_files::require_plain_disks(&self.dir(spec.vm), spec)?;
        let vfio_groups = host_devices::check(spec).map_err(Error::BuildFailed)?;
        let binary = self.proven_binary().await.map_err(Error::BuildFailed)?;
        if let Some(lease) = &spec.lease {
            // Checked early, before anything is made; the shim checks again and decides.
            lease.deadline().map_err(Error::NoLease)?;
        }
        Ok(Host { binary, vfio_groups })
    }

    /// Clears the remains of the previous run, and chooses the user of the VMM.
    pub(super) fn begin_run(
        &self,
        dir: &VmDir,
        spec: &StartSpec,
        host: &Host,
    ) -> Result<Option<VmmUser>, Error> {
        self.enter_epoch(dir, spec)?;
        confinement::revoke(dir, spec.vm)
            .map_err(io_error("cannot end the previous user's access to", dir.path()))?;
        self.remove_leftovers(spec.vm);
        // The stand-in of the tests runs no guest, and reports to files outside of its VM.
        let Some(users) = self.settings.vmm_users.filter(|_| host.binary.needs_kvm()) else {
            return Ok(None);
        };
        let user = users.claim(spec.vm, dir.path());
        let user = Some(
            user.map_err(|error| Error::BuildFailed(format!("cannot choose a user for the VM: {error}")))?,
        );
        confinement::grant(dir.path(), user, false)
            .map_err(io_error("cannot give the VM's group access to", dir.path()))?;
        Ok(user)
    }

    async fn launch(&self, dir: &VmDir, spec: &StartSpec, host: Host) -> Result<(), Error> {
        let head_start = self.head_starts.lock().remove(&spec.vm);
        if let Some(head_start) = head_start
            && Box::pin(self.use_head_start(head_start, spec, &host)).await?
        {
            return Ok(());
        }
        let user = self.begin_run(dir, spec, &host)?;
        let payload = self.prepare(dir, spec, user, RootDisk::Create).await?;
        // Only the previous `spec.json` lists the volumes that were detached since the previous run.
        give_up_volumes(dir, &spec.hardware().as_hardware()).await;
        self.start_shim(dir, &self.run_spec(dir, spec.clone(), &payload, host, user)).await
    }

    /// Whether this very run goes on already, so that only its start is to be awaited.
    fn refuse_or_join(&self, dir: &VmDir, spec: &StartSpec) -> Result<bool, Error> {
        let unreadable = || io_error("cannot read", dir.path());
        if dir.is_locked().map_err(unreadable())? {
            let begun = dir.shim().map_err(unreadable())?;
            let this_run = |begun: &ShimRecord| begun.epoch == spec.epoch && begun.run == spec.run;
            return match begun.as_ref().is_some_and(this_run) {
                true if seal::of(dir, spec.epoch)?.is_some() => {
                    Err(Error::Refused("the VM is migrating".to_owned()))
                }
                true => Ok(true),
                false => {
                    Err(Error::Refused("an earlier run of the VM is still active. Stop it first".to_owned()))
                }
            };
        }
        let may_begin = last_run::may_begin(dir, spec.epoch, spec.run, self.boot_id, spec.again);
        may_begin.map_err(unreadable())?.map_err(Error::Refused)?;
        Ok(false)
    }

    /// Links the kernel and makes the disks that the epoch boots from. Existing ones stay: disks are made
    /// once.
    pub(super) async fn prepare(
        &self,
        dir: &VmDir,
        spec: &StartSpec,
        user: Option<VmmUser>,
        root_disk: RootDisk,
    ) -> Result<Payload, Error> {
        let (dir, spec, settings) = (dir.clone(), spec.clone(), self.settings.clone());
        // If the start is dropped, this task goes on: it ends with a whole disk or none, and spoils no later
        // one.
        crate::task::spawn_blocking(move || boot_files::prepare(&dir, &spec, &settings, user, root_disk))
            .await
            .map_err(|e| Error::Unknown(format!("the creation of the disk was interrupted: {e}")))?
    }

    /// Begins the run's epoch if it is newer than the directory's. The shim refuses an older one.
    fn enter_epoch(&self, dir: &VmDir, spec: &StartSpec) -> Result<(), Error> {
        let mark = dir.epoch().map_err(io_error("cannot read", dir.path()))?;
        if mark.is_none_or(|mark| mark.epoch < spec.epoch) {
            self.begin_epoch(dir, spec.epoch, spec.cluster)?;
        }
        Ok(())
    }

    /// Marks the directory with the new epoch. The disks of an older epoch must be gone.
    pub(super) fn begin_epoch(
        &self,
        dir: &VmDir,
        epoch: Epoch,
        cluster: Option<ClusterId>,
    ) -> Result<(), Error> {
        dir.create().map_err(io_error("cannot create", dir.path()))?;
        let _lock = vm_files::lock_stopped(dir)?;
        vm_files::clear_for_new_epoch(dir)?;
        dir.begin_epoch(epoch, cluster).map_err(io_error("cannot write the epoch of", dir.path()))
    }

    pub(super) fn run_spec(
        &self,
        dir: &VmDir,
        spec: StartSpec,
        payload: &Payload,
        host: Host,
        user: Option<VmmUser>,
    ) -> RunSpec {
        let (kernel, firmware) = (payload.kernel.as_deref(), payload.firmware.as_deref());
        let mut vm_config = config::vm_config(&spec, dir.path(), kernel, firmware, landlock::check().is_ok());
        vm_config.allow_taps();
        if spec.extras.has_guest_agent {
            vm_config.add_agent_device(&self.run_dir(spec.vm));
        }
        vm_config.fix_address_width(crate::host::guest_address_bits());
        if user.is_some() {
            vm_config.use_private_devices(&spec, &self.run_dir(spec.vm));
        }
        let screen_rom =
            spec.extras.has_screen.then(|| screen_rom::find(self.settings.screen_rom.as_deref()));
        RunSpec {
            vfio_groups: host.vfio_groups,
            vmm_version: Some(host.binary.version),
            screen_rom,
            ..RunSpec::new(spec, vm_config, host.binary.path, user)
        }
    }

    /// Writes `spec.json` and starts the shim, which has detached from this process when the call returns.
    async fn start_shim(&self, dir: &VmDir, run: &RunSpec) -> Result<(), Error> {
        let path = dir.file("spec.json");
        durable::write_json(&path, run, Sync::Yes).map_err(io_error("cannot write", &path))?;
        let mark = dir.mark_shim_start().map_err(io_error("cannot lock", &path))?;
        let shim = self.shim_command(run.start.vm, false).stdin(mark).spawn();
        shim_result(shim.map_err(io_error("cannot start the shim", &self.settings.shim.exe))?).await
    }

    pub(super) fn shim_command(&self, vm: VmId, is_gated: bool) -> Command {
        let args = Args { dir: self.dir(vm).path().to_owned(), run_dir: self.run_dir(vm), is_gated };
        let mut command = Command::new(&self.settings.shim.exe);
        command.args(&self.settings.shim.args).args(args.to_command_line());
        command.stdout(Stdio::null()).stderr(Stdio::piped());
        command
    }

    /// Waits until the guest runs, or the run has ended.
    async fn await_start(&self, dir: &VmDir, spec: &StartSpec) -> Result<(), Error> {
        let record = dir.shim().map_err(io_error("cannot read", dir.path()))?.ok_or(Error::NotHere)?;
        let waited = async {
            let mut connection = Connection::open(&record.control_socket, Op::AwaitStart).await?;
            connection.next().await
        };
        let phase = match tokio::time::timeout(START_PATIENCE, waited).await {
            Ok(Ok(Some(status))) => Some(status.phase),
            // The shim is gone: its record in `exit.json` tells how the run ended.
            Ok(Ok(None) | Err(_)) => None,
            Err(_) => {
                let seconds = START_PATIENCE.as_secs();
                return Err(Error::Unknown(format!("the guest is still starting after {seconds} s")));
            }
        };
        match phase {
            Some(Phase::Running | Phase::Paused | Phase::Stopping(_)) => {
                self.watches.go_on(spec.vm, &record.control_socket);
                Ok(())
            }
            Some(Phase::Receiving | Phase::Incoming) => Err(Error::Refused("the VM is migrating".to_owned())),
            Some(Phase::Starting) => Err(Error::Unknown("the guest is still starting".to_owned())),
            Some(Phase::Ending(cause) | Phase::Ended(cause)) => {
                super::observe::lock_ends(dir).await.map_err(io_error("cannot read", dir.path()))?;
                ended_at_start(Some(cause))
            }
            None => {
                super::observe::lock_ends(dir).await.map_err(io_error("cannot read", dir.path()))?;
                let exit = dir.exit().map_err(io_error("cannot read", dir.path()))?;
                ended_at_start(exit.filter(|e| e.epoch == spec.epoch && e.run == spec.run).map(|e| e.cause))
            }
        }
    }
}

/// Waits until the shim has begun its run and detached, or has refused it.
pub(super) async fn shim_result(shim: Child) -> Result<(), Error> {
    let output = tokio::time::timeout(SHIM_PATIENCE, shim.wait_with_output())
        .await
        .map_err(|_| Error::Unknown("the shim did not start in time".to_owned()))?
        .map_err(|error| Error::Unknown(format!("cannot wait for the shim: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let said = said.trim();
    Err(match output.status.code() {
        Some(EXIT_NO_LEASE) => Error::NoLease(said.to_owned()),
        Some(EXIT_BUSY) => Error::Unknown(said.to_owned()),
        Some(EXIT_NOT_YET) => Error::NotYet(said.to_owned()),
        _ if said.is_empty() => Error::BuildFailed(format!("the shim did not start ({})", output.status)),
        _ => Error::BuildFailed(said.to_owned()),
    })
}

fn ended_at_start(cause: Option<ExitCause>) -> Result<(), Error> {
    match cause {
        Some(ExitCause::Failed { reason }) => Err(Error::BuildFailed(reason)),
        // The guest ran, so the start succeeded; the next observation tells how the run ended.
        Some(ExitCause::GuestOff | ExitCause::GuestReset) => Ok(()),
        Some(ExitCause::Requested) => {
            Err(Error::Refused("the VM was stopped while it was starting".to_owned()))
        }
        Some(ExitCause::LeaseEnded) => {
            Err(Error::NoLease("the lease expired while the VM was starting".to_owned()))
        }
        Some(ExitCause::HostLost) => Err(Error::Unknown("the host is shutting down".to_owned())),
        None => Err(Error::Unknown("the shim exited without recording a reason".to_owned())),
    }
}
