//! Makes a data directory a node: the first one of a new cluster by itself, each further one by asking a member to admit
//! it. Creates the node's identity and an empty store, once.

use std::io;
use std::path::Path;
use std::time::Duration;

use futures::future::BoxFuture;
use holm_model::command::{AddNode, InitCluster};
use holm_model::{Actor, ClusterId, Command, Entry, NodeId, Proposal, Reply, Revision, State, limits};
use holm_trust::token::Invitation;
use holm_wording::Worded;
use uuid::Uuid;

use crate::data_dir;
use crate::generation::plan;
use crate::host::{durable, files};
use crate::identity::{Error as IdentityError, Generation, Identity};
use crate::log_clock::wall;
use crate::membership::credentials::Credentials;
pub use crate::membership::join_request::Error;
use crate::membership::join_request::{JoinMethod, ask, ask_for_hypervisor};
use crate::peers::rpc::{ClusterHypervisor, JoinAccepted, JoinOptions, JoinRequest};
use crate::planted;
use crate::{snapshot, store};

/// Holds the request of an unfinished join, so that a repeated join sends the same request.
pub(super) const REQUEST_FILE: &str = "join.json";

/// The node that a data directory is to be.
#[derive(Clone, Copy, Debug)]
pub struct NewNode<'a> {
    pub data_dir: &'a Path,
    pub name: &'a str,
    /// `host:port` at which others reach its peer service.
    pub peer_addr: &'a str,
    /// `host:port` at which others reach its REST service.
    pub api_addr: &'a str,
}

/// Creates the first node of a new cluster, which is open: it asks for no credentials. Its first start does the rest.
///
/// # Errors
/// If a name is not allowed, `data_dir` already holds a node, or it cannot be written.
pub fn init_cluster(
    data_dir: &Path,
    cluster_name: &str,
    node_name: &str,
    peer_addr: &str,
    api_addr: &str,
) -> Result<Identity, data_dir::Error> {
    let identity = first_node(NewNode { data_dir, name: node_name, peer_addr, api_addr }, cluster_name)?;
    finish(data_dir, identity)
}

/// Makes the first node of a cluster that is closed from its first moment on: it has a certificate authority, and requires
/// credentials.
///
/// # Errors
/// As [`init_cluster`].
pub fn init_closed_cluster(node: NewNode<'_>, cluster_name: &str) -> Result<Identity, data_dir::Error> {
    let identity = first_node(node, cluster_name)?;
    // The first leader tells them to the cluster.
    let authority = holm_trust::new_authority(identity.cluster);
    Credentials::make(node.data_dir)?
        .save_members(&holm_trust::Members::closed(identity.cluster, authority))?;
    finish(node.data_dir, identity)
}

fn first_node(node: NewNode<'_>, cluster_name: &str) -> Result<Identity, data_dir::Error> {
    check_name("cluster name", cluster_name)?;
    node.check()?;
    let cluster = ClusterId(Uuid::new_v4());
    let first_node = AddNode {
        name: node.name.to_owned(),
        peer_addr: node.peer_addr.to_owned(),
        api_addr: node.api_addr.to_owned(),
    };
    let init = InitCluster { cluster, name: cluster_name.to_owned(), first_node };
    rehearse(&init)?;
    prepare(node.data_dir)?;
    let version = planted::version_of_new_clusters();
    Ok(Identity::new(cluster, NodeId(1), node.name.to_owned(), Some(init), version))
}

/// Applies `init` to an empty state, to return a refusal now: the first start proposes it, where nobody would see one.
fn rehearse(init: &InitCluster) -> Result<(), IdentityError> {
    let actor = Actor { name: "init".to_owned(), project: String::new() };
    let command = Command::InitCluster(init.clone());
    let proposal = Proposal { key: None, seen: Revision(0), actor, command };
    match holm_model::apply(&mut State::default(), &Entry::new(wall(), proposal)).reply {
        Reply::Rejected(reason) => {
            Err(IdentityError::Invalid { field: "first node", message: reason.worded() })
        }
        _ => Ok(()),
    }
}

