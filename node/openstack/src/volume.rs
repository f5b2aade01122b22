//! Cinder. The catalog's URL has no project, but each path also works with the project's id before it, as in older clouds.

use axum::http::StatusCode;
use holm_api::volume::status;
use holm_api::{CreateVolume, ResizeVolume};
use holm_model::volume::Volume;
use holm_model::{State, VolumeId};
use holm_node_ops::volumes::status::{guest_path, status_of};
use holm_node_ops::{Failure, Result, volumes};
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::{Value, json};

use super::call::{Call, Reply, accepted, ok, reply};
use super::compute::{amounts, read_limit, set_quotas};
use super::fields::{Fields, unsupported};
use super::formats::{changed_id, generated_name, links, microseconds, project_id};
use super::listing;

/// The quota that counts root disks, volumes and snapshots.
const DISK_CLASS: &str = "DISK_GB";

pub fn routes() -> Vec<Route> {
    let routes = vec![
        endpoint!(GET, "/volumes", list, Reader, Project),
        endpoint!(GET, "/volumes/detail", list, Reader, Project),
        endpoint!(POST, "/volumes", create, Operator, Project => "Create {volume}"),
        endpoint!(GET, "/volumes/{id}", show, Reader, Project),
        endpoint!(PUT, "/volumes/{id}", update, Operator, Project => "Change {volume=id}"),
        endpoint!(DELETE, "/volumes/{id}", delete, Operator, Project => "Delete {volume=id}"),
        endpoint!(POST, "/volumes/{id}/action", act, Operator, Project => "Resize {volume=id}"),
        endpoint!(GET, "/limits", show_limits, Reader, Project),
        endpoint!(GET, "/os-quota-sets/{id}", show_quota, Reader, Project),
        endpoint!(PUT, "/os-quota-sets/{id}", update_quota, Administrator, Cluster => "Change the quota of {project=id}"),
        endpoint!(GET, "/os-availability-zone", list_zones, Reader, Project),
    ];
    let with_project =
        routes.iter().map(|route| Route { path: format!("/{{project}}{}", route.path), ..route.clone() });
    with_project.collect::<Vec<_>>().into_iter().chain(routes).collect()
}

fn check_project(call: &Call) -> Result<()> {
    let named = call.param("project");
    if named.is_empty() || named.parse() == Ok(call.login()?.project.id) {
        return Ok(());
    }
    Err(unsupported(format!("the path names the project `{named}`, which is not that of the token")))
}

fn find<'a>(call: &Call, state: &'a State, id: &str) -> Result<&'a Volume> {
    check_project(call)?;
    Ok(&state.volumes[&volumes::find(state, &call.project, id)?])
}

fn record(call: &Call, state: &State, volume: &Volume) -> Value {
    let (disk, users): (_, Vec<_>) =
        (state.disk_of_volume(volume.id), state.users_of_volume(volume.id).collect());
    let size_gib = disk.map_or(0, |disk| disk.size_gib);
    let status = match status_of(volume, size_gib, &users) {
        status::GROWING => "extending",
        status::MISSING | status::LOST => "error",
        same => same,
    };
    let attachment = |vm: &&holm_model::vm::Vm| json!({"id": volume.id, "attachment_id": volume.id, "volume_id": volume.id, "server_id": vm.id, "device": guest_path(volume)});
    json!({"id": volume.id, "name": volume.name, "status": status, "size": size_gib,
        "attachments": users.iter().map(attachment).collect::<Value>(),
        "availability_zone": disk.and_then(|disk| disk.nodes.first()).map(|node| state.zone_of(*node)),
        "metadata": if volume.is_local() { json!({}) } else { json!({"path": volume.path}) },
        "description": null, "volume_type": null, "snapshot_id": null, "source_volid": null, "user_id": "",
        "bootable": "false", "encrypted": false, "multiattach": volume.read_only, "created_at": microseconds(volume.created_at),
        "os-vol-tenant-attr:tenant_id": project_id(state, &volume.project), "links": links(call, Service::Volume, "volumes", volume.id)})
}

async fn list(call: &Call) -> Reply {
    check_project(call)?;
    let (state, is_listed) = (&call.read().await?.state, call.listed_projects()?);
    let is_named = |volume: &Volume| {
        call.asked("project_id").is_none_or(|id| id.parse() == Ok(project_id(state, &volume.project)))
    };
    let listed = state.volumes.values().rev().filter(|volume| is_listed(&volume.project) && is_named(volume));
    listing::answer(call, "volumes", listed.map(|volume| record(call, state, volume)).collect())
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"volume": record(call, state, find(call, state, call.id())?)}))
}

