//! Finds how much of a divisible batch N+1 admits: the longest first part without objections. Apply then refuses the
//! VMs behind it one by one, and takes the first part.

use holm_model::command::CreateVms;
use holm_model::{Actor, Command, Revision, State, Timestamp};

use crate::decide::admission::objections;
use crate::decide::n_plus_one::NPlusOneChecker;

/// A batch that is admitted in part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdmittedPrefix {
    /// The batch as [`crate::decide::admission::admitted_at`] has it, with the VMs that are not admitted marked as not
    /// judged.
    pub command: Command,
    /// Number of admitted VMs.
    pub vms: usize,
    /// Objections to one VM more.
    pub objections: Vec<String>,
}

/// The part of a batch that is admitted, given the objections `said` to the whole. `None` if the batch is atomic, or if
/// no VM of it is admitted.
pub fn admissible_prefix(
    judge: &mut NPlusOneChecker,
    state: &State,
    at: Timestamp,
    actor: &Actor,
    command: &Command,
    said: Vec<String>,
) -> Option<AdmittedPrefix> {
    let Command::CreateVms(batch) = command else { return None };
    if batch.atomic {
        return None;
    }
    let (mut vms, mut too_many, mut objections_to_more) = (0, batch.items.len(), said);
    while too_many - vms > 1 {
        let half = vms + (too_many - vms) / 2;
        let first = Command::CreateVms(CreateVms { items: batch.items[..half].to_vec(), atomic: false });
        // A VM that apply refuses takes no room.
        let said = objections(judge, state, at, actor, &first).unwrap_or_default();
        if said.is_empty() {
            vms = half;
        } else {
            (too_many, objections_to_more) = (half, said);
        }
    }
    let mut part = batch.clone();
    part.items.iter_mut().skip(vms).for_each(|vm| vm.admitted = Some(Revision::default()));
    (vms > 0).then_some(AdmittedPrefix {
        command: Command::CreateVms(part),
        vms,
        objections: objections_to_more,
    })
}
