//! The peer service: calls between members, over tarpc, in MessagePack frames of bounded length. Every call names the
//! cluster, the caller and the intended receiver, so that a node of another cluster, or one that got another node's
//! address, is refused. This module decides nothing; it hands over to [`crate::core`].
//!
//! The frames have no field names: an older member cannot read a type with an additional field. So new data gets a call
//! of its own, sent only to members that know it ([`Caller::needing`]). Calls cannot contain floating-point numbers or
//! 128-bit integers, because [`message_pack`] does not read them.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use holm_model::id::JoinTokenId;
use holm_model::message_pack;
use holm_model::{ClusterId, NodeId, Reason, Reply};
use holm_trust::Stream;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use serde::{Deserialize, Serialize};
use tarpc::serde_transport::Transport;
use uuid::Uuid;

use crate::host::wire;
use crate::leadership::leases::heartbeat::{Heartbeat, HeartbeatReply};
use crate::leadership::loads::Load;
use crate::peers::frames::{self, ClientCodec};
use crate::peers::hosts::HostsReply;
pub(crate) use crate::peers::refusal::CallRefusal;
use crate::planted;
use crate::types::{LogId, TypeConfig, Vote};

/// Bytes of a snapshot in one chunk.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;
/// Longest encoded proposal, in bytes.
pub(crate) const PROPOSAL_BYTES: usize = 1 << 20;
/// Most requests served at the same time on one connection.
pub(crate) const REQUESTS: usize = 4096;
/// The version that a call needs its receiver to know, unless it names a later one: the first release serves it.
const FIRST: u32 = 1;
/// A version that no binary knows.
const BEYOND: u32 = u32::MAX;

/// The envelope of every call between members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Caller {
    /// The lowest cluster version that knows everything in the call. A receiver that does not know that version would
    /// skip part of the call: it refuses, and names the highest version that it knows.
    needs: u32,
    /// The Raft group: the cluster's id in its first generation.
    pub(crate) cluster: ClusterId,
    pub(crate) from: NodeId,
    /// The node that the caller intends to reach.
    pub(crate) to: NodeId,
}

pub(crate) type CallResult<T> = Result<T, CallRefusal>;

impl Caller {
    pub(crate) fn new(cluster: ClusterId, from: NodeId, to: NodeId) -> Self {
        Self { needs: FIRST, cluster, from, to }
    }

    /// The envelope for a call with data that only cluster `version` knows.
    pub(crate) fn needing(self, version: u32) -> Self {
        Self { needs: version.max(FIRST), ..self }
    }

    /// The envelope for a call that only asks for the refusal: [`CallRefusal::Protocol`] names the version that the
    /// receiver knows.
    pub(crate) fn asking_for_version(self) -> Self {
        Self { needs: BEYOND, ..self }
    }

    /// The envelope that asks a node for its version when only its address is known.
    pub(crate) fn stranger() -> Self {
        Self::new(ClusterId(Uuid::nil()), NodeId(0), NodeId(0)).asking_for_version()
    }

    /// Checks that the call is meant for `node` of `cluster`.
    pub(crate) fn check(&self, cluster: ClusterId, node: NodeId) -> CallResult<()> {
        let known = crate::held_version::limited(planted::known_version(cluster, node));
        if self.needs > known {
            return Err(CallRefusal::Protocol(known));
        }
        if self.cluster != cluster {
            return Err(CallRefusal::WrongCluster(cluster));
        }
        if self.to != node {
            return Err(CallRefusal::WrongNode(node));
        }
        Ok(())
    }
}

/// Part of a snapshot. A chunk at offset 0 begins a transfer; the chunk that reaches `total` ends it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Chunk {
    pub(crate) transfer: Uuid,
    pub(crate) vote: Vote,
    pub(crate) offset: u64,
    pub(crate) total: u64,
    pub(crate) bytes: Bytes,
}

/// Result of a forwarded proposal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ProposalResult {
    Committed {
        log_index: u64,
        reply: Reply,
    },
    /// The proposal was certainly not made; names the leader, if known.
    NotLeader(Option<NodeId>),
    /// The proposal was certainly not made.
    Unavailable(String),
    Unknown(String),
    /// The proposal was certainly not made, since the cluster does not support it yet. Sent only for proposals that
    /// need a later version than the first: older members do not know this reply.
    Refused(Reason),
}

