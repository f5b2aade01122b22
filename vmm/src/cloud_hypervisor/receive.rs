//! The destination's half of the relay, and the resumption of the received guest.
//!
//! The receiver runs under an ordinary shim, which kills it if this daemon's connection closes before the whole guest
//! has arrived. The VMM is always sent `CompletePaused`, so the guest runs only after [`Op::ResumeIncoming`].

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use holm_model::usb::Controller;
use holm_model::vm::StopMode;
use holm_model::{Epoch, VmId};

use super::relay_socket::RelaySocket;
use super::{CloudHypervisor, boot_files, moving_screen, reconfigure};
use crate::confinement::{self, shared_devices};
use crate::hypervisor::{Error, StartSpec};
use crate::link::Link;
use crate::migration::channel::{
    DISK_PATIENCE, FromSource, Message, STEP_PATIENCE, failure, unexpected, within,
};
use crate::migration::memory;
use crate::shim::client::{self, Connection, TIMEOUT};
use crate::shim::protocol::{Op, Status};
use crate::shim::vmm_log::VmmLog;
use crate::vm_dir::{ShimRecord, VmDir};
use crate::vm_files::{check_lease_need, io_error, require_complete_disks};
use crate::vm_state::Phase;
use crate::vmm_process::config::RunSpec;
use crate::vmm_process::migration_stream::{Command, Request, Stream};
use crate::vmm_process::relocate::{Relocated, relocate};
use crate::{host, volume};

/// A receiver that has not got the whole guest yet.
struct Receiver {
    dir: VmDir,
    run: RunSpec,
    record: ShimRecord,
    stream: Stream,
    /// The shim kills the receiver when this is closed.
    _hold: Connection,
}

impl CloudHypervisor {
    pub(super) async fn receive_vm(&self, spec: StartSpec, link: Link) -> Result<(), Error> {
        let (vm, epoch) = (spec.vm, spec.epoch);
        let (mut source, mut has_started) = (FromSource::new(link), false);
        let received = async {
            let offer = source.offer().await?;
            offer.check(&spec, false)?;
            let (run, socket) = self.start_receiver(spec, offer).await?;
            has_started = true;
            let receiver = self.connect_receiver(run, socket, &mut source).await?;
            self.relay_guest(receiver, &mut source).await
        };
        let outcome = received.await;
        if let Err(error) = &outcome {
            // This call can outlast its receiver, and the VM may have arrived again under a later epoch.
            if has_started && matches!(self.dir(vm).shim(), Ok(Some(record)) if record.epoch == epoch) {
                // If this fails, the shim still kills an incomplete receiver.
                let _ = self.stop_vm(vm, StopMode::Force).await;
            }
            source.refuse(error).await;
        }
        outcome
    }

    /// Accepts the source's offer, and returns when the VMM has accepted `Start`.
    async fn connect_receiver(
        &self,
        run: RunSpec,
        socket: RelaySocket,
        source: &mut FromSource,
    ) -> Result<Receiver, Error> {
        let dir = self.dir(run.start.vm);
        let record = dir.shim().map_err(io_error("cannot read", dir.path()))?.ok_or(Error::NotHere)?;
        let held = async {
            let mut hold = Connection::open(&record.control_socket, Op::HoldReceiver).await?;
            let status = hold.next().await?.ok_or(io::ErrorKind::UnexpectedEof)?;
            Ok((hold, status))
        };
        let (mut hold, status) = within(STEP_PATIENCE, held).await.map_err(|error| lost(&dir, &error))?;
        if let Some(why) = status.screen.and_then(|screen| screen.missing) {
            return Err(failure(format!("the guest would have no screen: {why}")));
        }
        if run.needs_usb_controller() && status.usb.is_none_or(|usb| usb.controller == Controller::Unknown) {
            return Err(failure(
                "the guest would have no USB controller. See shim.log in the VM's directory",
            ));
        }
        self.watches.go_on(run.start.vm, &record.control_socket);
        source.confirm().await?;
        // The VMM waits only 10 seconds for its first request, and the guest can need longer to release its USB controller.
        let (message, payload) = source.next(STEP_PATIENCE).await?;
        let options = payload.try_into().ok().filter(|_| matches!(message, Message::Start));
        let start = Request {
            options: options.ok_or_else(|| unexpected(&message))?,
            ..Request::new(Command::Start, 0)
        };
        let connected = async {
            tokio::select! {
                connection = socket.connect(status.vmm_pid) => connection,
                () = hold.gone() => Err(io::ErrorKind::UnexpectedEof.into()),
            }
        };
        let stream = Stream::new(within(STEP_PATIENCE, connected).await.map_err(|error| lost(&dir, &error))?);
        let mut receiver = Receiver { dir, run, record, stream, _hold: hold };
        receiver.call(start, &[]).await.map(|()| receiver)
    }

