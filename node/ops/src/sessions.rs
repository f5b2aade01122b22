//! The parts of sessions that are in the cluster state: their limits, and the sign-ins of people.

use holm_api::session::SetSessionLimits;
use holm_model::access::{AccessRole, SessionLimits};
use holm_model::command::PeopleChange;
use holm_model::secret::Digest;
use holm_node_base::app::App;

use super::{Accepted, Basis, Intent, Result, perform};

/// Replaces both limits.
pub async fn set_limits(app: &App, intent: &Intent, body: SetSessionLimits) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let [idle_ms, total_ms] = [body.idle_s, body.total_s].map(|limit| limit.map(|s| s.saturating_mul(1000)));
    let limits = SessionLimits { idle_ms, total_ms };
    perform(&app.raft, intent, Basis::Local, |_| Ok(PeopleChange::SetSessionLimits(limits).into())).await
}

/// Ends the caller's own sign-in, whose secret has the digest `secret`.
pub async fn end_sign_in(app: &App, intent: &Intent, secret: Digest) -> Result<Accepted> {
    perform(&app.raft, intent, Basis::Local, |_| Ok(PeopleChange::EndSignIn { secret }.into())).await
}
