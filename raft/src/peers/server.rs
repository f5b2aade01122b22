//! Answers the other members' calls.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::future::join_all;
use holm_model::message_pack;
use holm_model::{NodeId, Proposal, limits};
use holm_trust::{ConnectionSlot, ConnectionSlots, Peer, PeerRelation, check_owner};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use tarpc::context::Context;
use tarpc::server::{BaseChannel, Channel};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::codec;
use crate::core::{Core, deadline_after};
use crate::host::blocking;
use crate::host::wire::{Listener, Stream};
use crate::leadership::leases::heartbeat::{Heartbeat, HeartbeatReply};
use crate::leadership::loads::Load;
use crate::log_clock::{boot_ms, wall};
use crate::peers::audited::AuditedCall;
use crate::peers::calls::{self, KnownCallFilter};
use crate::peers::hosts::HostsReply;
use crate::peers::incoming::receive;
use crate::peers::prepare;
use crate::peers::rpc::Peer as _;
use crate::peers::rpc::{
    self, CallRefusal, CallResult, Caller, Chunk, Commit, InvitedRequest, JoinAccepted, JoinOptions,
    JoinRefused, JoinRequest, JoinedCluster, ProposalResult, ProposalResults, REQUESTS, TokenJoinAccepted,
};
use crate::snapshot;
use crate::types::{TypeConfig, Vote};

/// Longest wait for a forwarded proposal, which continues after the node that forwarded it has given up.
const PROPOSAL: Duration = Duration::from_secs(60);
/// Longest wait for the first byte of a connection, and for the end of its TLS handshake.
const FIRST_WORD: Duration = Duration::from_secs(10);
/// Most connections of callers that have not shown yet that they are members. One more ends the one that has been silent for
/// longest, so that strangers use up neither file descriptors nor the members' way in.
const STRANGERS: usize = 512;
/// Longest connection of a caller that is no member of a closed cluster: long enough to join.
const STRANGER: Duration = Duration::from_secs(60);
/// The refusal of a node that joins a closed cluster as if it were open.
const CLOSED: &str = "this cluster requires a join token. Run `holm node token create` on a member, then run \
     `holmd join TOKEN` here";

type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
type Snapshot = openraft::alias::SnapshotOf<TypeConfig, Bytes>;

