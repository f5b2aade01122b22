//! The problems of the operating system on a node's host.

use super::verdict::{Readings, Verdict};
use crate::records::alert::AlertKind;
use crate::records::host_software::{OLD_DAYS, is_old};
use crate::records::node::Node;
use crate::state::replicated::State;
use crate::values::codes;

pub fn failed(_: &State, _: &Readings, _: AlertKind, node: &Node) -> Verdict {
    node.software().and_then(|host| Some(codes::update_failed(&node.name, host.failure.as_ref()?))).into()
}

pub fn due(_: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let Some(host) = node.software() else { return Verdict::Clear };
    match host.pending {
        None => Verdict::Undecided,
        Some(pending) if !pending.security_since.is_some_and(|since| is_old(since, readings.now)) => {
            Verdict::Clear
        }
        Some(_) if host.is_enabled => {
            Verdict::Problem(codes::problem_security_updates(&node.name, &OLD_DAYS))
        }
        Some(_) => Verdict::Expected(codes::problem_unmanaged_updates(&node.name, &OLD_DAYS)),
    }
}

pub fn unknown(_: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let Some(host) = node.software().filter(|host| !host.is_simulated) else { return Verdict::Clear };
    match host.pending.filter(|_| host.unknown.is_none()) {
        None => Verdict::Expected(codes::problem_updates_unknown(
            &node.name,
            &host.unknown.clone().unwrap_or_default(),
        )),
        Some(pending) if is_old(pending.as_of, readings.now) => {
            Verdict::Expected(codes::problem_package_lists_old(&node.name, &OLD_DAYS))
        }
        Some(_) => Verdict::Clear,
    }
}
