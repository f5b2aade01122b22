//! `holm alert …`

mod target;

use holm_api::{Alert, AlertListQuery, AlertPolicy, AlertState, AlertTarget, ListQuery, PatchAlertPolicy};
use hyper::Method;

use super::{Context, cell_limit};
use crate::args::alert::{PolicyVerb, SetPolicy, Verb};
use crate::error::Error;
use crate::output::note;

const POLICY: &str = "/v1/alert-policy";
const TURN_ON: &str = "alerts are off, because there is no target. Add one with `holm alert target create`";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::List { all } => list(cx, all).await,
        Verb::Target(verb) => target::run(cx, verb).await,
        Verb::Policy(PolicyVerb::Show) => cx.output.one(&cx.client.get::<AlertPolicy>(POLICY).await?),
        Verb::Policy(PolicyVerb::Set(typed)) => set_policy(cx, &typed).await,
    }
}

async fn list(cx: &Context, all: bool) -> Result<(), Error> {
    let query = AlertListQuery { state: (!all).then_some(AlertState::Firing), ..AlertListQuery::default() };
    let alerts: Vec<Alert> = cx.client.list("/v1/alerts", &query).await?;
    if cell_limit::applies(&cx.client).await? {
        return cx.output.list(&alerts);
    }
    let targets = targets(cx).await?;
    cx.output.list(&alerts)?;
    warn_about(&targets);
    Ok(())
}

async fn targets(cx: &Context) -> Result<Vec<AlertTarget>, Error> {
    cx.client.list("/v1/alert-targets", &ListQuery::default()).await
}

/// Warns if alerts do not reach everybody who expects them.
fn warn_about(targets: &[AlertTarget]) {
    if targets.is_empty() {
        note(TURN_ON);
    }
    for target in targets {
        if let Some(problem) = &target.problem {
            note(&format!("warning: alert target {}: {problem}", target.name));
        }
    }
}

async fn set_policy(cx: &Context, typed: &SetPolicy) -> Result<(), Error> {
    let body = PatchAlertPolicy {
        delay_s: typed.delay,
        group_s: typed.group,
        disk_percent: typed.disk_percent,
        backup_max_age_s: typed.backup_max_age,
    };
    let policy: AlertPolicy = cx.client.write(Method::PATCH, POLICY, &body, "holm alert policy show").await?;
    cx.output.one(&policy)
}
