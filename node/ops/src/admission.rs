//! N+1 admission: checks that the cluster can still lose any one node after a write that adds a failover VM or uses
//! its capacity. Every creation, start, resize, evacuation and change of availability passes through [`perform_admitted`].

use std::sync::Arc;

use holm_api::Code;
use holm_model::policy::NPlusOne;
use holm_model::{Actor, Command, Reason, Revision, State as Model};
use holm_node_base::app::Shared;
use holm_node_base::host::clock;
use holm_raft::Published;
use holm_sched::NPlusOneChecker;
use holm_sched::admissible_prefix::admissible_prefix;
use holm_sched::admission::{admitted_at, brings_failover, is_judged, objections};

use super::recovery::{await_own_report, refuse_second_run};
use super::vms::unsafe_starts;
use super::{
    Accepted, Basis, Build, Failure, Intent, Project, READ_TIMEOUT, Result, Snapshot, attempt, run_blocking,
};

/// The number of assessments of one write, if concurrent writes keep using capacity.
pub const TRIES: u32 = 16;

/// A write that took effect, with the warnings of its admission.
pub struct Admitted {
    pub accepted: Accepted,
    pub warnings: Vec<String>,
}

/// Makes a write that may add failover VMs or use their capacity, if the policy admits it. The write is assessed
/// first, on a linearizable read. Apply accepts the assessment only if no other write has been admitted since, so
/// concurrent writes are assessed one after another.
///
/// # Errors
/// `n_plus_one` when the policy refuses, or the refusal of the write itself.
pub async fn perform_admitted(
    app: &Shared,
    intent: &Intent,
    basis: Basis,
    build: &Build<'_>,
) -> Result<Admitted> {
    if intent.rehearsal.is_some() {
        // Its owner assesses the state after all writes.
        let admitted = |state: &Model| Ok(admitted_at(build(state)?, state.revision));
        return Ok(Admitted {
            accepted: attempt(&app.raft, intent, basis, &admitted).await??,
            warnings: Vec::new(),
        });
    }
    await_own_report(app).await;
    let mut turn = None;
    let mut tries = TRIES;
    loop {
        if turn.is_none() && (tries < TRIES || is_refusing(&app.raft.state().state, build)) {
            // Only one of several assessments of the same state can be accepted, and each is expensive in a large
            // cluster. The writes of this node therefore take turns. Other nodes rarely compete.
            turn = Some(take_turn(app).await?);
        }
        let Assessment { judged, warnings } = assess(app, intent, build, tries < TRIES).await?;
        let admitted = |state: &Model| {
            let command = match &judged {
                Some(command) => command.clone(),
                None => admitted_at(build(state)?, Revision::default()),
            };
            refuse_second_run(state, &command)?;
            unsafe_starts::refuse(state, intent, &command).map(|()| command)
        };
        tries -= 1;
        match attempt(&app.raft, intent, basis, &admitted).await? {
            Ok(accepted) => return Ok(Admitted { accepted, warnings }),
            Err(Reason::Unadmitted { .. }) if tries > 0 => {}
            Err(reason) => return Err(reason.into()),
        }
    }
}

/// Whether the policy could refuse the write, according to this node's state.
fn is_refusing(state: &Model, build: &Build<'_>) -> bool {
    state.scheduler.n_plus_one == NPlusOne::Refuse
        && build(state).is_ok_and(|command| is_judged(state, NPlusOne::Refuse, &command))
}

async fn take_turn(app: &Shared) -> Result<tokio::sync::MutexGuard<'_, ()>> {
    tokio::time::timeout(READ_TIMEOUT, app.admission.lock()).await.map_err(|_| {
        Failure::new(Code::Unavailable, "the node is busy checking the failover capacity for other requests")
            .hint("the request had no effect. Try again")
    })
}

/// The result of checking a write against the policy.
#[derive(Default)]
struct Assessment {
    /// The admitted command with the revision of its assessment. None if it was not assessed or not admitted.
    judged: Option<Command>,
    warnings: Vec<String>,
}

