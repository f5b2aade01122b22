//! Only one host at a time may be a node (FENCING.md, rule 24). A copied data directory, or a cloned disk, creates a
//! second host with the identity, the vote and the VMs of the first. So a host that boots looks for another host that
//! is alive as its node: at every address where the node is known, and among the hosts that the leader has heard. If it
//! finds one, it is the copy: it takes no part, remembers that, and says how to go on.
//!
//! Silence tells a host that rebooted from a copy: a live host asks the leader for its lease every second.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use holm_model::{BootId, ClusterId, Incarnation, NodeId, Revision, State};
use holm_trust::Trust;
use parking_lot::Mutex;
use tarpc::client::RpcError;
use tokio::time::{Instant, sleep};

use crate::core::{Core, deadline_after};
use crate::host::fatal::stop_for_outside_cause;
use crate::host::{durable, files};
use crate::identity::Identity;
use crate::log_clock::boot_ms;
use crate::peers::hosts::{HostsReply, RecordedHost};
use crate::peers::rpc::{CallResult, Caller};
use crate::peers::{connect, context, within};
use crate::state_machine::Raft;
use crate::types::node_id;

/// Marks a data directory as a copy: the other host may be off at the next start.
pub(super) const FILE: &str = "copy.json";
/// Longest wait for one reply.
const WAIT: Duration = Duration::from_secs(1);
/// Pause between two rounds of questions.
const PAUSE: Duration = Duration::from_millis(250);
/// A host that has been silent for this long is not alive; the leader hears a live host every second.
const SILENCE: Duration = Duration::from_secs(3);
/// If a host is heard this long after a leader's first reply, it is alive now: messages that it sent before a reboot
/// have arrived by then.
const AFTER: Duration = Duration::from_millis(1_500);
/// Longest search of a starting process; the search continues while the process runs.
const SEARCH: Duration = Duration::from_secs(10);
/// Longest time that the leader waits for its own quorum round.
const ROUND: Duration = Duration::from_millis(800);

/// Result of a search for another host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SearchResult {
    /// No other host was alive as this node at this revision.
    Alone(Revision),
    /// Another host is alive as this node, at this address.
    Another(String),
    /// No leader could be asked.
    Unknown,
}

/// A search for another host, in as many rounds as it takes.
pub(crate) struct Search {
    /// The Raft group of the node.
    cluster: ClusterId,
    node: NodeId,
    boot: BootId,
    incarnation: Incarnation,
    /// Whether this process serves peers, so that it may reach itself.
    is_serving: bool,
    trust: Arc<Trust>,
    /// When a leader first answered.
    first_answer: Option<Instant>,
    /// Members whose version does not know the question.
    silent: Mutex<BTreeSet<NodeId>>,
}

impl Search {
    pub(crate) fn new(
        identity: &Identity,
        incarnation: Incarnation,
        boot: BootId,
        is_serving: bool,
        trust: Arc<Trust>,
    ) -> Self {
        let (cluster, node) = (identity.group(), identity.node);
        let silent = Mutex::new(BTreeSet::new());
        Self { cluster, node, boot, incarnation, is_serving, trust, first_answer: None, silent }
    }

    /// Asks until there is a finding, or `longest` has passed. `addrs`: possible addresses of each member, including
    /// this node.
    async fn run(&mut self, addrs: &BTreeSet<(NodeId, String)>, longest: Duration) -> SearchResult {
        let deadline = Instant::now() + longest;
        loop {
            match self.ask_all(addrs).await {
                Err(addr) => return SearchResult::Another(addr),
                Ok(None) => return SearchResult::Unknown,
                Ok(Some(host)) => {
                    if let Some(finding) = self.judge(&host, Instant::now()) {
                        return finding;
                    }
                }
            }
            if Instant::now() >= deadline {
                return SearchResult::Unknown;
            }
            sleep(PAUSE).await;
        }
    }

