//! Carries out the applications of site files. The leader makes the steps, and a VM's own node updates and checks that VM.
//!
//! All progress is in the log or follows from the state, so the work continues after a restart and under another leader.

mod application;
mod handle;
mod progress;
mod readiness;
mod update;
mod verification;

use std::collections::BTreeMap;

use futures::FutureExt;
use holm_model::site::Site;
use holm_model::{Revision, State};
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use self::handle::{Handle, PAUSE};
use crate::app::{App, Shared};
use crate::ops::Project;

/// Each has the revision at which it was requested.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Duty {
    Apply(Revision),
    Update(Revision),
    StartStoppedVm(Revision),
}

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| before.fleet.sites.ptr_eq(&now.fleet.sites));
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<Duty, AbortHandle>::new());
    loop {
        let published = app.raft.state();
        let duties = duties(&app, &published.state);
        running.retain(|duty, task| {
            let stays = duties.contains_key(duty) && !task.is_finished();
            if !stays {
                task.abort();
            }
            stays
        });
        for (duty, site) in duties {
            running
                .entry(duty)
                .or_insert_with(|| tasks.spawn(perform_duty(app.clone(), duty, site.clone()).boxed()));
        }
        drop(published);
        tokio::select! {
            () = stop.cancelled() => return,
            Ok(()) = states.changed() => {}
            () = tokio::time::sleep(PAUSE) => {}
            Some(ended) = tasks.join_next() => if ended.is_err_and(|error| error.is_panic()) {
                tracing::error!("the work on a site file panicked");
                tokio::time::sleep(PAUSE).await;
            },
        }
    }
}

fn duties<'a>(app: &App, state: &'a State) -> BTreeMap<Duty, &'a Site> {
    let (leads, mut duties) = (app.raft.status().borrow().leading, BTreeMap::new());
    for site in state.fleet.sites.values().filter(|_| app.caught_up()) {
        let number = site.application.number;
        match site.application.progress.stage.has_ended() {
            false if leads => duties.insert(Duty::Apply(number), site),
            true if leads && site.stopped.is_some() => duties.insert(Duty::StartStoppedVm(number), site),
            _ => None,
        };
        if let Some(update) = &site.update {
            let holder = state.vms.get(&update.vm).and_then(|vm| vm.claim.as_ref()).map(|claim| claim.node);
            if holder.map_or(leads, |node| node == app.raft.node_id()) {
                duties.insert(Duty::Update(update.number), site);
            }
        }
    }
    duties
}

async fn perform_duty(app: Shared, duty: Duty, site: Site) {
    let site = Handle { app, project: Project::default().of_record(&site.project), name: site.name };
    let done = match duty {
        Duty::Apply(number) => application::run(&site, number).boxed().await,
        Duty::Update(number) => update::run(&site, number).boxed().await,
        Duty::StartStoppedVm(number) => application::start_stopped_vm(&site, number).boxed().await,
    };
    if let Err(failure) = done {
        tracing::debug!(site = site.name, why = failure.detail, "the work on a site file will be repeated");
    }
    tokio::time::sleep(PAUSE).await;
}
