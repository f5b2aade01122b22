//! Refusals of the VMs of a batch that are not created.

use holm_api::{Code, RefusedVm};
use holm_model::{Reason, VmId};
use holm_wording::Worded;

use crate::Failure;
use crate::admission::refusal_of_rest;

/// Greatest number of reasons in the refusal of a whole batch, and of names with each reason.
const REASONS_MAX: usize = 5;
const NAMES_MAX: usize = 3;

/// The refusal of a whole batch: each reason with the names of its VMs, in the order of the names.
pub fn none_created(refused: &[(VmId, Reason)], names: &[String]) -> Failure {
    let mut reasons: Vec<(&Reason, Vec<&str>)> = Vec::new();
    for (name, (_, reason)) in names.iter().zip(refused) {
        match reasons.iter_mut().find(|(other, _)| *other == reason) {
            Some((_, with_it)) => with_it.push(name),
            None => reasons.push((reason, vec![name])),
        }
    }
    let sentence =
        |(reason, names): &(&Reason, Vec<&str>)| format!("{}: {}", first_names(names), reason.worded());
    let listed: Vec<String> = reasons.iter().take(REASONS_MAX).map(sentence).collect();
    let more = match reasons.len().saturating_sub(REASONS_MAX) {
        0 => String::new(),
        more => format!(". There are {more} more reasons"),
    };
    let detail = format!("none of the {} VMs was created: {}{more}", refused.len(), listed.join(". "));
    match reasons.first() {
        Some((first, _)) => Failure { detail, ..Failure::from((*first).clone()) },
        None => Failure::new(Code::Internal, detail),
    }
}

/// The first few names, and the number of the others.
fn first_names(names: &[&str]) -> String {
    let first: Vec<String> = names.iter().take(NAMES_MAX).map(|name| format!("`{name}`")).collect();
    match names.len().saturating_sub(NAMES_MAX) {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// A VM of a batch that was not created, with the reason.
pub fn refused_vm((id, reason): &(VmId, Reason), name: Option<&String>) -> RefusedVm {
    let failure = match reason {
        Reason::Unadmitted { .. } => refusal_of_rest(),
        reason => Failure::from(reason.clone()),
    };
    let name = name.cloned().unwrap_or_else(|| id.to_string());
    RefusedVm { name, code: failure.code, detail: failure.detail }
}
