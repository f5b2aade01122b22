//! The step that gives a VM the hardware in its record, and reports the result.
//!
//! An incomplete change is not a failure of the step. It is tried again after a growing pause, and it is reported
//! only when the result changes.

use std::time::{Duration, Instant};

use holm_model::command::{Command, ReportHardware};
use holm_model::version::Feature;
use holm_model::vm::{AttachedVolume, Hardware, Obstacle, Vm};
use holm_model::{State, VmId, VolumeId, disk_faults, limits};
use holm_node_base::app::networks::Interfaces;
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::tasks::Backoff;
use holm_vmm::hypervisor::{Error, Reconfigured, WantedHardware};

use super::executor::Executor;
use super::hardware_attempt::Attempt;
use super::mirror::gate::{self, Use};
use super::plan::{Guest, HardwareTarget, satisfies};
use super::{file_report, guest_hardware, hardware_interfaces, volumes};

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(60));
/// A busy VMM or a storage that is not ready counts as a failure only in this attempt and later ones.
const PATIENT_ATTEMPTS: u32 = 3;
/// How long an attempt waits until DRBD has the new disks and sizes.
const MIRROR_PATIENCE: Duration = Duration::from_secs(20);

/// The result of an attempt.
enum Outcome {
    /// The guest already had the hardware of a record without a pending change.
    Unchanged,
    Complete,
    Incomplete(Obstacle, Option<Hardware>),
    TryAgain,
}

impl Executor {
    pub(super) async fn reconfigure(&self, vm: VmId, target: HardwareTarget, last: &mut Option<Attempt>) {
        let state = self.app.raft.state().state.clone();
        let is_target = |record: &&Vm| {
            record.claim.as_ref().is_some_and(|claim| claim.epoch == target.epoch)
                && record.power.run == target.run
                && record.pending.as_ref().map(|pending| pending.revision) == target.change
        };
        let Some(record) = state.vms.get(&vm).filter(is_target) else { return };
        let count = last.filter(|last| last.target == target).map_or(1, |last| last.count.saturating_add(1));
        let outcome = self.attempt(&state, record, target, count).await;

        // The report can cancel this step, so the attempt is recorded first.
        let pause = BACKOFF.pause_after(count);
        let next_at = (!matches!(outcome, Outcome::Unchanged)).then(|| Instant::now() + pause);
        *last = Some(Attempt { target, count, next_at });
        match outcome {
            Outcome::Unchanged | Outcome::TryAgain => {}
            Outcome::Complete if record.pending.is_none() => {
                tracing::info!(vm = %record.name, "corrected the hardware of a VM that was started from an outdated record");
                *last = Some(Attempt { target, count, next_at: None });
            }
            Outcome::Complete => self.report_hardware(record, target, None, None).await,
            Outcome::Incomplete(obstacle, has) => {
                let is_recorded = record.pending.as_ref().is_some_and(|pending| {
                    // The record omits volumes that the cluster does not know.
                    let known = has.clone().map(|mut has| {
                        has.volumes.retain(|volume| record.uses_volume(volume.id));
                        has
                    });
                    pending.obstacle.as_ref() == Some(&obstacle) && known.is_none_or(|has| has == pending.has)
                });
                if !is_recorded {
                    self.report_hardware(record, target, Some(obstacle), has).await;
                }
            }
        }
    }

    async fn attempt(&self, state: &State, record: &Vm, target: HardwareTarget, count: u32) -> Outcome {
        if !state.supports(Feature::Resizing) {
            return Outcome::Unchanged;
        }
        match self.change_hardware(state, record, target).await {
            Ok(outcome) => outcome,
            // The first start creates the disks.
            Err(Error::NotHere) if target.guest == Guest::Off => Outcome::Complete,
            Err(Error::NotYet(_)) if target.guest == Guest::Paused => {
                Outcome::Incomplete(Obstacle::GuestPaused, None)
            }
            Err(error) if record.pending.is_none() || is_transient(&error) && count < PATIENT_ATTEMPTS => {
                tracing::debug!(vm = %record.name, error = %chain(&error), "cannot change the hardware of a VM yet");
                Outcome::TryAgain
            }
            Err(error) => {
                Outcome::Incomplete(Obstacle::Failed { reason: limits::clip(&chain(&error)) }, None)
            }
        }
    }

