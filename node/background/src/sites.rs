//! Carries out the applications of site files. The leader makes the steps, and a VM's own node updates and checks that VM.
//!
//! All progress is in the log or follows from the state, so the work continues after a restart and under another leader.

mod account;
mod application;
mod failure;
mod handle;
mod images;
mod progress;
mod steps;
mod undo;
mod update;
mod verification;

use std::collections::BTreeMap;

use futures::FutureExt;
use holm_model::site::Site;
use holm_model::{Revision, State};
use holm_node_base::app::{App, Shared};
use holm_node_base::tasks::{Attempt, Backoff, Setback, Supervisor};
use holm_node_ops::Project;
use holm_node_ops::sites::decision::is_separator;
use holm_raft::cadence;
use tokio_util::sync::CancellationToken;

use self::handle::{Handle, PAUSE};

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
    let mut tasks = Supervisor::<Duty>::new(&app.tasks, Backoff::new(PAUSE, PAUSE * 15));
    loop {
        let published = app.raft.state();
        let duties = duties(&app, &published.state);
        tasks.cancel_unless(|duty| duties.contains_key(duty));
        for (duty, site) in duties {
            if tasks.is_due(&duty) {
                let name = format!("the application of site file {}", site.name);
                tasks.start(duty, name, perform_duty(app.clone(), duty, site.clone()).boxed());
            }
        }
        let has_sites = !published.state.fleet.sites.is_empty();
        drop(published);
        tokio::select! {
            () = stop.cancelled() => return,
            Ok(()) = states.changed() => {}
            () = cadence::tick(PAUSE), if has_sites => {}
            _ = tasks.changed() => {}
        }
    }
}

fn duties<'a>(app: &App, state: &'a State) -> BTreeMap<Duty, &'a Site> {
    let (leads, mut duties) = (app.raft.status().borrow().leading, BTreeMap::new());
    for site in state.fleet.sites.values().filter(|_| app.caught_up()) {
        let number = site.application.number;
        match site.application.progress.stage.has_ended() {
            false if leads && !is_separator(site) => duties.insert(Duty::Apply(number), site),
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

async fn perform_duty(app: Shared, duty: Duty, site: Site) -> Attempt {
    let site = Handle { app, project: Project::default().of_record(&site.project), name: site.name };
    let done = match duty {
        Duty::Apply(number) => application::run(&site, number).boxed().await,
        Duty::Update(number) => update::run(&site, number).boxed().await,
        Duty::StartStoppedVm(number) => application::start_stopped_vm(&site, number).boxed().await,
    };
    done?;
    // This node may not have applied the end of the duty yet.
    Err(Setback::Unfinished(PAUSE))
}
