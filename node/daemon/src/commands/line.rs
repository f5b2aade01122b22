//! `holmd line`: connects this node to its top while its cluster cannot report for it. It writes only to the run directory, except
//! for a recovery, and reads the data directory on other threads.

mod calls;
mod connection;
mod evidence;
mod observer;
mod repairs;
mod tickets;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use holm_model::lines::{Fault, FaultKind};
use holm_node_base::config::LogConfig;
use holm_node_base::diagnostics::log;
use tokio::sync::watch;
use tokio::task::JoinSet;
use uuid::Uuid;

use self::calls::Calls;
use self::connection::Line;
use self::observer::{Observer, Verdict};
use self::repairs::Host;
use crate::line::files::{Dirs, Failure, RunFile, Status};

const TICK: Duration = Duration::from_secs(1);

pub fn run(dirs: Dirs, version: &'static str) -> Result<()> {
    let (Some(_lock), Some(first)) = (dirs.lock()?, Status::read(&dirs)) else { return Ok(()) };
    log::init(&LogConfig::default())?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().thread_name(log::TASKS).enable_all().build()?;
    runtime.block_on(serve(Arc::new(Host::new(dirs, version)), first));
    // A thread may wait for a disk.
    runtime.shutdown_background();
    Ok(())
}

async fn serve(host: Arc<Host>, first: Status) {
    let calls = Calls::new(host.clone());
    let line = Arc::new(Line {
        id: Uuid::new_v4(),
        host: host.clone(),
        calls,
        statement: watch::Sender::default(),
        open: 0.into(),
    });
    let (mut observer, mut connections) = (Observer::default(), JoinSet::new());
    let (mut endpoint, mut daemon, mut loaded) = (first.endpoint, first.process, None);
    loop {
        let status = Status::read(&host.dirs).filter(|it| it.program == first.program);
        daemon = status.as_ref().map_or(daemon, |it| it.process);
        let verdict = match &status {
            _ if daemon.is_stuck() => {
                Verdict::of(Fault { kind: FaultKind::Disk, cause: repairs::STUCK.to_owned() })
            }
            Some(status) => observer.tick(status, daemon.is_alive(), Failure::read(&host.dirs)),
            None => Verdict::End,
        };
        // The result of a repair must reach the top.
        let is_free = line.calls.is_idle();
        if let Some(status) = status {
            if loaded.replace((status.start, status.endpoint.key)) != loaded || host.keys().is_empty() {
                host.load();
            }
            if is_free && std::mem::replace(&mut endpoint, status.endpoint) != endpoint {
                connections.shutdown().await;
            }
        }
        match verdict {
            Verdict::End if is_free => return,
            Verdict::Closed if is_free => connections.shutdown().await,
            Verdict::End | Verdict::Closed => line.state(Default::default()),
            Verdict::Open(statement) => {
                line.state(statement);
                if connections.is_empty() {
                    for address in &endpoint.addresses {
                        connections.spawn(line.clone().keep(address.clone(), endpoint.clone()));
                    }
                }
            }
        }
        tokio::time::sleep(TICK).await;
    }
}
