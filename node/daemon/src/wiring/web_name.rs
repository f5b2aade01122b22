//! Serves the cluster's web name on the address of the API, and follows its changes without a restart.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use axum::Router;
use holm_model::web_name::WebName;
use holm_model::web_service::{NAME, NAME_ERROR, stamp};
use holm_node_base::app::Shared;
use holm_node_base::listen::{self, Browsers, Limits};
use holm_node_base::web::ClusterCertificate;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::owner_only::own_names;
use super::tasks::essential;

/// Time between two attempts to open a port that is in use.
const RETRY: Duration = Duration::from_secs(3);

pub struct NameServer {
    pub app: Shared,
    pub router: Router,
    pub tasks: TaskTracker,
    pub certificate: ClusterCertificate,
    /// `web.listen`, if it is open. It serves the web name too.
    pub configured: Option<SocketAddr>,
}

/// A listener that closes when it is dropped.
struct OpenPort {
    port: u16,
    _stop: DropGuard,
}

impl NameServer {
    pub async fn run(self) {
        let mut changes = self.app.raft.watch_part(|before, now| before.access.web == now.access.web);
        let mut open: Option<OpenPort> = None;
        loop {
            let web = changes.borrow_and_update().state.access.web.clone();
            open = open.filter(|open| web.as_ref().is_some_and(|web| web.port == open.port));
            let error = if let Some(web) = &web {
                self.follow(web, &mut open).err().map(|error| format!("{error:#}"))
            } else {
                self.certificate.clear();
                None
            };
            self.report(web.as_ref(), error.as_deref());
            tokio::select! {
                () = self.app.stopping.cancelled() => return,
                Ok(()) = changes.changed() => {}
                () = tokio::time::sleep(RETRY), if error.is_some() => {}
            }
        }
    }

    fn follow(&self, web: &WebName, open: &mut Option<OpenPort>) -> Result<()> {
        self.certificate.load(web).context("cannot load the certificate")?;
        let mut address = self.app.origins.api.listen;
        address.set_port(web.port);
        if open.is_some() || self.configured.is_some_and(|configured| covers(configured, address)) {
            return Ok(());
        }
        let listener = listen::bind(address, false).with_context(|| format!("cannot listen on {address}"))?;
        let stop = self.app.stopping.child_token();
        serve(&self.app, &self.router, listener, self.certificate.acceptor(None), &self.tasks, &stop);
        tracing::info!(%address, name = web.name, "serving the web name");
        *open = Some(OpenPort { port: web.port, _stop: stop.drop_guard() });
        Ok(())
    }

    fn report(&self, web: Option<&WebName>, error: Option<&str>) {
        let is_new = self.app.web.facts.send_if_modified(|facts| {
            let before = facts.clone();
            facts.retain(|name, _| ![NAME, NAME_ERROR].contains(name));
            facts.extend(web.map(|web| (NAME, stamp(web))));
            facts.extend(error.map(|error| (NAME_ERROR, error.to_owned())));
            *facts != before
        });
        if is_new && let Some(error) = error {
            tracing::warn!(error, "cannot serve the web name yet");
        }
    }
}

/// Whether the listener at `configured` takes the place of one at `wanted`.
fn covers(configured: SocketAddr, wanted: SocketAddr) -> bool {
    // `[::]` accepts IPv4 too.
    let includes =
        |all: SocketAddr, one: SocketAddr| all.ip().is_unspecified() && (all.is_ipv6() || one.is_ipv4());
    let is_narrower = includes(wanted, configured) && !configured.ip().is_loopback();
    configured.port() == wanted.port()
        && (configured == wanted || includes(configured, wanted) || is_narrower)
}

/// Serves browsers on `listener` until `stop` is cancelled.
pub fn serve(
    app: &Shared,
    router: &Router,
    listener: TcpListener,
    tls: TlsAcceptor,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let browsers = Browsers { listener, tls, trust: app.raft.trust().clone(), owner_only: own_names(app) };
    let api = Limits::of_this_host();
    let limits = Limits { connections: api.connections / 4, ..api };
    essential(
        tasks,
        stop,
        "web",
        listen::serve(browsers, router.clone(), limits, app.audit.clone(), app.is_proxy(), stop.clone()),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configured_listener_is_shared_only_if_it_reaches_the_same_clients() {
        for (configured, wanted, expected) in [
            ("0.0.0.0:443", "192.0.2.1:443", true),
            ("[::]:443", "192.0.2.1:443", true),
            ("192.0.2.1:443", "0.0.0.0:443", true),
            ("0.0.0.0:8443", "192.0.2.1:443", false),
            ("0.0.0.0:443", "[2001:db8::1]:443", false),
            ("127.0.0.1:443", "0.0.0.0:443", false),
        ] {
            assert_eq!(
                covers(configured.parse().unwrap(), wanted.parse().unwrap()),
                expected,
                "{configured}"
            );
        }
    }
}