/// Assesses a write if the policy requires it. Repeated requests and writes that would be refused anyway are
/// skipped.
async fn assess(app: &Shared, intent: &Intent, build: &Build<'_>, again: bool) -> Result<Assessment> {
    let here = app.raft.state();
    // Apply requested an assessment, so the policy refuses, even if this node has not applied that policy yet.
    let policy = if again { NPlusOne::Refuse } else { here.state.scheduler.n_plus_one };
    let is_exempt = |command: &Command| !is_judged(&here.state, policy, command);
    if build(&here.state).is_ok_and(|command| is_exempt(&command)) {
        return Ok(Assessment::default());
    }
    let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Linearizable).await?;
    let state = snapshot.state();
    let (Ok(command), Ok(None)) = (build(state), intent.answered(state)) else {
        return Ok(Assessment::default());
    };
    if !is_judged(state, state.scheduler.n_plus_one, &command) {
        return Ok(Assessment::default());
    }
    let command = admitted_at(command, state.revision);
    let (app, published, actor) = (Arc::clone(app), snapshot.published(), intent.actor());
    let project = intent.project.clone();
    run_blocking(move || apply_policy(&mut app.n_plus_one(), &published.state, &actor, &project, command))
        .await?
}

/// Applies the policy to a command from [`admitted_at`]. Of a batch that is not atomic, only a part may be
/// admitted.
///
/// # Errors
/// `n_plus_one` when the policy refuses.
fn apply_policy(
    judge: &mut NPlusOneChecker,
    state: &Model,
    actor: &Actor,
    project: &Project,
    command: Command,
) -> Result<Assessment> {
    // Apply refuses such a command with a better reason, or requests an assessment.
    let Ok(sentences) = objections(judge, state, clock::now(), actor, &command) else {
        return Ok(Assessment::default());
    };
    let visible = |sentences| visible(project, sentences);
    match state.scheduler.n_plus_one {
        NPlusOne::Off => Ok(Assessment::default()),
        NPlusOne::Refuse if !sentences.is_empty() => {
            let Some(part) =
                admissible_prefix(judge, state, clock::now(), actor, &command, sentences.clone())
            else {
                return Err(refusal(&visible(sentences), brings_failover(state, &command)));
            };
            let with_more =
                visible(part.objections).into_iter().map(|sentence| format!("with one more VM, {sentence}"));
            Ok(Assessment { judged: Some(part.command), warnings: warned(with_more.collect()) })
        }
        NPlusOne::Warn | NPlusOne::Refuse => {
            let judged = sentences.is_empty().then_some(command);
            Ok(Assessment { judged, warnings: warned(visible(sentences)) })
        }
    }
}

/// The sentences as the caller may read them: they name VMs of all projects.
fn visible(project: &Project, sentences: Vec<String>) -> Vec<String> {
    if sentences.is_empty() || !project.is_only() {
        return sentences;
    }
    vec!["some failover VMs of the cluster would not fit on any node".to_owned()]
}

/// Assesses a command from [`admitted_at`] in a dry run, and returns the admitted part with its warnings.
///
/// # Errors
/// `n_plus_one`, as for the write itself.
pub fn assess_dry_run(
    state: &Model,
    actor: &Actor,
    project: &Project,
    command: Command,
) -> Result<(Command, Vec<String>)> {
    if !is_judged(state, state.scheduler.n_plus_one, &command) {
        return Ok((command, Vec::new()));
    }
    let Assessment { judged, warnings } =
        apply_policy(&mut NPlusOneChecker::default(), state, actor, project, command.clone())?;
    Ok((judged.unwrap_or(command), warnings))
}

/// The refusal of the VMs of a batch that come after the admitted ones.
pub fn refusal_of_rest() -> Failure {
    Failure::new(Code::NPlusOne, "with this VM, the cluster could no longer lose any one node")
}

fn refusal(sentences: &[String], is_failover: bool) -> Failure {
    let detail =
        format!("with this change, the cluster could no longer lose any one node: {}", sentences.join("; "));
    let failure = Failure::new(Code::NPlusOne, detail);
    let (failure, less) = match is_failover {
        true => (failure.field("availability"), " You can also keep the VM pinned or off."),
        false => (failure, ""),
    };
    failure.hint(format!(
        "add a node or free some capacity. `holm cluster what-if --lose NODE` shows where the VMs would \
         fit.{less} To allow the change anyway, run `holm scheduler set --n-plus-one warn`"
    ))
}

/// Warnings of the policy about the present state.
///
/// # Errors
/// Only when the check panics.
pub async fn warnings(published: Arc<Published>) -> Result<Vec<String>> {
    if published.state.scheduler.n_plus_one == NPlusOne::Off {
        return Ok(Vec::new());
    }
    let sentences =
        run_blocking(move || holm_sched::n_plus_one(&published.state).sentences(&published.state)).await?;
    Ok(warned(sentences))
}

fn warned(sentences: Vec<String>) -> Vec<String> {
    sentences.into_iter().map(|sentence| format!("N+1: {sentence}")).collect()
}
