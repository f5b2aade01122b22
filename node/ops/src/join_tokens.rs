//! Tokens that admit nodes, or other clusters as cells.

use holm_api::cell_adoption::TopContact;
use holm_api::{Code, CreateJoinToken};
use holm_model::access::{self, AccessRole};
use holm_model::reply::{Kind, Outcome};
use holm_model::secret::Digest;
use holm_model::{Command, JoinTokenId, NodeId, State as Model, command, node};
use holm_node_base::app::App;
use holm_node_cells::top_actor::fingerprint;
use holm_trust::token::{CellInvitation, Invitation, new_secret};
use uuid::Uuid;

use super::recovery::await_own_report;
use super::{Accepted, Basis, Failure, Intent, Result, nodes, perform};

/// Validity of a token unless the request gives another, in seconds.
const TTL_S: u64 = 3_600;
/// Number of members whose addresses a token holds. The joining node tries one after the other.
const ADDRESSES: usize = 5;

/// Creates a token. Also returns its text, unless the request is a repetition.
pub async fn create(
    app: &App,
    intent: &Intent,
    body: &CreateJoinToken,
) -> Result<(Accepted, Option<String>)> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    await_own_report(app).await;
    let (id, secret) = (JoinTokenId(Uuid::now_v7()), new_secret());
    let command = |state: &Model| {
        if let Some(top) = state.top.as_ref().filter(|_| body.for_cells) {
            let detail = format!(
                "this cluster is a cell of `{}`, so it cannot have cells. Create the token in that cluster",
                top.name
            );
            return Err(Failure::new(Code::WrongState, detail).field("for_cells"));
        }
        let replaces = match &body.replaces {
            Some(name) => {
                let node = nodes::find(state, name)?;
                crate::trash::check_node_removal(state, node, body.confirm_node_off)?;
                Some(access::Replacement { node: node.id, confirm_node_off: body.confirm_node_off })
            }
            None => None,
        };
        Ok(Command::CreateJoinToken(command::CreateJoinToken {
            id,
            secret: Digest::of(secret.as_bytes()),
            ttl_ms: body.ttl_s.unwrap_or(TTL_S).saturating_mul(1_000),
            uses: body.uses.unwrap_or(1),
            replaces,
            for_cells: body.for_cells,
        }))
    };
    let accepted = perform(&app.raft, intent, Basis::Local, command).await?;
    let state = &accepted.published.state;
    let token = match accepted.done.outcome {
        // After a repeated request, the record holds the digest of the first secret, which was shown only then.
        Outcome::JoinToken(created) if created != id => None,
        _ if body.for_cells => Some(cell_invitation(app, state, secret)),
        _ => invitation(state, app.raft.node_id(), id, secret),
    };
    Ok((accepted, token))
}

/// Finds a join token by id.
pub fn find(state: &Model, name: &str) -> Result<JoinTokenId> {
    name.parse()
        .ok()
        .filter(|id| state.access.join_tokens.contains_key(id))
        .ok_or_else(|| Failure::not_found(Kind::JoinToken, name))
}

/// Deletes a join token.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::JoinToken, name), |state| {
        let id = find(state, name)?;
        Ok(Command::DeleteJoinToken(command::DeleteJoinToken { id, expected: intent.expected }))
    })
    .await
}

fn invitation(state: &Model, me: NodeId, id: JoinTokenId, secret: String) -> Option<String> {
    let fingerprint = state.access.authority.as_ref()?.certificate.fingerprint();
    let addresses = members(state, me).map(|node| node.peer_addr.clone()).collect();
    Some(Invitation { addresses, fingerprint, id, secret }.to_string())
}

fn cell_invitation(app: &App, state: &Model, secret: String) -> String {
    let TopContact { addresses, fingerprint } = top_contact(app, state);
    CellInvitation { addresses, fingerprint, secret }.to_string()
}

pub(crate) fn top_contact(app: &App, state: &Model) -> TopContact {
    let mut addresses = Vec::from_iter(members(state, app.raft.node_id()).map(|node| node.api_addr.clone()));
    // The port of the web page has another certificate, which a cell would refuse.
    let port = addresses.first().and_then(|it| it.rsplit(':').next());
    let named = state.access.web.as_ref().zip(port).map(|(web, port)| format!("{}:{port}", web.name));
    for public in state.top_link.standby.iter().cloned().chain(named) {
        if !addresses.contains(&public) {
            addresses.push(public);
        }
    }
    let fingerprint = fingerprint(app, state).map(|fingerprint| fingerprint.to_string());
    TopContact { addresses, fingerprint }
}

/// The nodes that a token names, this one first.
fn members(state: &Model, me: NodeId) -> impl Iterator<Item = &node::Node> {
    let mut members: Vec<_> = state.nodes.values().collect();
    members.sort_by_key(|node| (node.id != me, !node.up));
    members.into_iter().take(ADDRESSES)
}
