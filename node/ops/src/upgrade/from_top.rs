//! A cell's side of a rollout for its hosts. Each call of the top takes one step: fetch the archive, upgrade, reboot, and then
//! restart the guests that need it.
//!
//! The records of the upgrade and of the rolling reboot name their ticket, so a repeated call begins neither of them again.

mod evidence;
mod requests;
mod restarts;
mod update;
mod visit;

use holm_api::Code;
use holm_api::site::{Effect, SiteChange, SitePlan};
use holm_model::command::UpgradeStep;
use holm_model::rolling_reboot::RebootResult;
use holm_model::site::{Progress, Stage};
use holm_model::upgrade::{OBSTACLE, Upgrade, UpgradeOrder, UpgradePhase};
use holm_node_base::app::Shared;
use holm_node_base::host::time_window::is_open;
use holm_node_cells::exchange::{
    Evidence, HostCall, HostOrder, ImageState, ReleaseOrder, SiteReply, WantedImage,
};
use holm_node_cells::fetch;
use uuid::Uuid;

use self::requests::{check_host, check_zone, left_out, reboot_request};
use self::visit::{Part, Visit, open};
use super::{check_release, command, options, render};
use crate::{Basis, Failure, Intent, READ_TIMEOUT, Result, perform, reboot};

pub async fn take(app: &Shared, intent: &Intent, call: &HostCall) -> Result<SiteReply> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let reply = Visit { app, intent, call, state: &published.state }.reply().await;
    let now = app.raft.state();
    let may_have_restarted = call.order.allows_restart && !now.state.vms.ptr_eq(&published.state.vms);
    if now.state.upgrade == published.state.upgrade
        && now.state.reboot == published.state.reboot
        && !may_have_restarted
    {
        holm_node_base::audit::notes::dry_run();
    }
    match reply {
        Err(failure) if failure.code == Code::WrongState => {
            Ok(Progress::new(Stage::Failed, failure.with_hint()).into())
        }
        reply => reply,
    }
}

