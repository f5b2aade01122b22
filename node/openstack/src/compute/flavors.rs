//! `/flavors` and their extra specs. A flavor can have a number as its id, for which Holm stores a UUID.

use std::collections::BTreeMap;

use holm_api::{CreateFlavor, PatchFlavor};
use holm_model::flavor::{Flavor, Size};
use holm_model::vm::Vm;
use holm_model::{FlavorId, Kind, State};
use holm_node_ops::{Failure, Result, flavors};
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::call::{Call, Reply, accepted, ok};
use crate::fields::Fields;
use crate::formats::{changed_id, links, not_found, number_of, uuid_of};
use crate::listing;

/// The beginning of the id of a size without a flavor.
const CUSTOM: &str = "custom-";

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/flavors", list, Reader, Project),
        endpoint!(GET, "/flavors/detail", list, Reader, Project),
        endpoint!(POST, "/flavors", create, Administrator, Project => "Create {flavor}"),
        endpoint!(GET, "/flavors/{id}", show, Reader, Project),
        endpoint!(DELETE, "/flavors/{id}", delete, Administrator, Project => "Delete {flavor=id}"),
        endpoint!(GET, "/flavors/{id}/os-extra_specs", show_specs, Reader, Project),
        endpoint!(POST, "/flavors/{id}/os-extra_specs", add_specs, Administrator, Project => "Change the extra specs of {flavor=id}"),
        endpoint!(GET, "/flavors/{id}/os-extra_specs/{key}", show_spec, Reader, Project),
        endpoint!(PUT, "/flavors/{id}/os-extra_specs/{key}", set_spec, Administrator, Project => "Change the extra specs of {flavor=id}"),
        endpoint!(DELETE, "/flavors/{id}/os-extra_specs/{key}", delete_spec, Administrator, Project => "Change the extra specs of {flavor=id}"),
    ]
}

/// The id that clients see.
fn shown_id(id: FlavorId) -> String {
    number_of(id.0).map_or_else(|| id.to_string(), |number| number.to_string())
}

/// The flavor of a server. If it has none, as after `holm vm resize`, the id contains its size, so that clients can look it up.
pub fn id_of_server(state: &State, vm: &Vm) -> String {
    let Size { vcpus, memory_mib, disk_gib } = vm.spec.size;
    match state.flavors.contains_key(&vm.spec.flavor) {
        true => shown_id(vm.spec.flavor),
        false => format!("{CUSTOM}{vcpus}-{memory_mib}-{disk_gib}"),
    }
}

fn custom_size(id: &str) -> Option<Size> {
    let [vcpus, memory_mib, disk_gib] = id.strip_prefix(CUSTOM)?.split('-').collect::<Vec<_>>()[..] else {
        return None;
    };
    Some(Size {
        vcpus: vcpus.parse().ok()?,
        memory_mib: memory_mib.parse().ok()?,
        disk_gib: disk_gib.parse().ok()?,
    })
}

/// The name or id under which Holm knows the flavor that a client names, by an id or a URL.
pub fn stored_id(reference: &str) -> String {
    let id = reference.rsplit('/').next().unwrap_or_default();
    let number = id.parse::<u32>().ok().filter(|number| number.to_string() == id);
    number.map_or_else(|| id.to_owned(), |number| uuid_of(number.into()).to_string())
}

fn find<'a>(state: &'a State, id: &str) -> Result<&'a Flavor> {
    state.find_flavor(&stored_id(id)).ok_or_else(|| Failure::not_found(Kind::Flavor, id))
}

fn summary(call: &Call, flavor: &Flavor) -> Value {
    named(call, &shown_id(flavor.id), &flavor.name)
}

fn named(call: &Call, id: &str, name: &str) -> Value {
    let mut summary = json!({"links": links(call, Service::Compute, "flavors", id), "id": id, "name": name});
    if call.version >= 55 {
        summary["description"] = Value::Null;
    }
    summary
}

fn record(call: &Call, flavor: &Flavor) -> Value {
    with_size(summary(call, flavor), flavor.size)
}

fn with_size(mut record: Value, size: Size) -> Value {
    for (key, value) in [
        ("vcpus", json!(size.vcpus)),
        ("ram", json!(size.memory_mib)),
        ("disk", json!(size.disk_gib)),
        ("swap", json!("")),
        ("rxtx_factor", json!(1.0)),
        ("OS-FLV-EXT-DATA:ephemeral", json!(0)),
        ("OS-FLV-DISABLED:disabled", json!(false)),
        ("os-flavor-access:is_public", json!(true)),
    ] {
        record[key] = value;
    }
    record
}

