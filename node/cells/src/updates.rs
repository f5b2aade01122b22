//! Updates of a cell: the cell builds them from its state, and its top turns them into reports. Pure: the simulation of cells uses
//! this code too.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use holm_model::cell::{CellProblems, CellSummary};
use holm_model::cell_vm::{CellPort, CellVm, MovePhase};
use holm_model::cells::{Cells, Tally};
use holm_model::command::{CellVmReport, ReportCell};
use holm_model::event::Since;
use holm_model::link::INTERVAL_S;
use holm_model::shared::Shared;
use holm_model::version::Feature;
use holm_model::vm::Vm;
use holm_model::{ClusterId, Kind, Revision, State, Timestamp, VmId};
use holm_wording::Worded;

use super::exchange::{CellUpdate, UpdateQuery};

/// Fewest VMs in one answer, if there are more to tell; VMs that one entry changed come together.
const VMS_AT_ONCE: usize = 1_000;
/// Time between two comparisons of all ids with one cell.
const COMPARE_AGAIN: Duration = Duration::from_secs(30);

/// The known revision of a cell is recorded after so many changes that needed no report. An idempotency window is four times as long.
pub const KEEP_UP: u64 = 4_096;

/// What the cluster in `state` has to tell its top.
pub fn make(state: &State, query: &UpdateQuery) -> CellUpdate {
    let mut changed: Vec<&Vm> = state.vms.values().filter(|vm| vm.revision > query.since).collect();
    changed.sort_by_key(|vm| vm.revision);
    let last = changed.get(VMS_AT_ONCE).map(|vm| vm.revision);
    let cut = last.map_or(changed.len(), |last| changed.partition_point(|vm| vm.revision <= last));
    let has_more = cut < changed.len();
    changed.truncate(cut);
    CellUpdate {
        revision: last.filter(|_| has_more).unwrap_or(state.revision),
        has_more,
        summary: holm_sched::cell_summary(state),
        vms: changed.into_iter().map(|vm| report(state, vm)).collect(),
        deleted: deleted(state, query.since),
        tally: Tally::of(state.vms.keys().copied()),
        ids: query.with_ids.then(|| state.vms.keys().copied().collect()),
        common: state.top.as_ref().map(|top| top.common.as_of).unwrap_or_default(),
        has_details: true,
        sites: None,
        digest: None,
    }
}

fn deleted(state: &State, since: Revision) -> Vec<VmId> {
    let Since::Events(events) = state.events.since(since) else { return Vec::new() };
    let deleted = events.iter().filter(|event| event.kind == Kind::Vm && event.what == "deleted");
    let ids = deleted.filter_map(|event| event.id.parse::<VmId>().ok());
    ids.filter(|id| !state.vms.contains_key(id)).collect()
}

fn report(state: &State, vm: &Vm) -> CellVmReport {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    let port = |port: &holm_model::port::Port| CellPort {
        network: state.networks.get(&port.network).map(|network| network.name.clone()).unwrap_or_default(),
        network_id: port.network,
        mac: port.mac,
        ip: port.ip,
        publish: port.publish.iter().map(ToString::to_string).collect(),
    };
    CellVmReport {
        id: vm.id,
        project: vm.project.clone(),
        name: vm.name.clone(),
        status: vm.status,
        task_state: vm.task_state,
        node: node.map(|node| node.name.clone()),
        size: vm.spec.size,
        flavor: vm.spec.flavor_name.clone(),
        image: state.images.get(&vm.spec.image).map(|image| image.name.clone()).unwrap_or_default(),
        fault: holm_model::disk_faults::shown_fault(state, vm).map(|fault| fault.message.worded()),
        created_at: vm.created_at,
        revision: vm.revision,
        on_site: !vm.from_top,
        hypervisor: node.and_then(|node| node.report.as_ref()).map(|report| report.hypervisor.kind),
        ports: state.ports_of(vm.id).iter().map(port).collect(),
        metadata: vm.metadata.clone(),
    }
}

