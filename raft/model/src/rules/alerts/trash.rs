//! The problem of a node that has lost items of its trash before their time.

use super::verdict::{Readings, Verdict};
use crate::records::alert::AlertKind;
use crate::records::node::Node;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

pub fn evicted(state: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let Some(evictions) = state.alerts.evictions.get(&node.id).filter(|it| it.is_recent(readings.now)) else {
        return Verdict::Clear;
    };
    let mut items: Vec<Message> = evictions.names.iter().map(|name| name.as_str().into()).collect();
    let more = evictions.count - items.len();
    items.extend((more > 0).then(|| codes::more(&more)));
    Verdict::Problem(codes::problem_trash_evicted(&node.name, &items))
}
