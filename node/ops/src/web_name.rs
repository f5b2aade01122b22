//! Validates, sets and removes the cluster's web name and certificate.

use std::net::IpAddr;
use std::time::Duration;

use holm_api::Code;
use holm_api::web_name::{self as api, PEM_BYTES_MAX, SetWebName, WebNode, WebStatus};
use holm_model::access::{AccessMode, AccessRole};
use holm_model::node::Node;
use holm_model::port::Protocol;
use holm_model::secret::Certificate;
use holm_model::web_name::{CHAIN_MAX, CertificateState, HTTPS_PORT, Proxies, Validity, WebName, origin_of};
use holm_model::web_service::{WebNodeState, state_of};
use holm_model::{Command, State, Timestamp, command};
use holm_node_base::app::App;
use holm_node_base::host::clock::timestamp;
use holm_node_base::web::pem::{self, Details, Refusal};
use ipnet::IpNet;
use rustls::SignatureAlgorithm;
use rustls::client::verify_server_name;
use rustls::pki_types::ServerName;
use rustls::server::ParsedCertificate;

use super::{Accepted, Basis, Failure, Intent, Result, perform};

/// Longest wait for the nodes to report the result of a change.
const CONFIRMATION: Duration = Duration::from_secs(3);
/// The clock of an authority may be ahead by this much.
const CLOCK_SKEW_MS: u64 = 300_000;

pub async fn set(app: &App, intent: &Intent, body: &SetWebName) -> Result<(Accepted, WebStatus)> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let name = name(&body.name)?;
    let trusted = body.trusted_proxies.as_deref().map(trusted_proxies).transpose()?;
    // A renewal that has lost its certificate must not close the port.
    let missing = || Failure::missing("certificate", "is required, unless trusted proxies end TLS");
    let served = match (body.certificate.as_deref(), &body.key) {
        (None | Some(""), None) if trusted.is_some() => None,
        (Some(certificate), key) => Some(validated(&name, certificate, key.as_deref(), app.raft.now())?),
        (None, _) => return Err(missing()),
    };
    if body.port == Some(0) {
        return Err(Failure::invalid("port", "must be between 1 and 65535"));
    }
    let origin = |state: &State| state.access.web_origin();
    let previous = origin(&app.raft.state().state);
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        let mut proxies = Proxies { origin: None, ..state.access.proxies.clone() };
        proxies.trusted = trusted.clone().unwrap_or(proxies.trusted);
        let stored = state.access.web.as_ref().filter(|_| body.certificate.is_none());
        let web = match served.as_ref().map(|(web, _)| web).or(stored) {
            Some(web) if web.name == name => Some(WebName { port: port(state, body.port)?, ..web.clone() }),
            Some(web) => {
                return Err(Failure::new(Code::WrongState, format!("the nodes have a certificate for {}", web.name))
                    .hint("give a certificate for the new name, or add `--no-certificate` if only the proxies need one"));
            }
            None if proxies.trusted.is_empty() => return Err(missing()),
            None => {
                let current =
                    state.access.proxies.origin.as_ref().and_then(|it| it.rsplit(':').next()?.parse().ok());
                proxies.origin = Some(origin_of(&name, body.port.or(current).unwrap_or(HTTPS_PORT)));
                None
            }
        };
        Ok(Command::SetWebName(command::SetWebName { web, proxies }))
    })
    .await?;
    // The status names the nodes that have not reported in time.
    let _ = tokio::time::timeout(CONFIRMATION, until_reported(app)).await;
    let published = app.raft.state();
    let mut status = status(&published.state, app.raft.now());
    let Proxies { trusted, origin: proxied } = &published.state.access.proxies;
    let has_local_proxy = proxied.is_some() && trusted.iter().any(|it| it.addr().is_loopback());
    if served.as_ref().is_some_and(|(web, details)| web.chain.len() == 1 && !details.is_self_issued) {
        let warning = "the certificate has no chain. If your authority uses intermediate certificates, include them, as in fullchain.pem";
        status.warnings.push(warning.to_owned());
    }
    if !has_local_proxy && app.origins.api.listen.ip().is_loopback() && !name.ends_with("localhost") {
        let warning = "this node's API listens on a loopback address, so only its own host reaches the page. To change that, use `holmd set-address`";
        status.warnings.push(warning.to_owned());
    }
    if proxied.is_none() && published.state.access.mode != AccessMode::Closed {
        let warning = "the cluster is open, so anyone who reaches a node can read this key in a cluster backup. Run `holm access close`";
        status.warnings.push(warning.to_owned());
    }
    if proxied.is_some() && published.state.access.mode != AccessMode::Closed {
        let warning =
            "the cluster is open, so anyone who reaches the proxy controls it. Run `holm access close`";
        status.warnings.push(warning.to_owned());
    }
    if published.state.access.sso.is_some() && previous != origin(&published.state) {
        let warning = "the redirect URI of single sign-on has changed. Run `holm access sso show`, and register it with your provider";
        status.warnings.push(warning.to_owned());
    }
    Ok((accepted, status))
}