impl Visit<'_> {
    async fn reply(&self) -> Result<SiteReply> {
        let (order, mut parts) = (&self.call.order, Vec::new());
        if order.update.is_some() {
            let reply = Box::pin(update::take(self.app, &self.own_intent(), self.call, self.state)).await?;
            if reply.progress.stage == Stage::Succeeded
                && let Some(Part::Open(progress)) = self.restart_guests().await?
            {
                return Ok(progress.into());
            }
            return Ok(reply);
        }
        if let Some(release) = &order.release {
            parts.push(self.upgrade(release).await?);
        }
        if order.reboot.is_some() && !matches!(parts[..], [Part::Open(_)]) {
            parts.push(self.reboot().await?);
        }
        if !parts.iter().any(|part| matches!(part, Part::Open(_))) {
            parts.extend(self.restart_guests().await?);
        }
        let (mut messages, mut is_proof) = (Vec::new(), false);
        for part in parts {
            is_proof |= matches!(part, Part::Done(_));
            match part {
                Part::Open(progress) => return Ok(progress.into()),
                Part::Done(message) | Part::Unneeded(message) => messages.push(message),
            }
        }
        let message = messages.join(", and ");
        let evidence = match is_proof.then(|| self.evidence()) {
            Some(Ok(evidence)) => evidence,
            Some(Err(why)) => return Ok(Progress::new(Stage::Failed, format!("{message}, but {why}")).into()),
            None => Evidence::Nothing(message.clone()),
        };
        let evidence = self.call.wants_evidence.then_some(evidence);
        Ok(SiteReply { evidence, ..Progress::new(Stage::Succeeded, message).into() })
    }

    fn evidence(&self) -> std::result::Result<Evidence, String> {
        let (state, call, actor) = (self.state, self.call, self.own_intent().caller.name);
        let release = call.order.release.as_ref().map(|it| &it.version);
        let upgrade = state.upgrade.as_deref().filter(|run| Some(&run.order.release) == release);
        let own = upgrade.filter(|run| run.order.ticket.is_some_and(|ticket| ticket.is_same(call.ticket)));
        let rebooted_at = state.reboot.as_deref().filter(|run| run.actor == actor).map(|run| run.started_at);
        evidence::of(state, upgrade, own.and_then(|run| run.ended_at).or(rebooted_at))
    }

    async fn upgrade(&self, wanted: &ReleaseOrder) -> Result<Part> {
        let (state, call, release) = (self.state, self.call, &wanted.version);
        let latest = state.upgrade.as_deref();
        if let Some(run) = state.running_upgrade().filter(|_| !call.has_succeeded) {
            return self.follow(run).await;
        }
        let is_own = |run: &&Upgrade| run.order.ticket.is_some_and(|ticket| ticket.is_same(call.ticket));
        if let Some(run) = latest.filter(is_own).filter(|run| run.stop.is_some()) {
            let stage = if call.is_replaced && !run.has_switched() { Stage::Skipped } else { Stage::Failed };
            return open(stage, render::message(state, run));
        }
        if state.runs_release(release) {
            return Ok(Part::Done(format!("all nodes run release {release}")));
        }
        if call.has_succeeded || latest.filter(is_own).is_some() {
            return open(Stage::Failed, format!("not all nodes run release {release} any more"));
        }
        if let Some(held) = self.held() {
            return held;
        }
        let options = options(&wanted.request)?;
        check_release(state, release, options)?;
        check_host(self.app, state, &call.order)?;
        let image = WantedImage { is_prefetch: true, ..wanted.image.clone() };
        let image = match fetch::ensure_named(self.app, &image)
            .await
            .map_err(|why| Failure::new(Code::WrongState, why))?
        {
            ImageState::Held(image) => image,
            // Each change of this text is an entry in the top's log.
            ImageState::Fetching(bytes) => {
                return open(
                    Stage::Fetching,
                    format!("release {release}: {} %", bytes * 20 / image.size_bytes.max(1) * 5),
                );
            }
            ImageState::Waiting => {
                return open(Stage::Fetching, format!("release {release} waits for the window of the link"));
            }
        };
        let (ticket, window) = (Some(call.ticket), call.order.window.clone());
        let order = UpgradeOrder { release: release.clone(), image, options, ticket, window, is_held: false };
        self.write(Uuid::new_v4(), UpgradeStep::Begin(Box::new(order))).await?;
        open(Stage::Waiting, format!("unpacking and checking {release}"))
    }

    async fn follow(&self, run: &Upgrade) -> Result<Part> {
        let (call, has_begun) = (self.call, run.phase > UpgradePhase::Waiting);
        let ticket = run.order.ticket.filter(|ticket| ticket.top == call.ticket.top);
        let is_own = ticket.is_some_and(|ticket| ticket.has_rollout_of(call.ticket));
        if !has_begun && ticket.is_some() && (call.is_replaced || !is_own) {
            // The top visits a cell only for its latest rollout, so no other call would end this upgrade.
            self.write(run.id, UpgradeStep::Cancel).await?;
        } else if !has_begun && is_own && run.order.is_held != call.is_held {
            self.write(run.id, UpgradeStep::Hold(call.is_held)).await?;
        }
        match is_own {
            true => open(
                if has_begun { Stage::Applying } else { Stage::Waiting },
                render::message(self.state, run),
            ),
            false => open(Stage::Waiting, format!("another upgrade to {} is running", run.order.release)),
        }
    }

    async fn write(&self, id: Uuid, step: UpgradeStep) -> Result<()> {
        let command = command(id, step);
        match perform(&self.app.raft, &self.own_intent(), Basis::Local, |_| Ok(command.clone())).await {
            Ok(_) => Ok(()),
            // Another write may have come first. The top then repeats its call.
            Err(failure) if self.app.raft.state().state.upgrade != self.state.upgrade => {
                Err(Failure { code: Code::Unavailable, ..failure })
            }
            Err(failure) => Err(failure),
        }
    }

    async fn reboot(&self) -> Result<Part> {
        let (state, intent) = (self.state, self.own_intent());
        if let Some(run) = state.reboot.as_deref().filter(|run| run.actor == intent.caller.name) {
            let shown = reboot::render::rolling_reboot(state, run);
            return match run.end.as_ref().map(|end| &end.result) {
                None => open(Stage::Applying, shown.message),
                Some(RebootResult::Succeeded) => Ok(Part::Done(shown.message)),
                Some(_) => open(
                    Stage::Failed,
                    Vec::from_iter([shown.message].into_iter().chain(shown.next_step)).join(". Next, "),
                ),
            };
        }
        let Some(request) = reboot_request(state, &self.call.order).filter(|_| !self.call.has_succeeded)
        else {
            return Ok(Part::Unneeded("no host needed a reboot".to_owned()));
        };
        if let Some(held) = self.held() {
            return held;
        }
        check_zone(&self.call.order)?;
        if !is_open(self.call.order.window.as_ref(), self.app.raft.now()) {
            return open(Stage::Waiting, "the reboot waits for its window");
        }
        if state.running_reboot().is_some() || state.switching_upgrade().is_some() {
            return open(Stage::Waiting, "another rolling reboot or an upgrade is running");
        }
        Box::pin(reboot::begin(self.app, &intent, &request)).await?;
        open(Stage::Applying, "choosing the first node")
    }
}

