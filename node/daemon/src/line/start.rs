//! Describes one start of the daemon to the process of the line, from before the settings are read until its end.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::command::SetNodeKey;
use holm_model::lines::{Fault, FaultKind, Statement};
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::{State, limits};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_base::host::{clock, fault, release};
use holm_node_base::peer::line::VMS_MAX;
use holm_node_base::peer::uplink;
use holm_raft::generation::Superseded;
use holm_raft::{DuplicateDataDir, StartError, cadence, identity};
use holm_release::trial::Process;
use holm_vmm::durable::{self, Sync};
use holm_vmm::task::spawn_blocking;
use parking_lot::Mutex;
use uuid::Uuid;

use super::files::{self, Confirmation, Dirs, ENDPOINT, Endpoint, Failure, RunFile, Running, Status};
use crate::address::start::Unrecognised;

const PERIOD: Duration = Duration::from_secs(2);
const RETRY: Duration = Duration::from_secs(10);

pub struct Start {
    id: Uuid,
    pub dirs: Dirs,
    /// False if another daemon uses the run directory, and after the end of this start.
    is_active: Mutex<bool>,
}

impl Start {
    pub fn begin(dirs: Dirs) -> Arc<Self> {
        let earlier = Status::read(&dirs);
        let is_second = earlier
            .as_ref()
            .is_some_and(|it| it.process.is_alive() && Some(it.process) != Process::current());
        // A disk that has failed refuses reads too.
        let endpoint =
            durable::read_json(&dirs.data.join(ENDPOINT)).unwrap_or_else(|_| earlier.map(|it| it.endpoint));
        let start = Self { id: Uuid::new_v4(), dirs, is_active: Mutex::new(!is_second) };
        if let Some(endpoint) = endpoint {
            start.update(|| {
                std::fs::create_dir_all(&start.dirs.run).and_then(|()| start.publish(endpoint, None))
            });
        }
        Arc::new(start)
    }

    /// Whether the top has just confirmed this hardware. That never counts for a known copy (FENCING.md, rule 41e).
    pub fn is_confirmed(&self) -> bool {
        Confirmation::read(&self.dirs).is_some_and(|it| clock::boot_ns() < it.until_ns)
            && matches!(DuplicateDataDir::remembered(&self.dirs.data, ""), Ok(None))
    }

    /// Records the error that ends this start. `cause` is its text without secrets.
    pub fn fail(&self, error: &anyhow::Error, cause: &str) {
        let has_moved = fault::marked::<Unrecognised>(error).is_some()
            || matches!(fault::marked(error), Some(StartError::Identity(identity::Error::Elsewhere { .. })));
        let kind = match () {
            () if matches!(DuplicateDataDir::remembered(&self.dirs.data, ""), Ok(Some(_))) => FaultKind::Copy,
            () if has_moved => FaultKind::OtherHardware,
            () if matches!(Superseded::remembered(&self.dirs.data), Ok(Some(_))) => FaultKind::Superseded,
            () => FaultKind::DaemonFailed,
        };
        self.fail_as(kind, cause);
    }

    pub fn fail_as(&self, kind: FaultKind, cause: &str) {
        let fault = Fault { kind, cause: limits::clip(&format!("holmd cannot run: {cause}")) };
        self.finish(|| {
            Status::read(&self.dirs).map_or(Ok(()), |_| Failure { start: self.id, fault }.write(&self.dirs))
        });
    }

    /// Ends the line after an orderly stop.
    pub fn stop(&self) {
        self.finish(|| {
            let (had_line, began) = (Status::read(&self.dirs).is_some(), Instant::now());
            self.dirs.end_line()?;
            // A script may expect that no process remains. Only a line that serves a repair stays longer.
            while had_line && self.dirs.lock()?.is_none() && began.elapsed() < PERIOD {
                std::thread::sleep(Duration::from_millis(20));
            }
            Ok(())
        });
    }

    fn finish(&self, write: impl FnOnce() -> io::Result<()>) {
        if std::mem::take(&mut *self.is_active.lock()) {
            write().unwrap_or_else(warn);
        }
    }

    fn update(&self, write: impl FnOnce() -> io::Result<()>) {
        let is_active = self.is_active.lock();
        if *is_active {
            write().unwrap_or_else(warn);
        }
    }

    fn publish(&self, endpoint: Endpoint, running: Option<Running>) -> io::Result<()> {
        let is_stable = running.as_ref().is_some_and(Running::is_stable);
        let process = Process::current().ok_or_else(|| io::Error::other("/proc lacks this process"))?;
        let proxies = std::env::vars_os()
            .filter(|(name, _)| name.to_ascii_lowercase().as_encoded_bytes().ends_with(b"_proxy"));
        let program = format!("{} {:?}", holm_release::launch::running_release(), Vec::from_iter(proxies));
        let (program, is_supervised) = (Digest::of(program.as_bytes()), release::is_supervised());
        Status { start: self.id, process, is_supervised, program, endpoint, running }.write(&self.dirs)?;
        if is_stable {
            Failure::remove(&self.dirs)?;
        }
        if self.dirs.lock()?.is_some() {
            self.spawn()?;
        }
        Ok(())
    }

