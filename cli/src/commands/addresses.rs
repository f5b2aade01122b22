//! Keeps the addresses in a context up to date: a login has those of the nodes that there were when it was made. A command that
//! was answered asks for them once a day, and whenever the first node of the context did not answer. `holm check` and
//! `holm node remove` always update them.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use holm_api::{Cluster, Role};

use super::Context;
use crate::client::endpoint::HTTPS;
use crate::contexts::{self, Contexts};

const PERIOD: Duration = Duration::from_secs(24 * 3600);
/// Longest time that this adds to a command.
const RETRY_LIMIT: Duration = Duration::from_secs(2);
/// Greatest number of addresses in a context. One that is up is enough.
const MOST: usize = 5;

/// Seconds since 1970 by this machine's clock.
pub fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// Updates the addresses in the context of a command that succeeded. If that fails, the context stays as it is.
pub async fn follow(cx: &Context) {
    let (Some(name), Some(file)) = (&cx.context, contexts::file()) else { return };
    let is_recent = |contexts: &Contexts| {
        let asked_at = contexts.asked_at.get(name);
        asked_at.is_some_and(|asked_at| now_s().abs_diff(*asked_at) < PERIOD.as_secs())
    };
    let answered = cx.client.answered().to_string();
    let is_known = |contexts: &Contexts| {
        contexts.logins.get(name).is_some_and(|login| login.endpoints.contains(&answered))
    };
    if !cx.client.has_passed_over_a_node()
        && Contexts::read(&file).is_ok_and(|contexts| is_recent(&contexts) && is_known(&contexts))
    {
        return;
    }
    refresh(cx).await;
}

/// Asks the cluster for the addresses of its nodes, and stores them in the context.
pub async fn refresh(cx: &Context) {
    // The login belongs to the top, not to the cell.
    if cx.context.is_some()
        && cx.client.cell().is_none()
        && let Ok(Ok(cluster)) =
            tokio::time::timeout(RETRY_LIMIT, cx.client.get::<Cluster>("/v1/cluster")).await
    {
        store(cx, &cluster);
    }
}

/// Stores the addresses of the nodes of `cluster` in the context.
pub fn store(cx: &Context, cluster: &Cluster) {
    let (Some(name), Some(file)) = (&cx.context, contexts::file()) else { return };
    let answered = cx.client.answered().to_string();
    let _ = Contexts::change(&file, |contexts| {
        if let Some(login) = contexts.logins.get_mut(name) {
            // A sign-in keeps its web name. The next one finds the nodes again.
            if let Some(endpoints) = endpoints(cluster, &answered).filter(|_| login.sso.is_none()) {
                login.endpoints = endpoints;
            }
            contexts.asked_at.insert(name.clone(), now_s());
        }
        Ok(())
    });
}

/// The addresses of the nodes, first the one that answered. None if the user reaches that node by another address than the cluster
/// knows, as through a router: the same is then true of the others.
fn endpoints(cluster: &Cluster, answered: &str) -> Option<Vec<String>> {
    let mut members: Vec<_> = cluster.members.iter().collect();
    members.sort_by_key(|member| (!member.up, member.role == Role::Learner));
    let mut endpoints: Vec<_> = members.iter().map(|member| format!("{HTTPS}{}", member.api_addr)).collect();
    let at = endpoints.iter().position(|endpoint| endpoint == answered)?;
    endpoints[..=at].rotate_right(1);
    endpoints.truncate(MOST);
    Some(endpoints)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_node_that_answered_comes_first_and_a_node_that_is_down_last() {
        let member = |(node, up): (u64, bool)| {
            json!({
                "id": node, "name": format!("n{node}"), "role": "voter", "up": up, "peer_addr": "", "silent_ms": null,
                "api_addr": format!("10.0.0.{node}:7460"), "matched_index": null,
            })
        };
        let members = [(1, false), (2, true), (3, true)].map(member);
        let node = json!({"id": 1, "name": "n1"});
        let cluster = json!({
            "id": "00000000-0000-0000-0000-000000000001", "name": "plant", "created_at": "2026-11-30T12:00:00.000Z",
            "version": 3, "leader": node, "term": 1, "members": members, "node": node,
            "applied_index": 1, "last_log_index": 1, "snapshot_index": 0, "revision": 7,
        });
        let cluster = serde_json::from_value(cluster).expect("a cluster");
        let expected = ["10.0.0.3", "10.0.0.2", "10.0.0.1"].map(|address| format!("https://{address}:7460"));
        assert_eq!(endpoints(&cluster, "https://10.0.0.3:7460"), Some(expected.to_vec()));
        assert_eq!(endpoints(&cluster, "https://plant.example:443"), None);
    }
}
