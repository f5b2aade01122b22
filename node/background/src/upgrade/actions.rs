//! The steps that the old daemon and the one on trial share.

use holm_model::Command;
use holm_model::command::{ChangeUpgrade, UpgradeReport, UpgradeStep};
use holm_model::upgrade::Upgrade;
use holm_node_base::app::App;
use holm_node_base::consensus::propose::propose;
use holm_node_base::host::clock;

pub async fn report(app: &App, run: &Upgrade, report: UpgradeReport) {
    if let UpgradeReport::Undone(reason) = &report {
        tracing::warn!(release = run.order.release, reason, "this node stays on its old release");
    }
    let step = UpgradeStep::Report { node: app.raft.node_id(), report };
    propose(&app.raft, Command::ChangeUpgrade(ChangeUpgrade { id: run.id, step })).await;
}

/// Whether the failover VMs of this node outlive a restart, a hang and the return of the old daemon.
pub fn has_long_lease(app: &App, run: &Upgrade) -> bool {
    let needed_ns = u64::from(run.order.options.lease_s()) * 1_000_000_000;
    app.lease.live().is_some_and(|lease| lease.lives(clock::boot_ns() + needed_ns))
}

/// Stops the daemon in order. The service manager starts the packaged program, which selects the release.
pub async fn restart<T>() -> T {
    if let Err(error) = nix::sys::signal::kill(nix::unistd::getpid(), nix::sys::signal::SIGTERM) {
        tracing::error!(%error, "cannot stop the daemon. Run `systemctl restart holmd`");
    }
    std::future::pending().await
}
