//! Messages between a top and a cell, and how a cell performs them. The mapping of refusals follows `node/cells/src/tasks.rs` and
//! `node/ops/src/cells/from_top.rs`, which use HTTP. Update this file when you change either of them.

use holm_model::command::{CopyCommon, CreateVm, DeleteVm};
use holm_model::flavor::Size;
use holm_model::vm::OnNoHost;
use holm_model::*;
use holm_node_cells::exchange::{CellUpdate, TakeBack, TakenBack, UpdateQuery};
use holm_node_cells::outcome::TaskOutcome;
use holm_node_cells::tasks::key;
use holm_node_cells::{shared_records, take_back, updates};
use holm_sched::cells::CellTask;
use holm_wording::Worded;

use super::Bug;
use super::cell::{IMAGE, SimCluster};

/// A request to a cell.
#[derive(Clone, Debug)]
pub enum Call {
    CellUpdate(UpdateQuery),
    Common(Box<CopyCommon>),
    HandOver { vm: VmId, generation: u32, key: String, seen: Revision, name: String, size: Size },
    TakeBack { vm: VmId, asked: TakeBack, why: String },
    Delete(VmId),
}

/// A cell's answer.
#[derive(Clone, Debug)]
pub enum CellReply {
    CellUpdate(Box<CellUpdate>),
    Ended(TaskOutcome),
}

/// The request that performs a task.
pub fn call(state: &State, cell: ClusterId, task: CellTask) -> Option<Call> {
    let Some(id) = task.vm() else {
        return Some(Call::Common(Box::new(shared_records::for_cell(state, cell))));
    };
    let vm = state.cells.vms().get(&id)?;
    let request = vm.request.as_deref();
    Some(match task {
        // The simulation moves no VM to another cell.
        CellTask::Share | CellTask::Move(_) => return None,
        CellTask::Delete(_) => Call::Delete(id),
        CellTask::HandOver(_) => {
            let request = request?;
            let (key, seen) = (key(vm, request), request.seen);
            Call::HandOver {
                vm: id,
                generation: state.generation(),
                key,
                seen,
                name: vm.name().to_owned(),
                size: vm.size,
            }
        }
        CellTask::TakeBack(_) => {
            let request = request?;
            let asked =
                TakeBack { key: key(vm, request), seen: request.seen, even_if_built: vm.delete_asked };
            let why = vm.fault.as_ref().map_or_else(|| "no reason".to_owned(), |fault| fault.worded());
            Call::TakeBack { vm: id, asked, why }
        }
    })
}

fn top() -> Actor {
    Actor { name: "top".to_owned(), project: "default".to_owned() }
}

/// The cell performs a request that has arrived.
pub fn perform(site: &mut SimCluster, now: u64, call: &Call, bug: Option<Bug>) -> CellReply {
    CellReply::Ended(match call {
        Call::CellUpdate(query) => return CellReply::CellUpdate(Box::new(updates::make(&site.state, query))),
        Call::Common(common) => {
            site.ask(now, Command::CopyCommon((**common).clone()));
            TaskOutcome::Done
        }
        Call::HandOver { vm, generation, .. } if is_outdated(&site.state, *generation) => {
            match site.state.vms.contains_key(vm) {
                true => TaskOutcome::Done,
                false => TaskOutcome::Refused("the request came too late".to_owned()),
            }
        }
        Call::HandOver { vm, key, seen, name, size, .. } => {
            let command = Command::CreateVm(CreateVm { from_top: true, ..create(*vm, name, *size) });
            let key = Some(IdempotencyKey { key: key.clone(), fingerprint: "create".to_owned() });
            let reply = site.propose(now, Proposal { key, seen: *seen, actor: top(), command });
            let is_there = site.state.vms.contains_key(vm);
            match reply {
                Reply::Rejected(Reason::Expired { .. }) if !is_there => {
                    TaskOutcome::Refused("the request came too late".to_owned())
                }
                Reply::Duplicate(before) if matches!(*before, Reply::Done(_)) && !is_there => {
                    TaskOutcome::Deleted
                }
                Reply::Duplicate(before) => match *before {
                    Reply::Rejected(reason) => TaskOutcome::Refused(reason.worded()),
                    _ => TaskOutcome::Done,
                },
                Reply::Rejected(reason) if !is_there => TaskOutcome::Refused(reason.worded()),
                _ => TaskOutcome::Done,
            }
        }
        Call::TakeBack { vm, asked, why } => {
            if bug != Some(Bug::KeyStaysUsable) {
                site.propose(now, take_back::use_up_key(*vm, asked, top()));
            }
            let taken = match take_back::finish(&site.state, *vm, asked.even_if_built) {
                Ok(taken) => taken,
                Err(delete) => {
                    site.ask(now, Command::DeleteVm(delete));
                    match site.state.vms.contains_key(vm) {
                        true => TakenBack::Going,
                        false => TakenBack::Gone,
                    }
                }
            };
            match taken {
                TakenBack::Gone => TaskOutcome::Refused(why.clone()),
                TakenBack::Going => TaskOutcome::Again("it is being deleted".to_owned()),
                TakenBack::Built => TaskOutcome::Done,
            }
        }
        Call::Delete(vm) => match site.ask(now, Command::DeleteVm(DeleteVm { vm: *vm, expected: None })) {
            Reply::Rejected(Reason::NotFound { .. }) => TaskOutcome::Deleted,
            _ => TaskOutcome::Again("it is being deleted".to_owned()),
        },
    })
}

/// A VM of this size, from the image that every cell has.
pub fn create(id: VmId, name: &str, size: Size) -> CreateVm {
    CreateVm {
        id,
        name: name.to_owned(),
        image: IMAGE,
        on_no_host: OnNoHost::Fail,
        size: Some(size),
        ..CreateVm::default()
    }
}

/// Whether the cell has heard of a later generation of its top.
fn is_outdated(state: &State, generation: u32) -> bool {
    state.top.as_ref().is_some_and(|top| generation < top.common.as_of.generation)
}
