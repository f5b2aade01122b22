//! Replaces a cell's secret for its top after a key rotation. The cell stores the next secret, the top accepts it, and the cell
//! switches to it. Any leader can repeat each step.

use std::time::Duration;

use holm_api::Code;
use holm_model::cell::Top;
use holm_model::command::TopLinkChange;
use holm_model::secret::{Digest, Secret};
use holm_model::{Command, State};
use holm_node_base::app::App;
use holm_trust::token::new_secret;
use serde::de::IgnoredAny;

use super::exchange::{NewSecret, SECRET};
use super::top_client::{Error, TopEndpoint, post};

const ACTOR: &str = "controller/top";
const PAUSE: Duration = Duration::from_secs(3);
/// Each refusal is a line in the top's audit log, and an upgrade of the top may be weeks away.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(300);

/// Runs on the leader of a cell until the daemon stops.
pub async fn renew(app: &App) {
    loop {
        app.raft.until_state(has_work).await;
        let published = app.raft.state();
        let pause = match next_change(&published.state).await {
            Ok(change) => match app.raft.propose_here(Command::ChangeTopLink(change), ACTOR).await {
                Ok(_) => continue,
                Err(error) => {
                    tracing::debug!(%error, "cannot record the new secret for the top");
                    PAUSE
                }
            },
            Err(Error::Refused(problem)) if problem.status < 500 && problem.code != Code::TooManyRequests => {
                tracing::warn!(cause = %problem.detail, "the top has refused this cell's new secret. Holm will try again");
                PAUSE_AFTER_REFUSAL
            }
            Err(error) => {
                tracing::debug!(%error, "cannot send the new secret to the top");
                PAUSE
            }
        };
        drop(published);
        tokio::time::sleep(pause).await;
    }
}

/// The new secret enters the log only after the stolen authority was replaced.
fn has_work(state: &State) -> bool {
    state.top_link.renewal.is_pending() && state.access.rotation.as_ref().is_none_or(|it| !it.needs_authority)
}

async fn next_change(state: &State) -> Result<TopLinkChange, Error> {
    let renewal = &state.top_link.renewal;
    let (Some(top), Some(next)) = (&state.top, &renewal.next) else {
        return Ok(TopLinkChange::PrepareSecret(Secret::new(new_secret().into_bytes())));
    };
    // The top has the next secret already if its response was lost.
    let proofs = [vec![top.secret.clone(), next.clone()], renewal.former.clone()].concat();
    announce(top, &top.addresses, &proofs, next).await?;
    Ok(TopLinkChange::ConfirmSecret(Digest::of(next.reveal())))
}

/// Has the top accept only `secret` from now on. The cell identifies itself with the first of `proofs` that the top knows.
pub(super) async fn announce(
    top: &Top,
    addresses: &[String],
    proofs: &[Secret],
    secret: &Secret,
) -> Result<(), Error> {
    let mut refusal = Error::Unreachable("this cell has no other secret".to_owned());
    for proof in proofs {
        let text = String::from_utf8_lossy(proof.reveal());
        let endpoint = TopEndpoint { addresses, fingerprint: top.fingerprint, secret: &text };
        let body = NewSecret { former: Digest::of(proof.reveal()), secret: Digest::of(secret.reveal()) };
        match post::<IgnoredAny>(endpoint, SECRET, &body).await {
            Err(Error::Refused(problem)) if problem.code == Code::Unauthenticated => {
                refusal = Error::Refused(problem)
            }
            outcome => return outcome.map(|_| ()),
        }
    }
    Err(refusal)
}
