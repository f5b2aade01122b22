//! Glance. The images of the project `default` are public, and all others are private.

mod attributes;
mod compute;
mod files;
mod record;

use holm_api::{Code, PatchImage, QueueImage};
use holm_node_ops::images::{self, changes};
use holm_node_ops::{Failure, Result};
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::{Value, json};

use self::attributes::Patch;
pub use self::compute::routes as compute_routes;
use self::record::Entry;
use super::call::{Call, Reply, created, no_content, ok, with_header};
use super::fields::{Fields, unsupported};
use super::formats::{changed_id, generated_name, not_found, project_id};
use super::listing;

const OWNER: &str = "only the project that owns an image can change it";

pub fn routes() -> Vec<Route> {
    let own = vec![
        endpoint!(GET, "/images", list, Reader, Project),
        endpoint!(POST, "/images", create, Operator, Project => "Create {image}"),
        endpoint!(GET, "/images/{id}", show, Reader, Project),
        endpoint!(PATCH, "/images/{id}", update, Operator, Project => "Change {image=id}"),
        endpoint!(DELETE, "/images/{id}", delete, Operator, Project => "Delete {image=id}"),
        endpoint!(PUT, "/images/{id}/tags/{key}", add_tag, Operator, Project => "Add a tag to {image=id}"),
        endpoint!(DELETE, "/images/{id}/tags/{key}", delete_tag, Operator, Project => "Remove a tag from {image=id}"),
    ];
    [own, files::routes()].concat()
}

async fn list(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let mut entries = record::listed(call, state)?;
    let tags = || call.query.iter().filter(|(key, _)| key == "tag").map(|(_, tag)| tag);
    entries.retain(|entry| tags().all(|tag| entry.tags().contains(tag)));
    let mut records: Vec<_> = entries.iter().map(|entry| entry.record(state)).collect();
    records.retain(|record| record["os_hidden"] == call.asks_for("os_hidden"));
    for (key, value) in call.query.iter().filter(|(_, value)| value != "None") {
        filter_by_own_parameter(key, value, &mut records)?;
    }
    let (records, next) = listing::select(call, records)?;
    let mut body = json!({"images": records, "first": "/v2/images", "schema": "/v2/schemas/images"});
    // Clients append this path to the URL of the service without its version.
    if let Some(next) = next.as_deref().and_then(|next| next.strip_prefix("/image")) {
        body["next"] = next.into();
    }
    ok(body)
}

/// Applies the parameters that [`listing::filter`] would miss. In Glance, every unknown parameter names a property.
fn filter_by_own_parameter(key: &str, value: &str, records: &mut Vec<Value>) -> Result<()> {
    match key {
        "limit" | "marker" | "sort" | "sort_key" | "sort_dir" | "tag" | "member_status" | "all_tenants" => {}
        "size_min" | "size_max" => {
            let bound: u64 =
                value.parse().map_err(|_| Failure::invalid_query(key, "must be a whole number"))?;
            let passes = |size| if key == "size_min" { size >= bound } else { size <= bound };
            records.retain(|record| record["size"].as_u64().is_some_and(passes));
        }
        "created_at" | "updated_at" => return Err(Failure::invalid_query(key, "is not supported by Holm")),
        _ => records.retain(|record| record.get(key).is_some()),
    }
    Ok(())
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(record::find(call, state, call.id())?.record(state))
}

async fn create(call: &Call) -> Reply {
    let mut fields = Fields::of("the body", call.json().await?)?;
    let name = fields.text("name")?.unwrap_or_else(|| generated_name("image"));
    let owner = match fields.text("owner")? {
        Some(id) => call.find_project(&call.read().await?.state, &id)?.name,
        None => call.project.name().to_owned(),
    };
    let intent = call.intent_in(&owner)?;
    let mut patch = Patch::new();
    for (key, value) in fields.rest().into_iter().filter(|(_, value)| !value.is_null()) {
        attributes::set(&mut patch, &key, value)?;
    }
    let body = QueueImage {
        name,
        properties: patch.into_iter().filter_map(|(key, value)| Some((key, value?))).collect(),
    };
    let accepted = call.retry(|| changes::queue(&call.app, &intent, &body)).await?;
    let (state, id) = (&accepted.published.state, changed_id(&accepted)?);
    let response = created(record::find(call, state, &id)?.record(state))?;
    Ok(with_header(response, "location", &call.url(Service::Image, format_args!("/images/{id}"))))
}

