//! Whether a connection would pass, and which route, rule or node condition decides that. The result follows from the
//! cluster state alone. It does not include the guests' own firewalls, or the site's routers.

mod conditions;
mod filtering;
mod route;
mod steps;

pub use self::route::{addresses_of, has_address};
pub use self::steps::{Endpoint, Explanation, Question, Stage, Step, Verdict};
use crate::records::port::Port;
use crate::records::security_group::Direction;
use crate::state::replicated::State;

/// Explains the best way to the destination. Unless the question names a network, any interface of a VM can be called.
pub fn explain(state: &State, question: &Question) -> Explanation {
    let ports = match question.to {
        Endpoint::Vm(vm) if question.network.is_none() => state.ports_of(vm),
        _ => &[],
    };
    let over = |port: &Port| follow(state, &Question { network: Some(port.network), ..question.clone() });
    ports.iter().map(over).fold(follow(state, question), |best, other| {
        if other.verdict() < best.verdict() { other } else { best }
    })
}

/// Follows the first packet of a connection from its source to its destination.
fn follow(state: &State, question: &Question) -> Explanation {
    let route = route::find(state, question);
    let mut steps = vec![route.step.clone()];
    for (direction, crossing) in [(Direction::Egress, &route.leaves), (Direction::Ingress, &route.enters)] {
        if let Some(crossing) = crossing {
            steps.push(filtering::check(state, direction, crossing, question.protocol));
        }
    }
    steps.extend(conditions::check(state, &route, &question.project));
    Explanation { steps }
}
