//! Calls the VMM for the daemon, in the same queue as the shim's own calls. A daemon that replaces a killed one
//! therefore sees the effect of every call that its predecessor made.

use std::time::Instant;

use super::protocol::{Endpoint, Reply, Status};
use super::run::Run;
use crate::vm_state::Phase;
use crate::vmm_process::client::{Call, CallError};

impl Run {
    pub(super) fn forward(&mut self, client: u64, endpoint: Endpoint, body: String, now: Instant) {
        // `vm.resize-disk` resumes a paused disk, which could then change while a snapshot copies it.
        let is_allowed = match self.phase {
            Phase::Running | Phase::Paused if endpoint == Endpoint::Info => true,
            Phase::Running => self.pause.is_idle(),
            _ => false,
        };
        if !is_allowed {
            return self.reply(client, Reply::NotRunning, now);
        }
        if self.screen.delays(endpoint, &body) {
            return self.reply(client, Reply::Busy, now);
        }
        self.has_asked_for_device |= endpoint == Endpoint::RemoveDevice;
        self.api.submit(Call::Forward { client, endpoint, body }, now);
    }

    pub(super) fn forward_answered(&mut self, client: u64, result: Result<Vec<u8>, CallError>, now: Instant) {
        let reply = match result {
            Ok(body) => Reply::Done(String::from_utf8_lossy(&body).into_owned()),
            Err(CallError::Refused(why)) => Reply::Refused(why),
            Err(CallError::Broken(_)) => Reply::Lost,
        };
        self.reply(client, reply, now);
    }

    pub(super) fn reply(&mut self, client: u64, reply: Reply, now: Instant) {
        let status = Status { reply: Some(reply), ..self.status(now) };
        self.control.answer(client, &status);
    }
}
