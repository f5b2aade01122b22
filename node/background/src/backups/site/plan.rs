//! Decides the next step of a site restore.

use holm_model::backup::{SiteRestore, SiteVm, SiteVmState};
use holm_model::command::SiteRestoreStep;
use holm_model::names::qualified_name;
use holm_model::operation::{Operation, OperationState};
use holm_model::{State, lost_disks};
use holm_node_ops::node_name;
use holm_node_ops::operations::result_message;
use holm_wording::Worded;

use super::survey::{self, failed};
use super::volumes;

/// The restores share the link to the repository.
const RESTORES_AT_ONCE: usize = 4;
/// It limits the size of a log entry.
const VMS_PER_ENTRY: usize = 100;
const REFUSALS_SHOWN: usize = 3;

pub enum Next {
    Propose(SiteRestoreStep),
    Restore(Box<SiteVm>),
}

/// None while the restore waits for other operations.
pub fn next(state: &State, site: &SiteRestore) -> Option<Next> {
    for id in site.scans.iter().filter(|_| site.vms.is_empty()) {
        let scan = state.operations.get(id);
        if let Err(cause) = outcome(state, scan)? {
            let name = scan.map_or("", |it| it.target.name.as_str());
            let reason = format!(
                "The repository {name} cannot be read. Repair it, or choose another repository. {cause}"
            );
            return Some(Next::Propose(SiteRestoreStep::Fail(reason)));
        }
    }
    let record = |vms| Some(Next::Propose(SiteRestoreStep::Record(vms)));
    let with = |wanted: SiteVmState| site.vms.values().filter(move |vm| vm.state == wanted);
    if let Some(vm) = with(SiteVmState::Restoring).find_map(|vm| ended(state, vm)) {
        return record(vec![vm]);
    }
    let running = with(SiteVmState::Restoring).count();
    if let Some(vm) = with(SiteVmState::Pending).next().filter(|_| running < RESTORES_AT_ONCE) {
        return match begun(state, site, vm) {
            Some(vm) => record(vec![vm]),
            None => Some(Next::Restore(Box::new(vm.clone()))),
        };
    }
    if running > 0 {
        return None;
    }
    let is_new = |vm: &SiteVm| !site.vms.contains_key(&qualified_name(&vm.project, &vm.name));
    for find in [survey::all, volumes::all] {
        let new: Vec<SiteVm> = find(state, site).into_iter().filter(is_new).take(VMS_PER_ENTRY).collect();
        if !new.is_empty() {
            return record(new);
        }
    }
    Some(Next::Propose(SiteRestoreStep::Finish))
}

/// None while the operation is running.
fn outcome(state: &State, operation: Option<&Operation>) -> Option<Result<(), String>> {
    let Some(operation) = operation else {
        return Some(
            Err("The result is unknown, because the record of its operation was removed".to_owned()),
        );
    };
    let end = operation.end.as_ref()?;
    Some(match operation.state() {
        OperationState::Succeeded => Ok(()),
        _ => Err(result_message(state, operation, &end.result)),
    })
}

/// Finds the restore that an earlier attempt has begun but not recorded.
fn begun(state: &State, site: &SiteRestore, vm: &SiteVm) -> Option<SiteVm> {
    let backup = vm.backup?.1.to_string();
    let is_own = |it: &&Operation| {
        let place = it.restore().and_then(|restore| restore.request.place.as_ref());
        it.began > site.began
            && (&it.project, &it.target.name) == (&vm.project, &vm.name)
            && place.is_some_and(|place| place.ends_with(&backup))
    };
    let operation = state.operations.values().filter(is_own).max_by_key(|it| it.began)?;
    Some(survey::following(vm.clone(), operation))
}

/// The result of a restore that has ended, or that cannot continue without the user.
fn ended(state: &State, vm: &SiteVm) -> Option<SiteVm> {
    let result = outcome(state, vm.operation.and_then(|id| state.operations.get(&id)));
    Some(match result.or_else(|| obstacle(state, vm).map(Err))? {
        Ok(()) => SiteVm { state: SiteVmState::Restored, ..vm.clone() },
        Err(cause) if vm.volume().is_some() => volumes::failed(vm.clone(), &cause),
        Err(cause) => failed(vm.clone(), &cause),
    })
}

fn obstacle(state: &State, entry: &SiteVm) -> Option<String> {
    let vm = state.vms.get(&entry.vm?)?;
    if lost_disks::needs_node(state, vm) || vm.waits() && !vm.refusals.is_empty() {
        let cause = vm.fault.as_ref().map_or_else(|| "it has no node".to_owned(), |it| it.message.worded());
        let refusals = vm.refusals.iter().take(REFUSALS_SHOWN);
        let reasons =
            refusals.map(|it| format!("Node {}: {}", node_name(state, it.node), it.message.worded()));
        let cause = std::iter::once(cause).chain(reasons).collect::<Vec<_>>().join(". ");
        return Some(format!("{cause}. See `holm vm explain {}`", qualified_name(&vm.project, &vm.name)));
    }
    survey::down_node(state, vm)
}