/// The progress of a top's leader in polling one cell. A new leader starts from the recorded revision.
#[derive(Clone, Debug)]
pub struct UpdateTracker {
    cell: ClusterId,
    /// Revision of the cell's state up to which its VMs are known.
    since: Revision,
    /// Whether the next question asks for the ids of all VMs.
    pub with_ids: bool,
    compared_at: Option<Timestamp>,
    /// VMs that changed in this cell during the last step of their move to it, each with the revision before that change. The top
    /// ignores such a report, because it still has the VM in the former cell, so it must request the report again after the move.
    arriving: BTreeMap<VmId, Revision>,
    /// Whether this leader has checked that the top has the hypervisors and ports of the cell's VMs.
    has_checked_details: bool,
}

impl UpdateTracker {
    /// Goes on from what the top knows.
    pub fn new(state: &State, cell: ClusterId) -> Self {
        let since = state.cells.cells.get(&cell).map(|cell| cell.known).unwrap_or_default();
        Self {
            cell,
            since,
            with_ids: false,
            compared_at: None,
            arriving: BTreeMap::new(),
            has_checked_details: false,
        }
    }

    /// Whether a report must be requested again soon, so that the next query should not wait long for changes.
    pub fn expects_arrival(&self) -> bool {
        !self.arriving.is_empty()
    }

    /// The next query.
    pub fn query(&self) -> UpdateQuery {
        UpdateQuery { since: self.since, with_ids: self.with_ids, ..UpdateQuery::default() }
    }

    /// The report to record; none if the top knows all of this.
    pub fn report(&mut self, state: &State, update: &CellUpdate) -> Option<ReportCell> {
        let cell = state.cells.cells.get(&self.cell)?;
        for vm in update.vms.iter().filter(|vm| is_arriving(state, self.cell, vm.id)) {
            self.arriving.entry(vm.id).or_insert(Revision(vm.revision.0.saturating_sub(1)));
        }
        // The next leader continues from the recorded revision, so that must stay before the reports that are still needed.
        let oldest = Revision(update.revision.0.saturating_sub(KEEP_UP));
        let known = self.arriving.values().min().map_or(update.revision, |before| oldest.max(*before));
        let vms = update.vms.iter().map(|vm| vm.clone().for_version(state.version()));
        let is_known = |id: &&VmId| {
            let known = state.cells.vms().get(*id);
            // A delayed update may be older than the VM's move to this cell.
            known.is_some_and(|vm| {
                vm.cell == Some(self.cell) && (1..=update.revision.0).contains(&vm.reported.0)
            })
        };
        let absent =
            update.ids.as_ref().map(|ids| compare(&state.cells, self.cell, ids).0).unwrap_or_default();
        let gone: BTreeSet<VmId> = update.deleted.iter().chain(&absent).filter(is_known).copied().collect();
        // A report must not raise the version of the top.
        let backups = update.summary.backups.filter(|_| state.supports(Feature::Repositories));
        let problems = update.summary.problems.as_ref().filter(|_| state.supports(Feature::Problems));
        let hosts = update.summary.hosts.as_ref().filter(|_| state.supports(Feature::ReleaseArchives));
        let roster = update.summary.roster.as_ref().filter(|_| state.supports(Feature::Lines));
        let report = ReportCell {
            up: cell.up || !update.has_more,
            known,
            summary: Some(CellSummary {
                backups,
                problems: problems.map(CellProblems::bounded),
                hosts: hosts.map(holm_model::cell::HostSummary::bounded),
                version: update.summary.version.filter(|_| state.supports(Feature::People)),
                interval_s: update
                    .summary
                    .interval_s
                    .filter(|it| state.supports(Feature::LinkInterval) && INTERVAL_S.contains(it)),
                software: update
                    .summary
                    .software
                    .as_ref()
                    .filter(|_| state.supports(Feature::HostUpdates))
                    .map(holm_model::cell::bounded_software),
                repository: update
                    .summary
                    .repository
                    .as_deref()
                    .filter(|_| state.supports(Feature::CellAdoptions))
                    .map(|it| holm_model::limits::clip(&it.replace(char::is_control, ""))),
                newest_volumes: (update.summary.newest_volumes.iter())
                    .filter(|_| state.supports(Feature::CellAdoptions))
                    .take(CellSummary::VOLUMES_MAX)
                    .map(|(id, name)| (*id, holm_model::limits::clip(&name.replace(char::is_control, ""))))
                    .collect(),
                roster: roster.map(holm_model::line::Roster::bounded),
                ..update.summary.clone()
            }),
            vms: vms.filter(|vm| has_changes(state, self.cell, vm)).collect(),
            gone: gone.into_iter().collect(),
            common: Some(update.common).filter(|common| !update.has_more && cell.common != *common),
            ..empty_report(state, self.cell)
        };
        let has_changes = cell.up != report.up
            || report.common.is_some()
            || cell.summary != report.summary
            // Hand-overs name the revision that the top knows, and must not be too old for the cell.
            || known.0 > cell.known.0 + KEEP_UP
            || !report.vms.is_empty()
            || !report.gone.is_empty();
        has_changes.then_some(report)
    }

