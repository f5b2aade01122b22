//! How a host that is to be a node asks members to admit it.

use std::io;
use std::time::Duration;

use holm_model::NodeId;
use holm_model::message_pack;
use holm_model::version::CLUSTER_VERSION;
use holm_model::version::Feature;
use holm_trust::token::Invitation;
use holm_trust::{Members, NodeKey, connect_pinned};
use tarpc::client::RpcError;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep};

use crate::core::deadline_after;
use crate::data_dir;
use crate::generation::survey::Survey;
use crate::host::wire::Stream;
use crate::identity::{self, Generation};
use crate::membership::credentials;
use crate::peers::rpc::{
    CallRefusal, Caller, ClusterHypervisor, InvitedRequest, JoinAccepted, JoinOptions, JoinRefused,
    JoinRequest, JoinedCluster, PeerClient,
};
use crate::peers::{context, open, within};

/// Longest wait for one member's reply.
const TRY: Duration = Duration::from_secs(12);
const CONNECT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(200);

/// Why a node did not join.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    DataDir(#[from] data_dir::Error),
    #[error(transparent)]
    Identity(#[from] identity::Error),
    #[error(transparent)]
    Credentials(#[from] credentials::Error),
    #[error("the cluster refused this node: {0}")]
    Rejected(String),
    #[error("no member admitted this node within {0:?}: {1}")]
    Unavailable(Duration, String),
    #[error(
        "{0} is the address of a REST API, but joining requires a member's peer address. Use the same host \
         with its peer port, which is 7461 by default"
    )]
    Rest(String),
}

/// How a joining node speaks with members.
pub(super) enum JoinMethod<'a> {
    /// In plain text, with any.
    Open,
    /// Over TLS, with those of the token's cluster.
    Token { invitation: &'a Invitation, key: &'a NodeKey },
}

/// Asks the members at `seeds`, in turn until `timeout`, to admit the node of `request`. A member that was asked by a token
/// names the members, too.
///
/// # Errors
/// If the cluster refuses, or no member answers.
pub(super) async fn ask(
    seeds: &[String],
    way: &JoinMethod<'_>,
    request: &JoinRequest,
    wishes: JoinOptions,
    timeout: Duration,
) -> Result<(JoinAccepted, Option<Members>, Option<Generation>), Error> {
    let deadline = deadline_after(timeout);
    let mut why = "no member address was given".to_owned();
    loop {
        for seed in seeds {
            let left = deadline.saturating_duration_since(Instant::now()).min(TRY);
            let client = match way.connect(seed, left.min(CONNECT)).await {
                Ok(client) => client,
                // The time was up, which says less than the attempt before.
                Err(error) if error.kind() == io::ErrorKind::TimedOut && left < CONNECT => continue,
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    why = format!(
                        "{seed} is not a member of the cluster that issued the join token ({error}), or \
                         the cluster has replaced its certificate authority. Create a new token with \
                         `holm node token create`"
                    );
                    continue;
                }
                Err(error) => {
                    why = format!("cannot connect to {seed}: {error}");
                    continue;
                }
            };
            match within(left, way.join(&client, left, request, wishes)).await {
                Ok(Ok((admitted, members))) => match generation(&client, &admitted).await {
                    Ok(generation) => return Ok((admitted, members, generation)),
                    // The request is repeated, which admits no second node.
                    Err(error) => why = format!("{seed}: {error}"),
                },
                Ok(Err(JoinRefused::Rejected(reason))) => return Err(Error::Rejected(reason)),
                Ok(Err(JoinRefused::Unavailable(reason))) => why = format!("{seed}: {reason}"),
                Err(RpcError::DeadlineExceeded) => why = format!("{seed} did not respond in time"),
                Err(_) if is_rest(seed).await => return Err(Error::Rest(seed.clone())),
                Err(error) => why = format!("{seed}: {error}"),
            }
        }
        if Instant::now() + PAUSE >= deadline {
            return Err(Error::Unavailable(timeout, why));
        }
        sleep(PAUSE).await;
    }
}

