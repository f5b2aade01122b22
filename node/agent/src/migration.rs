//! Copies a migrating VM from its source to its destination, and proposes the hand-over (FENCING.md, rule 21).
//!
//! ```text
//! cold   wait for the stop ─► seal ─► copy the disks, resuming after interruptions ──────────────────► HandOver
//! live   disk rounds ─► memory, and more rounds ─► pause ─► seal, last round ─► state, stop the VMM ─► HandOver
//! ```
//!
//! The work on both nodes is dropped when the reservation ends. It undoes nothing, because [the plan](super::plan) unseals,
//! resumes and removes VMs according to the log.

mod cold;
mod greeting;
pub mod incoming;
mod live;
mod reservation;
mod rounds;
mod source;

use std::time::Duration;

use holm_model::command::{Command, FailMigration, HandOver};
use holm_model::operation::Step;
use holm_model::{Epoch, Message, Reply, VmId, codes};
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose;
use holm_wording::Worded;

pub use self::reservation::Names;
use self::source::Source;

/// The delay before a proposal is repeated. The guest may be paused meanwhile.
const PROPOSAL_RETRY: Duration = Duration::from_millis(50);
/// The delay after the cluster has refused to end a migration that this node still sees.
const REFUSAL_RETRY: Duration = Duration::from_secs(5);

/// Sends `vm` to its reservation `to`, and returns when that has ended. `was_interrupted` is true if an earlier attempt may
/// have begun the work.
pub async fn run(app: Shared, vm: VmId, to: Epoch, was_interrupted: bool) {
    let work = async {
        let Some(source) = Source::read(&app, vm, to) else { return };
        if let Err(failure) = migrate(&source, was_interrupted).await {
            give_up(&source, failure).await;
        }
        // The work must not be repeated while this node has yet to apply the hand-over.
        std::future::pending().await
    };
    reservation::during(&app, vm, to, Box::pin(work)).await;
    app.raft.report_progress();
}

async fn migrate(source: &Source, was_interrupted: bool) -> Result<(), Failure> {
    let Names { vm, source: here, destination } = &source.names;
    let is_live = source.migration.is_live;
    tracing::info!(vm, destination, is_live, "sending a VM to another node");
    // A hand-over would give the VM an epoch that no longer shows the doubt (rule 25).
    if let Some(risk) = source.app.raft.state().state.second_run_risk(&source.vm, None) {
        return Err(risk.into());
    }
    let _disks = match (is_live, was_interrupted) {
        (false, _) => cold::send(source).await.map(|()| None)?,
        // The guest may have written to its disks after the destination had confirmed them.
        (true, true) => return Err(codes::transfer_daemon_restarted(vm, here).into()),
        (true, false) => match live::send(source).await {
            Ok(disks) => Some(disks),
            Err(cause) if live::has_guest_reset(source).await => {
                tracing::warn!(vm, cause = cause.worded(), "the guest ended while it was being sent");
                return Err(Failure { reason: source.names.guest_ended(true), restart: true });
            }
            Err(reason) => return Err(reason.into()),
        },
    };
    source.step(Step::HandingOver);
    let node = source.app.raft.node_id();
    let hand_over = HandOver { vm: source.vm.id, node, from: source.from, to: source.to };
    match decide(source, Command::HandOver(hand_over)).await {
        Reply::Rejected(reason) => {
            Err(codes::transfer_hand_over_refused(vm, destination, &reason.worded()).into())
        }
        _ => Ok(()),
    }
}

/// The end of a migration before its hand-over.
struct Failure {
    reason: Message,
    restart: bool,
}

impl From<Message> for Failure {
    fn from(reason: Message) -> Self {
        Self { reason, restart: false }
    }
}

async fn give_up(source: &Source, Failure { reason, restart }: Failure) {
    tracing::warn!(vm = source.names.vm, reason = reason.worded(), "giving up a migration");
    let command = Command::FailMigration(FailMigration { operation: source.operation, reason, restart });
    while let Reply::Rejected(_) = decide(source, command.clone()).await {
        tokio::time::sleep(REFUSAL_RETRY).await;
    }
}

/// Proposes a command until the cluster responds. A time-out proves nothing (rule 21e).
async fn decide(source: &Source, command: Command) -> Reply {
    loop {
        match propose(&source.app.raft, command.clone()).await {
            Some(reply) => return reply,
            None => tokio::time::sleep(PROPOSAL_RETRY).await,
        }
    }
}
