//! `/projects`. A caller that is limited to one project sees only that one.

use holm_api::{CreateProject, PatchProject};
use holm_model::project::Project;
use holm_node_ops::{Result, projects};
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::{Value, json};

use super::users::check_user;
use crate::call::{Call, Reply, created, no_content, ok};
use crate::fields::Fields;
use crate::formats::changed_id;
use crate::listing;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/projects", list, Reader, Project),
        endpoint!(GET, "/auth/projects", list, Reader, Project),
        endpoint!(GET, "/users/{user}/projects", list, Reader, Project),
        endpoint!(POST, "/projects", create, Administrator, Cluster => "Create {project}"),
        endpoint!(GET, "/projects/{id}", show, Reader, Project),
        endpoint!(PATCH, "/projects/{id}", update, Administrator, Cluster => "Change {project=id}"),
        endpoint!(DELETE, "/projects/{id}", delete, Administrator, Cluster => "Delete {project=id}"),
    ]
}

fn record(call: &Call, project: &Project) -> Value {
    json!({"id": project.id, "name": project.name, "description": project.description, "domain_id": "default",
        "parent_id": "default", "enabled": true, "is_domain": false, "tags": [], "options": {},
        "links": {"self": call.url(Service::Identity, format_args!("/projects/{}", project.id))}})
}

async fn list(call: &Call) -> Reply {
    check_user(call)?;
    let all = call.read().await?.state.all_projects();
    let visible = all.iter().filter_map(|project| call.project.visible(Some(project), |it| &it.name));
    listing::answer(call, "projects", visible.map(|project| record(call, project)).collect())
}

async fn show(call: &Call) -> Reply {
    ok(json!({"project": record(call, &call.find_project(&call.read().await?.state, call.id())?)}))
}

fn finish(mut fields: Fields) -> Result<()> {
    for key in ["domain_id", "parent_id"] {
        fields.one_of(key, &["default"], "Holm has one domain and no nested projects")?;
    }
    fields.fixed("enabled", true, "Holm cannot disable a project")?;
    fields.fixed("is_domain", false, "Holm has one domain")?;
    fields.finish()
}

async fn create(call: &Call) -> Reply {
    let (mut fields, intent) = (call.fields("project").await?, call.intent());
    let body = CreateProject {
        name: fields.need_text("name")?,
        description: fields.text("description")?.unwrap_or_default(),
    };
    finish(fields)?;
    let accepted = call.retry(|| projects::create(&call.app, &intent, &body)).await?;
    created(
        json!({"project": record(call, &call.find_project(&accepted.published.state, &changed_id(&accepted)?)?)}),
    )
}

async fn update(call: &Call) -> Reply {
    let (mut fields, intent) = (call.fields("project").await?, call.intent());
    let project = call.find_project(&call.read().await?.state, call.id())?;
    fields.one_of("name", &[&project.name], "Holm cannot rename a project")?;
    let description = fields.take("description")?;
    finish(fields)?;
    if let Some(body) = description.map(|description| PatchProject { description }) {
        call.retry(|| projects::update(&call.app, &intent, call.id(), &body)).await?;
    }
    show(call).await
}

async fn delete(call: &Call) -> Reply {
    let intent = call.intent();
    call.retry(|| projects::delete(&call.app, &intent, call.id())).await?;
    no_content()
}