/// Asks the members at `seeds`, in turn until `timeout`, to admit a new node to their cluster, which is open.
///
/// # Errors
/// If a name is not allowed, `data_dir` already holds a node, the cluster refuses, or no member answers.
pub async fn join_cluster(
    data_dir: &Path,
    seeds: &[String],
    node_name: &str,
    peer_addr: &str,
    api_addr: &str,
    timeout: Duration,
) -> Result<Identity, Error> {
    let node = NewNode { data_dir, name: node_name, peer_addr, api_addr };
    join_wishing(node, &Members::Seeds(seeds), JoinOptions::default(), timeout).await
}

/// Joins a closed cluster by a join token, over TLS: the token's fingerprint tells members from others.
///
/// # Errors
/// As [`join_cluster`].
pub async fn join_by_token(
    node: NewNode<'_>,
    invitation: &Invitation,
    timeout: Duration,
) -> Result<Identity, Error> {
    join_wishing(node, &Members::Invitation(invitation), JoinOptions::default(), timeout).await
}

/// The members that a node asks to admit it.
#[derive(Clone, Copy, Debug)]
pub enum Members<'a> {
    /// Peer addresses of members of an open cluster.
    Seeds(&'a [String]),
    /// The members of a closed cluster that a join token names.
    Invitation(&'a Invitation),
}

impl Members<'_> {
    /// The Cloud Hypervisor of the members, if they have one and report it.
    ///
    /// # Errors
    /// If no member can be reached.
    pub async fn hypervisor(&self) -> Result<Option<ClusterHypervisor>, Error> {
        match self {
            Self::Seeds(seeds) => ask_for_hypervisor(seeds, &JoinMethod::Open).await,
            Self::Invitation(invitation) => {
                let way = JoinMethod::Token { invitation, key: &holm_trust::NodeKey::generate() };
                ask_for_hypervisor(&invitation.addresses, &way).await
            }
        }
    }
}

/// Joins a cluster as a witness, in the place of another node, or as any other node.
///
/// # Errors
/// As [`join_cluster`].
pub fn join_wishing<'a>(
    node: NewNode<'a>,
    members: &'a Members<'a>,
    wishes: JoinOptions,
    timeout: Duration,
) -> BoxFuture<'a, Result<Identity, Error>> {
    Box::pin(async move {
        node.check()?;
        let unfinished = node.unfinished_request()?;
        if unfinished.is_some() && Identity::exists(node.data_dir) {
            // An earlier attempt was ended after its last change.
            let identity = Identity::load(node.data_dir)?;
            node.forget_request();
            return Ok(identity);
        }
        prepare(node.data_dir)?;
        let invitation = match members {
            Members::Seeds(seeds) => {
                let request = unfinished.map_or_else(|| node.new_request(), Ok)?;
                let asked = ask(seeds, &JoinMethod::Open, &request, wishes, timeout).await;
                return node.join(asked.map(|(admitted, _, generation)| (admitted, generation)));
            }
            Members::Invitation(invitation) => invitation,
        };
        let (credentials, request) = match unfinished {
            Some(request) => (Credentials::open(node.data_dir)?, request),
            None => (Credentials::make(node.data_dir)?, node.new_request()?),
        };
        credentials.save_key()?;
        let key = credentials.key().expect("only simulated nodes have no key, and they join without tokens");
        let way = JoinMethod::Token { invitation, key };
        let asked = ask(&invitation.addresses, &way, &request, wishes, timeout).await;
        if let Ok((_, Some(members), _)) = &asked {
            credentials.save_members(members)?;
        }
        node.join(asked.map(|(admitted, _, generation)| (admitted, generation)))
    })
}

/// Whether a join to make `data_dir` a node has begun, and has not ended yet.
pub fn is_under_way(data_dir: &Path) -> bool {
    files::exists(data_dir.join(REQUEST_FILE)).unwrap_or(false)
}

/// Gives up a join that has failed, so that the directory can begin a cluster instead.
pub fn forget(data_dir: &Path) -> std::io::Result<()> {
    if is_under_way(data_dir) {
        files::remove_file(data_dir.join(REQUEST_FILE))?;
    }
    Ok(())
}

/// Makes the node's store and then, with `node.json`, the node.
fn finish(data_dir: &Path, identity: Identity) -> Result<Identity, data_dir::Error> {
    store::create(data_dir, &identity)?;
    identity.save(data_dir)?;
    Ok(identity)
}

