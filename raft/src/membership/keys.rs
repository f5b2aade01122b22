//! Keys of members and the cluster's authority: each node reports its own key once the cluster is no longer open, and the
//! leader makes the authority once every node has one. By then all connections between nodes are encrypted, since a node
//! encrypts from before it reports its key: the authority's key is in the log, and is never sent as plain text.
//!
//! To replace them all is the same work once more: the state says what is left to do ([`Rotation`]), each node makes a new key
//! and reports it, and whichever node leads makes the new authority.
//!
//! [`Rotation`]: holm_model::access::Rotation

use std::sync::Arc;
use std::time::Duration;

use holm_model::access::{AccessMode, Authority};
use holm_model::command::{ReplaceAuthority, SetAccessMode, SetAuthority, SetNodeKey};
use holm_model::{Actor, Command, NodeId, Proposal};
use holm_trust::{Members, NodeKey};
use tokio::time::{Instant, sleep, timeout};

use crate::core::Core;
use crate::host::blocking;
use crate::membership::credentials::{HOSTS, host};
use crate::types::is_settled;

/// Pause between two looks while something is left to do.
const PAUSE: Duration = Duration::from_millis(500);
/// Pause before the members are saved again: the disk may be full.
const RETRY: Duration = Duration::from_secs(10);
/// Longest wait for one proposal.
const TRY: Duration = Duration::from_secs(5);

/// Keeps what is known of the members on disk, where it is `saved` now, and does what is left to do about keys.
pub(crate) async fn run(core: Arc<Core>, mut saved: Arc<Members>) {
    let mut changes = core.trust.watch();
    loop {
        let members = core.trust.members();
        if members != saved {
            let (credentials, latest) = (Arc::clone(&core.credentials), Arc::clone(&members));
            let written = blocking::run(move || {
                credentials.save_key()?;
                credentials.save_members(&latest)
            });
            match written.await {
                Ok(Ok(())) => saved = members,
                Ok(Err(error)) => {
                    tracing::warn!(%error, "cannot save the keys of the members, retrying");
                    sleep(RETRY).await;
                    continue;
                }
                Err(_) => return core.await_the_end().await,
            }
        }
        // A key is reported only once it is on disk: this node would not have it after a restart.
        if renew_key(&core, &saved).await
            && report_key(&core, &saved).await
            && make_authority(&core, &saved).await
        {
            changes.next().await;
        } else {
            let _ = timeout(PAUSE, changes.next()).await;
        }
    }
}

/// Whether this node has the key that the cluster is to have: a new one if all are replaced.
async fn renew_key(core: &Arc<Core>, members: &Members) -> bool {
    let is_due = members.rotation.as_ref().is_some_and(|rotation| rotation.nodes.contains(&core.node()));
    let recorded = members.keys.get(&core.node()).copied().flatten();
    // A newer key than the cluster knows is one that an earlier attempt has made.
    if !is_due || recorded.is_none() || core.trust.own_key() != recorded {
        return true;
    }
    let key = Arc::new(NodeKey::generate());
    let keys: Vec<_> = core.trust.keys().into_iter().chain([Arc::clone(&key)]).collect();
    let credentials = Arc::clone(&core.credentials);
    match blocking::run(move || credentials.save_newer_keys(&keys)).await {
        Ok(Ok(())) => {
            core.trust.add_key(key);
            return true;
        }
        Ok(Err(error)) => tracing::warn!(%error, "cannot save this node's new key, retrying"),
        Err(_) => core.await_the_end().await,
    }
    sleep(RETRY).await;
    false
}

