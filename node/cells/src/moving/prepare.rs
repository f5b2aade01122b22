//! Creates the copy of a moving VM in its new cell, off and without a disk, while the VM still runs.
//!
//! That cell plans the copy as a restore. It leaves out only the addresses and published ports that it cannot offer, and the move
//! names each of them. A VM never moves without its security groups and bandwidth limits.

use std::time::{Duration, Instant};

use holm_api::{BeginRestore, Cluster, Code, Vm, VmBackup, header as holm};
use holm_model::cell_vm::{CellMove, CellVm};
use holm_model::version::Feature;
use holm_model::vm::VmStatus;
use holm_model::{ImageId, State, codes};
use hyper::Method;
use serde::de::IgnoredAny;

use super::error::MoveError;
use super::identity::Arrival;
use super::repeat::{POLL_INTERVAL, create_key};
use super::{interfaces, settings};
use crate::client::{CellClient, RequestError, TIMEOUT};
use crate::exchange::{RefusedValue, RestoreCopy, VM};

/// Longest wait until the new cell has given the copy a host.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(60);

impl CellClient {
    /// Makes sure that `there` has a copy of the VM on a host. Returns the settings that the copy lacks, one sentence each, and
    /// the restore that gives it its disk.
    pub(super) async fn prepare(
        &self,
        there: &CellClient,
        state: &State,
        vm: &CellVm,
        moving: &CellMove,
        record: &Vm,
        recipe: &VmBackup,
    ) -> Result<(Vec<String>, BeginRestore), MoveError> {
        let path = format!("/v1/vms/{}", vm.id);
        let arrival = Arrival { record, recipe };
        // A restore would raise the version of an older cell.
        let version = there.find::<Cluster>("/v1/cluster").await?.map_or(0, |cluster| cluster.version);
        if version < Feature::Restores.version() {
            return Err(MoveError::abandon(codes::move_target_outdated()));
        }
        if recipe.screen && version < Feature::Screen.version() {
            return Err(MoveError::abandon(codes::move_target_without_screens()));
        }
        if recipe.smbios.is_some() && version < Feature::Smbios.version() {
            return Err(MoveError::abandon(codes::move_target_without_smbios()));
        }
        if recipe.limits.is_some() && version < Feature::GuestLimits.version() {
            return Err(MoveError::abandon(codes::move_target_without_limits()));
        }
        match there.find::<Vm>(&path).await? {
            // The VM has left that cell a moment ago.
            Some(former) if former.status == VmStatus::Deleting && former.node_up != Some(false) => {
                return Err(MoveError::retry("the target cell is still deleting an earlier copy"));
            }
            Some(_) => {}
            None => {
                // A cell of an earlier release refuses this, before any image crosses its link.
                there.refused_values(&arrival).await?;
                let images = self.bring_images(there, state, record, recipe).await?;
                there.create_copy(vm, moving, &RestoreCopy { record: arrival.description(), images }).await?;
            }
        }
        let copy = there.until_placed(&path).await?;
        let mut changes = there.network_changes(moving, &arrival, &copy).await?;
        if let Some(schedule) = &record.snapshot_schedule {
            there.copy_schedule(&path, schedule.request()).await?;
        }
        let copy =
            there.find::<Vm>(&path).await?.ok_or_else(|| MoveError::abandon(codes::move_copy_deleted()))?;
        changes.extend(there.compare_copy(&settings::of_original(record, recipe), &copy).await?);
        changes.extend(self.group_changes(there, record).await?);
        there.unprotect(&path, &copy).await?;
        changes.extend(arrival.change(&copy));
        Ok((changes, arrival.restore(&copy)))
    }

    /// Brings the VM's images to `there`, and returns their ids in that cell.
    async fn bring_images(
        &self,
        there: &CellClient,
        state: &State,
        record: &Vm,
        recipe: &VmBackup,
    ) -> Result<Vec<ImageId>, MoveError> {
        let mut images = Vec::new();
        for (image, here) in recipe.images.iter().zip(record.images()) {
            let brought = self.bring_image(there, state, &record.project, image, here.id).await;
            let brought =
                brought.map_err(|error| error.about(|why| codes::move_image_failed(&image.name, why)));
            images.push(ImageId(brought?));
        }
        Ok(images)
    }

    /// Has this cell begin the restore that creates the VM under the id that it has.
    async fn create_copy(
        &self,
        vm: &CellVm,
        moving: &CellMove,
        request: &RestoreCopy,
    ) -> Result<(), MoveError> {
        let headers = [
            (holm::IDEMPOTENCY_KEY, create_key(vm, moving, 0)),
            (holm::SEEN, moving.seen_there.to_string()),
            (holm::PROJECT, vm.project().to_owned()),
            (holm::CALLER, self.caller()),
        ];
        let path = format!("{VM}/{}/restore", vm.id);
        let created = self.request::<IgnoredAny>(Method::POST, &path, &headers, Some(request), TIMEOUT).await;
        let Err(error) = created else { return Ok(()) };
        // A request of an earlier leader may have created it meanwhile.
        self.find::<IgnoredAny>(&format!("/v1/vms/{}", vm.id)).await?.map(drop).ok_or_else(|| refusal(error))
    }

    /// The values that this cell cannot give to its copy of the VM.
    async fn refused_values(&self, arrival: &Arrival<'_>) -> Result<Vec<RefusedValue>, MoveError> {
        let path = format!("{VM}/{}/conflicts", arrival.record.id);
        self.post_for(&arrival.record.project, &path, &arrival.description(), TIMEOUT).await.map_err(refusal)
    }

    /// Names each address and port that the `copy` in this cell lacks, with the reason.
    async fn network_changes(
        &self,
        moving: &CellMove,
        arrival: &Arrival<'_>,
        copy: &Vm,
    ) -> Result<Vec<String>, MoveError> {
        let changed = || MoveError::abandon(codes::move_networks_changed());
        let losses = interfaces::losses(&arrival.record.ports, &copy.ports).ok_or_else(changed)?;
        // A recorded loss stays valid after its conflict has ended.
        if let Some(recorded) =
            losses.iter().map(|loss| loss.recorded_in(&moving.changes)).collect::<Option<Vec<_>>>()
        {
            return Ok(recorded);
        }
        // Without a conflict, the VM got the setting after its copy was created.
        let refused = self.refused_values(arrival).await?;
        losses.iter().map(|loss| loss.explained_by(&refused).ok_or_else(changed)).collect()
    }

    /// Waits until the copy has a host, and returns its record.
    async fn until_placed(&self, path: &str) -> Result<Vm, MoveError> {
        let begin = Instant::now();
        loop {
            let copy =
                self.find::<Vm>(path).await?.ok_or_else(|| MoveError::abandon(codes::move_copy_deleted()))?;
            match copy.status {
                VmStatus::Shutoff if copy.task_state.is_none() => return Ok(copy),
                VmStatus::Build | VmStatus::Shutoff
                    if begin.elapsed() < PLACEMENT_TIMEOUT && !copy.fits_nowhere() =>
                {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                status => {
                    let why = copy.fault.map_or_else(
                        || codes::move_copy_status(&status.to_string()),
                        |fault| fault.message.into(),
                    );
                    return Err(MoveError::Abandon(why));
                }
            }
        }
    }
}

/// Cells of 0.4.0 and earlier lack the routes for the restore of a copy.
fn refusal(error: RequestError) -> MoveError {
    match error {
        RequestError::Refused(problem) if problem.code == Code::NoSuchRoute => {
            MoveError::abandon(codes::move_target_outdated())
        }
        error => error.into(),
    }
}
