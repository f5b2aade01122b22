//! Starts the optional listener for browsers. The daemon runs without it after an error, because VMs must not depend on a
//! certificate or a port of the web page.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use axum::Router;
use tokio::net::TcpListener;
use tokio_util::task::TaskTracker;

use super::tasks::essential;
use crate::app::Shared;
use crate::config::Config;
use crate::listen::{self, Browsers, Limits};
use crate::web::{Certificate, Page, PemFiles, Sessions, Web};

/// The state of the web page, and the socket of `web.listen`.
pub fn open(config: &Config, data_dir: &Path, page: Page, lacks_address: bool) -> (Web, Option<TcpListener>) {
    let opened = bind(config, data_dir, lacks_address).unwrap_or_else(|error| {
        let error = format!("{error:#}");
        tracing::error!(error, "`web.listen` is not served. Correct the cause, and restart holmd");
        None
    });
    let (certificate, listener) = opened.unzip();
    let sessions = Sessions::open(&config.run_dir);
    (Web { page, sessions, certificate }, listener)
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
    let (Some(listener), Some(certificate)) = (listener, &app.web.certificate) else { return };
    let browsers = Browsers { listener, tls: certificate.acceptor(), trust: Arc::clone(app.raft.trust()) };
    let api = Limits::of_this_host();
    let limits = Limits { connections: api.connections / 4, ..api };
    let stop = &app.stopping;
    essential(
        tasks,
        stop,
        "web",
        listen::serve(browsers, router.clone(), limits, app.audit.clone(), stop.clone()),
    );
    tasks.spawn(stop.clone().run_until_cancelled_owned(certificate.clone().follow()));
}
