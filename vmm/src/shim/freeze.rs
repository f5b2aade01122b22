//! Connects the [`Agent`](super::agent::Agent) to the run's phase and to its clients.

use std::time::Instant;

use super::agent::{AgentRequest, Response};
use super::protocol::{Reply, Status};
use super::run::Run;
use crate::vm_state::Phase;

impl Run {
    pub(super) fn call_agent(&mut self, client: u64, request: AgentRequest, now: Instant) {
        let begun = match self.phase {
            Phase::Running if self.agent.is_busy() => {
                let status = Status { reply: Some(Reply::Busy), ..self.status(now) };
                return self.control.answer(client, &status);
            }
            Phase::Running => self.agent.begin(client, request, now),
            Phase::Paused => Err("the guest is paused"),
            _ => Err("the guest is not running"),
        };
        if let Err(why) = begun {
            self.respond_for_agent(Response { client, result: Err(why.to_owned()) }, now);
        }
    }

    pub(super) fn continue_agent(&mut self, now: Instant) {
        // A frozen guest cannot shut down.
        let runs = matches!(self.phase, Phase::Running | Phase::Paused);
        for response in self.agent.advance(now, |client| runs && self.control.has(client)) {
            self.respond_for_agent(response, now);
        }
    }

    pub(super) fn respond_for_agent(&mut self, Response { client, result }: Response, now: Instant) {
        let status = match result {
            Ok(reply) => Status { reply: Some(Reply::Done(reply)), ..self.status(now) },
            Err(why) => Status { error: Some(why), ..self.status(now) },
        };
        self.control.answer(client, &status);
    }
}
