//! `/servers`: lists, shows, changes and deletes servers.

use axum::http::StatusCode;
use holm_api::PatchVm;
use holm_api::vm::RenameVm;
use holm_node_ops::{Result, checked_name, vms};
use holm_node_server::Route;
use serde::Serialize;
use serde_json::{Value, json};

use super::{metadata, search, server_record};
use crate::call::{Call, Reply, no_content, ok, reply};
use crate::fields::Fields;
use crate::formats::not_found;
use crate::listing;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/servers", list, Reader, Project),
        endpoint!(GET, "/servers/detail", list_details, Reader, Project),
        endpoint!(GET, "/servers/{id}", show, Reader, Project),
        endpoint!(PUT, "/servers/{id}", update, Operator, Project => "Change {VM=id}"),
        endpoint!(DELETE, "/servers/{id}", delete, Operator, Project => "Delete {VM=id}"),
        endpoint!(GET, "/servers/{id}/ips", addresses, Reader, Project),
        endpoint!(GET, "/servers/{id}/ips/{network}", addresses, Reader, Project),
    ]
}

#[derive(Serialize)]
struct List<T> {
    servers: Vec<T>,
    #[serde(skip_serializing_if = "Option::is_none")]
    servers_links: Option<Value>,
}

fn answer<T: Serialize>(call: &Call, servers: Vec<T>, next: Option<String>) -> Reply {
    reply(StatusCode::OK, &List { servers, servers_links: next.map(|next| listing::next_links(call, &next)) })
}

async fn list(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let (vms, next) = search::servers(call, state)?;
    answer(call, vms.into_iter().map(|vm| server_record::summary(call, vm)).collect(), next)
}

async fn list_details(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let (vms, next) = search::servers(call, state)?;
    answer(call, vms.into_iter().map(|vm| server_record::detail(call, state, vm)).collect(), next)
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"server": server_record::detail(call, state, call.project.find_vm(state, call.id())?)}))
}

/// The fields that both an update and a rebuild can change.
pub struct Changes {
    name: Option<String>,
    pub patch: PatchVm,
}

impl Changes {
    pub fn read(fields: &mut Fields) -> Result<Self> {
        let name: Option<String> = fields.take("name")?;
        name.as_deref().map(checked_name).transpose()?;
        // Null removes the description.
        let description = fields.has("description").then(|| fields.take("description")).transpose()?;
        let description = description.map(Option::unwrap_or_default);
        Ok(Self {
            name,
            patch: PatchVm { description, metadata: metadata::read_stored(fields)?, ..PatchVm::default() },
        })
    }

    /// Changes the VM with the id `vm`. The name comes first, because only its conflicts cannot be checked in advance.
    pub async fn apply(self, call: &Call, vm: &str) -> Result<()> {
        vms::metadata::check_change(call.project.find_vm(&call.read().await?.state, vm)?, &self.patch)?;
        if let Some(rename) = self.name.map(|name| RenameVm { name }) {
            let intent = call.intent();
            call.retry(|| vms::metadata::rename(&call.app, &intent, vm, &rename)).await?;
        }
        metadata::change(call, vm, &self.patch).await
    }
}

/// The id of the server in the path.
pub async fn find(call: &Call) -> Result<String> {
    Ok(call.project.find_vm(&call.read().await?.state, call.id())?.id.to_string())
}

/// The short record that follows an update or a rebuild.
pub async fn updated(call: &Call, vm: &str) -> Result<Value> {
    let state = &call.read().await?.state;
    Ok(json!({"server": server_record::updated(call, state, call.project.find_vm(state, vm)?)}))
}

async fn update(call: &Call) -> Reply {
    let mut fields = call.fields("server").await?;
    let changes = Changes::read(&mut fields)?;
    fields.finish()?;
    let vm = find(call).await?;
    changes.apply(call, &vm).await?;
    ok(updated(call, &vm).await?)
}

async fn delete(call: &Call) -> Reply {
    let intent = call.intent();
    call.retry(|| vms::delete(&call.app, &intent, call.id(), false)).await?;
    no_content()
}

async fn addresses(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let all = server_record::addresses(state, call.project.find_vm(state, call.id())?);
    match call.param("network") {
        "" => ok(json!({"addresses": all})),
        network => ok(json!({network: all.get(network).ok_or_else(|| not_found("network", network))?})),
    }
}
