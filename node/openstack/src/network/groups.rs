//! `/security-groups`, and the parts that Nova's older form of them shares.

use std::sync::Arc;

use holm_api::{CreateSecurityGroup, PatchSecurityGroup};
use holm_model::State;
use holm_model::security_group::{Remote, SecurityGroup};
use holm_node_ops::openstack::default_groups::{self, DENY_ALL};
use holm_node_ops::{Failure, Result, security_groups};
use holm_node_server::Route;
use holm_raft::Published;
use serde_json::{Value, json};

use super::owner::{intent_for_owner, owned};
use super::rules;
use super::visible_groups::{find, listed};
use crate::call::{Call, Reply, created, no_content, ok};
use crate::fields::{Fields, unsupported};
use crate::formats::{changed_id, generated_name};
use crate::listing;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/security-groups", list, Reader, Project),
        endpoint!(POST, "/security-groups", create, Operator, Project => "Create {security_group}"),
        endpoint!(GET, "/security-groups/{id}", show, Reader, Project),
        endpoint!(PUT, "/security-groups/{id}", update, Operator, Project => "Change {security_group=id}"),
        endpoint!(DELETE, "/security-groups/{id}", delete, Operator, Project => "Delete {security_group=id}"),
    ]
}

fn record(state: &State, group: &SecurityGroup) -> Value {
    let record = json!({"id": group.id, "name": group.name, "description": group.description, "stateful": true, "shared": false,
        "security_group_rules": rules::of(group).map(|rule| rules::record(state, &rule)).collect::<Value>(),
        "revision_number": group.revision});
    owned(record, state, &group.project, group.created_at)
}

async fn list(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    listing::answer(call, "security_groups", listed(call, state)?.map(|group| record(state, group)).collect())
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"security_group": record(state, find(call, state, call.id())?)}))
}

fn finish(mut fields: Fields) -> Result<()> {
    fields.fixed("stateful", true, "Holm always allows the replies of a connection")?;
    fields.finish()
}

/// Creates the group of the request. Returns a state that has it, and its id.
pub async fn create_group(call: &Call) -> Result<(Arc<Published>, String)> {
    let mut fields = call.fields("security_group").await?;
    let body = CreateSecurityGroup {
        name: fields.text("name")?.unwrap_or_else(|| generated_name("group")),
        description: fields.text("description")?.unwrap_or_default(),
        rules: Some(default_groups::egress_rules()),
    };
    if body.name == DENY_ALL {
        return Err(Failure::invalid("name", "is reserved"));
    }
    let intent = intent_for_owner(call, &mut fields).await?;
    finish(fields)?;
    let accepted = call.retry(|| security_groups::create(&call.app, &intent, &body)).await?;
    Ok((accepted.published.clone(), changed_id(&accepted)?))
}

pub async fn update_group(call: &Call) -> Result<()> {
    let (mut fields, intent) = (call.fields("security_group").await?, call.intent());
    let name = find(call, &call.read().await?.state, call.id())?.name.clone();
    fields.one_of("name", &[&name], "backups refer to a security group by its name")?;
    let patch =
        PatchSecurityGroup { description: fields.take("description")?, ..PatchSecurityGroup::default() };
    finish(fields)?;
    if patch.description.is_some() {
        call.retry(|| security_groups::update(&call.app, &intent, call.id(), &patch)).await?;
    }
    Ok(())
}

pub async fn delete_group(call: &Call) -> Result<()> {
    let intent = call.intent();
    let state = &call.read().await?.state;
    let group = find(call, state, call.id())?;
    // An administrator must be able to empty another project in order to delete it.
    if group.name == default_groups::DEFAULT && group.project == call.project.name() {
        return Err(unsupported("the default security group cannot be deleted, because new servers need it"));
    }
    // Neutron deletes the rules that name a group with it. A group that has members is refused below.
    if state.members_of(group.id).next().is_none() {
        for other in state.security_groups.values().filter(|other| other.id != group.id) {
            let naming = other.rules.iter().filter(|(_, rule)| rule.remote == Remote::Group(group.id));
            let patch = PatchSecurityGroup {
                remove_rules: naming.map(|(number, _)| *number).collect(),
                ..Default::default()
            };
            if !patch.remove_rules.is_empty() {
                let (intent, id) = (call.intent(), other.id.to_string());
                call.retry(|| security_groups::update(&call.app, &intent, &id, &patch)).await?;
            }
        }
    }
    call.retry(|| security_groups::delete(&call.app, &intent, call.id())).await.map(drop)
}

async fn create(call: &Call) -> Reply {
    let (published, id) = create_group(call).await?;
    created(json!({"security_group": record(&published.state, find(call, &published.state, &id)?)}))
}

async fn update(call: &Call) -> Reply {
    update_group(call).await?;
    show(call).await
}

async fn delete(call: &Call) -> Reply {
    delete_group(call).await?;
    no_content()
}
