//! One call of the top, as all parts of its order see it.

use holm_model::State;
use holm_model::secret::Digest;
use holm_model::site::{Progress, Stage};
use holm_node_base::app::Shared;
use holm_node_cells::exchange::HostCall;

use crate::{Caller, Intent, Result};

/// The state of one part of the order.
pub enum Part {
    Open(Progress),
    Done(String),
    /// The order needed no work.
    Unneeded(String),
}

pub fn open(stage: Stage, message: impl Into<String>) -> Result<Part> {
    Ok(Part::Open(Progress::new(stage, message)))
}

pub struct Visit<'a> {
    pub app: &'a Shared,
    pub intent: &'a Intent,
    pub call: &'a HostCall,
    pub state: &'a State,
}

impl Visit<'_> {
    /// The progress of an order that may not begin now.
    pub fn held(&self) -> Option<Result<Part>> {
        match self.call.is_replaced {
            true => Some(open(Stage::Skipped, "a later rollout has replaced this one")),
            false => self.call.is_held.then(|| open(Stage::Waiting, "the rollout is paused or has failed")),
        }
    }

    /// Its actor names the ticket.
    pub fn own_intent(&self) -> Intent {
        let ticket = self.call.ticket;
        let digest = Digest::of(&serde_json::to_vec(&ticket).expect("a ticket is plain data")).to_string();
        let caller = Caller {
            name: format!("top/rollout-{}-{digest:.8}", ticket.rollout),
            ..self.intent.caller.clone()
        };
        Intent::new(caller, self.intent.project.clone(), &[])
    }
}