    /// Relays and confirms all messages. The VMM itself refuses a wrong order.
    async fn relay_guest(&self, mut receiver: Receiver, source: &mut FromSource) -> Result<(), Error> {
        let (mut files, mut patience) = (Relocated::default(), STEP_PATIENCE);
        loop {
            source.confirm().await?;
            let (message, payload) = source.next(patience).await?;
            patience = if matches!(message, Message::Config | Message::Paused) {
                DISK_PATIENCE
            } else {
                STEP_PATIENCE
            };
            match message {
                Message::Config => {
                    files = relocate(
                        &payload,
                        &receiver.run,
                        &receiver.dir,
                        &self.run_dir(receiver.run.start.vm),
                    )
                    .map_err(failure)?;
                    receiver.call(Request::new(Command::Config, files.config.len()), &files.config).await?;
                }
                Message::Memory { ranges: 0 } | Message::Wait | Message::Paused => {}
                Message::Memory { ranges } => {
                    let table_bytes =
                        memory::table_bytes(ranges, &payload).ok_or_else(|| unexpected(&message))?;
                    receiver.call(Request::new(Command::Memory, table_bytes), &payload).await?;
                }
                Message::State => {
                    self.provide_files(&receiver.dir, &receiver.run, &files)?;
                    self.provide_shared_volumes(&receiver.run).await?;
                    receiver.call(Request::new(Command::State, payload.len()), &payload).await?;
                }
                Message::Display => {
                    moving_screen::load_display(&receiver.record.control_socket, payload).await?
                }
                Message::Complete { paused_for_us } => {
                    receiver.complete(paused_for_us).await?;
                    return source.confirm().await;
                }
                Message::Start | Message::Offer(_) => return Err(unexpected(&message)),
            }
        }
    }

    /// Gives the VMM access to the transferred files. A missing disk is an error, and is never created.
    fn provide_files(&self, dir: &VmDir, run: &RunSpec, files: &Relocated) -> Result<(), Error> {
        let (spec, user) = (&run.start, run.vmm_user);
        require_complete_disks(dir, spec.epoch)?;
        for disk in &files.disks {
            disk.metadata().map_err(io_error("cannot use the transferred disk", disk))?;
        }
        confinement::grant_run(dir, spec.vm, spec.is_replicated, user)
            .map_err(io_error("cannot give the VM's group access to", dir.path()))?;
        for &volume in &files.local_volumes {
            let file = self.storage().volume_path(volume.into());
            let linked = confinement::link_volume(dir, volume, &file, user);
            linked.map_err(io_error("cannot use the transferred volume", &file))?;
        }
        if spec.boot.kernel().is_some() {
            let kernel = dir.kernel();
            if !kernel.exists() {
                boot_files::link_payload(dir, &spec.boot, &self.settings)?;
            }
            let readable = std::fs::set_permissions(&kernel, Permissions::from_mode(0o444));
            readable.map_err(io_error("cannot use the transferred kernel", &kernel))?;
        }
        if spec.extras.initramfs.is_some() {
            let readable = std::fs::set_permissions(dir.initramfs(), Permissions::from_mode(0o444));
            readable.map_err(io_error("cannot use the transferred initramfs", &dir.initramfs()))?;
        }
        Ok(())
    }

    /// A network file system drops its cache of a file when that is opened, so this must follow the source's last write.
    async fn provide_shared_volumes(&self, run: &RunSpec) -> Result<(), Error> {
        let Some(user) = run.vmm_user else { return Ok(()) };
        for volume in run.start.volumes.clone() {
            let (run_dir, path) = (self.run_dir(run.start.vm), volume.path.clone());
            let created =
                crate::task::spawn_blocking(move || shared_devices::create(&run_dir, &volume, user, true));
            within(STEP_PATIENCE, async { created.await? })
                .await
                .map_err(io_error("cannot use the shared volume", &path))?;
        }
        Ok(())
    }

