//! `/users/{user}/application_credentials`.

use holm_model::State;
use holm_model::access::{AccessRole, AccessToken, Delegation};
use holm_node_ops::openstack::credentials::{self, NewCredential};
use holm_node_ops::{Failure, Result};
use holm_node_server::Route;
use holm_trust::token::new_secret;
use serde_json::{Value, json};
use uuid::Uuid;

use super::users::{ROLES, check_user, roles};
use crate::call::{Call, Reply, created, no_content, ok};
use crate::fields::Fields;
use crate::formats::{microseconds, project_id, read_time};
use crate::listing;

pub fn routes() -> Vec<Route> {
    let (all, one) = ("/users/{user}/application_credentials", "/users/{user}/application_credentials/{id}");
    vec![
        endpoint!(GET, all, list, Reader, Project),
        endpoint!(POST, all, create, Operator, Project => "Create {access_token} for an application"),
        endpoint!(GET, one, show, Reader, Project),
        endpoint!(DELETE, one, delete, Operator, Project => "Delete {access_token} of an application"),
    ]
}

fn record(call: &Call, state: &State, (token, it): (&AccessToken, &Delegation)) -> Value {
    json!({"id": it.id, "name": it.label, "description": it.description, "user_id": call.param("user"),
        "project_id": project_id(state, &it.project), "roles": roles(token.role), "unrestricted": false,
        "expires_at": token.expires_at.map(microseconds), "access_rules": []})
}

async fn list(call: &Call) -> Reply {
    check_user(call)?;
    let state = &call.read().await?.state;
    let all = credentials::list(state, call.login()?).map(|found| record(call, state, found));
    listing::answer(call, "application_credentials", all.collect())
}

async fn show(call: &Call) -> Reply {
    check_user(call)?;
    let state = &call.read().await?.state;
    ok(
        json!({"application_credential": record(call, state, credentials::find(state, call.login()?, call.id())?)}),
    )
}

fn read_role(mut role: Fields) -> Result<AccessRole> {
    let name = role.text("id")?.map_or_else(|| role.need_text("name"), Ok)?;
    let found = ROLES.iter().find(|(known, _)| *known == name).map(|(_, role)| *role);
    found.ok_or_else(|| {
        Failure::invalid("roles", format!("there is no role `{name}`. Use admin, member or reader"))
    })
}

async fn create(call: &Call) -> Reply {
    check_user(call)?;
    let (mut fields, login, intent) =
        (call.fields("application_credential").await?, call.login()?, call.intent());
    let roles = fields.objects("roles")?.into_iter().flatten().map(read_role).collect::<Result<Vec<_>>>()?;
    let new = NewCredential {
        id: Uuid::new_v4(),
        name: fields.need_text("name")?,
        description: fields.text("description")?.unwrap_or_default(),
        secret: fields.text("secret")?.unwrap_or_else(new_secret),
        role: roles.into_iter().max().unwrap_or(call.caller.role),
        expires_at: fields.text("expires_at")?.map(|text| read_time("expires_at", &text)).transpose()?,
    };
    fields.fixed("unrestricted", false, "a credential cannot create other credentials in Holm")?;
    fields.refuse("access_rules", "Holm limits a credential only by its role and its project")?;
    fields.finish()?;
    let accepted = call.retry(|| credentials::create(&call.app, &intent, login, &new)).await?;
    let state = &accepted.published.state;
    let mut record = record(call, state, credentials::find(state, login, &new.id.to_string())?);
    record["secret"] = new.secret.into();
    created(json!({"application_credential": record}))
}

async fn delete(call: &Call) -> Reply {
    check_user(call)?;
    let (login, intent) = (call.login()?, call.intent());
    call.retry(|| credentials::delete(&call.app, &intent, login, call.id())).await?;
    no_content()
}
