//! Joins another cluster as a cell, and leaves it.

use holm_api::{Code, JoinTop};
use holm_model::access::{AccessMode, AccessRole};
use holm_model::command::SetTop;
use holm_model::secret::{Digest, Secret};
use holm_model::{Command, State as Model, cell, limits};
use holm_node_base::app::App;
use holm_node_cells::exchange::{CLASHES, JOIN, Join, Joined, LEAVE, NAMES_AT_ONCE, Names};
use holm_node_cells::leave::drop_tokens;
use holm_node_cells::top_client::{self, TopEndpoint, post};
use holm_trust::token::{CellInvitation, new_secret};

use crate::{Accepted, Basis, Caller, Failure, Intent, READ_TIMEOUT, Result, perform};

/// Most equal names in a message.
const SHOWN: usize = 20;

/// Joins the cluster that created the token.
pub async fn join(app: &App, intent: &Intent, body: &JoinTop) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let (invitation, fingerprint) = read_token(&body.token)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let cluster = state.cluster.as_ref().ok_or_else(no_cell)?;
    if let Some(top) = &state.top {
        let detail = format!("this cluster is already cell `{}` of `{}`", top.cell, top.name);
        return Err(Failure::new(Code::WrongState, detail)
            .hint("to join another cluster, run `holm cell leave` first. If the top has moved, run `holm cell reconnect ADDRESS`"));
    }
    let name = body.name.clone().unwrap_or_else(|| cluster.name.clone());
    limits::name("name", &name)?;
    let endpoint = TopEndpoint { addresses: &invitation.addresses, fingerprint, secret: &invitation.secret };
    if !body.accept_equal_names {
        refuse_clashes(state, endpoint).await?;
    }
    let secret = new_secret();
    let join = Join { cell: cluster.id, name: name.clone(), secret: Digest::of(secret.as_bytes()) };
    // If the answer is lost, or this node ends before the next step, the same command makes it good: the top then replaces the secret.
    let joined: Joined = post(endpoint, JOIN, &join).await.map_err(refused)?;
    let top = cell::Top {
        id: joined.id,
        name: joined.name,
        cell: name,
        addresses: invitation.addresses.clone(),
        fingerprint,
        secret: Secret::new(secret.into_bytes()),
        common: Default::default(),
    };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::SetTop(SetTop { top: Some(top.clone()) }))).await
}

/// A token for cells, and the fingerprint of the top's authority.
pub(super) fn read_token(token: &str) -> Result<(CellInvitation, Option<Digest>)> {
    let invitation = token.parse::<CellInvitation>().map_err(|_| {
        let what = match token.trim() {
            token if token.starts_with("holm-join-") => "is a token for nodes, not for cells",
            token if token.starts_with("holm-login-") => "is a login, not a token for cells",
            _ => "is incomplete, or is not a token for cells",
        };
        Failure::invalid("token", what)
            .hint("run `holm cell token create` at the top. A token for cells begins with `holm-cell-`")
    })?;
    let fingerprint = invitation.fingerprint.as_deref().map(str::parse::<Digest>).transpose();
    let fingerprint =
        fingerprint.map_err(|_| Failure::invalid("token", "is damaged. Copy the whole token"))?;
    Ok((invitation, fingerprint))
}

