//! The problems of an open cluster, of single sign-on and of the export of the audit log. Nodes report them among their capabilities.

use crate::rules::open_access::is_open_by_default;
use crate::rules::web_service::{AUDIT_COPY_ERROR, AUDIT_EXPORT_ERROR, SIGN_IN_ERROR, fact, sign_in_stamp};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

pub fn open_by_default(state: &State) -> Vec<Message> {
    Vec::from_iter(is_open_by_default(state).then(codes::problem_cluster_open))
}

pub fn failing_sign_ins(state: &State) -> Vec<Message> {
    let Some(stamp) = sign_in_stamp(&state.access) else { return Vec::new() };
    let failing = state.nodes.values().filter_map(|node| {
        let cause = fact(node, SIGN_IN_ERROR)?.strip_prefix(&stamp)?.trim_start();
        Some(codes::problem_sign_ins_failing(&node.name, &cause))
    });
    failing.collect()
}

pub fn failing_export(state: &State) -> Vec<Message> {
    let nodes = state.nodes.values().filter(|node| node.up && state.access.audit_export.is_some());
    let failing = nodes.filter_map(|node| {
        Some((node, fact(node, AUDIT_EXPORT_ERROR).or_else(|| fact(node, AUDIT_COPY_ERROR))?))
    });
    failing.map(|(node, cause)| codes::problem_audit_export(&node.name, &cause)).collect()
}
