//! Creates the copy of a moving VM in its new cell, off and without a disk, while the VM still runs.
//!
//! The copy keeps every setting that the new cell accepts. If that cell refuses the VM's addresses or published ports, the copy is
//! created without them, and they are then added one by one. Only the refused ones are lost, and each is named. A VM never
//! moves without its security groups and bandwidth limits.

use std::time::{Duration, Instant};

use holm_api::{BeginRestore, Code, CreateVm, Vm, VmBackup, header as holm};
use holm_model::cell_vm::{CellMove, CellVm};
use holm_model::vm::VmStatus;
use holm_model::{State, codes};
use hyper::Method;
use serde::de::IgnoredAny;

use super::error::MoveError;
use super::identity::Arrival;
use super::repeat::{CREATE_TRIES, POLL_INTERVAL, create_key};
use super::settings;
use crate::cells::client::{CellClient, RequestError, TIMEOUT, describe_refusal, is_final};
use crate::cells::exchange::VM;

/// Longest wait until the new cell has given the copy a host.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(60);

impl CellClient {
    /// Makes sure that `there` has a copy of the VM on a host. Returns the settings that the copy lacks, one sentence each, and
    /// the restore that gives it its disk, if that cell tracks restores.
    pub(super) async fn prepare(
        &self,
        there: &CellClient,
        state: &State,
        vm: &CellVm,
        moving: &CellMove,
        record: &Vm,
        recipe: &VmBackup,
    ) -> Result<(Vec<String>, Option<BeginRestore>), MoveError> {
        let path = format!("/v1/vms/{}", vm.id);
        let arrival = Arrival { record, recipe, is_tracked: there.tracks_restores().await? };
        match there.find::<Vm>(&path).await? {
            // The VM has left that cell a moment ago.
            Some(former) if former.status == VmStatus::Deleting && former.node_up != Some(false) => {
                return Err(MoveError::retry("the target cell is still deleting an earlier copy"));
            }
            Some(_) => {}
            None => {
                let request = self.request_for_copy(there, state, record, recipe).await?;
                there.create_copy(vm, moving, arrival.hold(request)).await?;
            }
        }
        let copy = there.until_placed(&path).await?;
        let mut changes = there.add_network_settings(&path, &record.ports, copy.ports.clone()).await?;
        // A move never raises the version of a cell.
        if let Some(schedule) = record.snapshot_schedule.as_ref().filter(|_| arrival.is_tracked) {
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

    /// Brings the VM's images to `there`, and returns the request that creates the copy from them.
    async fn request_for_copy(
        &self,
        there: &CellClient,
        state: &State,
        record: &Vm,
        recipe: &VmBackup,
    ) -> Result<CreateVm, MoveError> {
        let mut images = Vec::new();
        for (image, here) in recipe.images.iter().zip([&record.image].into_iter().chain(&record.kernel)) {
            let brought = self.bring_image(there, state, &record.project, image, here.id).await;
            let brought =
                brought.map_err(|error| error.about(|why| codes::move_image_failed(&image.name, why)));
            images.push(brought?.to_string());
        }
        let mut images = images.into_iter();
        // A flavor of its former cell alone is not known there; the sizes are in the request.
        let flavor = state.find_flavor(&recipe.vm.flavor);
        Ok(CreateVm {
            image: images.next().unwrap_or_default(),
            kernel: images.next(),
            flavor: flavor.map(|flavor| flavor.name.clone()).unwrap_or_default(),
            node: None,
            off: true,
            // Protection would prevent the move from writing the disk.
            protected: false,
            ..recipe.request()
        })
    }

    /// Has this cell create the VM under the id that it has, without the kinds of settings that the cell refuses.
    async fn create_copy(
        &self,
        vm: &CellVm,
        moving: &CellMove,
        mut request: CreateVm,
    ) -> Result<(), MoveError> {
        let mut attempt = 0;
        loop {
            let headers = [
                (holm::IDEMPOTENCY_KEY, create_key(vm, moving, attempt)),
                (holm::SEEN, moving.seen_there.to_string()),
                (holm::PROJECT, vm.project().to_owned()),
                (holm::CALLER, self.caller()),
            ];
            let path = format!("{VM}/{}", vm.id);
            let problem = match self
                .request::<IgnoredAny>(Method::POST, &path, &headers, Some(&request), TIMEOUT)
                .await
            {
                Ok(_) => return Ok(()),
                Err(RequestError::Refused(problem)) if is_final(&problem) => problem,
                Err(error) => return Err(error.into()),
            };
            // A request of an earlier leader may have created it meanwhile.
            if self.find::<IgnoredAny>(&format!("/v1/vms/{}", vm.id)).await?.is_some() {
                return Ok(());
            }
            match problem.field.as_deref() {
                // The cell refuses this before it uses the key.
                Some("flavor") if !request.flavor.is_empty() => {
                    request.flavor.clear();
                    continue;
                }
                Some("ip") => request.networks.iter_mut().flatten().for_each(|port| port.ip = None),
                Some("mac") => request.networks.iter_mut().flatten().for_each(|port| port.mac = None),
                Some("extra_addresses") => {
                    request.networks.iter_mut().flatten().for_each(|port| port.extra_addresses = None);
                }
                Some("publish") => request.publish.clear(),
                _ if problem.code == Code::KeyReused => {}
                _ => return Err(MoveError::abandon(describe_refusal(&problem))),
            }
            attempt += 1;
            if attempt == CREATE_TRIES {
                return Err(MoveError::abandon(describe_refusal(&problem)));
            }
        }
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