    /// The finding that follows from the leader's reply; none while the other host may just have gone down.
    fn judge(&mut self, host: &RecordedHost, now: Instant) -> Option<SearchResult> {
        if host.boot_id.is_none_or(|boot| boot == self.boot) {
            return Some(SearchResult::Alone(host.revision));
        }
        let first_answer = *self.first_answer.get_or_insert(now);
        let heard = host.heard_ms.map(Duration::from_millis);
        if heard.is_some_and(|heard| heard + AFTER <= now - first_answer) {
            return Some(SearchResult::Another(host.peer_addr.clone()));
        }
        let silent = heard.unwrap_or(Duration::from_millis(host.listened_ms));
        (silent >= SILENCE).then_some(SearchResult::Alone(host.revision))
    }

    /// The leader's reply, if there is a leader.
    ///
    /// # Errors
    /// The address at which another process answers as this node.
    async fn ask_all(&self, addrs: &BTreeSet<(NodeId, String)>) -> Result<Option<RecordedHost>, String> {
        let mut own_left = addrs.iter().filter(|(node, _)| *node == self.node).count();
        let ask = |(node, addr): &(NodeId, String)| {
            let (node, addr) = (*node, addr.clone());
            async move { (node, self.ask(node, &addr).await, addr) }
        };
        let mut answers: FuturesUnordered<_> = addrs.iter().map(ask).collect();
        let mut recorded = None;
        while let Some((node, answer, addr)) = answers.next().await {
            if node == self.node {
                own_left -= 1;
                if answer.is_some_and(|hosts| hosts.answering != self.incarnation) {
                    return Err(addr);
                }
            } else if let Some(host) = answer.and_then(|hosts| hosts.recorded) {
                recorded = Some(host);
            }
            if recorded.is_some() && own_left == 0 {
                break;
            }
        }
        Ok(recorded)
    }

    async fn ask(&self, node: NodeId, addr: &str) -> Option<HostsReply> {
        let client = connect(&self.trust, node, addr, WAIT).await.ok()?;
        let caller = Caller::new(self.cluster, self.node, node);
        match within(WAIT, client.hosts(context(WAIT), caller)).await {
            Ok(answer) => answer.ok(),
            Err(RpcError::DeadlineExceeded) => None,
            // A member of an earlier version does not know the call, but its reply to another one shows that it is this
            // node.
            Err(_) if node == self.node && !self.is_serving => {
                let client = connect(&self.trust, node, addr, WAIT).await.ok()?;
                let standing = within(WAIT, client.standing(context(WAIT), caller)).await.ok()?;
                standing.ok().map(|_| HostsReply { answering: Incarnation::default(), recorded: None })
            }
            Err(_) => {
                self.silent.lock().insert(node);
                None
            }
        }
    }
}

/// Possible addresses of each member, from the applied state and from Raft's membership.
pub(crate) async fn addresses(raft: &Raft, state: &State) -> BTreeSet<(NodeId, String)> {
    let recorded = state.nodes.values().map(|node| (node.id, node.peer_addr.clone()));
    let mut addrs: BTreeSet<_> = recorded.collect();
    let members = raft.with_raft_state(|raft| {
        let membership = raft.membership_state.effective().membership();
        membership.nodes().map(|(id, node)| (node_id(*id), node.addr.clone())).collect::<Vec<_>>()
    });
    addrs.extend(members.await.unwrap_or_default());
    addrs
}

/// Looks for another host before this process takes any part. `advertise` is the address at which this node will be
/// reached; it does not listen there yet.
pub(crate) async fn search_before_start(
    mut search: Search,
    mut addrs: BTreeSet<(NodeId, String)>,
    state: &State,
    advertise: &str,
) -> SearchResult {
    addrs.insert((search.node, advertise.to_owned()));
    let recorded = state.nodes.get(&search.node).and_then(|node| node.report.as_ref());
    if recorded.is_some_and(|report| report.boot_id == search.boot) {
        // Only the daemon was restarted, not the host, so the search need not wait for the other members.
        addrs.retain(|(node, _)| *node == search.node);
    }
    search.run(&addrs, SEARCH).await
}

