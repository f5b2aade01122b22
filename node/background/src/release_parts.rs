//! Completes a permanent release on its host with its [files](holm_release::host_files) and the packages that it newly needs.
//! A failure is a problem of the node, and never fails an upgrade.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use futures::FutureExt;
use futures::future::select_ok;
use holm_api::check::SETUP_MISSING;
use holm_model::State;
use holm_model::limits::clip;
use holm_model::upgrade::INCOMPLETE;
use holm_node_base::app::Shared;
use holm_node_base::host::release;
use holm_node_base::peer::read_health;
use holm_release::host_files::{Circumstances, Remainder, Set, Stage};
use holm_release::trial::Moment;
use holm_release::{Installation, launch};
use holm_updates::{Host, apt};
use holm_vmm::task::spawn_blocking;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::host_updates::{on_own_thread, share_of_link};
use crate::top_contact::reaches_top;

const PERIOD: Duration = Duration::from_secs(600);
/// A boot has ten minutes to prove new files, and each probe of the top costs a TLS handshake on the link.
const PROBE_PERIOD: Duration = Duration::from_secs(15);
/// Each try can download the package lists.
const PACKAGE_RETRY: Duration = Duration::from_secs(6 * 3_600);

/// The packages that a host from an earlier release can lack.
fn new_packages(state: &State) -> Vec<&'static str> {
    let has_other_hosts = state.nodes.values().filter(|node| !node.witness).nth(1).is_some();
    Vec::from_iter(has_other_hosts.then_some("wireguard-tools"))
}

fn is_busy(state: &State) -> bool {
    state.running_upgrade().is_some() || state.running_reboot().is_some()
}

pub struct ReleaseParts {
    app: Shared,
    /// The capabilities for the node's report.
    pub gaps: watch::Sender<BTreeMap<String, String>>,
}

impl ReleaseParts {
    pub fn new(app: Shared) -> Self {
        Self { app, gaps: watch::Sender::default() }
    }

    /// A development cluster leaves its host alone.
    pub async fn run(self, is_development: bool, stop: CancellationToken) {
        let work = async {
            match Installation::find().filter(|_| release::is_supervised() && !is_development) {
                Some(installation) => {
                    // Files that are installed in this boot are not proved by it.
                    self.prove(&installation).await;
                    self.install(&installation).await
                }
                None => std::future::pending().await,
            }
        };
        stop.run_until_cancelled(Box::pin(work)).await;
    }

    /// Ends the trial of the files that an earlier boot has installed.
    async fn prove(&self, installation: &Installation) {
        while let Some(Stage::Unproven { boot, had_route }) = installation.host_files_stage()
            && Moment::now().is_ok_and(|now| now.boot != boot)
        {
            if self.has_contact(&Host::below(installation.root().to_owned()), had_route).await {
                let own = installation.clone();
                match spawn_blocking(move || own.prove_host_files()).await {
                    Ok(Err(error)) => tracing::warn!(%error, "cannot record that the host's new files work"),
                    _ => return tracing::info!("the host has booted with its new files"),
                }
            }
            tokio::time::sleep(PROBE_PERIOD).await;
        }
    }

    /// A node with neither a top nor a peer can only compare its routes.
    async fn has_contact(&self, host: &Host, had_route: bool) -> bool {
        let (state, me) = (self.app.raft.state().state.clone(), self.app.raft.node_id());
        if state.top.is_none() && state.nodes.len() == 1 {
            return self.app.caught_up() && (!had_route || host.has_default_route());
        }
        let peers = state.nodes.values().filter(|node| node.id != me);
        let peers = peers.map(|it| {
            read_health(self.app.raft.trust(), it.id, &it.api_addr)
                .map(|it| it.map(drop).map_err(drop))
                .boxed()
        });
        let top = reaches_top(&self.app).map(|reaches| reaches.then_some(()).ok_or(())).boxed();
        matches!(tokio::time::timeout(PROBE_PERIOD * 4, select_ok(peers.chain([top]))).await, Ok(Ok(_)))
    }

