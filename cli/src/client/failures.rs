//! Collects the failed attempts of one request, and turns them into an error with the next step.

use std::time::Duration;

use futures::future::join_all;

use super::transport::Failure;
use super::{Endpoint, health};
use crate::error::Error;

/// A node without a leader needs one second to report its health.
const HEALTH_LIMIT: Duration = Duration::from_secs(3);

/// The failures of one request, the latest of each endpoint.
#[derive(Default)]
pub(super) struct FailureLog {
    /// Whether this is a read, which can have changed nothing even if it got no answer.
    read: bool,
    failures: Vec<(Endpoint, Failure)>,
    may_have_happened: bool,
    /// Whether an unavailable node reports that it was removed from the cluster.
    is_removed: bool,
}

impl FailureLog {
    pub fn new(read: bool) -> Self {
        Self { read, ..Self::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.failures.is_empty()
    }

    /// Whether a write may have taken effect.
    pub fn may_have_happened(&self) -> bool {
        self.may_have_happened
    }

    pub fn add(&mut self, endpoint: &Endpoint, failure: Failure) {
        self.may_have_happened |= failure.may_have_happened();
        match self.failures.iter_mut().find(|(known, _)| known == endpoint) {
            // A node's answer says more than the time-out of the next attempt.
            Some((_, Failure::Unavailable(_))) if self.read && matches!(failure, Failure::NoAnswer(_)) => {}
            Some((_, latest)) => *latest = failure,
            None => self.failures.push((endpoint.clone(), failure)),
        }
    }

    /// As [`FailureLog::into_error`]. A removed node responds with the same code as one without a quorum, so this first
    /// reads the health of the unavailable nodes.
    pub async fn explain(mut self, look: &str) -> Error {
        let unavailable =
            self.failures.iter().filter(|(_, failure)| matches!(failure, Failure::Unavailable(_)));
        let reports = join_all(unavailable.map(|(endpoint, _)| health::of(endpoint, HEALTH_LIMIT))).await;
        self.is_removed = reports.iter().flatten().any(|report| report.health.removed);
        self.into_error(look)
    }

    /// The error for the operator. `look` is empty for reads, which change nothing.
    pub fn into_error(self, look: &str) -> Error {
        let listed: Vec<_> = self.failures.iter().map(|(at, failure)| format!("{at}: {failure}")).collect();
        let listed = listed.join("; ");
        if self.may_have_happened && !look.is_empty() {
            return Error::OutcomeUnknown {
                detail: format!(
                    "the outcome is unknown. The request may or may not have taken effect ({listed})"
                ),
                hint: Some(format!("run `{look}` to check before you repeat the command")),
            };
        }
        let any = |wanted: fn(&Failure) -> bool| self.failures.iter().any(|(_, failure)| wanted(failure));
        if let Some(detail) = self.failures.iter().find_map(|(_, failure)| silent_cell(failure)) {
            let unchanged = if look.is_empty() { "" } else { "the cell was not changed. Try again, or " };
            return Error::Unreachable {
                detail: detail.to_owned(),
                hint: Some(format!(
                    "{unchanged}check the site's link and power, and that a majority of its voters is up. \
                     `holm cell list` shows the cell's last known status"
                )),
            };
        }
        if any(|failure| matches!(failure, Failure::Unavailable(_) | Failure::Unknown(_))) {
            return Error::Unreachable {
                detail: format!("the cluster is unavailable ({listed})"),
                hint: Some(match look {
                    _ if self.is_removed => {
                        "choose a node that is still a member with --endpoint or HOLM_ENDPOINTS".into()
                    }
                    "" => {
                        "a majority of the voters must be up. Run `holm check` to see which nodes are down. \
                         To read one node's copy of the cluster state, add --stale"
                            .into()
                    }
                    _ => {
                        "the cluster was not changed. A majority of the voters must be up. Run `holm check` \
                         to see which nodes are down"
                            .into()
                    }
                }),
            };
        }
        if let Some((web, failure)) =
            self.failures.iter().find_map(|(at, failure)| Some((at.web_name()?, failure)))
        {
            let origin = web.origin();
            let hint = match failure {
                Failure::Foreign(_) => format!(
                    "check that this is the cluster's web name. If its certificate is from your company's own authority, run \
                     `holm login {origin} --ca-certificate FILE`"
                ),
                _ => format!("check that a browser on this network shows the cluster's web page at {origin}"),
            };
            return Error::Unreachable { detail: format!("cannot reach Holm ({listed})"), hint: Some(hint) };
        }
        if any(|failure| matches!(failure, Failure::Foreign(_))) {
            return Error::Unreachable {
                detail: format!("the server does not belong to the cluster of your login ({listed})"),
                hint: Some(
                    "run `holm context list` to see your logins, and choose one with --context. If the \
                     cluster was created again, log in again"
                        .into(),
                ),
            };
        }
        if any(|failure| matches!(failure, Failure::NotHolm(_))) {
            return Error::Unreachable {
                detail: format!("the server is not the API of a Holm node ({listed})"),
                hint: Some("check the address. The API uses port 7460 by default".into()),
            };
        }
        if let [(Endpoint::Unix(socket), _)] = &self.failures[..]
            && let Some(why) = why_not_running(socket)
        {
            return Error::Unreachable {
                detail: format!("holmd is not running on this host: {why}"),
                hint: None,
            };
        }
        let hint = match &self.failures[..] {
            [(Endpoint::Unix(_), _)] => {
                "check that holmd is running on this host, and that you have permission to open its socket. \
                 To use another node, add --endpoint HOST:PORT"
            }
            [_] => {
                "check that holmd is running at that address (`systemctl status holmd`), or choose another node with \
                 --endpoint or HOLM_ENDPOINTS"
            }
            _ => {
                "check that holmd is running on these nodes, and check the addresses in --endpoint or \
                 HOLM_ENDPOINTS"
            }
        };
        Error::Unreachable { detail: format!("cannot reach Holm ({listed})"), hint: Some(hint.into()) }
    }
}

/// The message of a top that cannot reach a cell. Its code is the same as for a lost quorum, so only the text differs.
fn silent_cell(failure: &Failure) -> Option<&str> {
    let Failure::Unavailable(detail) = failure else { return None };
    (detail.starts_with("cell `") && detail.contains("` does not respond")).then_some(detail.as_str())
}

/// Why the daemon behind a Unix socket did not start, as it wrote down beside the socket.
fn why_not_running(socket: &std::path::Path) -> Option<String> {
    let why = std::fs::read_to_string(socket.with_file_name("holmd.error")).ok()?;
    Some(why.trim().to_owned()).filter(|why| !why.is_empty())
}