/// Results of proposals that were forwarded together, in their order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProposalResults {
    pub(crate) outcomes: Vec<ProposalResult>,
    /// None if the receiver does not lead.
    pub(crate) commit: Option<Commit>,
}

/// The leader with `vote` has committed its log up to `log_id`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Commit {
    pub(crate) vote: Vote,
    pub(crate) log_id: LogId,
}

/// A member's view of Raft, for a member that lost contact.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LeaderInfo {
    pub(crate) leader: Option<NodeId>,
    pub(crate) leader_addr: Option<String>,
}

/// The request of a node that wants to join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JoinRequest {
    /// Random, and kept until the join is done: a repeated request gives the same node id.
    pub(crate) token: Uuid,
    pub(crate) name: String,
    pub(crate) peer_addr: String,
    pub(crate) api_addr: String,
}

/// The cluster that admitted a node, and the node's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JoinedCluster {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
}

/// The admission of a node to a cluster that has `version` or a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JoinAccepted {
    pub(crate) joined: JoinedCluster,
    pub(crate) version: u32,
}

/// The request of a node that has a join token. The node's key is the one of the connection's certificate.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct InvitedRequest {
    pub(crate) request: JoinRequest,
    /// The highest cluster version that the joining binary knows.
    pub(crate) version: u32,
    pub(crate) token: JoinTokenId,
    pub(crate) secret: String,
}

impl fmt::Debug for InvitedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "InvitedRequest({:?} with join token {})", self.request, self.token)
    }
}

/// The admission of a node that had a join token.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TokenJoinAccepted {
    pub(crate) admitted: JoinAccepted,
    /// [`Members`](holm_trust::Members) as MessagePack with named fields. They hold the key of the cluster's authority.
    pub(crate) members: Bytes,
}

/// What a joining node asks for beside its place. Sent as MessagePack with named fields, so that fields can be added.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JoinOptions {
    /// The node votes and holds no VMs.
    pub witness: bool,
    /// The node takes the place of the one with its name, in an open cluster; a join token tells it by itself.
    pub replaces: bool,
    /// An operator's statement that the machine of the replaced node is off for good.
    pub confirm_node_off: bool,
}

impl JoinOptions {
    pub(crate) fn encode(self) -> Bytes {
        message_pack::encode(&self).into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, JoinRefused> {
        message_pack::decode(bytes).map_err(|error| {
            JoinRefused::Rejected(format!("the join request has unsupported options: {error}"))
        })
    }
}

/// The oldest Cloud Hypervisor in a cluster. Guests cannot migrate to an older release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterHypervisor {
    pub version: String,
    /// The SHA-256 of the program on each node that has this version and reports one.
    pub checksums: Vec<String>,
}

impl ClusterHypervisor {
    pub(crate) fn of(state: &holm_model::State) -> Option<Self> {
        use holm_model::node::{HYPERVISOR_SHA256, HypervisorKind, version_number};
        let reports =
            state.nodes.values().filter(|node| !node.witness).filter_map(|node| node.report.as_ref());
        let real: Vec<_> = reports
            .filter(|it| {
                it.hypervisor.kind == HypervisorKind::CloudHypervisor && !it.hypervisor.version.is_empty()
            })
            .collect();
        let version =
            real.iter().map(|it| &it.hypervisor.version).min_by_key(|version| version_number(version))?;
        let same = real.iter().filter(|it| it.hypervisor.version == *version);
        let checksums = same.filter_map(|it| it.capabilities.get(HYPERVISOR_SHA256).cloned()).collect();
        Some(Self { version: version.clone(), checksums })
    }
}

/// Why a node was not admitted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum JoinRefused {
    /// The cluster refuses; asking again changes nothing.
    Rejected(String),
    /// Ask again, or ask another member.
    Unavailable(String),
}