impl Core {
    /// Describes the host that is `node`, as far as this member knows.
    pub(crate) async fn hosts(&self, node: NodeId) -> CallResult<HostsReply> {
        Ok(HostsReply { answering: self.incarnation, recorded: self.recorded_host(node).await })
    }

    /// The recorded host of `node`. Only a leader that a quorum still follows is sure to have heard it.
    async fn recorded_host(&self, node: NodeId) -> Option<RecordedHost> {
        if !self.is_leading() {
            return None;
        }
        let index = tokio::time::timeout(ROUND, self.read_barrier.read_index()).await.ok()?.ok()?;
        let published = self.wait_applied(index, deadline_after(ROUND)).await?;
        let state = &published.state;
        let record = state.nodes.get(&node)?;
        let (now, mut hosts) = (boot_ms(), self.leases.hosts.lock());
        hosts.follow(state, now);
        let heard = hosts.recorded(node);
        Some(RecordedHost {
            boot_id: heard.map(|host| host.boot_id),
            peer_addr: record.peer_addr.clone(),
            heard_ms: heard.and_then(|host| host.heard).map(|heard| now.saturating_sub(heard)),
            listened_ms: heard.map_or(0, |host| now.saturating_sub(host.since)),
            revision: state.revision,
        })
    }

    /// The revision at which no other host was alive as this node; none while that is unknown. Ends this process if
    /// another host is alive as this node.
    pub(crate) async fn only_host(&self, boot: BootId) -> Option<Revision> {
        let mut status = self.status.subscribe();
        // The answer is unknown until there is a leader.
        let _ = tokio::time::timeout(WAIT, status.wait_for(|status| status.leader.is_some())).await;
        if self.is_leader() && self.wait_leading(deadline_after(WAIT)).await {
            // A quorum has elected this very process, so it is the only one.
            return Some(self.state().state.revision);
        }
        let leader = self.find_leader(deadline_after(WAIT)).await.ok()?;
        let mut addrs = addresses(&self.raft, &self.state().state).await;
        addrs.retain(|(node, _)| *node == self.node());
        if let Some(addr) = self.peers.addr(leader).filter(|_| leader != self.node()) {
            addrs.insert((leader, addr));
        }
        let mut search = Search::new(&self.identity, self.incarnation, boot, true, Arc::clone(&self.trust));
        match search.run(&addrs, SEARCH).await {
            SearchResult::Alone(revision) => Some(revision),
            // A leader of an earlier version cannot detect copies.
            SearchResult::Unknown => {
                search.silent.lock().contains(&leader).then(|| self.state().state.revision)
            }
            SearchResult::Another(addr) => {
                let copy = DuplicateDataDir::new(&self.data_dir, &self.identity.name, addr);
                if let Err(error) = copy.remember() {
                    tracing::error!(%error, "cannot record that this data directory is a copy");
                }
                stop_for_outside_cause(&format!(
                    "{copy}. VMs that are already running here keep running. To stop them, run \
                     `holmd stop-guests`"
                ))
            }
        }
    }
}

/// A data directory that is a copy, while its original is in use on another host.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} is a copy: node `{name}` is already running at {addr}. This host will not join the cluster, \
     because both hosts would run the node's VMs. To make this host a separate node, move {} away and run \
     `holmd join` with another --name. If both hosts were installed from the same disk image, first give \
     this host its own /etc/machine-id. To replace the other host instead, power it off permanently, then \
     start this one once with `holmd run --moved`", dir.display(), dir.display()
)]
pub struct DuplicateDataDir {
    dir: PathBuf,
    name: String,
    addr: String,
}

impl DuplicateDataDir {
    pub(crate) fn new(data_dir: &Path, name: &str, addr: String) -> Self {
        Self { dir: data_dir.to_owned(), name: name.to_owned(), addr }
    }