    /// Advances past an `update` whose report is in `state`.
    pub fn advance(&mut self, state: &State, update: &CellUpdate, now: Timestamp) {
        let is_missing = update.ids.as_ref().is_some_and(|ids| compare(&state.cells, self.cell, ids).1);
        // The top lacks VMs that have not changed lately: it was restored, or another cell had them.
        self.since = if is_missing { Revision::default() } else { update.revision };
        self.arriving.retain(|vm, before| {
            let waits = is_arriving(state, self.cell, *vm);
            if !waits {
                self.since = self.since.min(*before);
            }
            waits
        });
        let can_store = state.supports(Feature::CellVmDetails);
        if can_store && update.has_details && !update.has_more && !self.has_checked_details {
            self.has_checked_details = true;
            // VMs that have not changed since the top or the cell was upgraded.
            if state.cells.vms_in(self.cell).any(|vm| vm.node.is_some() && vm.hypervisor.is_none()) {
                self.since = Revision::default();
            }
        }
        let agrees = update.has_more || is_missing || state.cells.tally(self.cell) == update.tally;
        let pause = u64::try_from(COMPARE_AGAIN.as_millis()).unwrap_or(u64::MAX);
        let may_compare = self.compared_at.is_none_or(|at| now.since_ms(at) > pause);
        self.with_ids = !agrees && may_compare;
        if self.with_ids {
            self.compared_at = Some(now);
        }
    }
}

/// Whether the VM is in the last step of a move to `cell`.
fn is_arriving(state: &State, cell: ClusterId, vm: VmId) -> bool {
    let moving = state.cells.vms().get(&vm).and_then(CellVm::move_under_way);
    moving.is_some_and(|moving| moving.to == cell && matches!(moving.phase, MovePhase::Switching { .. }))
}

/// A report without changes.
pub fn empty_report(state: &State, cell: ClusterId) -> ReportCell {
    let known = state.cells.cells.get(&cell);
    ReportCell {
        leadership: state.leadership.map(|leadership| leadership.revision).unwrap_or_default(),
        cell,
        up: known.is_some_and(|cell| cell.up),
        summary: None,
        known: known.map(|cell| cell.known).unwrap_or_default(),
        vms: Vec::new(),
        gone: Vec::new(),
        common: None,
    }
}

/// VMs that the top has and the cell has not, and whether the cell has some that the top has not.
fn compare(cells: &Cells, cell: ClusterId, ids: &[VmId]) -> (Vec<VmId>, bool) {
    let theirs: BTreeSet<VmId> = ids.iter().copied().collect();
    let is_reported = |vm: &&CellVm| vm.cell == Some(cell) && vm.reported.0 > 0;
    let ours: BTreeSet<VmId> = cells.vms().values().filter(is_reported).map(|vm| vm.id).collect();
    (ours.difference(&theirs).copied().collect(), theirs.difference(&ours).next().is_some())
}

/// Whether the top has the VM otherwise than the cell reports it.
fn has_changes(state: &State, cell: ClusterId, report: &CellVmReport) -> bool {
    let Some(vm) = state.cells.vms().get(&report.id) else { return true };
    let text = |text: &Option<Shared<String>>| text.as_ref().map(|text| (**text).clone());
    vm.cell != Some(cell)
        || vm.reported.0 == 0
        || vm.request.is_some()
        || vm.on_site != report.on_site
        || (vm.status, vm.task_state, vm.size) != (report.status, report.task_state, report.size)
        || (vm.hypervisor, &vm.ports) != (report.hypervisor, &report.ports)
        || vm.metadata != report.metadata
        || state.supports(Feature::CellVmDetails) && vm.name() != report.name
        || (text(&vm.node), vm.fault.as_ref().map(|fault| fault.worded()))
            != (report.node.clone(), report.fault.clone())
}
