//! The metadata and the tags of a server.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use axum::http::{Method, StatusCode};
use axum::response::IntoResponse;
use holm_api::PatchVm;
use holm_model::openstack::KEY_PREFIX;
use holm_model::vm::Vm;
use holm_node_ops::{Failure, Result, vms};
use holm_node_server::Route;
use serde_json::json;

use super::server_record::{self, ACCESS_IPV4, ACCESS_IPV6, DISK_CONFIG};
use crate::call::{Call, Reply, no_content, ok};
use crate::fields::Fields;
use crate::formats::not_found;

/// New values by key. None removes a key.
pub type Patch = BTreeMap<String, Option<String>>;

pub fn routes() -> Vec<Route> {
    let (all, one) = ("/servers/{id}/metadata", "/servers/{id}/metadata/{key}");
    let (tags, tag) = ("/servers/{id}/tags", "/servers/{id}/tags/{key}");
    vec![
        endpoint!(GET, all, show, Reader, Project),
        endpoint!(POST, all, set, Operator, Project => "Set metadata of {VM=id}"),
        endpoint!(PUT, all, set, Operator, Project => "Set metadata of {VM=id}"),
        endpoint!(GET, one, show_item, Reader, Project),
        endpoint!(PUT, one, set_item, Operator, Project => "Set metadata of {VM=id}"),
        endpoint!(DELETE, one, delete_item, Operator, Project => "Remove metadata of {VM=id}"),
        endpoint!(GET, tags, show_tags, Reader, Project),
        endpoint!(PUT, tags, set_tags, Operator, Project => "Set tags of {VM=id}"),
        endpoint!(DELETE, tags, delete_tags, Operator, Project => "Remove tags of {VM=id}"),
        endpoint!(GET, tag, check_tag, Reader, Project),
        endpoint!(PUT, tag, add_tag, Operator, Project => "Set tags of {VM=id}"),
        endpoint!(DELETE, tag, delete_tag, Operator, Project => "Remove tags of {VM=id}"),
    ]
}

/// Reads the object `key`, which has the user's own metadata.
pub fn read(fields: &mut Fields, key: &str) -> Result<Option<BTreeMap<String, String>>> {
    let pairs: Option<BTreeMap<String, String>> = fields.take(key)?;
    match pairs.iter().flat_map(BTreeMap::keys).find(|name| name.starts_with(KEY_PREFIX)) {
        Some(name) => {
            Err(Failure::invalid(key, format!("`{name}` begins with `{KEY_PREFIX}`, which is reserved")))
        }
        None => Ok(pairs),
    }
}

/// Reads the fields of a server that Holm only stores.
pub fn read_stored(fields: &mut Fields) -> Result<Patch> {
    type Parse = fn(&str) -> Option<String>;
    let stored: [(&str, &str, &str, Parse); 3] = [
        ("accessIPv4", ACCESS_IPV4, "an IPv4 address", |text| {
            text.parse::<Ipv4Addr>().ok().map(|ip| ip.to_string())
        }),
        ("accessIPv6", ACCESS_IPV6, "an IPv6 address", |text| {
            text.parse::<Ipv6Addr>().ok().map(|ip| ip.to_string())
        }),
        ("OS-DCF:diskConfig", DISK_CONFIG, "AUTO or MANUAL", |text| {
            matches!(text, "AUTO" | "MANUAL").then(|| text.to_owned())
        }),
    ];
    let mut patch = Patch::new();
    for (field, key, expected, parse) in stored {
        let Some(text) = fields.take::<String>(field)? else { continue };
        let value = (!text.is_empty())
            .then(|| parse(&text).ok_or_else(|| Failure::invalid(field, format!("must be {expected}"))));
        patch.insert(key.to_owned(), value.transpose()?);
    }
    Ok(patch)
}

