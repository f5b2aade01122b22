//! Creates the copy of a moving VM in its new cell, off and without a disk, while the VM still runs.
//!
//! The copy keeps every setting that the new cell accepts. If that cell refuses the VM's addresses or published ports, the copy is
//! created without them, and they are then added one by one. Only the refused ones are lost, and each is named. A VM never
//! moves without its security groups and bandwidth limits.

use std::time::{Duration, Instant};

use holm_api::vm::OnNoHost;
use holm_api::{BeginRestore, Code, CreateVm, Vm, VmBackup, header as holm};
use holm_model::cell_vm::{CellMove, CellVm};
use holm_model::vm::VmStatus;
use holm_model::{State, codes};
use hyper::Method;
use serde::de::IgnoredAny;

use super::error::MoveError;
use super::identity::Arrival;
use super::repeat::{CREATE_TRIES, POLL_INTERVAL, create_key};
use crate::cells::client::{CellClient, RequestError, TIMEOUT, describe_refusal, is_final};
use crate::cells::exchange::VM;

/// Longest wait until the new cell has given the copy a host.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Names the differences between a VM and its copy, apart from their network settings.
fn other_changes(record: &Vm, copy: &Vm) -> Vec<String> {
    let mut changes = Vec::new();
    let kernels = record.kernel.iter().zip(&copy.kernel);
    for (before, now) in [(&record.image, &copy.image)].into_iter().chain(kernels) {
        if before.name != now.name {
            changes.push(format!("image `{}` is named `{}` in the new cell", before.name, now.name));
        }
    }
    if record.flavor.name != copy.flavor.name {
        changes.push(format!(
            "flavor `{}` is not shared with the new cell. The VM keeps its sizes, but not the flavor's extra specs",
            record.flavor.name
        ));
    }
    if record.snapshot_schedule.is_some() && copy.snapshot_schedule.is_none() {
        changes
            .push("the snapshot schedule was removed. Set it again with `holm snapshot schedule`".to_owned());
    }
    if let Some(node) = &record.requested_node {
        changes.push(format!("the VM is no longer limited to node {node}, which belongs to its former cell"));
    }
    changes
}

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
        changes.extend(other_changes(record, &copy));
        changes.extend(self.group_changes(there, record).await?);
        let copy =
            there.find::<Vm>(&path).await?.ok_or_else(|| MoveError::abandon(codes::move_copy_deleted()))?;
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
            on_no_host: OnNoHost::Fail,
            off: true,
            description: record.description.clone(),
            tags: record.tags.clone(),
            metadata: record.metadata.clone(),
            copies: recipe.copies,
            ..recipe.vm.clone()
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
                VmStatus::Build | VmStatus::Shutoff if begin.elapsed() < PLACEMENT_TIMEOUT => {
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
