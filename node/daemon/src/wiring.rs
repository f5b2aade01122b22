//! Starts and stops the parts of the daemon: storage and Raft first, then the services that read it, then the agent. A
//! stop leaves running VMs alone.

mod agent;
mod owner_only;
mod tasks;
mod web;
mod web_name;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use axum::Router;
use holm_node_background::{alerts, audit_copies, event_log, leader, own_faults};
use holm_node_base::app::{App, Shared};
use holm_node_base::audit::{Audit, Destination, Source};
use holm_node_base::config::{Config, FILE};
use holm_node_base::diagnostics::log;
use holm_node_base::host::{fault, hypervisor, systemd};
use holm_node_base::listen;
use holm_node_base::web::Page;
use holm_node_cells as cells;
use holm_node_rest as http;
use holm_raft::generation::plan::Plan;
use holm_raft::{StartError, Timing, cadence};
use holm_vmm::image_store::ImageStore;
use sd_notify::NotifyState;
use tokio::net::{TcpListener, UnixListener};
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::tasks::{essential, essential_until_done};
use crate::address::start::Start;
use crate::{address, line};

/// How often the daemon checks whether `holmd recover` has written a plan.
const PLAN_POLL: Duration = Duration::from_millis(500);
/// File in the run directory: why the daemon did not start.
pub const LAST_ERROR: &str = "holmd.error";

/// Why the daemon ended in order.
pub enum End {
    Stopped,
    /// It is to start again at once, in the same process.
    Restart,
}

/// Runs the daemon until it receives SIGTERM or SIGINT, or must restart for a recovery, a new address or another hypervisor driver.
/// The line requests a restart with SIGUSR1.
///
/// # Errors
/// When a part cannot be started.
pub async fn serve(
    config: Config,
    page: Page,
    line: &Arc<line::Start>,
    host: &address::Options,
    timing: Timing,
    raft_runtime: &Handle,
    vms: &Handle,
) -> Result<End> {
    let data_dir = line.dirs.data.as_path();
    let mut restart = signal(SignalKind::user_defined1())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    std::fs::create_dir_all(&config.run_dir)
        .with_context(|| format!("cannot create the directory {}", config.run_dir.display()))
        .map_err(fault::of_host)?;
    let start = tokio::select! {
        _ = terminate.recv() => return Ok(End::Stopped),
        _ = interrupt.recv() => return Ok(End::Stopped),
        start = address::start::decide(&config, data_dir, host) => start.map_err(fault::of_host)?,
    };
    if start == Start::Again {
        return Ok(End::Restart);
    }
    let lacks_address = start == Start::WithoutAddress;
    let hypervisor = hypervisor::open(&config, data_dir).await?;
    let images = Arc::new(ImageStore::open(data_dir.join("images")).map_err(fault::of_host)?);
    let settings = data_dir.join(FILE);
    let api = listen::bind(config.api.listen, lacks_address);
    let api =
        api.map_err(|error| fault::of_host(listen::bind_error("api", config.api.listen, &settings, error)))?;
    holm_node_base::host::release::limit_cluster_version().map_err(fault::of_host)?;
    Plan::discard_if_late(data_dir, holm_vmm::host::boot_id()?, holm_node_base::host::clock::boot_ns())
        .map_err(holm_raft::StartError::from)?;
    let raft = holm_raft::start(holm_raft::Config {
        data_dir: data_dir.to_owned(),
        listen: config.peer.listen,
        advertise: config.peer.advertised(),
        moved: host.moved,
        discovered: address::members::search_before_start(&config, data_dir).await,
        lacks_address,
        is_owner_only: config.reboot.is_development,
        boot: Some(holm_vmm::host::boot_id().context("cannot read the host's boot id")?),
        timing,
    });
    let raft = raft_runtime
        .spawn(raft)
        .await
        .context("Raft did not start")?
        .map_err(|error| raft_error(error, &settings))?;
    let hypervisor = hypervisor::confirm(hypervisor, &config, data_dir, &raft).await?;
    let _ = std::fs::remove_file(config.run_dir.join(LAST_ERROR));
    let clock = raft.clone();
    let source = Source { cell: None, node: raft.node_id(), name: raft.identity().name.clone() };
    let audit = Audit::start(data_dir, source, move || clock.now()).context("cannot start the audit log")?;
    let (web, browsers) = web::open(&config, data_dir, page, lacks_address);
    let app: Shared = Arc::new(App::new(
        raft,
        hypervisor,
        images,
        audit,
        &config.run_dir,
        config.own_origins(),
        web,
        http::route_table(),
    ));
    tracing::info!(
        node = %app.raft.node_id(),
        name = config.name,
        api = %config.api.listen,
        peer = %config.peer.listen,
        version = holm_release::launch::running_release(),
        "started"
    );

    let stop = app.stopping.clone();
    let tasks = TaskTracker::new();
    app.token_uses.load(data_dir, holm_node_base::host::clock::now());
    essential(
        &tasks,
        &stop,
        "uses of tokens",
        app.token_uses.clone().keep_saved(data_dir.to_owned(), stop.clone()),
    );
    let socket = config.run_dir.join("api.sock");
    let router = http::router(app.clone());
    start_http(&app, &router, api, &socket, &stop, &tasks)?;
    web::start(&app, &router, browsers, &tasks);
    agent::start(&app, &config, data_dir, &stop, &tasks, vms)?;
    essential(&tasks, &stop, "leader", leader::run(app.raft.clone(), stop.clone()));
    essential(&tasks, &stop, "connections to the top", cells::dial::run(app.clone(), router, stop.clone()));
    essential(&tasks, &stop, "own faults", own_faults::run(app.clone(), data_dir.to_owned()));
    essential(&tasks, &stop, "line", line.clone().follow(app.clone()));
    essential(&tasks, &stop, "cells", cells::supervisor::run(app.clone(), stop.clone()));
    essential(&tasks, &stop, "images of cells", cells::prefetch::run(app.clone(), stop.clone()));
    essential(&tasks, &stop, "site files", holm_node_background::sites::run(app.clone(), stop.clone()));
    essential(&tasks, &stop, "downloads", holm_node_background::downloads::run(app.clone(), stop.clone()));
    essential(&tasks, &stop, "rollouts", holm_node_background::rollouts::run(app.clone(), stop.clone()));
    essential(&tasks, &stop, "adoptions", holm_node_background::adoptions::run(app.clone(), stop.clone()));
    essential_until_done(
        &tasks,
        "own adoption",
        holm_node_background::adopted::run(app.clone(), data_dir.to_owned()),
    );
    essential(&tasks, &stop, "workflows", holm_node_background::workflows::run(app.clone(), stop.clone()));
    essential(&tasks, &stop, "alerts", alerts::run(app.clone(), data_dir.to_owned()));
    essential(&tasks, &stop, "audit log", app.audit.clone().follow(app.raft.clone(), stop.clone()));
    for destination in [Destination::Nodes, Destination::Top] {
        essential(&tasks, &stop, "copies of the audit log", audit_copies::run(app.clone(), destination));
    }
    essential(&tasks, &stop, "export of the audit log", holm_node_background::audit_export::run(app.clone()));
    essential(&tasks, &stop, "event log", event_log::run(app.raft.clone(), stop.clone()));
    essential_until_done(&tasks, "removal", log_if_removed(app.clone(), data_dir.to_owned()));
    hypervisor::close_files(data_dir);
    systemd::notify(NotifyState::Ready);

    let end = tokio::select! {
        _ = terminate.recv() => End::Stopped,
        _ = interrupt.recv() => End::Stopped,
        () = address::watch::until_changed(&app, &config, data_dir, host) => End::Restart,
        _ = restart.recv() => End::Restart,
        () = until_recovery_is_planned(data_dir) => End::Restart,
        () = hypervisor::until_outdated(app.hypervisor.as_ref(), &config, data_dir, &app.raft) => End::Restart,
    };
    tracing::info!("stopping the daemon. VMs keep running");
    systemd::notify(if matches!(end, End::Restart) { NotifyState::Reloading } else { NotifyState::Stopping });
    stop.cancel();
    tasks.close();
    let have_ended = tokio::time::timeout(Duration::from_secs(5), tasks.wait()).await.is_ok();
    if !have_ended {
        tracing::warn!("some tasks did not stop in time");
    }
    app.raft.stop().await;
    // The record of a request that is still running would be lost, so the log then stays open.
    if have_ended {
        app.audit.close(log::FLUSH_TIMEOUT)
    } else {
        app.audit.flush(log::FLUSH_TIMEOUT)
    }
    let _ = std::fs::remove_file(&socket);
    Ok(end)
}

