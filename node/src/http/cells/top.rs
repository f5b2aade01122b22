//! `/v1/top`: the cluster that this one has joined as a cell.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Code, Deleted, JoinTop, LeaveTopQuery, ReadQuery, Top};
use holm_model::command::SetTop;
use holm_model::secret::{Digest, Secret};
use holm_model::{Command, State as Model, cell, limits};
use holm_trust::token::{CellInvitation, new_secret};

use crate::app::Shared;
use crate::cells::call::{self, Way, post};
use crate::cells::exchange::{CLASHES, JOIN, Join, Joined, LEAVE, NAMES_AT_ONCE, Names};
use crate::http::server::{Answer, Change, NoBody, Query, Route, WriteHeaders, route};
use crate::ops::{Basis, Failure, READ_TIMEOUT, Result, Snapshot, perform};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show, Reader, Cluster),
        route!(join, Administrator, Cluster),
        route!(leave, Administrator, Cluster),
    ]
}

/// Show the top of this cluster. 404 if the cluster has joined none.
#[utoipa::path(get, path = "/v1/top", tag = "top", params(ReadQuery),
    responses((status = 200, body = Top)))]
async fn show(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<Top>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let top = shown(snapshot.state()).ok_or_else(no_cell)?;
    Ok(Answer::read(&snapshot, top))
}

fn no_cell() -> Failure {
    Failure::new(Code::NotFound, "this cluster is not a cell")
        .hint("`holm cell token create` at the top makes the token for `holm cell join`")
}

fn shown(state: &Model) -> Option<Top> {
    let top = state.top.as_ref()?;
    Some(Top {
        id: top.id.0,
        name: top.name.clone(),
        cell: top.cell.clone(),
        addresses: top.addresses.clone(),
        revision: state.revision.0,
    })
}

/// Join another cluster, the top, as a cell. VMs and everything else stay; the top shows the VMs too, and gives this cluster new
/// ones. Refused if both have VMs of the same names, unless `accept_equal_names`.
#[utoipa::path(put, path = "/v1/top", tag = "top", params(WriteHeaders),
    request_body = JoinTop,
    responses((status = 200, body = Top)))]
async fn join(State(app): State<Shared>, change: Change<JoinTop>) -> Result<Answer<Top>> {
    let Change { body, intent } = change;
    intent.refuse_if_match()?;
    let invitation = body.token.parse::<CellInvitation>().map_err(|_| {
        let what = match body.token.trim() {
            token if token.starts_with("holm-join-") => "it is a token for nodes",
            token if token.starts_with("holm-login-") => "it is a login",
            _ => "it is not a token for cells, or is incomplete",
        };
        Failure::invalid("token", what)
            .hint("`holm cell token create` at the top makes one, which begins with `holm-cell-`")
    })?;
    let fingerprint = invitation.fingerprint.as_deref().map(str::parse::<Digest>).transpose();
    let fingerprint = fingerprint.map_err(|_| Failure::invalid("token", "it is damaged: copy all of it"))?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let cluster = state.cluster.as_ref().ok_or_else(no_cell)?;
    if let Some(top) = &state.top {
        let detail = format!("this cluster is cell `{}` of `{}` already", top.cell, top.name);
        return Err(
            Failure::new(Code::WrongState, detail).hint("`holm cell leave` first, to join another one")
        );
    }
    let name = body.name.clone().unwrap_or_else(|| cluster.name.clone());
    limits::name("name", &name)?;
    let way = Way { addresses: &invitation.addresses, fingerprint, secret: &invitation.secret };
    if !body.accept_equal_names {
        refuse_clashes(state, way).await?;
    }
    let secret = new_secret();
    let join = Join { cell: cluster.id, name: name.clone(), secret: Digest::of(secret.as_bytes()) };
    // If the answer is lost, or this node ends before the next step, the same command makes it good: the top then replaces the secret.
    let joined: Joined = post(way, JOIN, &join).await.map_err(refused)?;
    let top = cell::Top {
        id: joined.id,
        name: joined.name,
        cell: name,
        addresses: invitation.addresses.clone(),
        fingerprint,
        secret: Secret::new(secret.into_bytes()),
        common: Default::default(),
    };
    let accepted =
        perform(&app.raft, &intent, Basis::Local, |_| Ok(Command::SetTop(SetTop { top: Some(top.clone()) })))
            .await?;
    let top = shown(&accepted.published.state).ok_or_else(|| Failure::unexpected(&accepted))?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, top))
}

/// Refuses to join while VMs have the names of VMs of the top.
async fn refuse_clashes(state: &Model, way: Way<'_>) -> Result<()> {
    let names: Vec<_> = state.vms.values().map(|vm| (vm.project.clone(), vm.name.clone())).collect();
    let mut equal = Vec::new();
    for names in names.chunks(NAMES_AT_ONCE) {
        let found: Names = post(way, CLASHES, &Names { names: names.to_vec() }).await.map_err(refused)?;
        equal.extend(found.names.into_iter().map(|(project, name)| format!("{project}/{name}")));
    }
    if equal.is_empty() {
        return Ok(());
    }
    let (count, shown) = (equal.len(), equal.iter().take(SHOWN).cloned().collect::<Vec<_>>().join(", "));
    let more = if count > SHOWN { format!(" and {} more", count - SHOWN) } else { String::new() };
    let detail = format!("the top has VMs of these names too: {shown}{more}; nothing was changed");
    Err(Failure::new(Code::NameTaken, detail)
        .field("accept_equal_names")
        .hint("`--accept-equal-names` joins nevertheless; at the top such VMs are named by their ids"))
}

/// Most equal names in a message.
const SHOWN: usize = 20;

fn refused(error: call::Error) -> Failure {
    match error {
        call::Error::Refused(problem) => Failure {
            field: problem.field.clone(),
            hint: problem.hint.clone(),
            ..Failure::new(problem.code, format!("the top refuses: {}", problem.detail))
        },
        call::Error::Unreachable(why) => {
            Failure::new(Code::TopUnreachable, format!("no node of the top can be reached: {why}")).hint(
                "this cluster connects to the top, not the other way round: check the route and the firewall to these addresses",
            )
        }
    }
}

/// Leave the top. VMs stay here, and leave the lists of the top.
#[utoipa::path(delete, path = "/v1/top", tag = "top", params(LeaveTopQuery, WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn leave(
    State(app): State<Shared>,
    Query(query): Query<LeaveTopQuery>,
    change: Change<NoBody>,
) -> Result<Answer<Deleted>> {
    let intent = change.intent;
    intent.refuse_if_match()?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let top = published.state.top.clone().ok_or_else(no_cell)?;
    let secret = String::from_utf8_lossy(top.secret.reveal());
    let way = Way { addresses: &top.addresses, fingerprint: top.fingerprint, secret: &secret };
    match post::<NoBody>(way, LEAVE, &NoBody {}).await {
        // The top has removed this cell already.
        Err(call::Error::Refused(problem)) if problem.code == Code::Unauthenticated => {}
        Err(call::Error::Unreachable(_)) if query.without_top => {}
        left => drop(left.map_err(|error| match refused(error) {
            failure if failure.code == Code::TopUnreachable => failure.hint(
                "`holm cell leave --without-top` leaves nevertheless; `holm cell remove` there removes this cluster from its list",
            ),
            failure => failure,
        })?),
    }
    let command = |_: &Model| Ok(Command::SetTop(SetTop { top: None }));
    let accepted = perform(&app.raft, &intent, Basis::Local, command).await?;
    Ok(Answer::deleted(&accepted, top.id.to_string(), Some(top.name)))
}