    pub(super) async fn resume_received(
        &self,
        vm: VmId,
        epoch: Epoch,
        keep_paused: bool,
    ) -> Result<Option<Duration>, Error> {
        let dir = self.dir(vm);
        let record = dir.shim().map_err(io_error("cannot read", dir.path()))?;
        let (Some(record), Some(run)) =
            (record.filter(|r| r.epoch == epoch), reconfigure::present_run(&dir)?)
        else {
            return Err(ended());
        };
        let status = client::call(&record.control_socket, Op::Watch, TIMEOUT).await.map_err(no_response)?;
        let status = match status.phase {
            Phase::Incoming => {
                check_lease_need(&dir, status.armed.is_some())?;
                take_over_volumes(run).await?;
                within(STEP_PATIENCE, resume(&record, keep_paused)).await.map_err(no_response)??
            }
            Phase::Running | Phase::Paused | Phase::Stopping(_) => status,
            Phase::Starting | Phase::Receiving => {
                return Err(Error::Refused("the guest has not arrived completely".to_owned()));
            }
            Phase::Ending(_) | Phase::Ended(_) => return Err(ended()),
        };
        Ok(status.migration.pause_us.map(Duration::from_micros))
    }
}

impl Receiver {
    async fn call(&mut self, request: Request, payload: &[u8]) -> Result<(), Error> {
        if self.stream.call(request, payload).await.map_err(|error| lost(&self.dir, &error))? {
            return Ok(());
        }
        // Cloud Hypervisor logs the cause of only some refusals.
        let refused = match request.command {
            Command::Start => "the source's version of the protocol. Install the same version on both nodes",
            Command::Config => {
                "the guest's configuration. Usually the CPU lacks a feature that the guest uses. Choose another \
                 node, or use --cold"
            }
            Command::State => {
                "the state of the guest's CPUs and devices. Check the VM's volumes and networks on this node, or \
                 use --cold"
            }
            Command::Memory | Command::Complete | Command::CompletePaused => "the guest's memory",
        };
        let output = VmmLog::at(self.dir.file("vmm.log")).last_output();
        Err(failure(format!("Cloud Hypervisor refused {refused}{output}")))
    }

    /// Ends the migration in the VMM, and makes the shim keep the guest without this daemon.
    async fn complete(&mut self, paused_for_us: Option<u64>) -> Result<(), Error> {
        let paused_at_ns =
            paused_for_us.and_then(|us| host::boottime_ns().checked_sub(us.checked_mul(1000)?));
        self.call(Request::new(Command::CompletePaused, 0), &[]).await?;
        let kept =
            client::call(&self.record.control_socket, Op::KeepIncoming { paused_at_ns }, TIMEOUT).await;
        match kept.map_err(no_response)?.phase {
            Phase::Incoming => Ok(()),
            _ => Err(ended()),
        }
    }
}

/// Takes over the reservations of the guest's shared volumes (FENCING.md, rule 21h).
async fn take_over_volumes(run: RunSpec) -> Result<(), Error> {
    let (has, StartSpec { mut volumes, epoch, .. }) = (run.hardware(), run.start);
    volumes.retain(|volume| volume.reserved && has.has_volume(volume.id));
    let take = crate::task::spawn_blocking(move || volume::prepare(&volumes, epoch));
    let taken = within(STEP_PATIENCE, async { Ok(take.await?) }).await;
    match taken.map_err(|error| Error::NotYet(format!("the shared storage is not responding: {error}")))? {
        Ok(()) => Ok(()),
        Err(refusal) if refusal.passing => Err(Error::NotYet(refusal.why)),
        Err(refusal) => Err(Error::BuildFailed(refusal.why)),
    }
}

async fn resume(record: &ShimRecord, paused: bool) -> io::Result<Result<Status, Error>> {
    let mut connection = Connection::open(&record.control_socket, Op::ResumeIncoming { paused }).await?;
    while let Some(status) = connection.next().await? {
        match (&status.phase, &status.pause_failure) {
            (Phase::Ending(_) | Phase::Ended(_), _) => break,
            (_, Some(why)) => return Ok(Err(Error::PauseFailed(why.clone()))),
            (Phase::Running | Phase::Stopping(_), _) => return Ok(Ok(status)),
            (Phase::Paused, _) if status.paused_by_user => return Ok(Ok(status)),
            _ => {}
        }
    }
    Ok(Err(ended()))
}

fn ended() -> Error {
    Error::Refused("the receiver has ended".to_owned())
}

fn no_response(error: io::Error) -> Error {
    Error::Unknown(format!("the VM's shim is not responding: {error}"))
}

fn lost(dir: &VmDir, error: &io::Error) -> Error {
    let output = VmmLog::at(dir.file("vmm.log")).last_output();
    failure(format!("the receiving Cloud Hypervisor has ended or is not responding ({error}){output}"))
}