async fn until_reported(app: &App) {
    let mut changes = app.raft.watch();
    loop {
        let nodes = nodes(&changes.borrow_and_update().state);
        if nodes.iter().all(|node| node.state != WebNodeState::Pending) || changes.changed().await.is_err() {
            return;
        }
    }
}

pub async fn remove(app: &App, intent: &Intent) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        // The command would finish an upgrade although it changes nothing.
        if state.access.web_origin().is_none() {
            return Err(Failure::new(Code::NotFound, "the cluster has no web name")
                .hint("a node's own certificate is set under `[web]` in its holmd.toml"));
        }
        if state.access.sso.is_some() {
            return Err(Failure::new(Code::WrongState, "single sign-on needs the web name")
                .hint("run `holm access sso remove` first"));
        }
        Ok(Command::SetWebName(command::SetWebName { web: None, proxies: Proxies::default() }))
    })
    .await
}

pub fn status(state: &State, now: Timestamp) -> WebStatus {
    let web = state.access.web.as_ref().map(|web| api::WebName {
        name: web.name.clone(),
        port: web.port,
        url: web.origin(),
        fingerprint: web.chain.first().map(|it| it.fingerprint().to_string()).unwrap_or_default(),
        expires_at: timestamp(web.validity.until),
        state: web.validity.state(now),
    });
    let expiry = web.as_ref().and_then(|web| match web.state {
        CertificateState::Valid => None,
        CertificateState::Expiring => {
            Some(format!("the certificate expires at {}. Renew it soon", web.expires_at))
        }
        CertificateState::Expired => Some(format!("the certificate expired at {}. Renew it", web.expires_at)),
    });
    let nodes = nodes(state);
    let unserved =
        nodes.iter().filter(|it| !matches!(it.state, WebNodeState::Serving | WebNodeState::Standby));
    let unserved = unserved.map(|WebNode { name, state, reason }| match reason {
        Some(reason) => format!("node {name} does not serve the web name: {reason}"),
        None if *state == WebNodeState::Down => {
            format!("node {name} is down. It gets the certificate when it returns")
        }
        None => format!("node {name} has not confirmed the certificate yet"),
    });
    let warnings = expiry.into_iter().chain(unserved).collect();
    let Proxies { trusted, origin: proxied_url } = state.access.proxies.clone();
    let shown = |range: &IpNet| match range.prefix_len() == range.max_prefix_len() {
        true => range.addr().to_string(),
        false => range.to_string(),
    };
    let trusted_proxies = trusted.iter().map(shown).collect();
    WebStatus { web, nodes, warnings, revision: state.revision.0, proxied_url, trusted_proxies }
}

fn nodes(state: &State) -> Vec<WebNode> {
    let Some(web) = &state.access.web else { return Vec::new() };
    let shown = |node: &Node| {
        let (state, reason) = state_of(state, web, node);
        WebNode { name: node.name.clone(), state, reason: reason.map(str::to_owned) }
    };
    state.nodes.values().map(shown).collect()
}

/// A renewal keeps the port, and never fails because of it.
fn port(state: &State, wanted: Option<u16>) -> Result<u16> {
    let current = state.access.web.as_ref().map(|web| web.port);
    let port = wanted.or(current).unwrap_or(HTTPS_PORT);
    let suffix = format!(":{port}");
    let node =
        state.nodes.values().find(|it| it.api_addr.ends_with(&suffix) || it.peer_addr.ends_with(&suffix));
    let vm = state.port_index.published.get(&(Protocol::Tcp, port)).and_then(|vm| state.vms.get(vm));
    let detail = match (node, vm) {
        _ if current == Some(port) => return Ok(port),
        (None, None) => return Ok(port),
        (Some(node), _) => format!("port {port} is the API port or the peer port of node {}", node.name),
        (None, Some(vm)) => format!("port {port} is published by VM {} of project {}", vm.name, vm.project),
    };
    Err(Failure::new(Code::WrongState, detail).hint("choose another port with `--port`"))
}

