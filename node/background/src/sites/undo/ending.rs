//! The end of an undo, after its last step: the VMs run again, and the records have their earlier owners.

use std::collections::BTreeSet;

use holm_api::Code;
use holm_model::command::SiteReport;
use holm_model::vm::VmStatus;
use holm_node_ops::proof::is_meant_to_run;
use holm_node_ops::sites::undo::{UndoOrder, taken_from};
use holm_node_ops::vms::power;
use holm_node_ops::{Failure, Result};
use holm_site_file::Site;
use holm_site_file::reverse::Reversal;
use holm_wording::Worded;

use crate::sites::application::OWNED_AT_ONCE;
use crate::sites::handle::is_transient;
use crate::sites::progress::Application;
use crate::sites::verification;

impl Application<'_> {
    pub(super) async fn end_undo(
        &mut self,
        order: &UndoOrder,
        reversal: &Reversal,
        starts: &BTreeSet<String>,
    ) -> Result<String> {
        // One VM that cannot start must not keep the others off.
        let mut started = Ok(());
        for name in starts {
            match Box::pin(self.start_again(name)).await {
                Err(failure) if is_transient(&failure) => return Err(failure),
                result => started = started.and(result),
            }
        }
        started?;
        // Only owned VMs are verified, so the adopted ones are released afterwards.
        let verified = Box::pin(self.verify_undo(order, starts)).await;
        if !verified.as_ref().is_err_and(is_transient) {
            for part in reversal.owned.chunks(OWNED_AT_ONCE) {
                self.report(SiteReport::Own { records: part.to_vec(), changing: Vec::new() }).await?;
            }
        }
        verified?;
        self.give_back().await?;
        let exceptions =
            if self.progress.notes.is_empty() { "" } else { ", with the exceptions in the warnings" };
        Ok(format!("the rollout's changes are undone{exceptions}"))
    }

    async fn give_back(&self) -> Result<()> {
        let (published, project) = (self.site.app.raft.state(), &self.site.project);
        let Some(from) = taken_from(&published.state, project, &self.site.name) else { return Ok(()) };
        if published.state.fleet.site(project.name(), from).is_some_and(|it| it.is_at_work()) {
            let detail = format!("site file `{from}` is being applied, so its records cannot return to it");
            return Err(Failure::new(Code::WrongState, detail).hint("wait, and run `holm rollout resume`"));
        }
        self.report(SiteReport::GiveBack).await
    }

    async fn start_again(&mut self, name: &str) -> Result<()> {
        self.wait_until_idle(name).await?;
        let site = self.site;
        let published = site.app.raft.state();
        let vm = site.project.find_vm(&published.state, name)?;
        if vm.status != VmStatus::Error && is_meant_to_run(&published.state, vm) {
            return Ok(());
        }
        self.report(SiteReport::Own { records: Vec::new(), changing: vec![name.to_owned()] }).await?;
        let started = Box::pin(power::start(&site.app, &self.order.intent(&site.project), name)).await;
        started.map(drop).map_err(|failure| {
            let detail = format!("VM {name} cannot start after the undo: {}", failure.detail);
            Failure { detail, ..failure }
        })
    }

    async fn verify_undo(&mut self, order: &UndoOrder, starts: &BTreeSet<String>) -> Result<()> {
        Box::pin(verification::verify(self, &Site::default())).await?;
        // That verification accepts a VM that is off. A new plan names those that have halted in the meantime.
        let mut names = starts.clone();
        names.extend(Box::pin(self.plan_undo(order)).await?.starts);
        for name in &names {
            let id = self.site.project.find_vm(&self.state(), name)?.id;
            self.wait_until_released(id).await?;
            self.wait_until_idle(name).await?;
        }
        let state = self.state();
        for name in &names {
            let vm = self.site.project.find_vm(&state, name)?;
            let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
            let why = match (vm.status, &vm.fault) {
                _ if !node.is_some_and(|node| node.up) => "it has no node that is up".to_owned(),
                (VmStatus::Active | VmStatus::Migrating, _) => continue,
                (_, Some(fault)) => fault.message.worded(),
                (status, None) => format!("it is {status}"),
            };
            let detail = format!("VM {name} does not run after the undo: {why}");
            let hint = format!("check `holm vm log {name}` in the cell, and run `holm rollout resume`");
            return Err(Failure::new(Code::WrongState, detail).hint(hint));
        }
        Ok(())
    }
}
