//! The wait for a request about the file of a volume.

use holm_api::wait::step;

use crate::client::Ticket;
use crate::commands::Context;
use crate::commands::wait::{DOWN, Wait};
use crate::work::Work;

pub fn of<'a>(cx: &'a Context, name: &str, ticket: Ticket, work: Work<'a>) -> Wait<'a> {
    let look = format!("the cluster is still working on the request. Run `holm volume show {name}` to check");
    Wait::new(cx, ticket, work, &format!("volume `{name}`"), &look).stop_at(step::NODE_DOWN, DOWN)
}