/// Accepts and serves connections until the task is aborted.
pub(crate) async fn run(core: Arc<Core>, listener: Listener, is_owner_only: bool) {
    let mut connections = JoinSet::new();
    let places = ConnectionSlots::new(STRANGERS);
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((stream, from)) => {
                if is_owner_only && let Err(cause) = require_owner(&listener, from) {
                    let refused = Some(format!("this node serves only its owner and root, but {cause}"));
                    core.audited.report(AuditedCall {
                        from,
                        caller: None,
                        what: "connect".to_owned(),
                        refused,
                    });
                    continue;
                }
                let place = places.enter(from.ip()).await;
                connections.spawn(serve(Arc::clone(&core), stream, from, place));
            }
            Err(error) => {
                // Most likely there are no file descriptors left; other tasks must get a chance to close theirs.
                tracing::warn!(%error, "cannot accept a peer connection");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

fn require_owner(listener: &Listener, from: SocketAddr) -> io::Result<()> {
    check_owner(from, listener.local_addr()?).map_err(io::Error::other)
}

async fn serve(core: Arc<Core>, stream: Stream, from: SocketAddr, place: ConnectionSlot) {
    let accepted = async {
        prepare(&stream)?;
        timeout(FIRST_WORD, core.trust.accept(stream))
            .await
            .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
    };
    let accepted = tokio::select! {
        accepted = accepted => accepted,
        () = place.lost() => Err(io::Error::new(io::ErrorKind::TimedOut, "the connection limit was reached")),
    };
    let stream = match accepted {
        Ok(stream) => stream,
        Err(error) => {
            tracing::debug!(%error, "a peer connection closed before it was established");
            // Load balancers and port scanners connect and leave without a word.
            if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::TimedOut) {
                let refused = Some(format!("the TLS handshake failed: {error}"));
                core.audited.report(AuditedCall { from, caller: None, what: "connect".to_owned(), refused });
            }
            return;
        }
    };
    let server = Server { core, peer: stream.peer(), from };
    let is_stranger = server.who() == PeerRelation::NonMember;
    let channel = BaseChannel::with_defaults(calls::transport(stream)).max_concurrent_requests(REQUESTS);
    let answers = channel.execute(KnownCallFilter(server.serve())).for_each(|request| {
        tokio::spawn(Box::pin(request));
        std::future::ready(())
    });
    if is_stranger {
        tokio::select! {
            _ = timeout(STRANGER, answers) => {}
            () = place.lost() => {}
        }
    } else {
        drop(place);
        answers.await;
    }
}

#[derive(Clone)]
struct Server {
    core: Arc<Core>,
    peer: Peer,
    from: SocketAddr,
}

impl Server {
    /// The present standing of the node that makes the calls of this connection.
    fn who(&self) -> PeerRelation {
        self.core.trust.standing(&self.peer)
    }

    /// The core, if the call is meant for it, and made by the node that it names.
    fn admit(&self, caller: Caller) -> CallResult<&Arc<Core>> {
        let core = &self.core;
        caller.check(core.identity.group(), core.node())?;
        match self.who() {
            PeerRelation::Unchecked => Ok(core),
            PeerRelation::Member(node) if node == caller.from => Ok(core),
            // Raft takes whoever leads a later term for the leader: a removed node may only finish what it leads.
            PeerRelation::Removed(node) if node == caller.from => {
                if core.leader() == Some(node) {
                    Ok(core)
                } else {
                    Err(self.refuse(caller, CallRefusal::Removed))
                }
            }
            // It was off while the cluster was closed, and has no certificate to show. It must not start its VMs again.
            _ if self.was_removed(caller.from) => Err(self.refuse(caller, CallRefusal::Removed)),
            _ => Err(self.refuse(caller, CallRefusal::NoCertificate)),
        }
    }

    /// Reports the refusal for the audit log.
    fn refuse(&self, caller: Caller, refused: CallRefusal) -> CallRefusal {
        let why = match &refused {
            CallRefusal::Removed => "the node was removed from the cluster".to_owned(),
            refused => refused.to_string(),
        };
        self.report(Some(format!("node/{}", caller.from)), "call".to_owned(), Some(why));
        refused
    }

    /// A join that this member could not judge is asked for again, and reported then.
    fn report_join<T>(&self, token: Option<String>, what: String, answer: &Result<T, JoinRefused>) {
        match answer {
            Ok(_) => self.report(token, what, None),
            Err(JoinRefused::Rejected(why)) => self.report(token, what, Some(why.clone())),
            Err(JoinRefused::Unavailable(_)) => {}
        }
    }

    fn report(&self, caller: Option<String>, what: String, refused: Option<String>) {
        self.core.audited.report(AuditedCall { from: self.from, caller, what, refused });
    }

    /// The core, if the call is meant for it and the caller is a member as far as this node knows. A removed leader still
    /// hands over leadership; every other call of a removed node is refused, which tells the node that it was removed.
    fn admit_member(&self, caller: Caller) -> CallResult<&Arc<Core>> {
        let core = self.admit(caller)?;
        if self.was_removed(caller.from) { Err(self.refuse(caller, CallRefusal::Removed)) } else { Ok(core) }
    }

    /// Whether the node was a member once, as far as this node knows.
    fn was_removed(&self, node: NodeId) -> bool {
        let published = self.core.published.borrow();
        let state = &published.state;
        node <= state.last_node_id && !state.nodes.contains_key(&node)
    }
}

/// How far this node has committed its own entries, if it leads.
fn commit(core: &Core) -> Option<Commit> {
    let metrics = core.raft.metrics();
    let metrics = metrics.borrow_watched();
    let (vote, log_id) = (metrics.vote, metrics.local_committed?);
    (metrics.state.is_leader() && vote.committed && log_id.leader_id == vote.leader_id)
        .then_some(Commit { vote, log_id })
}

fn failed(error: impl std::fmt::Display) -> CallRefusal {
    CallRefusal::Failed(error.to_string())
}

// The future of every call is as large as that of the largest, so rare calls box their work.
impl rpc::Peer for Server {
    async fn append(
        self,
        _: Context,
        caller: Caller,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> CallResult<AppendEntriesResponse<TypeConfig>> {
        let core = self.admit(caller)?;
        let answer = core.raft.append_entries(request).await.map_err(failed)?;
        core.leader_heard_ms.store(boot_ms(), Ordering::Relaxed);
        if !matches!(answer, AppendEntriesResponse::HigherVote(_)) {
            core.pulse.notify_one();
        }
        Ok(answer)
    }

    async fn vote(
        self,
        _: Context,
        caller: Caller,
        request: VoteRequest<TypeConfig>,
    ) -> CallResult<VoteResponse<TypeConfig>> {
        self.admit_member(caller)?.raft.vote(request).await.map_err(failed)
    }

    async fn pre_vote(
        self,
        _: Context,
        caller: Caller,
        request: VoteRequest<TypeConfig>,
    ) -> CallResult<VoteResponse<TypeConfig>> {
        self.admit_member(caller)?.raft.pre_vote(request).await.map_err(failed)
    }

    async fn transfer_leader(
        self,
        _: Context,
        caller: Caller,
        request: TransferLeaderRequest<TypeConfig>,
    ) -> CallResult<TransferLeaderResponse<TypeConfig>> {
        Box::pin(self.admit(caller)?.raft.handle_transfer_leader(request)).await.map_err(failed)
    }

    async fn snapshot(self, _: Context, caller: Caller, chunk: Chunk) -> CallResult<Option<Vote>> {
        let core = self.admit(caller)?;
        let vote = chunk.vote;
        let Some(bytes) = receive(&mut core.incoming.lock(), chunk)? else { return Ok(None) };
        let decoded = bytes.clone();
        let decoded = blocking::run(move || snapshot::decode(&decoded)).await.map_err(failed)?;
        let (header, state) = decoded.map_err(failed)?;
        if let Some(cluster) = snapshot::stranger(&state, core.identity.cluster) {
            return Err(failed(format!("the snapshot belongs to cluster {cluster}")));
        }
        let meta = SnapshotMeta { last_log_id: header.last_log_id, last_membership: header.membership };
        let snapshot = Snapshot { meta, snapshot: bytes };
        let response = Box::pin(core.raft.install_full_snapshot(vote, snapshot)).await.map_err(failed)?;
        Ok(Some(response.vote))
    }

    async fn propose(
        self,
        context: Context,
        caller: Caller,
        proposal: Bytes,
        timeout_ms: u64,
    ) -> CallResult<ProposalResult> {
        let mut proposed = self.propose_many(context, caller, vec![proposal], timeout_ms).await?;
        Ok(proposed.outcomes.pop().expect("each proposal has an outcome"))
    }

    async fn propose_many(
        self,
        _: Context,
        caller: Caller,
        proposals: Vec<Bytes>,
        timeout_ms: u64,
    ) -> CallResult<ProposalResults> {
        let core = Arc::clone(self.admit_member(caller)?);
        // All are decoded first: a refusal means that none was proposed.
        let decoded = proposals.iter().map(|proposal| Proposal::decode(proposal).map_err(failed));
        let decoded: Vec<Proposal> = decoded.collect::<CallResult<_>>()?;
        let deadline = deadline_after(Duration::from_millis(timeout_ms).min(PROPOSAL));
        // In a task of its own, since tarpc drops this call at its deadline.
        let task = tokio::spawn(async move {
            join_all(decoded.iter().map(|proposal| Box::pin(core.propose_as_leader(proposal, deadline))))
                .await
        });
        let outcomes = task
            .await
            .unwrap_or_else(|error| vec![ProposalResult::Unknown(error.to_string()); proposals.len()]);
        Ok(ProposalResults { outcomes, commit: commit(&self.core) })
    }

    async fn read_index(self, _: Context, caller: Caller) -> CallResult<u64> {
        self.admit_member(caller)?.read_barrier.read_index().await.map_err(failed)
    }

    async fn standing(self, _: Context, caller: Caller) -> CallResult<rpc::LeaderInfo> {
        let core = self.admit_member(caller)?;
        let leader = core.leader();
        let leader_addr = leader.and_then(|leader| core.addr_of(leader));
        Ok(rpc::LeaderInfo { leader, leader_addr })
    }

    async fn heartbeat(self, _: Context, caller: Caller, beat: Heartbeat) -> CallResult<HeartbeatReply> {
        Box::pin(self.admit_member(caller)?.grant(caller.from, beat)).await
    }

    async fn hosts(self, _: Context, caller: Caller) -> CallResult<HostsReply> {
        Box::pin(self.admit_member(caller)?.hosts(caller.from)).await
    }

    async fn moved(self, _: Context, caller: Caller, addr: String) -> CallResult<()> {
        self.admit_member(caller)?.peers.learn_from_member(caller.from, &addr);
        Ok(())
    }

    async fn wall_clock(self, _: Context, caller: Caller) -> CallResult<u64> {
        self.admit_member(caller)?;
        Ok(wall().0)
    }

    async fn loads(self, _: Context, caller: Caller, thousandths: u32) -> CallResult<BTreeMap<NodeId, Load>> {
        let core = self.admit_member(caller)?;
        core.loads.report(caller.from, thousandths, boot_ms());
        Ok(core.loads.of_members(&core.state().state, boot_ms()))
    }

    async fn report_progress(self, _: Context, caller: Caller, report: Bytes) -> CallResult<()> {
        let core = self.admit_member(caller)?;
        core.progress.receive(caller.from, codec::decode("progress", &report).map_err(failed)?, boot_ms());
        Ok(())
    }

    async fn progress(self, _: Context, caller: Caller) -> CallResult<Bytes> {
        let core = self.admit_member(caller)?;
        Ok(codec::encode(&core.progress.all(core.node(), boot_ms())).into())
    }

    async fn join(self, context: Context, request: JoinRequest) -> Result<JoinedCluster, JoinRefused> {
        Box::pin(self.join_knowing(context, request, 1)).await.map(|admitted| admitted.joined)
    }

    async fn join_knowing(
        self,
        context: Context,
        request: JoinRequest,
        version: u32,
    ) -> Result<JoinAccepted, JoinRefused> {
        Box::pin(self.join_wishing(context, request, version, JoinOptions::default().encode())).await
    }

    async fn join_invited(
        self,
        context: Context,
        invited: InvitedRequest,
    ) -> Result<TokenJoinAccepted, JoinRefused> {
        Box::pin(self.join_invited_wishing(context, invited, JoinOptions::default().encode())).await
    }

    async fn join_wishing(
        self,
        _: Context,
        request: JoinRequest,
        version: u32,
        wishes: Bytes,
    ) -> Result<JoinAccepted, JoinRefused> {
        let what = format!("join {}", limits::clip(&request.name));
        if self.who() == PeerRelation::NonMember {
            self.report(None, what, Some(CLOSED.to_owned()));
            return Err(JoinRefused::Rejected(CLOSED.to_owned()));
        }
        let (core, wishes) = (Arc::clone(&self.core), JoinOptions::decode(&wishes)?);
        let task = tokio::spawn(async move { core.admit_joining(request, version, wishes).await });
        let answer = task.await.unwrap_or_else(|error| Err(JoinRefused::Unavailable(error.to_string())));
        self.report_join(None, what, &answer);
        answer
    }

    async fn join_invited_wishing(
        self,
        _: Context,
        invited: InvitedRequest,
        wishes: Bytes,
    ) -> Result<TokenJoinAccepted, JoinRefused> {
        let Some(key) = self.peer.key() else {
            return Err(JoinRefused::Rejected(
                "joining with a token requires TLS and a client certificate".to_owned(),
            ));
        };
        let what = format!("join {}", limits::clip(&invited.request.name));
        let token = format!("join-token/{}", invited.token);
        let (core, wishes) = (Arc::clone(&self.core), JoinOptions::decode(&wishes)?);
        let task = tokio::spawn(async move { core.admit_invited(invited, key, wishes).await });
        let answer = task.await.unwrap_or_else(|error| Err(JoinRefused::Unavailable(error.to_string())));
        self.report_join(Some(token), what, &answer);
        answer
    }

    async fn hypervisor(self, _: Context) -> Option<rpc::ClusterHypervisor> {
        rpc::ClusterHypervisor::of(&self.core.state().state)
    }

    async fn survey(self, _: Context, _: Caller) -> CallResult<Bytes> {
        let survey = self.core.survey();
        let survey = if self.who() == PeerRelation::NonMember { survey.for_stranger() } else { survey };
        Ok(message_pack::encode(&survey).into())
    }
}
