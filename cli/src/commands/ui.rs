//! `holm ui`: opens the cluster's web page through a proxy on 127.0.0.1, which adds the user's login to each request.

pub mod browser;
mod guard;
mod proxy;
mod response;

use std::net::Ipv4Addr;
use std::time::Duration;

use holm_api::session::{SignInLink, link};
use holm_api::{Cluster, Code, WhoAmI};
use hyper::Method;
use tokio::net::TcpListener;

use self::guard::Guard;
use self::proxy::Proxy;
use super::Context;
use crate::args::Format;
use crate::args::ui::Ui;
use crate::client::relay::Relay;
use crate::client::{Client, Endpoint, path};
use crate::error::Error;
use crate::output::{json, note, print, yaml};

/// Time limit for the request that finds the other nodes.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(3);

pub async fn run(cx: &Context, typed: &Ui) -> Result<(), Error> {
    open(cx, typed, "").await
}

/// Opens `view`, which is a path within the page.
pub async fn open(cx: &Context, typed: &Ui, view: &str) -> Result<(), Error> {
    // The top serves the page of a cell, and holds the session.
    let page =
        cx.client.cell().map_or_else(|| format!("/ui/{view}#"), |cell| format!("/ui/in/{cell}/{view}#"));
    let top = cx.client.cell().map(|_| Context {
        client: Client::new(cx.client.endpoints().to_vec()),
        project: cx.project.clone(),
        context: cx.context.clone(),
        ..*cx
    });
    let cx = top.as_ref().unwrap_or(cx);
    let caller: WhoAmI = cx.client.get("/v1/whoami").await?;
    require_page(cx).await?;
    if typed.link {
        return print_link(cx, &page).await;
    }
    let port = typed.port.unwrap_or(0);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(|error| Error::Failed {
        detail: format!("cannot listen on 127.0.0.1:{port}: {error}"),
        hint: Some("choose another --port, or omit the option to use any free port".into()),
    })?;
    let address = listener.local_addr()?;
    let (guard, origin) = (Guard::new(address), format!("http://{address}"));
    let relay = Relay::new(endpoints(cx).await);
    print(&format!("{}\n", to_page(&link(&origin, &guard.printed_secret), &page)))?;
    note(&format!(
        "open this link to use the web page as `{}`. Keep the link private, and press Ctrl-C to stop",
        caller.name
    ));
    if !typed.no_browser {
        browser::open(&to_page(&link(&origin, &guard.launch_secret), &page));
    }
    tokio::select! {
        error = Proxy { guard, relay }.serve(listener) => Err(Error::failed(format!("cannot accept connections: {error}"))),
        _ = tokio::signal::ctrl_c() => Ok(()),
    }
}

async fn require_page(cx: &Context) -> Result<(), Error> {
    match cx.client.open("/ui/").await {
        Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => Err(Error::Failed {
            detail: format!("{} runs a release of Holm that has no web page", cx.client.answered()),
            hint: Some("upgrade holmd on that node, or choose another node with --endpoint".into()),
        }),
        other => other.map(drop),
    }
}

fn to_page(link: &str, page: &str) -> String {
    link.replacen("/ui/#", page, 1)
}

async fn print_link(cx: &Context, page: &str) -> Result<(), Error> {
    let mut link: SignInLink =
        cx.client.write(Method::POST, "/v1/sign-in-links", &(), "holm ui --link").await?;
    link.url = to_page(&link.url, page);
    match cx.output.format {
        Format::Json => return print(&json(&link)),
        Format::Yaml => return print(&yaml(&link)),
        Format::Table | Format::Name => print(&format!("{}\n", link.url))?,
    }
    note(&format!("this link works once, within {} seconds", link.ttl_s));
    if let Some(fingerprint) = &link.fingerprint {
        note(&format!(
            "if the browser warns about the certificate, check that its SHA-256 fingerprint is {fingerprint}"
        ));
    }
    Ok(())
}

/// The node that has responded, the other chosen nodes, and then the rest of the cluster.
async fn endpoints(cx: &Context) -> Vec<Endpoint> {
    let target = path::stale("/v1/cluster");
    let cluster = tokio::time::timeout(DISCOVERY_TIMEOUT, cx.client.get::<Cluster>(&target)).await;
    let members = cluster.ok().and_then(Result::ok).map(|cluster| cluster.members).unwrap_or_default();
    let answered = cx.client.answered();
    let mut members: Vec<_> =
        members.iter().filter_map(|member| answered.sibling(&member.api_addr).ok()).collect();
    // Through a router or a tunnel, the addresses that the nodes advertise may belong to other machines.
    if !members.contains(answered) {
        members.clear();
    }
    let mut endpoints = vec![answered.clone()];
    for endpoint in cx.client.endpoints().iter().cloned().chain(members) {
        if !endpoints.contains(&endpoint) {
            endpoints.push(endpoint);
        }
    }
    endpoints
}