/// Whether the cluster has this node's own key, or wants none.
async fn report_key(core: &Arc<Core>, members: &Members) -> bool {
    let recorded = members.keys.get(&core.node()).copied();
    let (Some(recorded), Some(key)) = (recorded, core.trust.own_key()) else { return true };
    if members.mode == AccessMode::Open || recorded == Some(key) {
        return true;
    }
    let command = Command::SetNodeKey(SetNodeKey { node: core.node(), key });
    let actor = Actor { name: format!("node/{}", core.node()), project: String::new() };
    let proposal = Proposal { key: None, seen: core.state().state.revision, actor, command };
    if let Err(error) = core.propose(proposal, TRY).await {
        tracing::debug!(%error, "cannot report this node's key yet");
    }
    false
}

/// Whether the cluster has the authority that it is to have, or cannot have one before somebody else reports a key.
async fn make_authority(core: &Arc<Core>, members: &Members) -> bool {
    if members.mode == AccessMode::Open
        || members.authority.as_ref().is_some_and(|_| !needs_next_authority(members))
        || members.keys.values().any(Option::is_none)
    {
        return true;
    }
    // A removed node gets the log, in which the authority's key is, until it has left Raft's membership.
    if core.is_leading() && (members.authority.is_none() || core.has_only_members()) {
        let command = authority_for(members);
        let actor = Actor { name: "controller/keys".to_owned(), project: String::new() };
        let proposal = Proposal { key: None, seen: core.state().state.revision, actor, command };
        core.propose_as_leader(&proposal, Instant::now() + TRY).await;
    }
    false
}

fn needs_next_authority(members: &Members) -> bool {
    members.rotation.as_ref().is_some_and(|rotation| rotation.needs_authority)
}

/// The command that gives the cluster its first or its next authority.
fn authority_for(members: &Members) -> Command {
    let Some(former) = &members.authority else {
        let Authority { certificate, key, .. } = holm_trust::new_authority(members.cluster);
        tracing::info!(fingerprint = %certificate.fingerprint(), "creating the cluster's certificate authority");
        return Command::SetAuthority(SetAuthority { certificate, key });
    };
    let next = holm_trust::next_authority(members.cluster, former);
    tracing::info!(fingerprint = %next.certificate.fingerprint(), "replacing the cluster's certificate authority");
    Command::ReplaceAuthority(ReplaceAuthority {
        former: former.certificate.fingerprint(),
        certificate: next.certificate,
        key: next.key,
        voucher: next.former.map(|former| former.voucher),
    })
}

impl Core {
    /// Whether all nodes that get the log are members by the state.
    fn has_only_members(&self) -> bool {
        let (published, metrics) = (self.state(), self.metrics());
        let nodes = &published.state.nodes;
        is_settled(&metrics)
            && metrics.membership_config.membership().nodes().all(|(id, _)| nodes.contains_key(&NodeId(*id)))
    }

    /// Follows the applied state: whom this node trusts, and the addresses in its own certificate.
    pub(crate) fn follow_members(&self) {
        let published = self.state();
        let state = &published.state;
        let advertised = self.advertise.as_str();
        let own = state.nodes.get(&self.node());
        let addresses: [&str; HOSTS] = own.map_or([advertised; HOSTS], |node| {
            [advertised, node.peer_addr.as_str(), node.api_addr.as_str()]
        });
        self.trust.follow(state, &addresses.map(host));
    }

    /// The next command that closes a cluster which was made closed. All are proposed before the node serves any request.
    pub(crate) fn next_step_to_close(&self) -> Option<Command> {
        let members = self.trust.members();
        let published = self.state();
        let state = &published.state;
        if members.mode != AccessMode::Closed || state.leadership.is_some() {
            return None;
        }
        let Authority { certificate, key, .. } = members.authority.clone()?;
        if state.access.authority.is_none() {
            return Some(Command::SetAuthority(SetAuthority { certificate, key }));
        }
        let (node, key) = (self.node(), self.trust.own_key()?);
        if state.nodes.get(&node)?.key != Some(key) {
            return Some(Command::SetNodeKey(SetNodeKey { node, key }));
        }
        let mode = AccessMode::Closed;
        (state.access.mode != mode).then_some(Command::SetAccessMode(SetAccessMode { mode }))
    }
}
