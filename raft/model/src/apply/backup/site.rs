//! The record of a site restore. The leader does the work, but apply decides whether the result is a success.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::apply::context::{Cx, check_expected, not_found, wrong_state};
use crate::command::{BackupRequest, SiteRestoreChange, SiteRestoreStep};
use crate::records::backup::{SITE_RESTORES_MAX, SiteEnd, SiteOperator, SiteRestore};
use crate::records::operation::Operation;
use crate::records::vm::VmStatus;
use crate::rules::lost_disks::site_state;
use crate::rules::names::qualified_name;
use crate::values::id::{OperationId, RepositoryId, Revision};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

/// Keeps the id apart from those of other operations that begin in the same entry.
const ID_SEED: Uuid = Uuid::from_bytes(*b"holm/siterestore");

impl Cx<'_> {
    pub(super) fn change_site_restore(&mut self, change: &SiteRestoreChange) -> Result<Outcome, Reason> {
        match *change {
            SiteRestoreChange::Begin { repository, off } => {
                self.all_or_nothing(&mut |cx| cx.begin_site_restore(repository, off, None))
            }
            SiteRestoreChange::BeginAs { repository, off, ref operator } => {
                self.all_or_nothing(&mut |cx| cx.begin_site_restore(repository, off, Some(operator)))
            }
            SiteRestoreChange::Advance { id, seen, ref step } => {
                let site = self.open_site_restore(id, Some(seen))?;
                self.advance_site_restore(site, step);
                Ok(Outcome::Operation(id))
            }
            SiteRestoreChange::Cancel { id, expected } => {
                let site = self.open_site_restore(id, expected)?;
                self.end_site_restore(site, SiteEnd::Cancelled { by: self.actor.name.clone() });
                Ok(Outcome::Operation(id))
            }
        }
    }

    fn begin_site_restore(
        &mut self,
        repository: Option<RepositoryId>,
        off: bool,
        operator: Option<&SiteOperator>,
    ) -> Result<Outcome, Reason> {
        if let Some(running) = self.state.vault.running_site_restore() {
            let project = operator.and_then(|it| it.project.as_deref());
            return match (running.repository, running.off, running.project()) == (repository, off, project) {
                true => Ok(Outcome::Operation(running.id)),
                false => Err(wrong_state(codes::site_restore_running(&running.id))),
            };
        }
        let mut scans = Vec::new();
        for id in repository.map_or_else(|| self.repository_ids(), |id| vec![id]) {
            if self.repository(id)?.writer.is_none()
                && let Outcome::Operation(scan) =
                    self.begin_requested_run(id, &BackupRequest::Scan { writer: None })?
            {
                scans.push(scan);
            }
        }
        let id = Operation::id_for(ID_SEED, self.revision);
        let site = SiteRestore {
            id,
            actor: self.actor.name.clone(),
            repository,
            off,
            scans,
            vms: Default::default(),
            began: self.revision,
            started_at: self.at,
            end: None,
            revision: self.revision,
            operator: operator.cloned(),
        };
        let all = &mut self.state.vault.site_restores;
        let oldest = all.values().min_by_key(|it| it.began).map(|it| it.id);
        if let Some(oldest) = oldest.filter(|_| all.len() >= SITE_RESTORES_MAX) {
            all.remove(&oldest);
        }
        all.insert(id, site);
        self.event(Kind::Operation, id, "site-restore", "started", "");
        Ok(Outcome::Operation(id))
    }

    fn open_site_restore(&self, id: OperationId, expected: Option<Revision>) -> Result<SiteRestore, Reason> {
        let site = self.state.vault.site_restores.get(&id).ok_or_else(|| not_found(Kind::Operation, id))?;
        check_expected(expected, site.revision)?;
        match &site.end {
            Some((_, end)) => Err(wrong_state(codes::operation_finished(&id, &site_state(end).as_str()))),
            None => Ok(site.clone()),
        }
    }

    fn advance_site_restore(&mut self, mut site: SiteRestore, step: &SiteRestoreStep) {
        match step {
            SiteRestoreStep::Record(vms) => {
                for vm in vms {
                    site.vms.insert(qualified_name(&vm.project, &vm.name), vm.clone());
                }
                site.revision = self.revision;
                self.state.vault.site_restores.insert(site.id, site);
            }
            SiteRestoreStep::Finish => {
                let failed = site.vms.iter().filter(|(_, vm)| vm.state.lacks_data());
                let mut awaiting: BTreeSet<String> = failed.map(|(name, _)| name.clone()).collect();
                // A VM may have been lost again after its restore.
                for (id, loss) in &self.state.vault.lost {
                    let vm = &self.state.vms[id];
                    if loss.had_data && vm.status != VmStatus::Deleting && site.covers(&vm.project) {
                        awaiting.insert(qualified_name(&vm.project, &vm.name));
                    }
                }
                self.end_site_restore(site, SiteEnd::Finished { awaiting });
            }
            SiteRestoreStep::Fail(reason) => {
                self.end_site_restore(site, SiteEnd::Failed { reason: limits::clip(reason) })
            }
        }
    }

    pub(super) fn end_site_restore(&mut self, mut site: SiteRestore, end: SiteEnd) {
        self.event(Kind::Operation, site.id, "site-restore", site_state(&end).as_str(), "");
        (site.end, site.revision) = (Some((self.at, end)), self.revision);
        self.state.vault.site_restores.insert(site.id, site);
    }
}
