//! Migration of a simulated guest. It has no memory, but its drivers exchange the same messages and keep the same
//! marks as real ones.

use std::sync::Arc;

use futures::future::BoxFuture;
use holm_model::vm::GuestProfile;
use holm_model::{Epoch, VmId};

use super::Simulated;
use crate::hypervisor::{Error, ExitCause, Outgoing, ScreenStatus, StartSpec};
use crate::link::Link;
use crate::migration::channel::{
    DISK_PATIENCE, FromSource, Message, Offer, ToDestination, failure, unexpected,
};
use crate::storage::Progress;
use crate::vm_dir::{SimulatedMigration, SimulatedRecord};
use crate::{seal, vm_files};

impl Simulated {
    pub(super) async fn send_guest(&self, vm: VmId, link: Link) -> Result<Box<dyn Outgoing>, Error> {
        let run = self.running(vm)?.filter(|run| run.migration.is_none());
        let run = run.ok_or_else(|| Error::Refused("the VM is not running".to_owned()))?;
        let screen = run.cds.clone().map(|cds| ScreenStatus { cds, ..ScreenStatus::default() });
        let controller = crate::screen::offer(screen.as_ref(), super::usb::status(&run).as_ref())?;
        let (hardware, profile) = (run.hardware, GuestProfile::default());
        let offer = Offer { vm, run: run.run, is_simulated: true, hardware, profile, controller };
        let destination = ToDestination::open(link, offer).await?;
        Ok(Box::new(Sender { driver: self.clone(), vm, epoch: run.epoch, run: run.run, destination }))
    }

    pub(super) fn unseal_guest(&self, vm: VmId, epoch: Epoch, to: Epoch) -> Result<(), Error> {
        let dir = self.dir(vm);
        if seal::of(&dir, epoch)? != Some(to) {
            return Ok(());
        }
        self.advance(vm, epoch, Some(SimulatedMigration::Stopped), |run| run.migration = None)?;
        seal::remove(&dir)
    }

    pub(super) async fn receive_guest(&self, spec: StartSpec, link: Link) -> Result<(), Error> {
        let mut source = FromSource::new(link);
        let outcome = self.receive_from(&spec, &mut source).await;
        if let Err(error) = &outcome {
            source.refuse(error).await;
        }
        outcome
    }

    async fn receive_from(&self, spec: &StartSpec, source: &mut FromSource) -> Result<(), Error> {
        let offer = source.offer().await?;
        offer.check(spec, true)?;
        self.refuse_running(spec.vm)?;
        self.prepare_epoch(spec)?;
        let _receiving = Receiving::begin(self, spec.vm, spec.epoch);
        let migration = Some(SimulatedMigration::Receiving);
        let (cds, usb) =
            (offer.has_screen().then(Default::default), offer.controller.map(|_| spec.extras.usb.clone()));
        self.record_start(
            spec.vm,
            &SimulatedRecord { hardware: offer.hardware, migration, cds, usb, ..self.new_run(spec) },
        )?;
        loop {
            source.confirm().await?;
            match source.next(DISK_PATIENCE).await?.0 {
                Message::Paused => {}
                Message::Complete { .. } => break,
                other => return Err(unexpected(&other)),
            }
        }
        vm_files::require_complete_disks(&self.dir(spec.vm), spec.epoch)?;
        let keep = |run: &mut SimulatedRecord| run.migration = Some(SimulatedMigration::Incoming);
        if !self.advance(spec.vm, spec.epoch, migration, keep)? {
            return Err(failure("the receiver has ended"));
        }
        let confirmed = source.confirm().await;
        if confirmed.is_err() {
            self.end(spec.vm, abandoned())?;
        }
        confirmed
    }

    pub(super) fn resume_guest(&self, vm: VmId, epoch: Epoch, keep_paused: bool) -> Result<(), Error> {
        let run = self.running(vm)?.filter(|run| run.epoch == epoch);
        let run = run.ok_or_else(|| Error::Refused("the receiver has ended".to_owned()))?;
        if run.migration == Some(SimulatedMigration::Receiving) {
            return Err(Error::Refused("the guest has not arrived completely".to_owned()));
        }
        vm_files::check_lease_need(&self.dir(vm), run.lease.is_some())?;
        let resume = |run: &mut SimulatedRecord| (run.migration, run.paused) = (None, keep_paused);
        self.advance(vm, epoch, Some(SimulatedMigration::Incoming), resume).map(drop)
    }

    /// Whether the `receive` call of this run is gone, with or without its daemon.
    pub(super) fn is_abandoned(&self, vm: VmId, run: &SimulatedRecord) -> bool {
        run.migration == Some(SimulatedMigration::Receiving)
            && !self.shared.receiving.lock().contains(&(vm, run.epoch))
    }

    /// Changes the present run if it belongs to `epoch` and is at the stage `from`. Returns whether it did.
    fn advance(
        &self,
        vm: VmId,
        epoch: Epoch,
        from: Option<SimulatedMigration>,
        change: impl FnOnce(&mut SimulatedRecord),
    ) -> Result<bool, Error> {
        let _changing = self.changing();
        let run = self.running_while_changing(vm)?.filter(|run| (run.epoch, run.migration) == (epoch, from));
        let Some(mut run) = run else { return Ok(false) };
        change(&mut run);
        self.record(vm, &run).map(|()| true)
    }
}

pub(super) fn abandoned() -> ExitCause {
    ExitCause::Failed { reason: "the migration ended before the guest had arrived".to_owned() }
}

/// Keeps an incomplete receiver alive.
struct Receiving<'a> {
    driver: &'a Simulated,
    vm: VmId,
    epoch: Epoch,
}

impl<'a> Receiving<'a> {
    fn begin(driver: &'a Simulated, vm: VmId, epoch: Epoch) -> Self {
        driver.shared.receiving.lock().insert((vm, epoch));
        Self { driver, vm, epoch }
    }
}

impl Drop for Receiving<'_> {
    fn drop(&mut self) {
        self.driver.shared.receiving.lock().remove(&(self.vm, self.epoch));
        let _ = self.driver.shared.changes.send(self.vm);
    }
}

struct Sender {
    driver: Simulated,
    vm: VmId,
    epoch: Epoch,
    run: u64,
    destination: ToDestination,
}

impl Sender {
    fn check_running(&self) -> Result<(), Error> {
        match self.driver.running(self.vm)? {
            Some(run) if (run.epoch, run.run) == (self.epoch, self.run) => Ok(()),
            _ => Err(failure("the VM stopped during the migration")),
        }
    }
}

impl Outgoing for Sender {
    fn send_memory(&mut self, _: Arc<Progress>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async {
            self.check_running()?;
            self.destination.call(&Message::Paused, &[]).await
        })
    }

    fn send_state(&mut self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async {
            seal::require(&self.driver.dir(self.vm), self.epoch)?;
            let stop = |run: &mut SimulatedRecord| run.migration = Some(SimulatedMigration::Stopped);
            self.check_running()?;
            if !self.driver.advance(self.vm, self.epoch, None, stop)? {
                return Err(failure("the VM stopped during the migration"));
            }
            self.destination.call(&Message::Complete { paused_for_us: None }, &[]).await
        })
    }
}