#[tarpc::service]
pub(crate) trait Peer {
    async fn append(
        caller: Caller,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> CallResult<AppendEntriesResponse<TypeConfig>>;
    async fn vote(caller: Caller, request: VoteRequest<TypeConfig>) -> CallResult<VoteResponse<TypeConfig>>;
    async fn pre_vote(
        caller: Caller,
        request: VoteRequest<TypeConfig>,
    ) -> CallResult<VoteResponse<TypeConfig>>;
    async fn transfer_leader(
        caller: Caller,
        request: TransferLeaderRequest<TypeConfig>,
    ) -> CallResult<TransferLeaderResponse<TypeConfig>>;
    /// Sends a chunk of a snapshot. After the last chunk, returns the receiver's vote when the snapshot is installed or
    /// outvoted.
    async fn snapshot(caller: Caller, chunk: Chunk) -> CallResult<Option<Vote>>;
    /// Forwards a proposal to the leader; `proposal` is MessagePack with named fields.
    async fn propose(caller: Caller, proposal: Bytes, timeout_ms: u64) -> CallResult<ProposalResult>;
    /// The log index that a replica must have applied to serve a read that begins now.
    async fn read_index(caller: Caller) -> CallResult<u64>;
    async fn standing(caller: Caller) -> CallResult<LeaderInfo>;
    async fn join(request: JoinRequest) -> Result<JoinedCluster, JoinRefused>;
    async fn heartbeat(caller: Caller, beat: Heartbeat) -> CallResult<HeartbeatReply>;
    /// [`join`](Self::join) for a binary that knows cluster `version`.
    async fn join_knowing(request: JoinRequest, version: u32) -> Result<JoinAccepted, JoinRefused>;
    /// The recorded host of the caller's node, as far as the receiver knows.
    async fn hosts(caller: Caller) -> CallResult<HostsReply>;
    /// Reports that the caller's node hears no leader, and listens at this address.
    async fn moved(caller: Caller, addr: String) -> CallResult<()>;
    /// The receiver's wall clock, in milliseconds since 1970. Known since cluster version 2.
    async fn wall_clock(caller: Caller) -> CallResult<u64>;
    /// Reports the load of the caller's host, in thousandths per CPU, and returns the loads of all hosts. Known since
    /// cluster version 2.
    async fn loads(caller: Caller, thousandths: u32) -> CallResult<BTreeMap<NodeId, Load>>;
    /// [`join`](Self::join) with a join token, over an encrypted connection. Known since cluster version 3.
    async fn join_invited(invited: InvitedRequest) -> Result<TokenJoinAccepted, JoinRefused>;
    /// What the receiver has of its cluster, a [`Survey`](crate::generation::survey::Survey) in MessagePack with named fields;
    /// of whichever generation the caller is. Known since cluster version 4.
    async fn survey(caller: Caller) -> CallResult<Bytes>;
    /// [`join_knowing`](Self::join_knowing) with encoded [`JoinOptions`]. Known since cluster version 4.
    async fn join_wishing(
        request: JoinRequest,
        version: u32,
        wishes: Bytes,
    ) -> Result<JoinAccepted, JoinRefused>;
    /// [`join_invited`](Self::join_invited) with encoded [`JoinOptions`]. Known since cluster version 4.
    async fn join_invited_wishing(
        invited: InvitedRequest,
        wishes: Bytes,
    ) -> Result<TokenJoinAccepted, JoinRefused>;
    /// [`propose`](Self::propose) for several proposals. Unknown to some binaries of cluster version 5, and to all before.
    async fn propose_many(
        caller: Caller,
        proposals: Vec<Bytes>,
        timeout_ms: u64,
    ) -> CallResult<ProposalResults>;
    /// Reports the progress of the caller's operations, in MessagePack with named fields. Known since cluster version 6.
    async fn report_progress(caller: Caller, report: Bytes) -> CallResult<()>;
    /// The latest progress report of each node, in MessagePack with named fields. Known since cluster version 6.
    async fn progress(caller: Caller) -> CallResult<Bytes>;
    /// The Cloud Hypervisor that a new node should install. Known since release 0.4.0.
    async fn hypervisor() -> Option<ClusterHypervisor>;
}

/// A connection to a peer, as tarpc's client uses it.
pub(crate) fn transport<Item, SinkItem>(
    stream: Stream<wire::Stream>,
) -> Transport<Stream<wire::Stream>, Item, SinkItem, ClientCodec>
where
    Item: for<'de> Deserialize<'de>,
    SinkItem: Serialize,
{
    tarpc::serde_transport::new(frames::framed(stream), ClientCodec)
}