/// The patch that gives `vm` exactly this metadata.
pub fn replacement(vm: &Vm, pairs: BTreeMap<String, String>) -> Patch {
    let removed = server_record::metadata(vm).into_keys().map(|key| (key.to_owned(), None));
    removed.chain(pairs.into_iter().map(|(key, value)| (key, Some(value)))).collect()
}

/// Changes the VM, unless the patch is empty.
pub async fn change(call: &Call, vm: &str, patch: &PatchVm) -> Result<()> {
    if *patch != PatchVm::default() {
        let intent = call.intent();
        call.retry(|| vms::settings::update(&call.app, &intent, vm, patch)).await?;
    }
    Ok(())
}

async fn find(call: &Call) -> Result<Vm> {
    call.project.find_vm(&call.read().await?.state, call.id()).cloned()
}

async fn show(call: &Call) -> Reply {
    ok(json!({"metadata": server_record::metadata(&find(call).await?)}))
}

async fn body(call: &Call, key: &str) -> Result<BTreeMap<String, String>> {
    let mut body = Fields::of("the body", call.json().await?)?;
    let pairs = read(&mut body, key)?.ok_or_else(|| Failure::missing(key, "is required"))?;
    body.finish().map(|()| pairs)
}

async fn put(call: &Call, metadata: Patch) -> Result<()> {
    change(call, call.id(), &PatchVm { metadata, ..PatchVm::default() }).await
}

/// POST adds to the metadata, and PUT replaces it.
async fn set(call: &Call) -> Reply {
    let pairs = body(call, "metadata").await?;
    let mut patch = replacement(&find(call).await?, pairs);
    patch.retain(|_, value| value.is_some() || call.parts.method == Method::PUT);
    put(call, patch).await?;
    show(call).await
}

async fn show_item(call: &Call) -> Reply {
    let (vm, key) = (find(call).await?, call.param("key"));
    let value = server_record::metadata(&vm).remove(key).ok_or_else(|| not_found("metadata item", key))?;
    ok(json!({"meta": {key: value}}))
}

async fn set_item(call: &Call) -> Reply {
    let pairs = body(call, "meta").await?;
    if !pairs.keys().eq([call.param("key")]) {
        return Err(Failure::invalid("meta", "must have only the key that the path names"));
    }
    put(call, pairs.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).collect()).await?;
    ok(json!({"meta": pairs}))
}

async fn delete_item(call: &Call) -> Reply {
    show_item(call).await?;
    put(call, [(call.param("key").to_owned(), None)].into()).await?;
    no_content()
}

async fn show_tags(call: &Call) -> Reply {
    ok(json!({"tags": find(call).await?.metadata.tags}))
}

async fn set_tags(call: &Call) -> Reply {
    let mut body = Fields::of("the body", call.json().await?)?;
    let tags = Some(body.take("tags")?.ok_or_else(|| Failure::missing("tags", "is required"))?);
    body.finish()?;
    change(call, call.id(), &PatchVm { tags, ..PatchVm::default() }).await?;
    show_tags(call).await
}

async fn delete_tags(call: &Call) -> Reply {
    change(call, call.id(), &PatchVm { tags: Some(Vec::new()), ..PatchVm::default() }).await?;
    no_content()
}

async fn check_tag(call: &Call) -> Reply {
    let tag = call.param("key");
    if find(call).await?.metadata.tags.contains(tag) { no_content() } else { Err(not_found("tag", tag)) }
}

async fn add_tag(call: &Call) -> Reply {
    change(call, call.id(), &PatchVm { add_tags: vec![call.param("key").to_owned()], ..PatchVm::default() })
        .await?;
    Ok(StatusCode::CREATED.into_response())
}

async fn delete_tag(call: &Call) -> Reply {
    check_tag(call).await?;
    change(
        call,
        call.id(),
        &PatchVm { remove_tags: vec![call.param("key").to_owned()], ..PatchVm::default() },
    )
    .await?;
    no_content()
}
