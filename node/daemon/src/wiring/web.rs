//! Starts the listeners for browsers. The daemon runs without them after an error, because VMs must not depend on a
//! certificate or a port of the web page.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use axum::Router;
use holm_model::open_access;
use holm_model::web_service::{LISTEN, SETTINGS_ERROR};
use holm_node_base::app::Shared;
use holm_node_base::config::Config;
use holm_node_base::listen;
use holm_node_base::web::{Certificate, ClusterCertificate, Page, PemFiles, ProviderCalls, Sessions, Web};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::task::TaskTracker;

use super::tasks::essential;
use super::web_name::{NameServer, serve};

/// The state of the web page, and the socket of `web.listen`.
pub fn open(config: &Config, data_dir: &Path, page: Page, lacks_address: bool) -> (Web, Option<TcpListener>) {
    let mut facts = BTreeMap::new();
    let opened = bind(config, data_dir, lacks_address).unwrap_or_else(|error| {
        let error = format!("{error:#}");
        tracing::error!(error, "`web.listen` is not served. Correct the cause, and restart holmd");
        facts.insert(SETTINGS_ERROR, format!("{error}. Correct the cause, and restart holmd"));
        None
    });
    facts.extend(config.web.listen.filter(|_| opened.is_some()).map(|address| (LISTEN, address.to_string())));
    let is_owner_only = config.reboot.is_development;
    let choice = match (is_owner_only, config.insecure) {
        (true, _) => Some(open_access::OWNER_ONLY),
        (false, true) => Some(open_access::INSECURE),
        (false, false) => (!config.is_exposed()).then_some(open_access::NOT_CHOSEN),
    };
    facts.extend(choice.map(|it| (open_access::CAPABILITY, it.to_owned())));
    let (certificate, listener) = opened.unzip();
    let sessions = Sessions::open(&config.run_dir);
    let provider = ProviderCalls::default();
    (Web { page, is_owner_only, sessions, provider, certificate, facts: watch::Sender::new(facts) }, listener)
}

fn bind(
    config: &Config,
    data_dir: &Path,
    lacks_address: bool,
) -> Result<Option<(Arc<Certificate>, TcpListener)>> {
    let Some(service) = config.own_origins().web else { return Ok(None) };
    let address = service.listen;
    let files = config.web.certificate.as_ref().zip(config.web.key.as_ref());
    let files = files.map(|(certificate, key)| PemFiles {
        certificate: data_dir.join(certificate),
        key: data_dir.join(key),
    });
    let certificate = Certificate::open(data_dir, service.host().trim_matches(['[', ']']), files)?;
    let listener =
        listen::bind(address, lacks_address).with_context(|| format!("cannot listen on {address}"))?;
    let self_signed_sha256 = certificate.self_signed_fingerprint().map(tracing::field::display);
    tracing::info!(%address, self_signed_sha256, "serving the web page");
    Ok(Some((certificate, listener)))
}

pub fn start(app: &Shared, router: &Router, listener: Option<TcpListener>, tasks: &TaskTracker) {
    let session_limits = Arc::clone(&app.web.sessions).follow_limits(app.raft.clone(), app.watch_caught_up());
    tasks.spawn(app.stopping.clone().run_until_cancelled_owned(session_limits));
    let (stop, certificate) = (&app.stopping, ClusterCertificate::default());
    let configured = listener.as_ref().and(app.origins.web.as_ref()).map(|service| service.listen);
    if let (Some(listener), Some(own)) = (listener, &app.web.certificate) {
        serve(app, router, listener, certificate.acceptor(Some(own.clone())), tasks, stop);
        tasks.spawn(stop.clone().run_until_cancelled_owned(own.clone().follow()));
    }
    let server = NameServer {
        app: app.clone(),
        router: router.clone(),
        tasks: tasks.clone(),
        certificate,
        configured,
    };
    essential(tasks, stop, "web name", server.run());
}
