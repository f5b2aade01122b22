//! Reboots this host when a rolling reboot requests it.
//!
//! The command runs at most once per request. The request names the boot that is to end, the log accepts one answer to it, and
//! only the process that sent this answer runs the command, after a linearizable read has shown it. A daemon that is killed in
//! between never runs the command, and the run stops at its time limit.

use std::process::Stdio;
use std::time::Duration;

use holm_model::command::{RebootReport, ReportReboot};
use holm_model::rebootable::check_now;
use holm_model::rolling_reboot::{RebootStep, Turn};
use holm_model::{BootId, Command, Incarnation, Reply, State};
use holm_node_base::consensus::propose::{PROPOSE_TIMEOUT, propose};
use holm_raft::Handle;
use holm_wording::Worded;
use tokio_util::sync::CancellationToken;

/// The pause before a read or a proposal is repeated.
const RETRY: Duration = Duration::from_millis(500);

/// Answers requests with `command` until cancelled. Only a node that allows reboots runs this task.
pub async fn run(raft: Handle, boot_id: BootId, command: Vec<String>, stop: CancellationToken) {
    let mut states = raft.watch_part(|before, now| before.reboot == now.reboot);
    let work = async {
        loop {
            let incarnation = Incarnation(uuid::Uuid::new_v4());
            let attempt = Attempt { raft: &raft, boot_id, incarnation };
            let is_requested =
                |state: &State| attempt.turn(state).is_some_and(|it| it.step == RebootStep::Requested);
            if states.wait_for(|published| is_requested(&published.state)).await.is_err() {
                return std::future::pending::<()>().await;
            }
            attempt.answer(&command).await;
            tokio::time::sleep(RETRY).await;
        }
    };
    stop.run_until_cancelled(work).await;
}

/// One attempt to answer a request.
struct Attempt<'a> {
    raft: &'a Handle,
    boot_id: BootId,
    incarnation: Incarnation,
}

impl Attempt<'_> {
    /// The turn that concerns this boot of this node.
    fn turn<'s>(&self, state: &'s State) -> Option<&'s Turn> {
        state
            .running_reboot()?
            .running_turn_of(self.raft.node_id())
            .filter(|turn| turn.boot_id == self.boot_id)
    }

    fn is_accepted(&self, state: &State) -> bool {
        self.turn(state).is_some_and(|turn| turn.accepted_by == Some(self.incarnation))
    }

    async fn answer(&self, command: &[String]) {
        let Some(state) = self.accept().await else { return };
        // An update has its own record on the host, and reboots it after the installation.
        if state.running_reboot().is_some_and(|run| run.update.is_some()) {
            return;
        }
        let obstacle = state.nodes.get(&self.raft.node_id()).and_then(|node| check_now(&state, node).err());
        let result = match obstacle {
            Some(obstacle) => Err(format!("the command was not run, because {}", obstacle.worded())),
            // A command that hangs must not keep this task from answering a later request.
            None => tokio::select! {
                biased;
                result = execute(command) => result,
                () = self.until_replaced() => Ok(()),
            },
        };
        let Err(reason) = result else { return };
        tracing::error!(reason, "cannot reboot this host");
        while self.report(RebootReport::Failed { reason: reason.clone() }).await.is_none() {
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Accepts the request, and returns a current state that shows this. None if the request has ended.
    async fn accept(&self) -> Option<State> {
        loop {
            if let Ok(published) = self.raft.read(PROPOSE_TIMEOUT).await {
                let state = &published.state;
                if self.is_accepted(state) {
                    return Some(state.clone());
                }
                let request =
                    self.turn(state).filter(|turn| turn.step == RebootStep::Requested)?.step_revision;
                // Every refusal is an entry of the log, so the node checks first.
                if check_now(state, state.nodes.get(&self.raft.node_id())?).is_ok()
                    && matches!(self.report(RebootReport::Accepted { request }).await, Some(Reply::Done(_)))
                {
                    continue;
                }
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Waits until the state no longer has this acceptance. A stopped run keeps it, and still records a failure of the command.
    async fn until_replaced(&self) {
        let accepted_by = |state: &State| state.reboot.as_deref()?.turn.as_ref()?.accepted_by;
        let _ = self
            .raft
            .watch()
            .wait_for(|published| accepted_by(&published.state) != Some(self.incarnation))
            .await;
    }

    async fn report(&self, report: RebootReport) -> Option<Reply> {
        let (node, boot_id, incarnation) = (self.raft.node_id(), self.boot_id, self.incarnation);
        propose(self.raft, Command::ReportReboot(ReportReboot { node, boot_id, incarnation, report })).await
    }
}

/// Runs the command, and describes its failure. An end by a signal is no failure, because the shutdown can cause it.
pub async fn execute(command: &[String]) -> Result<(), String> {
    let (first, arguments) = command.split_first().ok_or("the command is empty")?;
    // A command that was written as one string has its password here.
    let program = holm_node_base::diagnostics::redact::settings::program(first);
    tracing::info!(%program, "running a command that ends this boot of the host");
    let mut process = tokio::process::Command::new(first);
    // systemd's programs would send their own status to the daemon's socket.
    process.args(arguments).env_remove("NOTIFY_SOCKET").stdin(Stdio::null());
    let output = process.output().await.map_err(|error| format!("cannot run {program}: {error}"))?;
    let Some(code) = output.status.code().filter(|code| *code != 0) else { return Ok(()) };
    let errors = holm_node_base::diagnostics::redact::Redactor::of_command(command)
        .redact(&String::from_utf8_lossy(&output.stderr));
    let last = errors.lines().rfind(|line| !line.trim().is_empty());
    let last = last.map(|line| format!(": {}", holm_model::limits::clip(line.trim()))).unwrap_or_default();
    Err(format!("{program} exited with status {code}{last}"))
}
