//! The access to the host and to the cluster that the tasks for updates share.

use std::path::{Path, PathBuf};

use holm_model::command::{RebootReport, ReportReboot};
use holm_model::host_software::HostSoftware;
use holm_model::host_update::UpdateReport;
use holm_model::rolling_reboot::RollingReboot;
use holm_model::{BootId, Command, Incarnation};
use holm_node_base::app::{App, Shared};
use holm_node_base::config::{Config, UpdatesConfig};
use holm_node_base::consensus::propose::propose;
use holm_node_base::host::time_window::is_open;
use holm_release::Installation;
use holm_updates::Host;
use tokio::sync::{oneshot, watch};
use uuid::Uuid;

pub struct Context {
    pub(super) app: Shared,
    pub(super) host: Host,
    pub(super) config: UpdatesConfig,
    pub(super) reboot_command: Option<Vec<String>>,
    pub(super) data_dir: PathBuf,
    pub(super) boot_id: BootId,
    pub(super) is_simulated: bool,
    /// The part of the node's report.
    pub software: watch::Sender<Option<HostSoftware>>,
    /// Requests a new survey.
    pub(super) changed: tokio::sync::Notify,
}

impl Context {
    /// A node that `shares_host` leaves the host's packages alone, unless it has settings for them.
    pub fn new(app: Shared, config: &Config, data_dir: &Path, boot_id: BootId, shares_host: bool) -> Self {
        let updates =
            if config.reboot.is_development { UpdatesConfig::default() } else { config.updates.clone() };
        let is_simulated = shares_host && updates == UpdatesConfig::default();
        let host = Host::below(Installation::any().root().to_owned());
        Self {
            app,
            software: watch::Sender::new(
                is_simulated.then(|| HostSoftware { is_simulated, ..identity(&host) }),
            ),
            host,
            config: updates,
            reboot_command: config.reboot.allowed_command().map(<[String]>::to_vec),
            data_dir: data_dir.to_owned(),
            boot_id,
            is_simulated,
            changed: Default::default(),
        }
    }

    pub(super) async fn on_host<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Host) -> T + Send + 'static,
    ) -> T {
        let host = self.host.clone();
        on_own_thread(move || work(&host)).await
    }

    /// Sends a report unless it is outdated, because every refusal is an entry of the log.
    pub(super) async fn report(&self, run: &RollingReboot, report: UpdateReport) {
        let node = self.app.raft.node_id();
        let id = run.update.as_ref().map(|it| it.order.id);
        let Some(id) = id.filter(|id| run.stage_after(node, *id, &report).is_some()) else { return };
        let (report, incarnation) =
            (RebootReport::Update { id, report: Box::new(report) }, Incarnation(Uuid::new_v4()));
        propose(
            &self.app.raft,
            Command::ReportReboot(ReportReboot { node, boot_id: self.boot_id, incarnation, report }),
        )
        .await;
    }
}

/// The facts that need no program.
pub fn identity(host: &Host) -> HostSoftware {
    HostSoftware {
        system: host.release("PRETTY_NAME").unwrap_or_else(|| "unknown".into()),
        running_kernel: host.running_kernel().unwrap_or_default(),
        ..HostSoftware::default()
    }
}

pub fn is_link_open(app: &App) -> bool {
    is_open(app.raft.state().state.fleet.link.window.as_ref(), app.raft.now())
}

/// All nodes download at the same time.
pub fn share_of_link(app: &App) -> Option<u64> {
    let state = &app.raft.state().state;
    state.fleet.link.bytes_per_s.map(|rate| rate / state.nodes.len().max(1) as u64)
}

/// The end of the daemon must not wait for apt.
pub(crate) async fn on_own_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let (sender, result) = oneshot::channel();
    std::thread::spawn(move || sender.send(work()).is_ok());
    result.await.expect("the work does not panic")
}