/// Asks the members for the Cloud Hypervisor of their cluster. None if no member reports one.
///
/// # Errors
/// If no member can be reached.
pub(super) async fn ask_for_hypervisor(
    seeds: &[String],
    way: &JoinMethod<'_>,
) -> Result<Option<ClusterHypervisor>, Error> {
    let (mut why, mut is_reached) = ("no member address was given".to_owned(), false);
    for seed in seeds {
        match way.connect(seed, CONNECT).await {
            Ok(client) => match within(TRY, client.hypervisor(context(TRY))).await {
                Ok(Some(found)) => return Ok(Some(found)),
                // Members of earlier releases do not know the call.
                _ => is_reached = true,
            },
            Err(error) => why = format!("cannot connect to {seed}: {error}"),
        }
    }
    if is_reached { Ok(None) } else { Err(Error::Unavailable(CONNECT, why)) }
}

impl JoinMethod<'_> {
    async fn connect(&self, addr: &str, timeout: Duration) -> io::Result<PeerClient> {
        match self {
            Self::Open => open(addr, timeout, |stream| async { Ok(holm_trust::Stream::plain(stream)) }).await,
            Self::Token { invitation, key } => {
                open(addr, timeout, |stream| connect_pinned(stream, invitation.fingerprint, key)).await
            }
        }
    }

    async fn join(
        &self,
        client: &PeerClient,
        left: Duration,
        request: &JoinRequest,
        wishes: JoinOptions,
    ) -> Result<Result<(JoinAccepted, Option<Members>), JoinRefused>, RpcError> {
        let Self::Token { invitation, .. } = self else {
            return Ok(join(client, left, request, wishes).await?.map(|admitted| (admitted, None)));
        };
        let invited = InvitedRequest {
            request: request.clone(),
            version: CLUSTER_VERSION,
            token: invitation.id,
            secret: invitation.secret.clone(),
        };
        let welcome = if wishes == JoinOptions::default() {
            client.join_invited(context(left), invited).await?
        } else {
            client.join_invited_wishing(context(left), invited, wishes.encode()).await?
        };
        Ok(welcome.and_then(|welcome| {
            let members = message_pack::decode(&welcome.members);
            let members = members.map_err(|error| JoinRefused::Unavailable(error.to_string()))?;
            Ok((welcome.admitted, Some(members)))
        }))
    }
}

/// Asks in the way that the member understands: older members know only [`PeerClient::join`].
async fn join(
    client: &PeerClient,
    left: Duration,
    request: &JoinRequest,
    wishes: JoinOptions,
) -> Result<Result<JoinAccepted, JoinRefused>, RpcError> {
    match client.standing(context(left), Caller::stranger()).await? {
        Err(CallRefusal::Protocol(known))
            if known < Feature::JoinOptions.version() && wishes != JoinOptions::default() =>
        {
            Ok(Err(JoinRefused::Rejected(
                "this member runs a release that does not support witnesses or replacements. Upgrade the \
                 members first"
                    .to_owned(),
            )))
        }
        Err(CallRefusal::Protocol(1)) => {
            let joined = client.join(context(left), request.clone()).await?;
            Ok(joined.map(|joined| JoinAccepted { joined, version: 1 }))
        }
        _ if wishes == JoinOptions::default() => {
            client.join_knowing(context(left), request.clone(), CLUSTER_VERSION).await
        }
        _ => client.join_wishing(context(left), request.clone(), CLUSTER_VERSION, wishes.encode()).await,
    }
}

/// The generation of the cluster that admitted the node; none of a member whose version knows only the first.
async fn generation(client: &PeerClient, admitted: &JoinAccepted) -> Result<Option<Generation>, RpcError> {
    // Members of the first release end the connection at a call that they do not know.
    if admitted.version < Feature::Generations.version() {
        return Ok(None);
    }
    let JoinedCluster { cluster, node } = admitted.joined;
    match within(CONNECT, client.survey(context(CONNECT), Caller::new(cluster, node, NodeId(0)))).await {
        Ok(answer) => {
            let survey = answer.ok().and_then(|answer| message_pack::decode::<Survey>(&answer).ok());
            Ok(survey.map(|survey| survey.generation))
        }
        Err(RpcError::Server(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether HTTP is spoken at `addr`.
async fn is_rest(addr: &str) -> bool {
    let answer = async {
        let mut stream = Stream::connect(addr).await?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await?;
        let mut begins = [0; 5];
        stream.read_exact(&mut begins).await?;
        io::Result::Ok(begins == *b"HTTP/")
    };
    matches!(tokio::time::timeout(CONNECT, answer).await, Ok(Ok(true)))
}