async fn create(call: &Call) -> Reply {
    check_project(call)?;
    let (mut fields, intent) = (call.fields("volume").await?, call.intent());
    let body = CreateVolume {
        name: fields.text("name")?.unwrap_or_else(|| generated_name("volume")),
        size_gib: Some(fields.need_number("size")?),
        image: fields.text("imageRef")?,
        path: None,
        read_only: false,
        lock: Default::default(),
        no_backup: false,
    };
    fields.fixed("multiattach", false, "only one server at a time can write to a volume")?;
    fields.one_of("volume_type", &["__DEFAULT__"], "Holm has no volume types")?;
    fields
        .refuse("availability_zone", "a volume is stored on the node of the first server that attaches it")?;
    for key in ["source_volid", "snapshot_id", "backup_id"] {
        fields.refuse(
            key,
            "Holm copies a volume only with its server. Use `holm vm clone` or `holm vm restore`",
        )?;
    }
    for key in ["description", "metadata"] {
        fields.refuse(key, "Holm stores only the name of a volume")?;
    }
    fields.finish()?;
    let accepted = call.retry(|| volumes::create(&call.app, &intent, &body)).await?;
    let state = &accepted.published.state;
    reply(
        StatusCode::ACCEPTED,
        &json!({"volume": record(call, state, find(call, state, &changed_id(&accepted)?)?)}),
    )
}

/// Terraform sends the unchanged attributes whenever it extends a volume. None of them can change.
async fn update(call: &Call) -> Reply {
    let (mut fields, state) = (call.fields("volume").await?, &call.read().await?.state);
    let shown = record(call, state, find(call, state, call.id())?);
    if fields.text("name")?.is_some_and(|name| shown["name"] != name) {
        return Err(unsupported("Holm cannot rename a volume"));
    }
    if fields.value("metadata").is_some_and(|metadata| metadata != json!({}) && metadata != shown["metadata"])
    {
        return Err(unsupported("Holm stores only the name of a volume, and no metadata"));
    }
    fields.refuse("description", "Holm stores only the name of a volume")?;
    fields.finish()?;
    ok(json!({"volume": shown}))
}

/// Deletes a local volume with its data. The data of a shared volume is not Holm's, and stays.
async fn delete(call: &Call) -> Reply {
    let (state, intent) = (&call.read().await?.state, call.intent());
    let volume = find(call, state, call.id())?;
    let (id, is_local): (VolumeId, _) = (volume.id, volume.is_local());
    let text = id.to_string();
    let query = holm_api::DeleteVolumeQuery { delete_data: is_local, purge: false };
    call.retry(|| volumes::delete(&call.app, &intent, &text, &query)).await?;
    // The name is taken until the node has deleted the file.
    call.settle(&|state| !state.volumes.contains_key(&id)).await;
    accepted()
}

async fn act(call: &Call) -> Reply {
    check_project(call)?;
    let ((action, mut fields), intent) =
        (Fields::of("the body", call.json().await?)?.action()?, call.intent());
    if action != "os-extend" {
        return Err(Failure::invalid(&action, "is not offered, because Holm can only extend a volume"));
    }
    call.audited.lock().action = Some("os-extend");
    let body = ResizeVolume { size_gib: fields.need_number("new_size")? };
    fields.finish()?;
    call.retry(|| volumes::resize(&call.app, &intent, call.id(), &body)).await?;
    accepted()
}

async fn show_limits(call: &Call) -> Reply {
    check_project(call)?;
    let state = &call.read().await?.state;
    let project = call.find_project(state, call.asked("project_id").unwrap_or(call.project.name()))?.name;
    let (limit, used) = amounts(state, &project, DISK_CLASS);
    ok(
        json!({"limits": {"rate": [], "absolute": {"maxTotalVolumeGigabytes": limit, "totalGigabytesUsed": used,
        "maxTotalVolumes": -1, "totalVolumesUsed": state.volumes_of(&project).count(), "maxTotalSnapshots": 0, "totalSnapshotsUsed": 0,
        "maxTotalBackups": 0, "totalBackupsUsed": 0, "maxTotalBackupGigabytes": 0, "totalBackupGigabytesUsed": 0}}}),
    )
}

async fn show_quota(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let project = call.find_project(state, call.id())?;
    let entry = |(limit, used): (i64, u64)| {
        if call.asks_for("usage") {
            json!({"limit": limit, "in_use": used, "reserved": 0})
        } else {
            json!(limit)
        }
    };
    ok(json!({"quota_set": {"id": project.id, "gigabytes": entry(amounts(state, &project.name, DISK_CLASS)),
        "volumes": entry((-1, state.volumes_of(&project.name).count() as u64))}}))
}

async fn update_quota(call: &Call) -> Reply {
    let mut fields = call.fields("quota_set").await?;
    let limit = read_limit(&mut fields, "gigabytes", DISK_CLASS)?;
    fields.one_of(
        "volumes",
        &["-1"],
        "Holm limits the gigabytes of a project, but not the number of its volumes",
    )?;
    // Clients repeat the project of the path.
    fields.one_of("tenant_id", &[call.id()], "the path names that project")?;
    fields.finish()?;
    set_quotas(call, limit.into_iter().collect()).await?;
    show_quota(call).await
}

/// A volume has no zone of its own.
async fn list_zones(_: &Call) -> Reply {
    ok(json!({"availabilityZoneInfo": []}))
}