impl NewNode<'_> {
    pub(crate) fn check(&self) -> Result<(), IdentityError> {
        check_name("node name", self.name)?;
        check_addr("peer address", self.peer_addr)?;
        check_addr("API address", self.api_addr)
    }

    /// Becomes the node that was admitted, if it was.
    fn join(&self, asked: Result<(JoinAccepted, Option<Generation>), Error>) -> Result<Identity, Error> {
        let (JoinAccepted { joined, version }, generation) = match asked {
            Err(error @ Error::Rejected(_)) => {
                // The cluster keeps its reply to this request, so another attempt must be a new request.
                self.forget_request();
                return Err(error);
            }
            asked => asked?,
        };
        let identity = Identity::new(joined.cluster, joined.node, self.name.to_owned(), None, version);
        let identity = match generation {
            Some(generation) if generation.group != identity.cluster => identity.of_generation(generation),
            _ => identity,
        };
        let identity = finish(self.data_dir, identity)?;
        self.forget_request();
        Ok(identity)
    }

    /// The request of an unfinished join, if it is for the same node.
    fn unfinished_request(&self) -> Result<Option<JoinRequest>, IdentityError> {
        let path = self.data_dir.join(REQUEST_FILE);
        let asked = match files::read(&path) {
            Ok(bytes) => serde_json::from_slice::<JoinRequest>(&bytes).ok(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(IdentityError::Read(path, error)),
        };
        let is_this = |asked: &JoinRequest| {
            (&*asked.name, &*asked.peer_addr, &*asked.api_addr) == (self.name, self.peer_addr, self.api_addr)
        };
        Ok(asked.filter(is_this))
    }

    /// A new request, durable before anybody hears of it.
    fn new_request(&self) -> Result<JoinRequest, IdentityError> {
        let path = self.data_dir.join(REQUEST_FILE);
        let [name, peer_addr, api_addr] = [self.name, self.peer_addr, self.api_addr].map(str::to_owned);
        let request = JoinRequest { token: Uuid::new_v4(), name, peer_addr, api_addr };
        let bytes = serde_json::to_vec(&request).expect("plain data always encodes into memory");
        durable::replace(&path, &bytes).map_err(|source| IdentityError::Write(path, source))?;
        Ok(request)
    }

    /// Deletes the file of the join request. If that fails, the file is only a leftover.
    fn forget_request(&self) {
        let _ = files::remove_file(self.data_dir.join(REQUEST_FILE));
    }
}

fn check_name(field: &'static str, name: &str) -> Result<(), IdentityError> {
    limits::name(field, name).map_err(|reason| {
        let message = reason.message().map_or_else(|| reason.worded(), Worded::worded);
        IdentityError::Invalid { field, message }
    })
}

/// Checks that `addr` is a `host:port` to which other nodes can connect.
pub(super) fn check_addr(field: &'static str, addr: &str) -> Result<(), IdentityError> {
    let invalid = |message: String| Err(IdentityError::Invalid { field, message });
    let Some((host, port)) = addr.rsplit_once(':') else {
        return invalid(format!("`{addr}` has no port. Use the form HOST:PORT"));
    };
    if host.is_empty() || matches!(host, "0.0.0.0" | "[::]") {
        return invalid(format!(
            "other nodes cannot connect to `{addr}`. Use this host's name or IP address"
        ));
    }
    if port.parse::<u16>().is_ok_and(|port| port > 0) {
        return Ok(());
    }
    invalid(format!("`{addr}` does not have a valid port. Use the form HOST:PORT"))
}

pub(crate) fn prepare(data_dir: &Path) -> Result<(), data_dir::Error> {
    if Identity::exists(data_dir) {
        return Err(IdentityError::Exists(data_dir.to_owned()).into());
    }
    // Checked before a member is asked, since a failure after that would waste a place in the cluster.
    snapshot::refuse_leftover(data_dir)?;
    plan::clear(data_dir)?;
    store::clear_unused(data_dir)?;
    files::create_dir_all(data_dir)
        .and_then(|()| durable::sync_parent(data_dir))
        .map_err(|source| IdentityError::Write(data_dir.to_owned(), source).into())
}