    async fn change_hardware(
        &self,
        state: &State,
        record: &Vm,
        target: HardwareTarget,
    ) -> Result<Outcome, Error> {
        let hypervisor = &self.app.hypervisor;
        if record.pending.is_none() {
            let Some(has) = hypervisor.hardware(record.id).await? else { return Ok(Outcome::Unchanged) };
            let interfaces = guest_hardware::macs(state, record);
            if satisfies(&has, &Hardware { interfaces, ..state.wanted_hardware(record) }) {
                self.attach_missing_interfaces(state, record, target, &has).await;
                return Ok(Outcome::Unchanged);
            }
        } else if state.is_uncertain(target.epoch) {
            // A lost entry may have attached a volume. No user has asked to take it from the running guest.
            let has = hypervisor.hardware(record.id).await?;
            if has.iter().flat_map(|has| &has.volumes).any(|volume| !record.uses_volume(volume.id)) {
                return Ok(Outcome::Incomplete(Obstacle::VolumeNeedsRestart, None));
            }
        }
        volumes::record_detachment(&self.app, record).await?;
        // The wait for this change reads the record, so a loss must be recorded before the result.
        if !record.root.is_missing && crate::lost_root::is_lost(&self.app, state, record) {
            file_report::report_now(&self.app).await;
        }
        let missing_volumes = self.harmless_losses(state, record, target.guest).await?;
        let mut intact = record.clone();
        intact.spec.volumes.retain(|id| !missing_volumes.contains(id));
        volumes::prepare(&self.app, &self.images, state, &intact).await?;
        if record.keeps_disks() && target.guest != Guest::Off {
            gate::enter(&self.app, record.id, Use::Change, MIRROR_PATIENCE).await.map_err(Error::NotYet)?;
        }
        let Interfaces { nics, lacks } = self.prepare_interfaces(state, record).await?;
        let wanted =
            WantedHardware { missing_volumes, ..guest_hardware::wanted(state, record, nics.clone())? };
        let Reconfigured { mut has, obstacle } = hypervisor.reconfigure(record.id, wanted).await?;
        let ports = state.ports_of(record.id);
        let is_complete = ports.iter().all(|port| has.interfaces.contains(&port.mac));
        let changes_ports = record
            .pending
            .as_ref()
            .is_some_and(|pending| pending.has.interfaces != guest_hardware::macs(state, record));
        if target.guest == Guest::Running && changes_ports && is_complete == lacks.is_none() {
            self.note_lack(record, target, lacks).await;
        }
        has.interfaces = hardware_interfaces::reported(ports, &has, &nics);
        Ok(match obstacle {
            None => Outcome::Complete,
            Some(Obstacle::Failed { reason }) => {
                Outcome::Incomplete(Obstacle::Failed { reason: limits::clip(&reason) }, Some(has))
            }
            Some(obstacle) => Outcome::Incomplete(obstacle, Some(has)),
        })
    }

    /// The missing volumes that prevent no other change, because the guest is off or still has them open at their full size.
    async fn harmless_losses(&self, state: &State, vm: &Vm, guest: Guest) -> Result<Vec<VolumeId>, Error> {
        let mut missing = vm.spec.volumes.clone();
        missing.retain(|id| disk_faults::missing_volume_with_id(state, vm, *id).is_some());
        missing.extend(volumes::report_new_losses(&self.app, state, vm).await);
        if guest != Guest::Off && !missing.is_empty() {
            let open = self.app.hypervisor.hardware(vm.id).await?.map(|has| has.volumes).unwrap_or_default();
            let is_whole = |it: &&AttachedVolume| {
                state.disk_of_volume(it.id).is_some_and(|disk| it.size_gib >= disk.size_gib)
            };
            missing.retain(|id| open.iter().filter(is_whole).any(|it| it.id == *id));
        }
        Ok(missing)
    }

    /// A report that is lost or refused is repeated by the next attempt.
    async fn report_hardware(
        &self,
        record: &Vm,
        target: HardwareTarget,
        obstacle: Option<Obstacle>,
        has: Option<Hardware>,
    ) {
        let report = ReportHardware {
            node: self.app.raft.node_id(),
            vm: record.id,
            epoch: target.epoch,
            run: target.run,
            revision: record.hardware_revision(),
            obstacle,
            has,
        };
        propose(&self.app.raft, Command::ReportHardware(report)).await;
    }
}

fn is_transient(error: &Error) -> bool {
    matches!(error, Error::Unknown(_) | Error::NotYet(_) | Error::NotHere)
}