pub async fn plan(app: &Shared, intent: &Intent, order: &HostOrder) -> Result<SitePlan> {
    holm_node_base::audit::notes::dry_run();
    let published = app.raft.read(READ_TIMEOUT).await?;
    let (state, mut plan) =
        (&published.state, SitePlan { survives_node_loss_now: true, ..SitePlan::default() });
    if let Some(wanted) = order.release.as_ref().filter(|wanted| !state.runs_release(&wanted.version)) {
        let (from, to) = (Some(state.host_summary().releases.join(", ")), Some(wanted.version.clone()));
        plan.changes.push(SiteChange {
            record: "Holm".to_owned(),
            setting: Some("release".to_owned()),
            from,
            to,
            ..SiteChange::default()
        });
        let checked = check_release(state, &wanted.version, options(&wanted.request)?)
            .and_then(|()| check_host(app, state, order));
        plan.obstacles.extend(checked.err().map(|failure| failure.with_hint()));
        for node in state.nodes.values().filter(|node| node.id != app.raft.node_id()) {
            let obstacle = node.report.as_ref().and_then(|report| report.capabilities.get(OBSTACLE));
            plan.obstacles.extend(obstacle.map(|why| format!("on node `{}`, {why}", node.name)));
            plan.obstacles.extend(
                (!node.up).then(|| format!("node `{}` is down, and an upgrade needs every node", node.name)),
            );
        }
    }
    if let Some(request) = reboot_request(state, order) {
        let to = request.nodes.as_ref().map(|nodes| nodes.join(", "));
        plan.changes.push(SiteChange {
            record: "hosts".to_owned(),
            setting: Some(if request.update { "update" } else { "reboot" }.to_owned()),
            to,
            ..SiteChange::default()
        });
        match Box::pin(reboot::simulate(app, intent, &request))
            .await
            .and_then(|it| check_zone(order).map(|()| it))
        {
            Ok((_, after)) => {
                let run = reboot::find(&after)?;
                plan.warnings = reboot::plan::risks(&after, run);
                plan.warnings.extend(left_out(state).into_iter().filter(|_| request.update));
                let downtimes =
                    reboot::plan::downtimes(&after, run).into_iter().filter(|_| run.restores_guests());
                plan.changes.extend(downtimes.map(|it| SiteChange {
                    record: format!("vms/{}", it.vm),
                    setting: Some(format!("during the turn of {}", it.node)),
                    from: Some("running".to_owned()),
                    to: Some(it.message),
                    effect: if it.off_s.is_some() { Effect::Restart } else { Effect::Live },
                    ..SiteChange::default()
                }));
            }
            Err(failure) => plan.obstacles.push(failure.with_hint()),
        }
    }
    if order.allows_restart && (order.reboot.is_none() || order.release.is_some()) {
        plan.changes.extend(restarts::planned(state, order.release.is_some()));
    }
    Ok(plan)
}