fn raft_error(error: StartError, settings: &Path) -> anyhow::Error {
    match error {
        StartError::Listen(address, error) => {
            fault::of_host(listen::bind_error("peer", address, settings, error))
        }
        StartError::Timing(_) | StartError::Raft(_) => error.into(),
        // The data directory is damaged, in use, copied or superseded.
        _ => fault::of_host(error),
    }
}

fn start_http(
    app: &Shared,
    router: &Router,
    api: TcpListener,
    socket: &Path,
    stop: &CancellationToken,
    tasks: &TaskTracker,
) -> Result<()> {
    if std::os::unix::net::UnixStream::connect(socket).is_ok() {
        return Err(fault::of_host(anyhow!(
            "another daemon uses {}. Give each node on a host its own --run-dir",
            socket.parent().unwrap_or(socket).display()
        )));
    }
    // A killed process may have left its socket.
    let _ = std::fs::remove_file(socket);
    let local =
        UnixListener::bind(socket).with_context(|| format!("cannot listen on {}", socket.display()))?;
    std::fs::set_permissions(socket, std::fs::Permissions::from_mode(0o600))?;
    let (tcp, unix) = (router.clone(), router.clone());
    let limits = listen::Limits::of_this_host();
    let remote = listen::Remote {
        listener: api,
        trust: Arc::clone(app.raft.trust()),
        owner_only: owner_only::own_names(app),
    };
    let audit = || app.audit.clone();
    essential(tasks, stop, "REST", listen::serve(remote, tcp, limits, audit(), app.is_proxy(), stop.clone()));
    essential(
        tasks,
        stop,
        "local REST",
        listen::serve(local, unix, limits, audit(), app.is_proxy(), stop.clone()),
    );
    Ok(())
}

/// Logs that this node was removed from the cluster, and how it can join again.
async fn log_if_removed(app: Shared, data_dir: PathBuf) {
    let mut status = app.raft.status();
    let removed = tokio::select! {
        () = app.stopping.cancelled() => return,
        removed = status.wait_for(|status| status.removed) => removed.is_ok(),
    };
    if removed {
        tracing::error!(
            "this node was removed from the cluster and no longer starts VMs. To add this host as a new node, stop holmd, \
             and then run `holmd reset --data-dir {}` and `holmd join`",
            data_dir.display()
        );
        systemd::notify(NotifyState::Status("removed from the cluster"));
    }
}

/// Returns when a plan waits to be carried out by the next start of the daemon.
async fn until_recovery_is_planned(data_dir: &Path) {
    while !matches!(Plan::read(data_dir), Ok(Some(_))) {
        cadence::tick(PLAN_POLL).await;
    }
}
