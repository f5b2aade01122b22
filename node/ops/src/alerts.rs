//! The targets and the policy of alerts, and the record of backups that one alert needs.

pub(super) mod channel;

use std::time::Duration;

use holm_api::alert::TEST_TIMEOUT_S;
use holm_api::{AlertTest, Code, CreateAlertTarget, PatchAlertPolicy};
use holm_model::access::AccessRole;
use holm_model::alert::AlertTarget;
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::{Command, State, command};
use holm_node_base::app::App;
use holm_node_base::notify::{Outgoing, notice};

use super::{Accepted, Basis, Failure, Intent, Result, checked_name, node_name, perform};
use crate::require_feature;

pub async fn create_target(app: &App, intent: &Intent, body: &CreateAlertTarget) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let channel = Box::new(channel::of(body)?);
    let create = command::CreateAlertTarget { name: body.name.clone(), channel, replace: body.replace };
    let created =
        perform(&app.raft, intent, Basis::Local, |_| Ok(Command::CreateAlertTarget(create.clone()))).await;
    created.map_err(|failure| match failure.code {
        Code::NameTaken => {
            failure.hint("to change the target, repeat `holm alert target create` with --replace")
        }
        _ => failure,
    })
}

pub fn find_target<'a>(state: &'a State, name: &str) -> Result<&'a AlertTarget> {
    state.alerts.targets.get(name).ok_or_else(|| Failure::not_found(Kind::AlertTarget, name))
}

pub async fn delete_target(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::AlertTarget, name), |state| {
        let name = find_target(state, name)?.name.clone();
        Ok(Command::DeleteAlertTarget(command::DeleteAlertTarget { name, expected: intent.expected }))
    })
    .await
}

/// Sends one test message from this node.
pub async fn test_target(app: &App, intent: &Intent, state: &State, name: &str) -> Result<AlertTest> {
    intent.require(AccessRole::Administrator)?;
    let (target, me) = (find_target(state, name)?, app.raft.node_id());
    let outgoing = Outgoing::new(notice::of_test(state, me, app.raft.now()));
    let sent = outgoing.send(&target.channel, Duration::from_secs(TEST_TIMEOUT_S)).await;
    let problem = sent.problem().map(str::to_owned);
    Ok(AlertTest { target: target.name.clone(), node: node_name(state, me), problem })
}

pub async fn set_policy(app: &App, intent: &Intent, body: &PatchAlertPolicy) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let &PatchAlertPolicy { delay_s, group_s, disk_percent, backup_max_age_s } = body;
    let set = command::SetAlertPolicy { delay_s, group_s, disk_percent, backup_max_age_s };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::SetAlertPolicy(set.clone()))).await
}

/// Records that the caller has stored a complete backup of a VM.
pub async fn record_backup(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::of(Kind::Vm, name), |state| {
        let vm = intent.project.find_vm(state, name)?.id;
        require_feature(state, Feature::Alerts, "the record of a backup")?;
        Ok(Command::RecordBackup(command::RecordBackup { vm }))
    })
    .await
}
