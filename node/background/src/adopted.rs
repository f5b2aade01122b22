//! On a machine that a top has adopted, does the rest of the order. The cluster state decides each step, so a restart continues it.

mod losses;
pub mod reporter;
pub mod site;

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use holm_model::Command;
use holm_model::command::SetTop;
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose_until_answered;
use holm_node_base::spare::order::Pending;

use self::reporter::{Reporter, Unwanted};

const PERIOD: Duration = Duration::from_millis(500);

/// Returns at once on other machines.
pub async fn run(app: Shared, data_dir: PathBuf) {
    if let Some(Err(error)) = app.stopping.run_until_cancelled(Box::pin(finish(&app, &data_dir))).await {
        tracing::error!(%error, "cannot use adoption.json, so the adoption of this machine cannot end");
    }
}

async fn finish(app: &Shared, data_dir: &Path) -> std::io::Result<()> {
    let Some(pending) = Pending::read(data_dir)? else { return Ok(()) };
    app.is_replacing_site.store(pending.site.is_some(), Relaxed);
    if carry_out(app, &pending).await.is_err() {
        tracing::warn!("the top has ended the adoption of this machine");
    }
    app.is_replacing_site.store(false, Relaxed);
    Pending::remove(data_dir)
}

async fn carry_out(app: &Shared, pending: &Pending) -> Result<(), Unwanted> {
    let Pending { order, site, warnings } = pending;
    let is_up = || {
        app.raft.state().state.nodes.get(&app.raft.node_id()).is_some_and(|it| it.up && it.report.is_some())
    };
    while !(app.caught_up() && is_up()) {
        tokio::time::sleep(PERIOD).await;
    }
    let mut reporter = Reporter::new(&order.top, app.raft.state().state.cluster.as_ref().map(|it| it.id));
    warnings.iter().for_each(|it| reporter.warn(it.clone()));
    reporter.begin("connecting the cell to the top").await?;
    if order.cell.is_none() && app.raft.state().state.top.is_none() {
        propose_until_answered(&app.raft, Command::SetTop(SetTop { top: Some(order.top.clone()) })).await;
    }
    let result = match site {
        Some(site) => Box::pin(site::restore(app, order, site, &mut reporter)).await?,
        None => Ok(()),
    };
    reporter.end(result).await;
    Ok(())
}
