//! The steps of an undo that bring a root disk back from the trash.

use holm_api::{Code, StopVm};
use holm_model::command::SiteReport;
use holm_model::operation::{Operation, OperationResult};
use holm_model::vm::{VmStatus, WantPower};
use holm_model::{NodeId, Outcome, State, holds};
use holm_node_ops::admission::perform_admitted;
use holm_node_ops::operations::result_message;
use holm_node_ops::restores::space::check_trash;
use holm_node_ops::sites::step::is_freeing;
use holm_node_ops::sites::undo::{migration, restore_command};
use holm_node_ops::vms::migrate::{Migrated, migrate};
use holm_node_ops::vms::power;
use holm_node_ops::{Accepted, Basis, Failure, Result};
use holm_site_file::reverse::Trashed;
use holm_site_file::{Step, VmStep, Work};

use crate::sites::application::start_stopped_vm;
use crate::sites::progress::Application;

impl Application<'_> {
    /// With `must_run`, a VM that has halted starts again with its earlier disk.
    pub(super) async fn make_with_disk(
        &mut self,
        step: &Step,
        trashed: Trashed,
        must_run: bool,
    ) -> Result<()> {
        let (site, name) = (self.site, step.name());
        match &step.work {
            Work::Vm(VmStep::Delete) => {
                Box::pin(self.move_to_disk(name, trashed)).await?;
                Box::pin(self.repeat(step)).await
            }
            Work::Vm(VmStep::Create(_)) => {
                // Other VMs may still hold its name, its volumes or its capacity.
                self.wait_for_vms(|state| {
                    let is_up = |id: NodeId| state.nodes.get(&id).is_some_and(|node| node.up);
                    let mut vms =
                        state.vms.values().filter(|vm| vm.project == site.project.name() && is_freeing(vm));
                    vms.find(|vm| vm.claim.as_ref().is_none_or(|it| is_up(it.node))).map(|vm| vm.name.clone())
                })
                .await?;
                Box::pin(self.restore_item(step, trashed)).await
            }
            _ => {
                let published = site.app.raft.state();
                let vm = site.project.find_vm(&published.state, name)?;
                if must_run || vm.power.want == WantPower::On {
                    // Another leader would not learn that the restore has failed to start the VM.
                    self.report(SiteReport::Stopped(Some(vm.id))).await?;
                    // A guest that keeps crashing is never idle.
                    if must_run && vm.power.want == WantPower::On && vm.status != VmStatus::Active {
                        let stop = StopVm { force: true, timeout_s: None };
                        Box::pin(power::stop(&site.app, &self.order.intent(&site.project), name, &stop))
                            .await?;
                    }
                }
                Box::pin(self.move_to_disk(name, trashed)).await?;
                self.wait_until_idle(name).await?;
                Box::pin(self.restore_item(step, trashed)).await?;
                start_stopped_vm(site, self.number).await
            }
        }
    }

    async fn move_to_disk(&mut self, name: &str, trashed: Trashed) -> Result<()> {
        let (site, intent) = (self.site, self.order.intent(&self.site.project));
        let node = site.project.find_vm(&self.state(), name)?.claim.as_ref().map(|claim| claim.node);
        if node.is_some_and(|node| node != trashed.node) {
            self.wait_until_idle(name).await?;
        }
        let published = site.app.raft.state();
        let Some(body) = migration(&site.app, &intent, &published.state, name, trashed).await? else {
            return Ok(());
        };
        match Box::pin(migrate(&site.app, &intent, name, &body)).await? {
            Migrated::Begun(accepted) => self.wait_for_operation(name, &accepted).await,
            Migrated::AlreadyThere(..) => Ok(()),
        }
    }

    async fn restore_item(&mut self, step: &Step, trashed: Trashed) -> Result<()> {
        let (site, intent) = (self.site, self.order.intent(&self.site.project));
        let build = |state: &State| restore_command(state, &site.project, step, trashed);
        let now = site.app.raft.state();
        if matches!(step.work, Work::Vm(VmStep::UpdateImage(_)))
            && let Some(item) = now.state.trash.get(&trashed.item)
        {
            Box::pin(check_trash(&site.app, &now.state, item)).await?;
        }
        let admitted = Box::pin(perform_admitted(&site.app, &intent, Basis::Fresh, &build)).await?;
        admitted.warnings.iter().for_each(|warning| self.note(format!("VM {}: {warning}", step.name())));
        self.wait_for_operation(step.name(), &admitted.accepted).await
    }

    async fn wait_for_operation(&mut self, name: &str, accepted: &Accepted) -> Result<()> {
        let Outcome::Operation(id) = accepted.done.outcome else { return Err(Failure::unexpected(accepted)) };
        self.wait_for_vms(|state| {
            state.operations.get(&id).is_some_and(|it| it.is_running()).then(|| name.to_owned())
        })
        .await?;
        let state = self.state();
        // If the result is no longer recorded, the next plan shows it.
        match state.operations.get(&id).and_then(|it| Some((it, &it.end.as_ref()?.result))) {
            // Later steps give the VM the networks, groups and volumes that the undo has created again.
            Some((operation, OperationResult::Incomplete { .. })) if lacks_parts(&state, operation) => Ok(()),
            Some((operation, result)) if *result != OperationResult::Succeeded => {
                Err(Failure::new(Code::WrongState, result_message(&state, operation, result)))
            }
            _ => Ok(()),
        }
    }
}

fn lacks_parts(state: &State, operation: &Operation) -> bool {
    let vm = operation.vm().and_then(|id| state.vms.get(&id));
    vm.is_some_and(|vm| holds::incompleteness(state, vm).is_some())
}