fn name(typed: &str) -> Result<String> {
    let name = typed.trim().to_ascii_lowercase();
    let name = name.strip_prefix("https://").unwrap_or(&name).trim_end_matches(['/', '.']);
    if ServerName::try_from(name).is_ok() && !name.contains(':') {
        return Ok(name.to_owned());
    }
    Err(Failure::invalid(
        "name",
        "must be a DNS name without a port, path or wildcard, such as holm.example.com",
    ))
}

fn trusted_proxies(typed: &[String]) -> Result<Vec<IpNet>> {
    let range = |text: &String| {
        let range = text.trim().parse::<IpNet>().or_else(|_| text.trim().parse::<IpAddr>().map(IpNet::from));
        match range {
            Ok(range) if range.prefix_len() > 0 => Ok(range.trunc()),
            Ok(_) => Err(Failure::invalid(
                "trusted_proxies",
                "must not include every address, because any client could then forge its own",
            )),
            Err(_) => Err(Failure::invalid(
                "trusted_proxies",
                "must be IP addresses or ranges, such as 10.0.0.5 or 10.0.1.0/28",
            )),
        }
    };
    typed.iter().map(range).collect()
}

fn validated(name: &str, certificate: &str, key: Option<&str>, now: Timestamp) -> Result<(WebName, Details)> {
    let server_name = ServerName::try_from(name).expect("the name was validated");
    let key = key.unwrap_or(certificate);
    for (field, text) in [("certificate", certificate), ("key", key)] {
        if text.len() > PEM_BYTES_MAX {
            return Err(Failure::invalid(field, format!("must have at most {PEM_BYTES_MAX} bytes")));
        }
    }
    let refused = |refusal: Refusal| Failure::invalid(refusal.field(), refusal);
    let (certified, key) = pem::read(certificate, key).map_err(refused)?;
    if certified.key.algorithm() == SignatureAlgorithm::ED25519 {
        return Err(Failure::invalid("key", "is an Ed25519 key, which browsers refuse. Use RSA or ECDSA"));
    }
    let (own, issuers) = certified.cert.split_first().ok_or_else(|| refused(Refusal::NoCertificate))?;
    if issuers.len() >= CHAIN_MAX {
        let message =
            format!("must contain at most {CHAIN_MAX} certificates. Keep only yours and its issuers");
        return Err(Failure::invalid("certificate", message));
    }
    if issuers.iter().any(|it| Details::of(it).is_none()) {
        return Err(refused(Refusal::DamagedCertificate));
    }
    let details = Details::of(own).ok_or_else(|| refused(Refusal::UnsupportedCertificate))?;
    if ParsedCertificate::try_from(own).and_then(|it| verify_server_name(&it, &server_name)).is_err() {
        let names = match details.dns_names.as_slice() {
            [] => "Browsers ignore the common name, so issue it with a subject alternative name".to_owned(),
            names => format!("Its names are {}", holm_model::limits::clip(&names.join(", ")).escape_debug()),
        };
        return Err(Failure::invalid("certificate", format!("is not valid for {name}. {names}")));
    }
    check_dates(details.validity, now)?;
    let chain = certified.cert.iter().map(|der| Certificate::new(der.to_vec())).collect();
    Ok((WebName { name: name.to_owned(), port: HTTPS_PORT, chain, key, validity: details.validity }, details))
}

fn check_dates(Validity { from, until }: Validity, now: Timestamp) -> Result<()> {
    let message = if until <= now {
        format!("expired at {}", timestamp(until))
    } else if from.since_ms(now) > CLOCK_SKEW_MS {
        format!("is not valid before {}", timestamp(from))
    } else {
        return Ok(());
    };
    let hint = format!("use a current certificate. The cluster's time is {}", timestamp(now));
    Err(Failure::invalid("certificate", message).hint(hint))
}
