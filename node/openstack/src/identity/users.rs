//! The one domain, the three roles and the session's own user.

use holm_model::access::AccessRole;
use holm_node_server::Route;
use serde_json::{Value, json};

use crate::call::{Call, Reply, ok};
use crate::formats::not_found;
use crate::listing;

/// Keystone's roles, with the Holm role that includes each.
pub const ROLES: [(&str, AccessRole); 3] =
    [("admin", AccessRole::Administrator), ("member", AccessRole::Operator), ("reader", AccessRole::Reader)];

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/domains", list_domains, Reader, Project),
        endpoint!(GET, "/domains/{id}", show_domain, Reader, Project),
        endpoint!(GET, "/roles", list_roles, Reader, Project),
        endpoint!(GET, "/users", list_users, Reader, Project),
        endpoint!(GET, "/users/{user}", show_user, Reader, Project),
    ]
}

/// Keystone has no equivalent of `support`, so only its holders see that role.
pub fn roles(of: AccessRole) -> Vec<Value> {
    let own = (of == AccessRole::Support).then_some(of.as_str());
    let included = ROLES.iter().filter(|(_, role)| *role <= of).map(|(name, _)| *name);
    own.into_iter().chain(included).map(|name| json!({"id": name, "name": name})).collect()
}

pub fn is_default_domain(name: &str) -> bool {
    name.eq_ignore_ascii_case("default")
}

fn domain() -> Value {
    json!({"id": "default", "name": "Default", "description": "", "enabled": true})
}

async fn list_domains(call: &Call) -> Reply {
    listing::answer(call, "domains", vec![domain()])
}

async fn show_domain(call: &Call) -> Reply {
    if is_default_domain(call.id()) {
        ok(json!({"domain": domain()}))
    } else {
        Err(not_found("domain", call.id()))
    }
}

async fn list_roles(call: &Call) -> Reply {
    listing::answer(call, "roles", roles(AccessRole::Administrator))
}

/// Each user sees only itself.
fn user(name: &str) -> Value {
    json!({"id": name, "name": name, "domain_id": "default", "enabled": true})
}

async fn list_users(call: &Call) -> Reply {
    listing::answer(call, "users", vec![user(&call.login()?.user)])
}

async fn show_user(call: &Call) -> Reply {
    check_user(call)?;
    ok(json!({"user": user(call.param("user"))}))
}

/// Checks that a path with `{user}` is about the user of the session.
pub fn check_user(call: &Call) -> holm_node_ops::Result<()> {
    let named = call.param("user");
    if named.is_empty() || named == call.login()?.user { Ok(()) } else { Err(not_found("user", named)) }
}
