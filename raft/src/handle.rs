//! The handle through which the rest of Holm uses Raft: propose, read, watch. Cheap to clone.
//!
//! Its large futures are boxed. The body of an `async fn` is compiled anew in each crate that awaits it, and is copied with the future
//! of each request.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use holm_model::token_expiry::Expiry;
use holm_model::{Actor, BootId, Command, NodeId, Proposal, Revision, State, Timestamp};
use holm_trust::Trust;
use parking_lot::Mutex;
use tokio::sync::{broadcast, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::core::{Core, deadline_after};
use crate::host::blocking;
use crate::host::runtime::Runtime;
use crate::identity::Identity;
use crate::leader_write::LeaderRead;
use crate::leadership::transfer::TransferError;
use crate::part_watchers::{self, PartWatcher};
use crate::peers::audited::AuditedCall;
use crate::peers::rpc::ProposalResult;
use crate::published::{Committed, ProposeError, Published, RaftStatus, ReadError};
use crate::rivalry::{Member, Rivalry};
use crate::upgrade::UpgradeBlocker;

/// Longest time that a controller waits for its proposal.
const PROPOSE_HERE: Duration = Duration::from_secs(5);
/// Longest time that a stopping leader waits for another node to take over.
const HANDOVER: Duration = Duration::from_millis(2_500);

/// A running member. Dropping it does not stop it; [`stop`](Self::stop) does.
#[derive(Clone)]
pub struct Handle {
    core: Arc<Core>,
    tasks: Arc<Mutex<JoinSet<()>>>,
    peer_addr: SocketAddr,
    runtime: Runtime,
    part_watchers: Arc<OnceLock<mpsc::UnboundedSender<PartWatcher>>>,
}

impl Handle {
    pub(crate) fn new(core: Arc<Core>, tasks: JoinSet<()>, peer_addr: SocketAddr) -> Self {
        Self {
            core,
            tasks: Arc::new(Mutex::new(tasks)),
            peer_addr,
            runtime: Runtime::current(),
            part_watchers: Arc::default(),
        }
    }

    pub(crate) fn core(&self) -> &Arc<Core> {
        &self.core
    }

    pub fn identity(&self) -> &Identity {
        &self.core.identity
    }

    pub fn node_id(&self) -> NodeId {
        self.core.node()
    }

    /// A node of another recovery of this cluster, until a person has chosen one of the two.
    pub fn rival(&self) -> Option<Member> {
        let rivalry = self.core.rivalry.borrow();
        rivalry.as_ref().filter(|it| it.own == self.core.identity.generation()).map(|it| it.rival.clone())
    }

    /// Changes whenever [`rival`](Self::rival) may have.
    pub fn watch_rivalry(&self) -> watch::Receiver<Option<Rivalry>> {
        self.core.rivalry.subscribe()
    }

    /// Knows the members' keys, for the other services of this node.
    pub fn trust(&self) -> &Arc<Trust> {
        &self.core.trust
    }

    /// The calls of other hosts, from now on, that belong in an audit log.
    pub fn audited_calls(&self) -> broadcast::Receiver<AuditedCall> {
        self.core.audited.watch()
    }

    /// The address at which the cluster looks for this node, if the node has moved from there and the cluster does not know.
    pub fn moved_from(&self) -> Option<String> {
        self.core.moved_from()
    }

    /// Address on which this node serves its peers, with the port that it got.
    pub fn peer_addr(&self) -> SocketAddr {
        self.peer_addr
    }

    /// Proposes from any node, and returns when the entry is committed and, if time allows, applied here.
    ///
    /// # Errors
    /// See [`ProposeError`], which tells whether the proposal may have taken effect.
    pub fn propose(
        &self,
        proposal: Proposal,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        let core = Arc::clone(&self.core);
        self.runtime.run(async move { core.propose(proposal, timeout).await }.boxed())
    }

    /// Proposes for a controller: only while this process leads, never forwarded.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn propose_here<'a>(
        &'a self,
        command: Command,
        actor: &'a str,
    ) -> BoxFuture<'a, Result<Committed, ProposeError>> {
        Box::pin(async move {
            if !self.core.is_leading() {
                return Err(ProposeError::NotLeader);
            }
            let seen = self.core.state().state.revision;
            let actor = Actor { name: actor.to_owned(), project: String::new() };
            let proposal = Proposal { key: None, seen, actor, command };
            match self.core.propose_as_leader(&proposal, Instant::now() + PROPOSE_HERE).await {
                ProposalResult::Committed { log_index, reply } => Ok(Committed { log_index, reply }),
                ProposalResult::NotLeader(_) => Err(ProposeError::NotLeader),
                ProposalResult::Unavailable(why) => Err(ProposeError::Unavailable(why)),
                ProposalResult::Unknown(why) => Err(ProposeError::Unknown(why)),
                ProposalResult::Refused(reason) => Ok(self.core.refused(reason)),
            }
        })
    }

    /// A state that contains everything acknowledged before this call by any node.
    ///
    /// # Errors
    /// If no quorum confirms the state within `timeout`, or this replica lags until then.
    pub fn read(&self, timeout: Duration) -> BoxFuture<'_, Result<Arc<Published>, ReadError>> {
        let core = Arc::clone(&self.core);
        self.runtime.run(async move { core.read(timeout).await }.boxed())
    }

    /// Reads this node's own state, as the leader, to build one proposal from it without asking a quorum. `None` if
    /// this node does not lead.
    pub fn read_as_leader(&self) -> BoxFuture<'_, Option<LeaderRead>> {
        self.core.read_as_leader().boxed()
    }

    /// Proposes a command that was built from `read`. `None` if the leadership of `read` is over, or nothing can be
    /// written now: nothing was proposed, and `read` may be outdated.
    ///
    /// # Errors
    /// Only [`ProposeError::Unknown`].
    pub fn propose_under<'a>(
        &'a self,
        read: &'a LeaderRead,
        proposal: Proposal,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Option<Committed>, ProposeError>> {
        Box::pin(async move {
            match self.core.propose_under(read, proposal, deadline_after(timeout)).await {
                ProposalResult::Committed { log_index, reply } => Ok(Some(Committed { log_index, reply })),
                ProposalResult::NotLeader(_)
                | ProposalResult::Unavailable(_)
                | ProposalResult::Refused(_) => Ok(None),
                ProposalResult::Unknown(why) => Err(ProposeError::Unknown(why)),
            }
        })
    }

    /// The members that prevent a raise of the cluster to `version`, and why; empty if it may be raised.
    pub fn laggards(&self, version: u32) -> BoxFuture<'_, Vec<UpgradeBlocker>> {
        self.core.laggards(version).boxed()
    }

    /// The revision at which no other host was alive as this node; none while that is unknown. Ends this process if
    /// another host is (FENCING.md, rule 24).
    pub fn only_host(&self, boot: BootId) -> BoxFuture<'_, Option<Revision>> {
        self.core.only_host(boot).boxed()
    }

    /// The current time by the clock of the log, for dates and time windows. It jumps only by an applied `SetClock`. For
    /// time-outs, use [`Handle::now_in`].
    pub fn now(&self) -> Timestamp {
        self.core.log_clock.now()
    }

    /// The current time, to compare with the deadlines in `state`. If the clock has been set since that state, [`Handle::now`]
    /// would count the step as time that has passed. After a power cut, the step is as long as the outage.
    pub fn now_in(&self, state: &State) -> Timestamp {
        self.core.log_clock.now_in(state.revision)
    }

    /// Whether a token has expired, also if the clock of the log has not been set since the cluster was off. Asks the members for
    /// their clocks if this host's clock says so or, while the daemon `is_starting`, differs from the clock of the log.
    pub fn has_expired(&self, expiry: Expiry, is_starting: bool) -> BoxFuture<'_, bool> {
        self.core.has_expired(expiry, is_starting).boxed()
    }

    /// The state as applied on this node, which may lag.
    pub fn state(&self) -> Arc<Published> {
        self.core.state()
    }

    /// The applied state, with a notification at every change.
    pub fn watch(&self) -> watch::Receiver<Arc<Published>> {
        self.core.published.clone()
    }

    /// The applied state, with a notification only when `is_same` denies that a part of it is as before. A task that waits for
    /// images is then not woken by every other write. `is_same` runs at every change, so it must be cheap.
    pub fn watch_part(&self, is_same: fn(&State, &State) -> bool) -> watch::Receiver<Arc<Published>> {
        let watchers = self.part_watchers.get_or_init(|| {
            let (watchers, added) = mpsc::unbounded_channel();
            self.runtime.spawn(part_watchers::run(self.watch(), added));
            watchers
        });
        let (latest, watcher) = watch::channel(self.state());
        // After the member has stopped, this closes the watcher.
        let _ = watchers.send(PartWatcher { latest, is_same });
        watcher
    }

    /// Waits until `holds` is true of the applied state. Other changes do not wake the caller's thread, but `holds` runs at each of
    /// them, so it must be cheap.
    pub async fn until_state(&self, holds: fn(&State) -> bool) {
        if holds(&self.state().state) {
            return;
        }
        let mut states = self.watch();
        let wait = async move { states.wait_for(|now| holds(&now.state)).await.is_ok() };
        if !self.runtime.run(wait.boxed()).await {
            self.core.await_the_end().await;
        }
    }

    /// The current status, with a notification only when the term, the leader, this node's role or the members change.
    pub fn status(&self) -> watch::Receiver<RaftStatus> {
        self.core.status.subscribe()
    }

    /// Waits until removed nodes have left Raft's membership, for `limit` at most. Returns whether none of them votes: until
    /// then, a majority may need their machines.
    pub fn await_removals(&self, limit: Duration) -> BoxFuture<'_, bool> {
        self.core.await_removals(limit).boxed()
    }

    /// Hands leadership to `to`, or to the voter with the longest log; returns the new leader.
    ///
    /// # Errors
    /// See [`TransferError`].
    pub fn transfer_leadership(&self, to: Option<NodeId>) -> BoxFuture<'_, Result<NodeId, TransferError>> {
        self.core.transfer_leadership(to).boxed()
    }

    /// Hands over leadership if it can, makes everything durable and ends all tasks. When it returns, the data
    /// directory may be opened again.
    pub fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.core.is_leader() {
                let handed_over = timeout(HANDOVER, self.core.transfer_leadership(None)).await;
                tracing::debug!(?handed_over, "attempted to transfer leadership before stopping");
            }
            self.end_tasks().await;
            self.core.store.close().await;
        })
    }

    /// Ends all tasks except the store.
    pub(crate) async fn end_tasks(&self) {
        self.core.stopping.store(true, Ordering::Relaxed);
        if let Err(error) = self.core.raft.shutdown().await {
            tracing::warn!(%error, "Raft did not shut down cleanly");
        }
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
        let snapshot_file = self.core.snapshot_file.clone();
        // Waits for a snapshot that is being written.
        let _ = blocking::run(move || snapshot_file.close()).await;
    }
}
