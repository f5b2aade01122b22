//! Keeps a cell with its top: standby addresses, new secrets, and the reconnection by hand.

use std::net::{IpAddr, SocketAddr};

use holm_api::Code;
use holm_api::cell::{CellStandby, ReconnectTop};
use holm_model::access::AccessRole;
use holm_model::cell::Top;
use holm_model::command::TopLinkChange;
use holm_model::secret::{Digest, Secret};
use holm_model::version::Feature;
use holm_model::{ClusterId, Command, State};
use holm_node_base::app::App;
use holm_node_cells::dial::{DialError, dial};
use holm_node_cells::exchange::{JOIN, Join, Joined, LEAVE, NewSecret};
use holm_node_cells::top_client::{TopEndpoint, post};
use holm_trust::token::new_secret;
use serde::de::IgnoredAny;

use super::calling_cell;
use super::top::{no_cell, read_token, refused};
use crate::{Accepted, Basis, Caller, Failure, Intent, READ_TIMEOUT, Result, perform, require_feature};

const DEFAULT_PORT: u16 = 7460;
const USE_A_TOKEN: &str = "run `holm cell token create` on the top, and repeat this command with `--token`";

/// Replaces the standby addresses of this top.
pub async fn set_standby(app: &App, intent: &Intent, body: &CellStandby) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    if app.raft.state().state.top.is_some() {
        return Err(Failure::new(
            Code::WrongState,
            "this cluster is a cell, and only a top has standby addresses",
        )
        .hint("run the command on the top"));
    }
    let addresses = body.addresses.iter().map(|it| address("addresses", it)).collect::<Result<Vec<_>>>()?;
    write(app, intent, TopLinkChange::SetStandby(addresses)).await
}

/// Replaces the secret of the calling cell.
pub async fn replace_secret(app: &App, intent: &Intent, body: NewSecret) -> Result<Accepted> {
    let cell = calling_cell(&intent.caller)?;
    // A cell must not finish the upgrade of its top.
    require_feature(&app.raft.read(READ_TIMEOUT).await?.state, Feature::TopLink, "this")?;
    write(app, intent, TopLinkChange::ReplaceSecret { cell, former: body.former, secret: body.secret }).await
}

/// The refusal of an unknown secret. A cell that is still listed must not conclude that it was removed.
pub fn unknown_secret(state: &State, cell_id: Option<&str>) -> Failure {
    let cell = cell_id.and_then(|id| id.parse::<ClusterId>().ok());
    match cell {
        Some(cell) if state.cells.cells.contains_key(&cell) => {
            Failure::new(Code::Forbidden, "the top has a different secret for this cell")
        }
        // The field makes the cell delete its copies of the top's tokens.
        Some(cell) if state.access.removed_cells.contains(&cell) => {
            Failure::new(Code::Unauthenticated, "the top has removed this cell")
                .field(holm_node_cells::exchange::CELL_ID)
        }
        _ => Caller::unknown(),
    }
}

/// Connects this cell to its top at another address. The cell changes only after the top has accepted it there.
pub async fn reconnect(app: &App, intent: &Intent, body: &ReconnectTop) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let address = address("address", &body.address)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let (top, cluster) = state.top.as_ref().zip(state.cluster.as_ref()).ok_or_else(no_cell)?;
    require_feature(state, Feature::TopLink, "this")?;
    let Some(token) = &body.token else {
        dial(app, &address, top).await.map_err(|error| not_connected(&address, &error))?;
        let change = TopLinkChange::Reconnect { address, fingerprint: top.fingerprint, secret: None };
        return write(app, intent, change).await;
    };
    let change = Box::pin(join_again(top, cluster.id, address, token)).await?;
    // A repeated request has given the top another secret, so it must not count as a duplicate here.
    let fresh = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
    write(app, &fresh, change).await
}

async fn join_again(top: &Top, cell: ClusterId, address: String, token: &str) -> Result<TopLinkChange> {
    let (invitation, fingerprint) = read_token(token)?;
    let (addresses, secret) = ([address.clone()], new_secret());
    let endpoint = TopEndpoint { addresses: &addresses, fingerprint, secret: &invitation.secret };
    let join = Join { cell, name: top.cell.clone(), secret: Digest::of(secret.as_bytes()) };
    let joined: Joined = post(endpoint, JOIN, &join).await.map_err(refused)?;
    if joined.id != top.id {
        let mut detail =
            format!("the token is from the cluster `{}`, which is not the top of this cell", joined.name);
        let (endpoint, nothing) = (TopEndpoint { secret: &secret, ..endpoint }, serde_json::json!({}));
        if post::<IgnoredAny>(endpoint, LEAVE, &nothing).await.is_err() {
            detail = format!("{detail}. That cluster lists this cell until you run `holm cell remove` there");
        }
        return Err(Failure::new(Code::WrongState, detail).hint(
            "to change to another top, run `holm cell leave --without-top`, and then `holm cell join` with a new token",
        ));
    }
    Ok(TopLinkChange::Reconnect { address, fingerprint, secret: Some(Secret::new(secret.into_bytes())) })
}

fn not_connected(address: &str, error: &DialError) -> Failure {
    let detail = format!("cannot connect to the top at {address}: {error}");
    match error {
        DialError::UnknownCell | DialError::Removed | DialError::WrongSecret => Failure::new(Code::WrongState, detail).hint(USE_A_TOKEN),
        DialError::Failed(_) => Failure::new(Code::TopUnreachable, detail).hint(format!(
            "check the address and the firewall. If the top has another certificate authority now, {USE_A_TOKEN}"
        )),
    }
}

async fn write(app: &App, intent: &Intent, change: TopLinkChange) -> Result<Accepted> {
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::ChangeTopLink(change.clone()))).await
}

fn address(field: &str, text: &str) -> Result<String> {
    with_port(text.trim()).ok_or_else(|| {
        Failure::invalid(field, "must have the form HOST or HOST:PORT, for example top.example.com:7460")
    })
}

/// A name is not resolved, because it may lead to another machine when it is needed.
pub fn with_port(text: &str) -> Option<String> {
    let ip = text.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, DEFAULT_PORT));
    if let Ok(address) = ip.or_else(|_| text.parse::<SocketAddr>()) {
        return (address.port() != 0 && !address.ip().is_unspecified()).then(|| address.to_string());
    }
    let (host, port) = match text.split_once(':') {
        Some((host, port)) => (host, port.parse::<u16>().ok()?),
        None => (text, DEFAULT_PORT),
    };
    let is_name = host.chars().all(|it| it.is_ascii_alphanumeric() || "-._".contains(it))
        && host.chars().any(|it| it.is_ascii_alphabetic());
    (is_name && port != 0).then(|| format!("{host}:{port}"))
}

#[cfg(test)]
mod tests {
    use super::with_port;

    #[test]
    fn address_keeps_its_name_and_gets_a_port() {
        for (typed, stored) in [
            ("top.example.com", "top.example.com:7460"),
            ("top:443", "top:443"),
            ("192.0.2.1", "192.0.2.1:7460"),
            ("2001:db8::1", "[2001:db8::1]:7460"),
            ("[2001:db8::1]:1", "[2001:db8::1]:1"),
        ] {
            assert_eq!(with_port(typed).as_deref(), Some(stored));
        }
        for typed in ["", "https://top", "a,b", "top:0", "0.0.0.0", "192.0.2.300"] {
            assert_eq!(with_port(typed), None, "{typed}");
        }
    }
}
