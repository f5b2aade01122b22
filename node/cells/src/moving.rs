//! Moves a VM, off and with its disk, from its cell to another. The bytes pass through the top's leader, and stay nowhere on the way.
//! Each phase is recorded before the next begins (`MovePhase`), and its requests may be repeated: a VM is deleted in its cell only
//! once the new cell has the whole copy, and only if nobody has changed it since.
//!
//! A move repeats a step only while a cell is unreachable or busy. After a failure that would happen again, the move is abandoned
//! and the VM continues in its cell.

mod disk;
mod error;
mod identity;
mod images;
mod interfaces;
mod metadata;
mod prepare;
mod repeat;
mod security_groups;
mod settings;

use holm_api::text::name_among_all;
use holm_api::vm::with_cell;
use holm_api::{Problem, Vm, VmBackup, header as holm};
use holm_model::cell_vm::{CellMove, CellPort, CellVm, MovePhase};
use holm_model::command::{CellVmReport, MoveStep};
use holm_model::vm::{VmStatus, WantPower};
use holm_model::{Message, NetworkId, Revision, State, codes};
use hyper::Method;
use hyper::header::IF_MATCH;
use serde::de::IgnoredAny;

use self::error::MoveError;
use self::repeat::{CREATE_KEYS, POLL_INTERVAL, create_key, key};
use super::client::{CellClient, RequestError, TIMEOUT, describe_refusal, is_final};
use super::exchange::{Release, Released, TakeBack, TakenBack, VM};
use super::outcome::TaskOutcome;

fn abandoning(state: &State, message: Message) -> MoveStep {
    MoveStep::Phase(MovePhase::Abandoning { message: holm_wording::for_cluster(state, message) })
}

impl CellClient {
    /// Takes the next step of the VM's move.
    pub(super) async fn continue_move(
        &self,
        state: &State,
        vm: &CellVm,
    ) -> Result<TaskOutcome, RequestError> {
        let Some(moving) = vm.move_under_way() else { return Ok(TaskOutcome::Done) };
        let there = self.to(moving.to);
        let step = match &moving.phase {
            MovePhase::Copying { .. } if vm.delete_asked => abandoning(state, codes::move_vm_deleting()),
            MovePhase::Copying { .. } if !state.cells.cells.get(&moving.to).is_some_and(|cell| cell.up) => {
                abandoning(state, codes::move_target_down())
            }
            MovePhase::Copying { .. } => match Box::pin(self.copy(&there, state, vm, moving)).await {
                Ok(step) => step,
                Err(MoveError::Abandon(why)) => abandoning(state, why),
                Err(MoveError::Retry(error)) => return Err(error),
            },
            MovePhase::Switching { copied } => self.switch(&there, state, vm, moving, *copied).await?,
            MovePhase::Abandoning { .. } => {
                let is_there = state.cells.cells.contains_key(&moving.to);
                self.abandon(is_there.then_some(&there), vm, moving).await?
            }
            MovePhase::Ended => return Ok(TaskOutcome::Done),
        };
        Ok(TaskOutcome::Moved(moving.began, Box::new(step)))
    }

    async fn copy(
        &self,
        there: &CellClient,
        state: &State,
        vm: &CellVm,
        moving: &CellMove,
    ) -> Result<MoveStep, MoveError> {
        let path = format!("/v1/vms/{}", vm.id);
        let name = with_cell(&name_among_all(vm.project(), vm.name()), state.cells.site_name(vm));
        let record = self.movable_vm(&path, &name).await?;
        let recipe = self.recipe_of(vm).await?;
        let (changes, restore) = self.prepare(there, state, vm, moving, &record, &recipe).await?;
        if moving.is_preparing {
            // The top's own list may be behind the cell, so only the cell knows whether the VM is on.
            let was_on = self.movable_vm(&path, &name).await?.power == WantPower::On;
            return Ok(MoveStep::Prepared { was_on, changes });
        }
        // A cluster before version 6 cannot store the changes.
        for change in changes.iter().filter(|change| !moving.changes.contains(change)) {
            tracing::warn!(vm = vm.name(), change, "a VM that moves to another cell loses a setting");
        }
        let prepared = settings::of_original(&record, &recipe);
        let record = self.shut_down(&path, &name, moving).await?;
        // The switch detects only changes after this record.
        settings::check_unchanged(&prepared, &settings::of_original(&record, &self.recipe_of(vm).await?))?;
        self.copy_disk(there, &path, &record, restore)
            .await
            .map_err(|error| error.about(|why| codes::move_disk_failed(why)))?;
        there.copy_metadata(&path, &record).await?;
        Ok(MoveStep::Phase(MovePhase::Switching { copied: Revision(record.revision) }))
    }