async fn list(call: &Call) -> Reply {
    let least = |name: &str| {
        let number = call.asked(name).map(str::parse::<u64>).transpose();
        number
            .map(Option::unwrap_or_default)
            .map_err(|_| Failure::invalid_query(name, "must be a whole number"))
    };
    let (ram, disk) = (least("minRam")?, least("minDisk")?);
    let wants_private = call.asked("is_public").is_some_and(|value| value.eq_ignore_ascii_case("false"));
    let show = if call.parts.uri.path().ends_with("/detail") { record } else { summary };
    let state = &call.read().await?.state;
    let fitting = state
        .flavors
        .values()
        .filter(|it| it.size.memory_mib >= ram && it.size.disk_gib >= disk && !wants_private);
    listing::answer(call, "flavors", fitting.map(|flavor| show(call, flavor)).collect())
}

async fn show(call: &Call) -> Reply {
    let (state, id) = (&call.read().await?.state, call.id());
    let custom = |missing| custom_size(id).map(|size| with_size(named(call, id, id), size)).ok_or(missing);
    ok(json!({"flavor": find(state, id).map(|flavor| record(call, flavor)).or_else(custom)?}))
}

async fn create(call: &Call) -> Reply {
    let (mut fields, intent) = (call.fields("flavor").await?, call.intent());
    let id = match fields.id("id")?.filter(|id| id != "auto") {
        Some(id) => stored_id(&id).parse().ok().filter(|id: &Uuid| !id.is_nil()),
        None => Some(Uuid::now_v7()),
    };
    let id = FlavorId(id.ok_or_else(|| Failure::invalid("id", "must be a UUID or a whole number in Holm"))?);
    let body = CreateFlavor {
        name: fields.need_text("name")?,
        vcpus: fields.need_number("vcpus")?,
        memory_mib: fields.need_number("ram")?,
        disk_gib: fields.need_number("disk")?,
        extra_specs: BTreeMap::new(),
    };
    for key in ["swap", "OS-FLV-EXT-DATA:ephemeral"] {
        fields.one_of(key, &["0"], "a flavor has only a root disk in Holm. Attach a volume instead")?;
    }
    fields.one_of("rxtx_factor", &["1", "1.0"], "Holm limits bandwidth per interface")?;
    fields.fixed("os-flavor-access:is_public", true, "every project can use every flavor in Holm")?;
    fields.finish()?;
    let accepted = call.retry(|| flavors::create_with_id(&call.app, &intent, id, &body)).await?;
    ok(json!({"flavor": record(call, find(&accepted.published.state, &changed_id(&accepted)?)?)}))
}

async fn delete(call: &Call) -> Reply {
    let (id, intent) = (stored_id(call.id()), call.intent());
    call.retry(|| flavors::delete(&call.app, &intent, &id)).await?;
    accepted()
}

async fn show_specs(call: &Call) -> Reply {
    let found = find(&call.read().await?.state, call.id()).map(|flavor| json!(flavor.extra_specs));
    ok(
        json!({"extra_specs": found.or_else(|missing| custom_size(call.id()).map(|_| json!({})).ok_or(missing))?}),
    )
}

async fn spec(call: &Call) -> Result<Value> {
    let (state, key) = (&call.read().await?.state, call.param("key"));
    let value = find(state, call.id())?.extra_specs.get(key).ok_or_else(|| not_found("extra spec", key))?;
    Ok(json!({key: value}))
}

async fn show_spec(call: &Call) -> Reply {
    ok(spec(call).await?)
}

async fn change_specs(call: &Call, extra_specs: BTreeMap<String, Option<String>>) -> Result<()> {
    let (id, body, intent) = (stored_id(call.id()), PatchFlavor { extra_specs }, call.intent());
    call.retry(|| flavors::update(&call.app, &intent, &id, &body)).await.map(drop)
}

async fn add_specs(call: &Call) -> Reply {
    let (mut fields, mut specs) = (call.fields("extra_specs").await?, BTreeMap::new());
    for (key, _) in fields.clone().rest() {
        specs.insert(key.clone(), Some(fields.id(&key)?.unwrap_or_default()));
    }
    if specs.is_empty() {
        find(&call.read().await?.state, call.id())?;
    } else {
        change_specs(call, specs.clone()).await?;
    }
    ok(json!({"extra_specs": specs}))
}

async fn set_spec(call: &Call) -> Reply {
    let (mut fields, key) = (Fields::of("the body", call.json().await?)?, call.param("key"));
    let value =
        fields.id(key)?.ok_or_else(|| Failure::missing(key, "is required, because the path names it"))?;
    fields.finish()?;
    change_specs(call, [(key.to_owned(), Some(value.clone()))].into()).await?;
    ok(json!({key: value}))
}

async fn delete_spec(call: &Call) -> Reply {
    spec(call).await?;
    change_specs(call, [(call.param("key").to_owned(), None)].into()).await?;
    Ok(Default::default())
}