    async fn install(&self, installation: &Installation) {
        let mut states = self.app.raft.watch_part(|before, now| {
            is_busy(before) == is_busy(now) && before.nodes.len() == now.nodes.len()
        });
        let mut failure: Option<(Instant, String)> = None;
        loop {
            let state = states.borrow_and_update().state.clone();
            // The return from a trial must need no write.
            if release::own_trial().is_none() && !is_busy(&state) {
                let files = install_files(installation.clone()).await;
                self.publish(&files, failure.as_ref().map(|(_, cause)| cause));
                let is_due = failure.as_ref().is_none_or(|(at, _)| at.elapsed() >= PACKAGE_RETRY);
                let added = self.add_packages(installation, &state, is_due).await;
                failure = if is_due {
                    added.err().map(|it| (Instant::now(), it))
                } else {
                    failure.filter(|_| added.is_err())
                };
                self.publish(&files, failure.as_ref().map(|(_, cause)| cause));
            }
            if let Ok(Err(_)) = tokio::time::timeout(PERIOD, states.changed()).await {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Unless it `may_download`, it only finds out whether an administrator has installed the packages.
    async fn add_packages(
        &self,
        installation: &Installation,
        state: &State,
        may_download: bool,
    ) -> Result<(), String> {
        let (host, bytes_per_s) = (Host::below(installation.root().to_owned()), share_of_link(&self.app));
        // A package of Holm declares its needs itself.
        let is_due = launch::executed_release().is_some()
            && apt::check_supported(&host).is_ok()
            && state.nodes.get(&self.app.raft.node_id()).is_some_and(|node| !node.witness);
        for package in new_packages(state).into_iter().filter(|_| is_due) {
            let (host, stopping) = (host.clone(), self.app.stopping.clone());
            let added = on_own_thread(move || {
                let interrupt = || !may_download || stopping.is_cancelled();
                apt::add_once(&host, package, apt::Link { bytes_per_s, interrupt: &interrupt })
            });
            added.await.map_err(|error| {
                format!("the package {package} cannot be installed. Run `apt-get install {package}` there, or wait for the next try. Cause: {error}")
            })?;
        }
        Ok(())
    }

    fn publish(&self, files: &Result<Remainder, String>, of_packages: Option<&String>) {
        let listed =
            |paths: &[PathBuf]| Vec::from_iter(paths.iter().map(|it| it.display().to_string())).join(", ");
        let of_files = match files {
            Ok(Remainder { restored, .. }) => (!restored.is_empty()).then(|| {
                format!(
                    "a boot with the release's files reached neither the top nor a peer, so the host has restored the previous ones. It \
                     tries the new ones again after a day. The files are {}",
                    listed(restored)
                )
            }),
            Err(error) => Some(format!("the host's units and scripts cannot be updated. Holm tries again every ten minutes. Cause: {error}")),
        };
        let causes = Vec::from_iter(of_files.iter().chain(of_packages).map(String::as_str)).join(". Also, ");
        let edited = files.as_ref().map(|it| listed(&it.edited)).unwrap_or_default();
        let advice = "Holm does not update files that you have edited. To get the release's version, delete the file, and keep your \
                      changes to a unit with `systemctl edit`. The files are ";
        let gaps =
            [(INCOMPLETE.to_owned(), "", causes), (format!("{SETUP_MISSING}host_files"), advice, edited)];
        let gaps = gaps.into_iter().filter(|(.., text)| !text.is_empty());
        let gaps =
            BTreeMap::from_iter(gaps.map(|(name, start, text)| (name, clip(&format!("{start}{text}")))));
        if *self.gaps.borrow() != gaps {
            self.gaps.send_replace(gaps);
        }
    }
}

async fn install_files(installation: Installation) -> Result<Remainder, String> {
    let installed = spawn_blocking(move || {
        let now = Circumstances {
            release: launch::running_release(),
            boot: Moment::now()?.boot,
            now_s: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs(),
            has_route: Host::below(installation.root().to_owned()).has_default_route(),
        };
        installation.install_host_files(&Set::for_host(installation.root()), &now)
    });
    installed.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}
