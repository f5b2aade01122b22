//! The sessions and links of other nodes. Under the cluster's web name, a browser can reach any node.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use holm_model::NodeId;
use holm_model::node::Node;
use holm_model::secret::Digest;
use holm_raft::Handle;
use holm_trust::Members;
use hyper::header::HeaderValue;
use parking_lot::Mutex;

use super::table::{Action, Proof, Refusal, Verdict};
use crate::peer;

/// The header of a request between nodes that has the [`Action`] as JSON. The audit log would record a path.
pub const ACTION_HEADER: &str = "holm-session-action";
/// How long the confirmation of a session is reused.
const CACHE_TTL: Duration = Duration::from_secs(2);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long browsers wait for the node of their session, before they must sign in again.
const RESTART_TIME: Duration = Duration::from_secs(15);
/// Failures that are further apart belong to different outages.
const OUTAGE_GAP: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Remote {
    /// Only valid sessions, so that a client without one cannot fill the memory.
    confirmed: Mutex<BTreeMap<Proof, (Digest, Instant)>>,
    /// The first and the latest failure of each node that does not respond.
    outages: Mutex<BTreeMap<NodeId, (Instant, Instant)>>,
}

impl Remote {
    pub async fn perform(&self, raft: &Handle, home: NodeId, action: &Action) -> Verdict {
        if let Some(token) = self.cached(action) {
            return Ok(token);
        }
        let (published, asked_at) = (raft.state(), Instant::now());
        let Some(node) = published.state.nodes.get(&home) else {
            return Err(self.not_in_state(&raft.trust().members(), home));
        };
        let verdict = request(raft, node, action).await.map_err(|error| {
            tracing::debug!(%error, node = node.name, "cannot check a session with its node");
            self.failed(home, Instant::now())
        })?;
        self.outages.lock().remove(&home);
        let mut confirmed = self.confirmed.lock();
        confirmed.retain(|_, (_, at)| at.elapsed() < CACHE_TTL);
        match (action, verdict) {
            (Action::Check(proof) | Action::Touch(proof), Ok(token)) => {
                confirmed.insert(proof.clone(), (token, asked_at));
            }
            (Action::Check(proof) | Action::Touch(proof) | Action::End(proof), _) => {
                confirmed.remove(proof);
            }
            (Action::RedeemLink(_), _) => {}
        }
        verdict
    }

    fn cached(&self, action: &Action) -> Option<Digest> {
        let Action::Check(proof) = action else { return None };
        let (token, at) = *self.confirmed.lock().get(proof)?;
        (at.elapsed() < CACHE_TTL).then_some(token)
    }

    /// A daemon that has just started knows the members before it has applied the entries with their addresses.
    fn not_in_state(&self, members: &Members, home: NodeId) -> Refusal {
        if members.keys.contains_key(&home) { self.failed(home, Instant::now()) } else { Refusal::Unknown }
    }

    fn failed(&self, home: NodeId, now: Instant) -> Refusal {
        let mut outages = self.outages.lock();
        outages.retain(|_, (_, latest)| now.duration_since(*latest) < OUTAGE_GAP);
        let (first, latest) = outages.entry(home).or_insert((now, now));
        *latest = now;
        if now.duration_since(*first) < RESTART_TIME { Refusal::NodeAway } else { Refusal::NodeLost }
    }
}

async fn request(raft: &Handle, node: &Node, action: &Action) -> io::Result<Verdict> {
    let action = HeaderValue::try_from(serde_json::to_string(action)?).map_err(io::Error::other)?;
    let path = format!("/v1/from-nodes/{}/sessions", node.id);
    let response =
        peer::post_for_json(raft.trust(), node.id, &node.api_addr, &path, [(ACTION_HEADER, action)]);
    tokio::time::timeout(RESPONSE_TIMEOUT, response).await?
}

#[cfg(test)]
mod tests {
    use super::Refusal::{NodeAway, NodeLost};
    use super::*;

    #[test]
    fn starting_daemon_does_not_end_the_session_of_a_member() {
        let (remote, mut members) = (Remote::default(), Members::unknown(holm_model::ClusterId::default()));
        members.keys.insert(NodeId(2), None);
        assert_eq!([2, 3].map(|id| remote.not_in_state(&members, NodeId(id))), [NodeAway, Refusal::Unknown]);
    }

    #[test]
    fn each_outage_gets_the_time_of_a_restart() {
        let (remote, start) = (Remote::default(), Instant::now());
        let refusals = [0, 14, 15, 70, 200].map(|s| remote.failed(NodeId(2), start + Duration::from_secs(s)));
        assert_eq!(refusals, [NodeAway, NodeAway, NodeLost, NodeLost, NodeAway]);
    }
}
