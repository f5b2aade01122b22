//! `holm access close`: waits until every node has created its key, logs the operator in, and closes the cluster. The
//! command can be repeated after an interruption: it continues from the state that the cluster is in.

use std::time::Duration;

use holm_api::{
    AccessMode, AccessRole, AccessStatus, Code, CreateAccessToken, ListQuery, Node, SetAccess, WhoAmI,
};
use hyper::Method;

use super::token::{self, ClusterAddress};
use crate::args::access::Close;
use crate::client::credentials::Credentials;
use crate::client::{Client, Endpoint, Ticket};
use crate::commands::Context;
use crate::commands::login::{context_name, store, warn_if_overridden};
use crate::commands::wait::Wait;
use crate::contexts::{self, Contexts};
use crate::error::Error;
use crate::login::Secret;
use crate::output::{note, text};
use crate::work::Work;

pub async fn run(cx: &Context, typed: &Close) -> Result<(), Error> {
    let status: AccessStatus = cx.client.get("/v1/access").await?;
    if status.mode == AccessMode::Closed {
        return cx.output.done(&status, "the cluster is already closed");
    }
    check_replication(cx).await?;
    note(
        "VMs keep running. When the cluster is closed, nodes and clients use TLS, and every user except \
         root on a node needs a token.",
    );
    if status.mode == AccessMode::Open {
        set(&cx.client, AccessMode::Switching).await?;
    }
    wait_for_keys(cx, typed.timeout).await?;
    let own = log_in(cx).await?;
    let status = set(own.as_ref().map_or(&cx.client, |(client, _)| client), AccessMode::Closed).await?;
    let sentence = match &own {
        Some((_, context)) => {
            format!("the cluster is closed. You are logged in with the context `{context}`")
        }
        None => {
            "the cluster is closed. To give someone access, run `holm access token create NAME --role ROLE`"
                .to_owned()
        }
    };
    cx.output.done(&status, &sentence)?;
    if own.is_some() {
        warn_if_overridden();
    }
    Ok(())
}

/// Refuses if a node lacks WireGuard, which its copies need in a closed cluster.
async fn check_replication(cx: &Context) -> Result<(), Error> {
    let nodes: Vec<Node> = cx.client.list("/v1/nodes", &ListQuery::default()).await?;
    let obstacle = |node: &Node| {
        let facts =
            node.replication.as_ref().filter(|of| !of.vms.is_empty() && of.trusted_address.is_none())?;
        Some(format!(
            "in a closed cluster, {} cannot replicate {} until it can use WireGuard: {}",
            node.name,
            text::count(facts.vms.len(), "VM"),
            facts.no_wireguard.as_ref()?
        ))
    };
    let hint = "fix that first, or remove the second copies with `holm vm set VM --copies 1`";
    nodes
        .iter()
        .find_map(obstacle)
        .map_or(Ok(()), |detail| Err(Error::Failed { detail, hint: Some(hint.into()) }))
}

async fn set(client: &Client, mode: AccessMode) -> Result<AccessStatus, Error> {
    client.write(Method::PUT, "/v1/access", &SetAccess { mode }, "holm access show").await
}

async fn wait_for_keys(cx: &Context, limit: Duration) -> Result<(), Error> {
    let look = "the cluster still works as before. Start holmd on the nodes that are down, and then run this command again";
    Wait::new(cx, Ticket::default(), Work::Keys, "the cluster is not closed", look)
        .failing_after(limit)
        .succeed()
        .await
        .map(drop)
}

/// Logs in an operator who uses the cluster from another machine without a token: closing the cluster would lock them out.
/// Returns a client with the new token, and the name of the context.
async fn log_in(cx: &Context) -> Result<Option<(Client, String)>, Error> {
    let stays_admitted =
        |endpoint: &Endpoint| matches!(endpoint, Endpoint::Unix(_)) || endpoint.authorization().is_some();
    if cx.client.cell().is_some() || cx.client.endpoints().iter().all(stays_admitted) {
        return Ok(None);
    }
    let address = ClusterAddress::find(&cx.client).await?;
    let asking = |token: Option<Secret>| {
        let credentials = Credentials::new(address.fingerprint.clone(), token);
        let endpoints = address.endpoints.iter().map(|text| Endpoint::parse_with(text, Some(&credentials)));
        endpoints.collect::<Result<_, _>>().map(Client::new)
    };
    let context = context_name(&address.cluster, &address.fingerprint)?;
    // An interrupted command may have logged in already.
    if let Some(login) = Contexts::read(&contexts::expect_file()?)?.logins.remove(&context) {
        let client = asking(Some(login.token))?;
        let who = client.get::<WhoAmI>("/v1/whoami").await;
        if who.is_ok_and(|who| who.role == AccessRole::Administrator) {
            return Ok(Some((client, context)));
        }
    }
    // The new token must not be sent in plain text. Until the cluster is closed, encrypted requests need no token either.
    let secret = own_token(&asking(None)?).await?;
    store(&context, address.login(secret.clone(), None))?;
    Ok(Some((asking(Some(secret))?, context)))
}

/// Creates an administrator's token with the name of this user, or with a number after it if the name is taken.
async fn own_token(client: &Client) -> Result<Secret, Error> {
    let user = std::env::var("USER").unwrap_or_default();
    let user: String =
        user.chars().filter(|c| c.is_ascii_alphanumeric() || "-_.".contains(*c)).take(50).collect();
    // The cluster keeps `admin` for root.
    let user = if user.is_empty() || user == "admin" { "operator".to_owned() } else { user };
    let mut number = 1;
    loop {
        let name = if number == 1 { user.clone() } else { format!("{user}-{number}") };
        let body = CreateAccessToken {
            name,
            role: AccessRole::Administrator,
            project: None,
            ttl_s: None,
            certificate: None,
            cells: Vec::new(),
            person: None,
            service: false,
        };
        match token::create_token(client, &body).await {
            Err(Error::Problem(problem)) if problem.code == Code::NameTaken => number += 1,
            made => return made.map(|(_, secret)| secret),
        }
    }
}