    /// The other host that an earlier start found, if it found one.
    ///
    /// # Errors
    /// When the mark cannot be read.
    pub fn remembered(data_dir: &Path, name: &str) -> io::Result<Option<Self>> {
        match files::read(data_dir.join(FILE)) {
            // The file marks a copy even if its address cannot be read.
            Ok(bytes) => {
                let addr = serde_json::from_slice(&bytes).unwrap_or_else(|_| "another address".to_owned());
                Ok(Some(Self::new(data_dir, name, addr)))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Marks the data directory as a copy, so that the next start does not take the other host's place while that is
    /// off.
    pub(crate) fn remember(&self) -> io::Result<()> {
        let bytes = serde_json::to_vec(&self.addr).expect("text always encodes into memory");
        durable::replace(&self.dir.join(FILE), &bytes)
    }

    /// Removes the mark after the operator said that the other host is off for good.
    pub(crate) fn forget(data_dir: &Path) -> io::Result<()> {
        match files::remove_file(data_dir.join(FILE)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn boot(n: u128) -> BootId {
        BootId(Uuid::from_u128(n))
    }

    /// The search of a host whose boot is number 1.
    fn search() -> Search {
        let identity = Identity::new(ClusterId::default(), NodeId(2), "b".to_owned(), None, 1);
        let trust = Trust::plain(identity.cluster, identity.node);
        Search::new(&identity, Incarnation::default(), boot(1), true, Arc::new(trust))
    }

    fn recorded(boot_id: Option<BootId>, heard_ms: Option<u64>, listened_ms: u64) -> RecordedHost {
        let peer_addr = "10.0.0.2:7461".to_owned();
        RecordedHost { boot_id, peer_addr, heard_ms, listened_ms, revision: Revision(7) }
    }

    #[test]
    fn a_host_is_alive_while_its_heartbeats_continue() {
        let (alone, begun) = (Some(SearchResult::Alone(Revision(7))), Instant::now());
        // After so many milliseconds, the leader's answer, and what follows from it.
        type HostReplies = Vec<(u64, RecordedHost, Option<SearchResult>)>;
        let other = |heard_ms, listened_ms| recorded(Some(boot(2)), heard_ms, listened_ms);
        let another = Some(SearchResult::Another("10.0.0.2:7461".to_owned()));
        let table: [(&str, HostReplies); 6] = [
            ("no host has reported yet", vec![(0, recorded(None, None, 0), alone.clone())]),
            ("this host is recorded", vec![(0, recorded(Some(boot(1)), Some(10), 900), alone.clone())]),
            ("the other one is long silent", vec![(0, other(Some(40_000), 90_000), alone.clone())]),
            (
                "this host has rebooted within two seconds",
                vec![
                    (0, other(Some(2_000), 90_000), None),
                    (500, other(Some(2_500), 90_000), None),
                    (1_000, other(Some(3_000), 90_000), alone.clone()),
                ],
            ),
            (
                "the other one lives",
                vec![
                    (0, other(Some(300), 90_000), None),
                    (1_000, other(Some(300), 90_000), None),
                    (1_900, other(Some(200), 90_000), another),
                ],
            ),
            (
                "a new leader has not listened for long enough",
                vec![
                    (0, other(None, 100), None),
                    (2_000, other(None, 2_100), None),
                    (2_900, other(None, 3_000), alone),
                ],
            ),
        ];
        for (case, answers) in table {
            let mut search = search();
            for (after_ms, host, expected) in answers {
                let now = begun + Duration::from_millis(after_ms);
                assert_eq!(search.judge(&host, now), expected, "{case}, after {after_ms} ms");
            }
        }
    }

    #[test]
    fn a_copy_stays_refused_until_the_operator_declares_it_moved() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(DuplicateDataDir::remembered(dir.path(), "b").unwrap(), None);
        let copy = DuplicateDataDir::new(dir.path(), "b", "10.0.0.2:7461".to_owned());
        copy.remember().unwrap();
        assert_eq!(DuplicateDataDir::remembered(dir.path(), "b").unwrap(), Some(copy));
        DuplicateDataDir::forget(dir.path()).unwrap();
        DuplicateDataDir::forget(dir.path()).unwrap();
        assert_eq!(DuplicateDataDir::remembered(dir.path(), "b").unwrap(), None);
    }
}