/// Reads one operation of a JSON patch, in the form of RFC 6902 or of its earlier draft. A removal has the value null.
fn read_operation(operation: Value) -> Result<(String, Value)> {
    let mut fields = Fields::of("the patch", operation)?;
    let (op, path) = match fields.text("op")? {
        Some(op) => (op, fields.need_text("path")?),
        None => {
            let op = ["add", "replace", "remove"].into_iter().find(|op| fields.has(op)).unwrap_or("op");
            (op.to_owned(), fields.need_text(op)?)
        }
    };
    let key = path.strip_prefix('/').filter(|key| !key.contains('/'));
    let key = key
        .ok_or_else(|| Failure::invalid("path", "must name one field, such as /name"))?
        .replace("~1", "/")
        .replace("~0", "~");
    match &*op {
        "add" | "replace" => Ok((key, fields.value("value").unwrap_or_default())),
        "remove" => Ok((key, Value::Null)),
        _ => Err(Failure::invalid("op", "must be add, replace or remove")),
    }
}

async fn change(call: &Call, entry: &Entry<'_>, patch: &PatchImage) -> Result<()> {
    let (intent, id) =
        (call.intent_in(entry.project).map_err(|failure| failure.hint(OWNER))?, entry.id.to_string());
    if *patch != PatchImage::default() {
        call.retry(|| changes::update(&call.app, &intent, &id, patch, None)).await?;
    }
    Ok(())
}

async fn update(call: &Call) -> Reply {
    let Value::Array(operations) = call.json().await? else {
        return Err(unsupported("the body must be a JSON patch"));
    };
    let (state, mut patch) = (&call.read().await?.state, PatchImage::default());
    let entry = record::find(call, state, call.id())?;
    let before = entry.record(state);
    for operation in operations {
        let (key, value) = read_operation(operation)?;
        match &*key {
            "name" => patch.name = Some(value.as_str().unwrap_or_default().to_owned()),
            "owner" if value == json!(project_id(state, entry.project)) => {}
            "owner" => return Err(Failure::invalid("owner", "cannot be changed in Holm")),
            "visibility" if value == before["visibility"] => {}
            "disk_format" | "container_format" if entry.file.is_some() && value != before[&key] => {
                return Err(Failure::invalid(&key, "cannot be changed after the upload"));
            }
            _ => attributes::set(&mut patch.properties, &key, value)?,
        }
    }
    change(call, &entry, &patch).await?;
    show(call).await
}

async fn delete(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let entry = record::find(call, state, call.id())?;
    let (intent, id) =
        (call.intent_in(entry.project).map_err(|failure| failure.hint(OWNER))?, entry.id.to_string());
    if let Some(job) = record::job_of(state, entry.id).filter(|job| job.is_running()) {
        return Err(Failure::new(Code::WrongState, format!("image `{}` is still being made", entry.name))
            .hint(format!("wait until it is active, or run `holm operation cancel {}`", job.id)));
    }
    // Glance refuses to delete a protected image with 403.
    let is_protected = entry.record(state)["protected"] == true;
    let as_in_glance = |failure: Failure| match failure.code {
        Code::WrongState if is_protected => Failure { code: Code::Forbidden, ..failure },
        _ => failure,
    };
    call.retry(|| images::delete(&call.app, &intent, &id)).await.map_err(as_in_glance)?;
    no_content()
}

async fn set_tag(call: &Call, is_present: bool) -> Reply {
    let (state, tag, mut patch) = (&call.read().await?.state, call.param("key"), PatchImage::default());
    let entry = record::find(call, state, call.id())?;
    let mut tags = entry.tags();
    if is_present {
        tags.insert(tag.to_owned());
    } else if !tags.remove(tag) {
        return Err(not_found("tag", tag));
    }
    attributes::set(&mut patch.properties, "tags", json!(tags))?;
    change(call, &entry, &patch).await?;
    no_content()
}

async fn add_tag(call: &Call) -> Reply {
    set_tag(call, true).await
}

async fn delete_tag(call: &Call) -> Reply {
    set_tag(call, false).await
}
