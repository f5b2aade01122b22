//! Judges this host after the reboot of an update. It first checks itself, so that no guest returns to a broken host. Every wait
//! has a limit on the host's own clock.

use std::process::Command;
use std::time::{Duration, Instant};

use holm_model::condition::TEST_GUEST_FAILED;
use holm_model::host_update::{UpdateReport, UpdateStage};
use holm_model::node::HypervisorKind;
use holm_model::rolling_reboot::{RebootResult, RollingReboot};
use holm_model::{State, codes};
use holm_node_base::consensus::propose::PROPOSE_TIMEOUT;
use holm_node_base::host::release;
use holm_updates::attempt::{Cause, Failure};
use holm_updates::steps::{Baseline, Record};
use holm_wording::Worded;

use super::context::Context;
use crate::top_contact::{reaches_top, still_has_top};

/// How long the host may need for its own checks, and how long it may be without a quorum.
const HOST_LIMIT: Duration = Duration::from_secs(300);
const GUEST_LIMIT: Duration = Duration::from_secs(120);
const GUEST_ATTEMPTS: u32 = 3;
const PERIOD: Duration = Duration::from_secs(1);
/// Each probe of the top costs a TLS handshake on the link.
const TOP_PAUSE: Duration = Duration::from_secs(5);

/// The rolling reboot of the update `id`, also if it has ended.
pub fn run_of<'a>(state: &'a State, id: &str) -> Option<&'a RollingReboot> {
    state.reboot.as_deref().filter(|run| run.update.as_ref().is_some_and(|it| it.order.id.to_string() == id))
}

/// A part that was broken before any attempt must not block the update that may repair it.
pub async fn baseline(cx: &Context, state: &State, record: &Record) -> Baseline {
    let runs_failed = cx.host.running_kernel().is_ok_and(|own| record.has_failed(&own));
    let may_be_damaged = record.is_unproved || runs_failed;
    let fresh = Baseline { has_top: record.before.has_top, ..Baseline::default() };
    let (earlier, turn) = (
        if may_be_damaged { &record.before } else { &fresh },
        state.reboot.as_deref().and_then(|run| run.turn.as_ref()),
    );
    let guests = turn
        .iter()
        .flat_map(|it| &it.guests)
        .filter(|(_, is_ready)| **is_ready)
        .map(|(id, _)| id.to_string());
    let (facts, me) = (cx.app.hypervisor.facts().await, cx.app.raft.node_id());
    let is_fit = state
        .nodes
        .get(&me)
        .is_some_and(|it| !it.witness && it.conditions().all(|(name, _)| name != TEST_GUEST_FAILED));
    Baseline {
        runs_guests: earlier.runs_guests
            || is_fit && facts.kind == HypervisorKind::CloudHypervisor && facts.reason.is_empty(),
        needs_drbd: earlier.needs_drbd || state.mirrors_on(me).next().is_some() && cx.host.has_module("drbd"),
        needs_wireguard: earlier.needs_wireguard || cx.host.has_module("wireguard"),
        cards: &earlier.cards | &cx.host.connected_cards(),
        guests: guests.chain(earlier.guests.clone()).collect(),
        conditions: turn
            .filter(|_| !may_be_damaged)
            .map_or(&earlier.conditions, |it| &it.before.conditions)
            .clone(),
        has_default_route: earlier.has_default_route || cx.host.has_default_route(),
        has_top: earlier.has_top || reaches_top(&cx.app).await,
    }
}

pub async fn prove(cx: &Context, id: &str, record: &Record, is_on_trial: bool) -> Result<(), Failure> {
    let has_new_kernel = record.attempt.as_ref().is_some_and(|it| it.new_kernel.is_some());
    let cause = if has_new_kernel { Cause::Kernel } else { Cause::Host };
    let mut proof = Proof {
        cx,
        id,
        before: &record.before,
        is_on_trial,
        cause,
        awaited: "the test guest has not started".into(),
    };
    // The guard counts from the boot, and must not end a kernel that is being made permanent.
    let used = if is_on_trial { cx.host.uptime() } else { Duration::ZERO };
    let left = Duration::from_secs(record.timeout_s).saturating_sub(used);
    match tokio::time::timeout(left, Box::pin(proof.run())).await {
        Ok(result) => result,
        Err(_) => Err(proof
            .failure(format!("the time limit of {} s has passed, and {}", record.timeout_s, proof.awaited))),
    }
}

