//! How a member admits a joining node: by itself where it leads, else by the leader.

use std::sync::Arc;
use std::time::Duration;

use holm_model::access::Replacement;
use holm_model::command::{AddMember, AddNode, Admission, AdmitNode};
use holm_model::message_pack;
use holm_model::node::Node;
use holm_model::secret::Digest;
use holm_model::trash_removal::node_obstacle;
use holm_model::version::{CLUSTER_VERSION, Feature};
use holm_model::{Actor, ClusterId, Command, IdempotencyKey, Kind, Outcome, Proposal, Reason, Reply, State};
use holm_wording::Worded;

use crate::core::Core;
use crate::peers::rpc::{
    InvitedRequest, JoinAccepted, JoinOptions, JoinRefused, JoinRequest, JoinedCluster, TokenJoinAccepted,
};
use crate::published::{ProposeError, Published};

/// Longest wait of a joining node for its place.
const JOIN: Duration = Duration::from_secs(10);

impl Core {
    /// Admits a joining node, whose binary knows cluster version `known`.
    pub(crate) async fn admit_joining(
        self: &Arc<Self>,
        request: JoinRequest,
        known: u32,
        wishes: JoinOptions,
    ) -> Result<JoinAccepted, JoinRefused> {
        if known < CLUSTER_VERSION {
            check_version(&self.current().await?.state, known)?;
        }
        let add = added(&request);
        if wishes == JoinOptions::default() {
            return self.admit(&request, "", Command::AddNode(add)).await;
        }
        let replaces = if wishes.replaces {
            let current = self.current().await?;
            let Some(old) = current.state.find_node(&request.name) else {
                return Err(JoinRefused::Rejected(format!(
                    "there is no node `{}` to replace. Join without --replace, or use a name from \
                     `holm node list`",
                    request.name
                )));
            };
            let refusal = node_obstacle(&current.state, old, wishes.confirm_node_off);
            if let Some(refusal) = refusal.filter(|_| !old.up && !current.state.supports(Feature::KeptTrash))
            {
                return Err(JoinRefused::Rejected(refusal.worded()));
            }
            Some(Replacement { node: old.id, confirm_node_off: wishes.confirm_node_off })
        } else {
            None
        };
        let admission = Admission::Open { add, replaces };
        let command = Command::AddMember(AddMember { admission, witness: wishes.witness });
        self.admit(&request, &format!("\n{wishes:?}"), command).await
    }

    /// Admits a joining node that has a join token, and holds `key`.
    pub(crate) async fn admit_invited(
        self: &Arc<Self>,
        invited: InvitedRequest,
        key: Digest,
        wishes: JoinOptions,
    ) -> Result<TokenJoinAccepted, JoinRefused> {
        let InvitedRequest { request, version, token, secret } = invited;
        let secret = Digest::of(secret.as_bytes());
        let current = self.current().await?;
        check_version(&current.state, version)?;
        let is_it = |node: &&Node| node.key == Some(key) && node.name == request.name;
        if let Some(node) = current.state.nodes.values().find(is_it) {
            // It did not hear the answer, and asks again. It makes a new key for each other join.
            if node.witness != wishes.witness && !wishes.replaces {
                return Err(JoinRefused::Rejected(format!(
                    "an earlier attempt already added `{0}` {1} `--witness`. Run `holm node remove {0}`, \
                     then join again",
                    node.name,
                    if node.witness { "with" } else { "without" }
                )));
            }
            let joined = JoinedCluster { cluster: self.identity.cluster, node: node.id };
            return Ok(self.welcome(JoinAccepted { joined, version: current.state.version() }));
        }
        // A stranger without a valid secret must not fill the log with entries that apply refuses.
        if current.state.access.join_tokens.get(&token).is_none_or(|known| known.secret != secret) {
            return Err(JoinRefused::Rejected(
                "the join token is not valid. It may have expired or been deleted. Create a new one with \
                 `holm node token create`"
                    .to_owned(),
            ));
        }
        let admit = AdmitNode { add: added(&request), key, token, secret };
        let command = if wishes.witness {
            Command::AddMember(AddMember { admission: Admission::Token(admit), witness: true })
        } else {
            Command::AdmitNode(admit)
        };
        Ok(self.welcome(self.admit(&request, &key.to_string(), command).await?))
    }

    fn welcome(&self, admitted: JoinAccepted) -> TokenJoinAccepted {
        self.follow_members();
        let members = self.trust.members();
        let members = message_pack::encode(&*members);
        TokenJoinAccepted { admitted, members: members.into() }
    }

    /// The state as of now: this node may lag.
    async fn current(&self) -> Result<Arc<Published>, JoinRefused> {
        self.read(JOIN).await.map_err(|error| JoinRefused::Unavailable(error.to_string()))
    }

    /// Proposes `command` for `request`; `shown` is what the node has shown beside it.
    async fn admit(
        self: &Arc<Self>,
        request: &JoinRequest,
        shown: &str,
        command: Command,
    ) -> Result<JoinAccepted, JoinRefused> {
        let asked = format!("{}\n{}\n{}{shown}", request.name, request.peer_addr, request.api_addr);
        let proposal = Proposal {
            key: Some(IdempotencyKey {
                key: format!("join-{}", request.token),
                fingerprint: Digest::of(asked.as_bytes()).to_string(),
            }),
            seen: self.state().state.revision,
            actor: Actor { name: format!("node/{}", request.name), project: String::new() },
            command,
        };
        let committed = self
            .propose(proposal, JOIN)
            .await
            .map_err(|error: ProposeError| JoinRefused::Unavailable(error.to_string()))?;
        let joined = joined(self.identity.cluster, committed.reply)?;
        Ok(JoinAccepted { joined, version: self.state().state.version() })
    }
}

fn check_version(state: &State, known: u32) -> Result<(), JoinRefused> {
    let version = state.version();
    if known >= version {
        return Ok(());
    }
    Err(JoinRefused::Rejected(format!(
        "this cluster has version {version}, but the joining `holmd` supports only versions up to {known}. \
         Install the release that the members run, then join again"
    )))
}

fn added(request: &JoinRequest) -> AddNode {
    let JoinRequest { name, peer_addr, api_addr, .. } = request.clone();
    AddNode { name, peer_addr, api_addr }
}

fn joined(cluster: ClusterId, reply: Reply) -> Result<JoinedCluster, JoinRefused> {
    match reply {
        Reply::Done(done) => match done.outcome {
            Outcome::Node(node) => Ok(JoinedCluster { cluster, node }),
            other => {
                Err(JoinRefused::Unavailable(format!("the cluster returned an unexpected result: {other:?}")))
            }
        },
        Reply::Duplicate(original) => joined(cluster, *original),
        Reply::Rejected(reason) => Err(JoinRefused::Rejected(refusal(&reason))),
    }
}

/// The refusal in words, with advice if another node has the name or address that this one asks for.
fn refusal(reason: &Reason) -> String {
    let gone = "removes that node permanently, including its VMs and their disks";
    let text = reason.worded();
    match reason {
        Reason::NameTaken { kind: Kind::Node, name } => {
            format!(
                "{text}. Choose another --name. If this host replaces that node, run \
                 `holm node replace {name}` on a member to get the join command. This {gone}"
            )
        }
        Reason::Invalid { field, .. } if field.ends_with("_addr") => {
            format!(
                "{text}. Choose another address, or free this one with `holm node remove`. That command \
                 {gone}"
            )
        }
        _ => text,
    }
}