    async fn recipe_of(&self, vm: &CellVm) -> Result<VmBackup, MoveError> {
        let recipe = self.find(&format!("{VM}/{}", vm.id)).await?;
        recipe.ok_or_else(|| MoveError::abandon(codes::move_vm_deleted()))
    }

    /// The VM's record in its cell, if a node there can stop it and send its disk. `name` is its full name on the top.
    async fn movable_vm(&self, path: &str, name: &str) -> Result<Vm, MoveError> {
        let record = self.find::<Vm>(path).await?.filter(|record| record.status != VmStatus::Deleting);
        let record = record.ok_or_else(|| MoveError::abandon(codes::move_vm_deleted()))?;
        if !record.volumes.is_empty() {
            return Err(MoveError::abandon(codes::move_has_volumes(&record.volumes)));
        }
        if !record.snapshots.is_empty() {
            return Err(MoveError::abandon(codes::move_has_snapshots(&name)));
        }
        match &record.node {
            None => Err(MoveError::abandon(codes::move_vm_unplaced(&record.status.to_string()))),
            Some(node) if record.node_up == Some(false) => {
                Err(MoveError::abandon(codes::move_node_down(node)))
            }
            Some(_) => Ok(record),
        }
    }

    /// Stops the VM, and returns its record once it is off.
    async fn shut_down(&self, path: &str, name: &str, moving: &CellMove) -> Result<Vm, MoveError> {
        loop {
            let record = self.movable_vm(path, name).await?;
            match (record.power, record.task_state) {
                // The move would stop it and never start it again.
                (WantPower::On, _) if !moving.was_on => {
                    return Err(MoveError::abandon(codes::move_vm_started()));
                }
                (WantPower::On, None) => drop(self.set_power(&format!("{path}/stop"), None).await?),
                (WantPower::Off, None) if record.status == VmStatus::Shutoff => return Ok(record),
                (WantPower::Off, None) => {
                    return Err(MoveError::abandon(codes::move_vm_status(&record.status.to_string())));
                }
                (_, Some(_)) => {}
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Deletes the VM in its cell if it is as it was copied. From then on the copy is the VM.
    async fn switch(
        &self,
        there: &CellClient,
        state: &State,
        vm: &CellVm,
        moving: &CellMove,
        copied: Revision,
    ) -> Result<MoveStep, RequestError> {
        let path = format!("/v1/vms/{}", vm.id);
        // Hours may have passed since the copy was made, and the original must not be deleted without it.
        if there.find::<Vm>(&path).await?.is_none_or(|copy| copy.status == VmStatus::Deleting) {
            return Ok(abandoning(state, codes::move_copy_deleted()));
        }
        let headers = [(holm::PROJECT, vm.project().to_owned()), (holm::CALLER, self.caller())];
        let release = Release { key: key("switch", vm, moving), seen: moving.seen_here, copied };
        let target = format!("{VM}/{}/release", vm.id);
        match self.request(Method::POST, &target, &headers, Some(&release), TIMEOUT).await? {
            Released::Released => {}
            Released::Changed => return Ok(abandoning(state, codes::move_vm_changed())),
            Released::Deleted => return Ok(abandoning(state, codes::move_vm_deleted())),
        }
        let refusal = match moving.was_on && !vm.delete_asked {
            true => there.set_power(&format!("{path}/start"), Some(key("start", vm, moving))).await?,
            false => None,
        };
        let record = there.find::<Vm>(&path).await?;
        let record =
            record.ok_or_else(|| RequestError::Unreachable("cannot find the moved VM".to_owned()))?;
        let fault = refusal
            .filter(|_| record.power == WantPower::Off)
            .map(|problem| format!("the VM was not started again: {}", describe_refusal(&problem)));
        let report = CellVmReport { fault, ..report(vm, &record) };
        Ok(MoveStep::Moved(Box::new(report.for_version(state.version()))))
    }

    /// Removes the copy, or what there is of it, unless the other cell was removed. The VM goes on in its cell at once.
    async fn abandon(
        &self,
        there: Option<&CellClient>,
        vm: &CellVm,
        moving: &CellMove,
    ) -> Result<MoveStep, RequestError> {
        let path = format!("/v1/vms/{}", vm.id);
        if moving.was_on && !vm.delete_asked {
            self.set_power(&format!("{path}/start"), Some(key("restart", vm, moving))).await?;
        }
        let Some(there) = there else { return Ok(MoveStep::Phase(MovePhase::Ended)) };
        let headers = [(holm::PROJECT, vm.project().to_owned()), (holm::CALLER, there.caller())];
        let take_back = format!("{VM}/{}/take-back", vm.id);
        let mut taken = TakenBack::Gone;
        for n in 0..CREATE_KEYS {
            let asked =
                TakeBack { key: create_key(vm, moving, n), seen: moving.seen_there, even_if_built: false };
            taken = there.request(Method::POST, &take_back, &headers, Some(&asked), TIMEOUT).await?;
        }
        if taken == TakenBack::Gone {
            return Ok(MoveStep::Phase(MovePhase::Ended));
        }
        if let (TakenBack::Built, Some(copy)) = (taken, there.find::<Vm>(&path).await?) {
            // Only this very copy: a later move may have brought another one when this arrives.
            let expected = (IF_MATCH.as_str(), format!("\"{}\"", copy.revision));
            let headers = [(holm::CALLER, there.caller()), expected];
            if copy.protected {
                // The next attempt deletes the copy.
                there.unprotect(&path, &copy).await?;
            } else {
                there.request::<IgnoredAny>(Method::DELETE, &path, &headers, None::<&()>, TIMEOUT).await?;
            }
        }
        Err(RequestError::Unreachable("the copy is being deleted".to_owned()))
    }

    /// Starts or stops the VM. Returns the cell's refusal, which usually means that the VM is gone or has that state already.
    async fn set_power(&self, path: &str, key: Option<String>) -> Result<Option<Box<Problem>>, RequestError> {
        let key = key.map(|key| (holm::IDEMPOTENCY_KEY, key));
        let headers: Vec<_> = [(holm::CALLER, self.caller())].into_iter().chain(key).collect();
        match self.request::<IgnoredAny>(Method::POST, path, &headers, None::<&()>, TIMEOUT).await {
            Ok(_) => Ok(None),
            Err(RequestError::Refused(problem)) if is_final(&problem) => Ok(Some(problem)),
            Err(error) => Err(error),
        }
    }
}

/// What the new cell shows of the VM, as its own next report will.
fn report(vm: &CellVm, shown: &Vm) -> CellVmReport {
    let port = |port: &holm_api::Port| {
        Some(CellPort {
            network: port.network.clone(),
            network_id: NetworkId(port.network_id),
            mac: port.mac.parse().ok()?,
            ip: port.ip.as_ref().and_then(|ip| ip.parse().ok()),
            publish: port.publish.clone(),
        })
    };
    CellVmReport {
        id: vm.id,
        project: shown.project.clone(),
        name: shown.name.clone(),
        status: shown.status,
        task_state: shown.task_state,
        node: shown.node.clone(),
        size: vm.size,
        flavor: shown.flavor.name.clone(),
        image: shown.image.name.clone(),
        fault: None,
        created_at: vm.created_at,
        revision: Revision(shown.revision),
        on_site: false,
        hypervisor: shown.hypervisor.as_ref().map(|hypervisor| hypervisor.kind),
        ports: shown.ports.iter().filter_map(port).collect(),
        metadata: vm.metadata.clone(),
    }
}