struct Proof<'a> {
    cx: &'a Context,
    id: &'a str,
    before: &'a Baseline,
    is_on_trial: bool,
    cause: Cause,
    /// The latest reason to wait.
    awaited: String,
}

impl Proof<'_> {
    fn failure(&self, reason: String) -> Failure {
        let kernel = self.cx.host.running_kernel().ok().filter(|_| self.cause == Cause::Kernel);
        Failure {
            reason: kernel.map(|it| format!("on kernel {it}, ")).unwrap_or_default() + &reason,
            cause: self.cause,
        }
    }

    async fn run(&mut self) -> Result<(), Failure> {
        self.check_kernel().await.map_err(|why| self.failure(why))?;
        let mut fit_at = Instant::now();
        loop {
            let missing = self.before.cards.difference(&self.cx.host.connected_cards()).next().cloned();
            self.awaited = match (missing, self.cx.app.raft.read(PROPOSE_TIMEOUT).await) {
                (Some(card), _) => format!("the network card {card} is missing or has no link"),
                (None, Err(_)) => "the node has no contact with its cluster".to_owned(),
                (None, Ok(published)) => {
                    let Some(reason) = self.judge(&published.state).await? else { return Ok(()) };
                    fit_at = Instant::now();
                    reason
                }
            };
            if fit_at.elapsed() > HOST_LIMIT {
                return Err(self.failure(self.awaited.clone()));
            }
            tokio::time::sleep(PERIOD).await;
        }
    }

    async fn check_kernel(&self) -> Result<(), String> {
        for (is_needed, module) in
            [(self.before.needs_drbd, "drbd"), (self.before.needs_wireguard, "wireguard")]
        {
            if is_needed {
                let loaded = self.cx.on_host(move |host| host.load_module(module)).await;
                loaded.map_err(|error| format!("the module {module} does not load: {error}"))?;
            }
        }
        for attempt in (1..=GUEST_ATTEMPTS).filter(|_| self.before.runs_guests) {
            let mut check = Command::new(std::env::current_exe().map_err(|error| error.to_string())?);
            check
                .args([
                    "check-release",
                    "--boot-guest",
                    "--allow-downgrade",
                    "--cluster-version",
                    "1",
                    "--data-dir",
                ])
                .arg(&self.cx.data_dir);
            match release::run_check(check, &[], GUEST_LIMIT).await {
                Ok(_) => break,
                Err(why) if attempt == GUEST_ATTEMPTS => {
                    return Err(format!("the test guest does not start: {why}"));
                }
                Err(_) => tokio::time::sleep(PERIOD * 3).await,
            }
        }
        Ok(())
    }

    /// Returns a reason to wait.
    async fn judge(&self, state: &State) -> Result<Option<String>, Failure> {
        let (app, is_on_trial) = (&self.cx.app, self.is_on_trial);
        let ended = || Failure {
            reason: "the update was ended before the host had passed".into(),
            cause: Cause::Cluster,
        };
        let run = run_of(state, self.id).ok_or_else(ended)?;
        let own = run.update.as_ref().and_then(|it| it.nodes.get(&app.raft.node_id())).ok_or_else(ended)?;
        let turn = run
            .turn
            .as_ref()
            .filter(|it| it.node == app.raft.node_id() && it.accepted_by.is_some())
            .ok_or_else(ended)?;
        match (&own.reason, run.end.as_ref().map(|end| &end.result)) {
            (None, Some(RebootResult::Failed { reason })) if *reason == codes::reboot_cluster_recovered() => {
                return Err(ended());
            }
            (Some(reason), _) | (None, Some(RebootResult::Failed { reason })) => {
                return Err(self.failure(reason.worded()));
            }
            (None, Some(_)) => return Err(ended()),
            (None, None) => {}
        }
        if own.stage != UpdateStage::Approved {
            self.cx.report(run, UpdateReport::Booted { is_on_trial }).await;
            return Ok(Some(holm_node_ops::reboot::update::awaited(state, turn)));
        }
        if let Some(reason) =
            holm_node_ops::reboot::update::check(state, turn, &self.before.guests, &self.before.conditions)
                .map_err(|why| self.failure(why))?
        {
            return Ok(Some(reason));
        }
        if self.before.has_default_route && !self.cx.host.has_default_route() {
            return Ok(Some("the host has no default route".into()));
        }
        if self.before.has_top && !still_has_top(app).await {
            tokio::time::sleep(TOP_PAUSE).await;
            return Ok(Some("the node has no contact with its top".into()));
        }
        Ok(None)
    }
}
