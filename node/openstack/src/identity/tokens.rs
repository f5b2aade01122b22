//! `/auth/tokens`: login, validation and revocation, and the catalog of services.

use holm_api::Code;
use holm_api::openstack::REGION;
use holm_model::State;
use holm_node_ops::openstack::default_groups;
use holm_node_ops::openstack::session::{self, Login, Method, Proof, unauthenticated};
use holm_node_ops::{Caller, Failure, Intent, Project, Result};
use holm_node_server::Route;
use holm_node_server::openstack::{Service, from_any_state};
use serde_json::{Value, json};

use super::users::{is_default_domain, roles};
use crate::call::{Call, Reply, created, no_content, ok, with_header};
use crate::fields::{Fields, unsupported};
use crate::formats::microseconds;

const SUBJECT: &str = "x-subject-token";

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(POST, "/auth/tokens", create, Reader, Public => "Sign in to the OpenStack API"),
        endpoint!(GET, "/auth/tokens", show, Reader, Project),
        endpoint!(DELETE, "/auth/tokens", revoke, Reader, Project => "Sign out of the OpenStack API"),
        endpoint!(GET, "/auth/catalog", show_catalog, Reader, Project),
    ]
}

async fn create(call: &Call) -> Reply {
    let mut auth = call.fields("auth").await?;
    let (proof, project) = (read_proof(auth.object("identity")?)?, read_scope(auth.value("scope"))?);
    let log_in = |state: &State| {
        let login = session::log_in(state, call.app.raft.now(), &proof, project.as_deref())?;
        Ok((session::seal(state, &login.session)?, login))
    };
    let (text, login) = from_any_state(&call.app, &log_in).await?;
    call.app.token_uses.record(&call.app.raft, login.token.secret);
    let caller = Caller::of_record(&login.token);
    call.audited.lock().caller = Some(caller.clone());
    let project = Project::new(&caller, Some(login.project.name.clone()))?;
    ensure_default_group(call, &Intent::new(caller, project, &[])).await;
    Ok(with_header(created(token(call, &login))?, SUBJECT, &text))
}

/// Scripts expect the group to exist before they create anything. The login does not depend on it, because a new server
/// checks for the group again.
async fn ensure_default_group(call: &Call, intent: &Intent) {
    if default_groups::lacks_default(&call.app.raft.state().state, intent)
        && let Err(failure) = default_groups::create_default(&call.app, intent).await
    {
        tracing::warn!(
            project = intent.project.name(),
            reason = failure.detail,
            "cannot create the default security group"
        );
    }
}

fn read_proof(mut identity: Fields) -> Result<Proof> {
    let methods: Vec<String> = identity.take("methods")?.unwrap_or_default();
    match methods.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["password"] => {
            let mut user = identity.object("password")?.object("user")?;
            let secret = user.text("password")?.unwrap_or_default();
            Ok(Proof::Password { name: read_name(user)?, secret })
        }
        ["application_credential"] => {
            let mut credential = identity.object("application_credential")?;
            let secret = credential.text("secret")?.unwrap_or_default();
            Ok(match credential.text("id")? {
                Some(id) => Proof::Credential { id, secret },
                None => {
                    let name = credential.need_text("name")?;
                    Proof::NamedCredential { owner: read_name(credential.object("user")?)?, name, secret }
                }
            })
        }
        ["token"] => Ok(Proof::Session(identity.object("token")?.need_text("id")?)),
        _ => {
            Err(unauthenticated("Holm accepts one of the methods password, application_credential and token"))
        }
    }
}

/// The id or the name of a user or a project.
fn read_name(mut named: Fields) -> Result<String> {
    let mut domain = named.optional_object("domain")?;
    if let Some(other) = domain.text("id")?.or(domain.text("name")?).filter(|name| !is_default_domain(name)) {
        return Err(unauthenticated(format!("Holm has only the domain Default, not `{other}`")));
    }
    named.text("id")?.map_or_else(|| named.need_text("name"), Ok)
}

fn read_scope(scope: Option<Value>) -> Result<Option<String>> {
    let Some(scope) = scope.filter(|scope| scope != "unscoped") else { return Ok(None) };
    match Fields::of("scope", scope)?.value("project") {
        Some(project) => read_name(Fields::of("project", project)?).map(Some),
        None => Err(unsupported(
            "Holm scopes tokens only to projects. Set a project instead of a domain or the system",
        )),
    }
}

fn token(call: &Call, Login { session, token, user, project }: &Login) -> Value {
    let domain = json!({"id": "default", "name": "Default"});
    let mut body = json!({
        "methods": [session.method],
        "user": {"id": user, "name": user, "domain": domain, "password_expires_at": null},
        "project": {"id": project.id, "name": project.name, "domain": domain},
        "is_domain": false,
        "roles": roles(token.role),
        "audit_ids": [session.id],
        "issued_at": microseconds(session.issued_at) + "Z",
        "expires_at": microseconds(session.expires_at) + "Z",
        "catalog": catalog(call),
    });
    if let Some(it) = token.delegation.as_ref().filter(|_| session.method == Method::ApplicationCredential) {
        body["application_credential"] = json!({"id": it.id, "name": it.label, "restricted": true});
    }
    json!({"token": body})
}

fn catalog(call: &Call) -> Vec<Value> {
    let entry = |(service, kind, name): (Service, &str, &str)| {
        // Terraform and tempest add the version to the URLs of Glance and Neutron.
        let url = match service {
            Service::Image | Service::Network => format!("{}/{}", call.base, service.name()),
            _ => call.url(service, ""),
        };
        let endpoints = ["public", "internal", "admin"].map(|interface| {
            json!({"id": format!("{name}-{interface}"), "interface": interface, "region": REGION, "region_id": REGION,
                "url": url})
        });
        json!({"id": name, "name": name, "type": kind, "endpoints": endpoints})
    };
    let services = [
        (Service::Identity, "identity", "keystone"),
        (Service::Compute, "compute", "nova"),
        (Service::Image, "image", "glance"),
        (Service::Network, "network", "neutron"),
        (Service::Volume, "volumev3", "cinder"),
    ];
    services.map(entry).into()
}

/// Opens the session in `X-Subject-Token`. This needs no role, because a caller that has the token could use it directly.
async fn subject(call: &Call) -> Result<(&str, Login)> {
    let text = call.parts.headers.get(SUBJECT).and_then(|value| value.to_str().ok());
    let text = text.ok_or_else(|| Failure::invalid_header("X-Subject-Token", "is required"))?;
    let opened = session::open(&call.read().await?.state, call.app.raft.now(), text);
    Ok((text, opened.map_err(|failure| Failure::new(Code::NotFound, failure.detail))?))
}

async fn show(call: &Call) -> Reply {
    let (text, login) = subject(call).await?;
    Ok(with_header(ok(token(call, &login))?, SUBJECT, text))
}

async fn revoke(call: &Call) -> Reply {
    let ((_, login), intent) = (subject(call).await?, call.intent());
    call.retry(|| session::revoke(&call.app, &intent, &login.session)).await?;
    no_content()
}

async fn show_catalog(call: &Call) -> Reply {
    ok(json!({"catalog": catalog(call)}))
}