    fn spawn(&self) -> io::Result<()> {
        // A package may have replaced the file.
        let program = std::env::current_exe().ok().filter(|it| it.exists());
        let mut command = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
        command.arg0("holmd").arg("line").args([&self.dirs.data, &self.dirs.run]).env_remove("NOTIFY_SOCKET");
        // A program that reads the daemon's output to its end must not wait for the line.
        let errors =
            if std::env::var_os("JOURNAL_STREAM").is_some() { Stdio::inherit() } else { Stdio::null() };
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(errors).spawn()?;
        std::thread::Builder::new().name("line".to_owned()).spawn(move || child.wait()).map(drop)
    }

    /// Runs until the daemon stops.
    pub async fn follow(self: Arc<Self>, app: Shared) {
        app.stopping
            .run_until_cancelled(async { tokio::join!(self.keep_status(&app), self.keep_endpoint(&app)) })
            .await;
    }

    async fn keep_status(self: &Arc<Self>, app: &App) {
        let began = Instant::now();
        loop {
            // Until then, the state may be older than the stored endpoint.
            let (current, is_current, start) =
                (endpoint(app), app.caught_up() || app.removed(), self.clone());
            let running = running(app, current.as_ref(), began.elapsed());
            let has_ended = is_current && current.is_none();
            let write = move || {
                let earlier = Status::read(&start.dirs).filter(|it| !is_current && it.start == start.id);
                start.update(|| match earlier.map(|it| it.endpoint).or(current) {
                    Some(endpoint) => start.publish(endpoint, Some(running)),
                    None => Status::remove(&start.dirs),
                });
            };
            spawn_blocking(write).await.map_err(io::Error::other).unwrap_or_else(warn);
            cadence::tick(PERIOD).await;
            if has_ended {
                app.raft.until_state(has_line).await;
            }
        }
    }

    /// This can wait for the disk and for a quorum, so it is separate from the status.
    async fn keep_endpoint(&self, app: &App) {
        let mut states = app.raft.watch_part(|before, now| {
            before.top == now.top
                && before.version() == now.version()
                && (now.top.is_none() || before.nodes.ptr_eq(&now.nodes))
        });
        let _ = app.watch_caught_up().wait_for(|it| *it).await;
        loop {
            states.mark_unchanged();
            if let Err(error) = self.store_endpoint(app).await {
                warn(error);
                tokio::time::sleep(RETRY).await;
            } else if states.changed().await.is_err() {
                return;
            }
        }
    }

    async fn store_endpoint(&self, app: &App) -> io::Result<()> {
        let (endpoint, data_dir) = (endpoint(app), self.dirs.data.clone());
        let store = move || {
            let path = data_dir.join(ENDPOINT);
            let Some(endpoint) = endpoint else { return files::remove(&path).map(|()| None) };
            if !durable::read_json::<Endpoint>(&path).is_ok_and(|it| it.as_ref() == Some(&endpoint)) {
                durable::write_json(&path, &endpoint, Sync::Yes)?;
            }
            match endpoint.key {
                Some(_) => Ok(None),
                None => Ok(holm_raft::stored_keys(&data_dir)
                    .map_err(io::Error::other)?
                    .first()
                    .map(|it| it.digest())),
            }
        };
        // The nodes of an open cluster have no other reason to report their keys.
        if let Some(key) = spawn_blocking(store).await.map_err(io::Error::other)?? {
            let command = holm_model::Command::SetNodeKey(SetNodeKey { node: app.raft.node_id(), key });
            propose(&app.raft, command)
                .await
                .ok_or_else(|| io::Error::other("the cluster has not recorded this node's key"))?;
        }
        Ok(())
    }
}

fn has_line(state: &State) -> bool {
    state.top.is_some() && state.supports(Feature::Lines)
}

fn endpoint(app: &App) -> Option<Endpoint> {
    let (state, identity) = (&app.raft.state().state, app.raft.identity());
    let (top, node) =
        (state.top.as_ref().filter(|_| has_line(state) && !app.removed())?, state.nodes.get(&identity.node)?);
    Some(Endpoint {
        addresses: top.addresses.clone(),
        fingerprint: top.fingerprint,
        cell: identity.cluster,
        cell_name: top.cell.clone(),
        node: node.id,
        node_name: node.name.clone(),
        key: node.key,
    })
}

fn running(app: &App, endpoint: Option<&Endpoint>, uptime: Duration) -> Running {
    let mut own = app.own_faults.borrow().clone();
    let link = uplink::status(endpoint.map_or(&[], |it| &it.addresses));
    let leads = app.raft.status().borrow().leading;
    if let Some(failure) = link.failure.filter(|_| leads && !link.is_polled && own.faults.is_empty()) {
        own.faults
            .push(Fault { kind: FaultKind::NoLink, cause: format!("the cell's link fails at {failure}") });
    }
    own.vms.truncate(VMS_MAX);
    Running {
        uptime_s: uptime.as_secs(),
        is_linked: if leads { link.is_polled } else { app.raft.hears_leader() },
        statement: Statement { faults: own.faults, vms: Some(own.vms) },
    }
}

fn warn(error: io::Error) {
    tracing::warn!(%error, "cannot prepare this node's own line to its top");
}