/// Leaves the top. Returns its last record, the names of its deleted tokens, and a warning about unsent audit records.
/// With `without_top`, the top does not need to be reachable.
pub async fn leave(
    app: &App,
    intent: &Intent,
    without_top: bool,
) -> Result<(Accepted, cell::Top, Vec<String>, Option<String>)> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let top = published.state.top.clone().ok_or_else(no_cell)?;
    check_own_login(app, &published.state, &intent.caller)?;
    let secret = String::from_utf8_lossy(top.secret.reveal());
    let endpoint = TopEndpoint { addresses: &top.addresses, fingerprint: top.fingerprint, secret: &secret };
    // The top accepts no records after the cell has left.
    let unsent = crate::audit::removal::prepare_leave(app, intent, &published.state).await;
    match post::<serde_json::Value>(endpoint, LEAVE, &serde_json::json!({})).await {
        // The top has removed this cell already.
        Err(top_client::Error::Refused(problem)) if problem.code == Code::Unauthenticated => {}
        Err(top_client::Error::Unreachable(_)) if without_top => {}
        left => drop(left.map_err(|error| match refused(error) {
            failure if failure.code == Code::TopUnreachable => failure.hint(
                "to leave anyway, run `holm cell leave --without-top`. Later, run `holm cell remove` at the top \
                 to remove this cluster from its list",
            ),
            failure => failure,
        })?),
    }
    drop_tokens(app, &intent.caller.name).await?;
    let copies =
        published.state.access.access_tokens.values().filter(|it| published.state.top_of(it).is_some());
    let dropped = copies.map(|it| it.name.clone()).collect();
    let command = |_: &Model| Ok(Command::SetTop(SetTop { top: None }));
    let accepted = perform(&app.raft, intent, Basis::Local, command).await?;
    Ok((accepted, top, dropped, unsent))
}

/// An administrator without a shell on a node must not lock themselves out.
fn check_own_login(app: &App, state: &Model, caller: &Caller) -> Result<()> {
    let (access, now) = (&state.access, app.raft.now());
    let mut logins = access.access_tokens.values().chain(access.sign_ins.values());
    let has_own = logins.any(|it| {
        it.role == AccessRole::Administrator
            && it.delegation.is_none()
            && !it.has_expired(now)
            && state.top_of(it).is_none()
    });
    if has_own || access.mode != AccessMode::Closed || caller.name == Caller::root().name {
        return Ok(());
    }
    let detail =
        "leaving deletes the top's access tokens here, and this cell has no administrator's token of its own";
    Err(Failure::new(Code::WrongState, detail)
        .hint("first run `holm access token create NAME --role administrator` here"))
}

pub fn no_cell() -> Failure {
    Failure::new(Code::NotFound, "this cluster is not a cell")
        .hint("to join a top, run `holm cell token create` there, and then `holm cell join` here")
}

/// Refuses to join while VMs have the names of VMs of the top.
async fn refuse_clashes(state: &Model, endpoint: TopEndpoint<'_>) -> Result<()> {
    let names: Vec<_> = state.vms.values().map(|vm| (vm.project.clone(), vm.name.clone())).collect();
    let mut equal = Vec::new();
    for names in names.chunks(NAMES_AT_ONCE) {
        let found: Names =
            post(endpoint, CLASHES, &Names { names: names.to_vec() }).await.map_err(refused)?;
        equal.extend(found.names.into_iter().map(|(project, name)| format!("{project}/{name}")));
    }
    if equal.is_empty() {
        return Ok(());
    }
    let (count, shown) = (equal.len(), equal.iter().take(SHOWN).cloned().collect::<Vec<_>>().join(", "));
    let more = if count > SHOWN { format!(" and {} more", count - SHOWN) } else { String::new() };
    let detail =
        format!("this cluster did not join, because the top has VMs with the same names: {shown}{more}");
    Err(Failure::new(Code::NameTaken, detail).field("accept_equal_names").hint(
        "to join anyway, add `--accept-equal-names`. At the top, you then refer to these VMs as NAME@CELL",
    ))
}

pub(super) fn refused(error: top_client::Error) -> Failure {
    match error {
        top_client::Error::Refused(problem) => Failure {
            field: problem.field.clone(),
            hint: problem.hint.clone(),
            ..Failure::new(problem.code, format!("the top refused the request: {}", problem.detail))
        },
        top_client::Error::Unreachable(why) => Failure::new(
            Code::TopUnreachable,
            format!("no node of the top can be reached: {why}"),
        )
        .hint(
            "a cell opens the connections to its top. Check the route and the firewall from this cluster to \
                 these addresses. If the top is behind NAT, run `holm cell standby PUBLIC_ADDRESS` there, and create \
                 a new token",
        ),
    }
}
