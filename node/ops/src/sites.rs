//! The requests about site files. `holm_node_background::sites` carries the applications out.

pub mod assess;
mod canonical;
pub mod cautions;
mod config;
pub mod decision;
pub mod evidence;
pub mod export;
pub mod from_top;
pub mod late_changes;
pub mod link;
pub mod link_interval;
pub mod live;
pub mod missing_images;
pub mod newer_disks;
pub mod order;
pub mod present;
pub mod readiness;
mod rehearsal;
mod restored_volumes;
pub mod step;
pub mod succession;
pub mod undo;

use std::collections::BTreeMap;

use holm_api::site::{ApplySite, SitePlan, SiteSource, SiteStatus};
use holm_api::{Code, quantity};
use holm_model::access::AccessRole;
use holm_model::command::{FleetChange, SiteChange};
use holm_model::reply::Kind;
use holm_model::site::Site;
use holm_model::{Command, State};
use holm_node_base::app::{App, Shared};
use holm_site_file::FileError;

use self::order::Order;
use super::{
    Accepted, Basis, Failure, Intent, Project, READ_TIMEOUT, Result, perform, run_blocking, timestamp,
};

/// Most obstacles that one refusal names.
const OBSTACLES_SHOWN: usize = 5;

pub fn command(change: FleetChange) -> Command {
    Command::ChangeFleet(Box::new(change))
}

pub fn site_command(name: &str, change: SiteChange) -> Command {
    command(FleetChange::Site { name: name.to_owned(), change })
}

pub fn find<'a>(state: &'a State, project: &Project, name: &str) -> Result<&'a Site> {
    state.fleet.site(project.known(state)?, name).ok_or_else(|| Failure::not_found(Kind::Site, name))
}

pub fn file_failure(error: FileError) -> Failure {
    Failure::new(Code::InvalidField, error.to_string())
}

/// Reads a file that is meant for `project`.
pub async fn read(source: &SiteSource, project: &Project) -> Result<holm_site_file::Site> {
    let source = source.clone();
    let site =
        run_blocking(move || holm_site_file::read(&source.text, &source.variables, &source.files)).await?;
    let site = site.map_err(file_failure)?;
    check_head(&site, project).map(|()| site)
}

/// As [`read`], for a file that a user has just sent.
async fn read_new(source: &SiteSource, project: &Project) -> Result<holm_site_file::Site> {
    check_new_variables(&source.variables)?;
    let site = read(source, project).await?;
    site.ambiguity.clone().map_or(Ok(site), |error| Err(file_failure(error)))
}

pub fn check_new_variables(variables: &BTreeMap<String, String>) -> Result<()> {
    let refusal = variables.iter().find_map(|(name, value)| quantity::shortened_number(name, value));
    refusal.map_or(Ok(()), |why| Err(Failure::new(Code::InvalidField, why)))
}

pub fn check_head(site: &holm_site_file::Site, project: &Project) -> Result<()> {
    super::checked_name(&site.name).map_err(|failure| Failure {
        code: Code::InvalidField,
        field: None,
        detail: format!("the file's {}", failure.detail),
        ..failure
    })?;
    match site.project.as_ref().filter(|name| *name != project.name()) {
        Some(name) => Err(Failure::new(
            Code::InvalidField,
            format!("the file is for project `{name}`, but the request is for `{}`", project.name()),
        )),
        None => Ok(()),
    }
}

/// Compares a file with the cluster, and tries its changes on a copy of the state.
pub async fn plan(app: &Shared, intent: &Intent, body: &ApplySite) -> Result<SitePlan> {
    // The comparison tells whether a guess of the user data is right.
    intent.require(AccessRole::Operator)?;
    holm_node_base::audit::notes::dry_run();
    let (order, site) = (Order::of(intent, body), read_new(&body.source, &intent.project).await?);
    let published = app.raft.read(READ_TIMEOUT).await?;
    assess::assess(app, &published.state, &order, &intent.project, site, true).await
}

/// Records an application, if the whole file can be applied now.
pub async fn apply(app: &Shared, intent: &Intent, body: &ApplySite) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    let (order, site) = (Order::of(intent, body), read_new(&body.source, &intent.project).await?);
    let published = app.raft.read(READ_TIMEOUT).await?;
    if let Some(done) = intent.answered(&published.state)? {
        return Ok(Accepted { done, duplicate: true, published });
    }
    let plan = assess::assess(app, &published.state, &order, &intent.project, site, false).await?;
    refuse_obstacles(&plan.obstacles)?;
    let request = site_command(&plan.name, SiteChange::Request { order: order::pack(&order)?, ticket: None });
    perform(&app.raft, intent, Basis::Local, |_| Ok(request.clone())).await
}

pub fn refuse_obstacles(obstacles: &[String]) -> Result<()> {
    if obstacles.is_empty() {
        return Ok(());
    }
    let (shown, more) = obstacles.split_at(obstacles.len().min(OBSTACLES_SHOWN));
    let more =
        if more.is_empty() { String::new() } else { format!(". The plan has {} more obstacles", more.len()) };
    Err(Failure::new(Code::WrongState, format!("{}{more}", shown.join(". "))))
}

/// Cancels the application, or forgets the file.
pub async fn change(app: &App, intent: &Intent, name: &str, change: SiteChange) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Local, |_| Ok(site_command(name, change.clone()))).await
}

pub fn shown(site: &Site) -> SiteStatus {
    let application = &site.application;
    SiteStatus {
        id: site.name.clone(),
        name: site.name.clone(),
        project: site.project.clone(),
        records: site.owned.len(),
        application: application.number.0,
        stage: application.progress.stage,
        message: application.progress.message.clone(),
        warnings: application.progress.notes.clone(),
        rollout: site.assignment.as_ref().filter(|_| application.is_from_top).map(|it| it.ticket.rollout),
        actor: application.actor.clone(),
        requested_at: timestamp(application.requested_at),
        ended_at: application.ended_at.map(timestamp),
        revision: site.revision.0,
    }
}
