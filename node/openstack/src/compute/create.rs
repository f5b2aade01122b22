//! `POST /servers`: reads Nova's request, and completes it with Nova's defaults.

use axum::http::StatusCode;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use holm_api::vm::OnNoHost;
use holm_api::{Code, CreateVm, PortRequest};
use holm_model::image::{ImageKind, MIN_DISK_GIB};
use holm_model::network::DEFAULT_NETWORK;
use holm_model::{Kind, State};
use holm_node_ops::openstack::default_groups;
use holm_node_ops::{Failure, Result, images, vms};
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::{Value, json};

use super::server_record::{DISK_CONFIG, KEY_NAME, USER_ID};
use super::{flavors, metadata, password};
use crate::call::{Call, Reply, reply, with_header};
use crate::fields::{Fields, unsupported};
use crate::formats::links;
use crate::refused;

pub fn routes() -> Vec<Route> {
    vec![endpoint!(POST, "/servers", create, Operator, Project => "Create {VM}")]
}

/// A request whose networks are none if the client leaves the choice to the server.
struct NewServer {
    vm: CreateVm,
    groups: Vec<String>,
    password: String,
}

async fn create(call: &Call) -> Reply {
    let (mut new, intent) = (read(call, Fields::of("the body", call.json().await?)?)?, call.intent());
    new.vm.password_hash = password::hash(&new.password).await?;
    // Ids always mean the same records, so only a default or a failure needs a state that a quorum confirms.
    let local = call.app.raft.state();
    let has_groups = !new.groups.is_empty() || has_default_group(call, &local.state);
    let body = match complete(call, &local.state, &new) {
        Ok(body) if has_groups && new.vm.networks.is_some() => body,
        _ => {
            if new.groups.is_empty() && default_groups::lacks_default(&call.read().await?.state, &intent) {
                let intent = call.intent();
                call.retry(|| default_groups::create_default(&call.app, &intent)).await?;
            }
            complete(call, &call.read().await?.state, &new)?
        }
    };
    let created = call.retry(|| vms::create::create(&call.app, &intent, &body)).await?;
    let id = created.ids.first().ok_or_else(|| Failure::unexpected(&created.accepted))?;
    let groups = body.networks.iter().flatten().next().and_then(|port| port.security_groups.as_ref());
    let server = json!({
        "id": id,
        "links": links(call, Service::Compute, "servers", id),
        "adminPass": new.password,
        "security_groups": groups.into_iter().flatten().map(|name| json!({"name": name})).collect::<Value>(),
        "OS-DCF:diskConfig": body.metadata.get(DISK_CONFIG).map_or("MANUAL", String::as_str),
    });
    let location = call.url(Service::Compute, format_args!("/servers/{id}"));
    Ok(with_header(reply(StatusCode::ACCEPTED, &json!({"server": server}))?, "location", &location))
}

fn read(call: &Call, mut body: Fields) -> Result<NewServer> {
    let mut server = body.object("server")?;
    let mut vm = CreateVm {
        name: server.need_text("name")?,
        flavor: flavors::stored_id(
            &server.id("flavorRef")?.ok_or_else(|| Failure::missing("flavorRef", "is required"))?,
        ),
        image: server.text("imageRef")?.unwrap_or_default(),
        description: server.text("description")?.unwrap_or_default(),
        tags: server.take("tags")?.unwrap_or_default(),
        metadata: metadata::read(&mut server, "metadata")?.unwrap_or_default(),
        keypairs: server.text("key_name")?.into_iter().collect(),
        networks: read_networks(&mut server)?,
        // Clients expect ERROR soon.
        on_no_host: OnNoHost::Fail,
        ..CreateVm::default()
    };
    let own = [(USER_ID, Some(&call.login()?.user)), (KEY_NAME, vm.keypairs.first())];
    let own = own.map(|(key, value)| (key.to_owned(), value.cloned()));
    let stored = metadata::read_stored(&mut server)?.into_iter().chain(own);
    vm.metadata.extend(stored.filter_map(|(key, value)| Some((key, value?))));
    read_disks(&mut server, &mut vm)?;
    read_count(&mut server, &mut vm)?;
    read_zone(&mut server, &mut vm)?;
    for key in ["os:scheduler_hints", "OS-SCH-HNT:scheduler_hints"] {
        read_hints(body.optional_object(key)?, &mut vm)?;
    }
    let password = server.text("adminPass")?.unwrap_or_default();
    vm.user_data = read_user_data(server.text("user_data")?, &password)?;
    let groups =
        server.objects("security_groups")?.into_iter().flatten().map(|mut group| group.need_text("name"));
    let groups = groups.collect::<Result<_>>()?;
    // Holm always gives keys and user data to the guest on a disk.
    server.flag("config_drive")?;
    server.fixed("return_reservation_id", false, "Holm has no reservations")?;
    server
        .refuse("personality", "Holm does not write into a guest's disk. Use write_files in the user data")?;
    server.finish()?;
    body.finish().map(|()| NewServer { vm, groups, password })
}

fn read_networks(server: &mut Fields) -> Result<Option<Vec<PortRequest>>> {
    let port = |value: Value| {
        let mut port = Fields::of("networks", value)?;
        if port.text("port")?.is_some() {
            return Err(unsupported(refused::PORTS));
        }
        let request = PortRequest {
            network: port.need_text("uuid")?,
            ip: port.text("fixed_ip")?,
            ..PortRequest::default()
        };
        port.finish().map(|()| request)
    };
    match server.value("networks") {
        Some(Value::Array(ports)) if !ports.is_empty() => {
            ports.into_iter().map(port).collect::<Result<_>>().map(Some)
        }
        Some(word) if word == "none" => Ok(Some(Vec::new())),
        Some(word) if word == "auto" => Ok(None),
        None | Some(Value::Array(_)) => Ok(None),
        Some(_) => Err(Failure::invalid("networks", "must be a list, auto or none")),
    }
}

fn read_disks(server: &mut Fields, vm: &mut CreateVm) -> Result<()> {
    for mut disk in server.objects("block_device_mapping_v2")?.into_iter().flatten() {
        let is_root = disk.number::<i64>("boot_index")? == Some(0);
        let (source, destination) = (disk.need_text("source_type")?, disk.text("destination_type")?);
        match (is_root, &*source, destination.as_deref(), disk.text("uuid")?) {
            (true, "image", None | Some("local"), Some(image))
                if vm.image.is_empty() || vm.image == image =>
            {
                vm.image = image;
                disk.fixed("delete_on_termination", true, "Holm deletes the root disk with its server")?;
            }
            (false, "volume", None | Some("volume"), Some(volume)) => {
                vm.volumes.push(volume);
                disk.fixed("delete_on_termination", false, "Holm keeps a volume when its server is deleted")?;
            }
            (true, ..) => {
                return Err(unsupported(
                    "Holm boots a server from a local copy of its image, not from a volume",
                )
                .hint("give an image, and a flavor with the size of disk that you need"));
            }
            (false, ..) => {
                return Err(unsupported("Holm does not create volumes together with a server")
                    .hint("create the volume first, and give it with source_type=volume"));
            }
        }
        disk.one_of("volume_size", &["0"], "the flavor or the volume decides the size")?;
        disk.one_of("device_type", &["disk"], "Holm has only disks")?;
        disk.one_of("disk_bus", &["virtio"], "Holm has only virtio disks")?;
        disk.refuse("device_name", "the guest chooses the names of its devices")?;
        disk.finish()?;
    }
    if vm.image.is_empty() { Err(Failure::missing("imageRef", "is required")) } else { Ok(()) }
}

fn read_count(server: &mut Fields, vm: &mut CreateVm) -> Result<()> {
    let least: u32 = server.number("min_count")?.unwrap_or(1);
    let most = server.number("max_count")?.unwrap_or(least);
    if least == 0 || least > most {
        return Err(Failure::invalid("min_count", "must be between 1 and max_count"));
    }
    if least != 1 && least != most {
        return Err(Failure::invalid(
            "min_count",
            "must be 1 or max_count, because Holm creates all servers or as many as it can",
        ));
    }
    if most > 1 {
        (vm.count, vm.atomic) = (Some(most), Some(least == most));
    }
    Ok(())
}

/// Reads `ZONE`, `ZONE:HOST` or `ZONE:HOST:NODE`, in which each part can be empty.
fn read_zone(server: &mut Fields, vm: &mut CreateVm) -> Result<()> {
    let text = server.text("availability_zone")?.unwrap_or_default();
    let mut parts = text.splitn(3, ':').map(|part| Some(part.to_owned()).filter(|part| !part.is_empty()));
    let [zone, host, node] = [(); 3].map(|()| parts.next().flatten());
    if host.is_some() && node.is_some() && host != node {
        return Err(Failure::invalid("availability_zone", "names a host and a different hypervisor"));
    }
    (vm.availability_zone, vm.node) = (zone, host.or(node));
    Ok(())
}

fn read_hints(mut hints: Fields, vm: &mut CreateVm) -> Result<()> {
    vm.group = hints.text("group")?.or(vm.group.take());
    for (key, list) in [("different_host", &mut vm.different_host), ("same_host", &mut vm.same_host)] {
        let ids = hints.value(key).map(|ids| if ids.is_array() { ids } else { json!([ids]) });
        let ids = ids.map(serde_json::from_value::<Vec<String>>).transpose();
        list.extend(ids.map_err(|error| Failure::invalid(key, error))?.into_iter().flatten());
    }
    hints.finish()
}

/// The user's own data could override the password without a message.
fn read_user_data(encoded: Option<String>, password: &str) -> Result<Option<String>> {
    match (encoded, password) {
        (None, _) => Ok(None),
        (Some(encoded), "") => {
            let bytes = BASE64_STANDARD.decode(encoded.split_whitespace().collect::<String>());
            let bytes = bytes.map_err(|_| Failure::invalid("user_data", "is not valid base64"))?;
            let text = String::from_utf8(bytes);
            text.map(Some)
                .map_err(|_| Failure::invalid("user_data", "must be text in UTF-8, without compression"))
        }
        (Some(_), _) => Err(Failure::invalid(
            "adminPass",
            "cannot be combined with user data. Set `password` in the user data",
        )),
    }
}

fn has_default_group(call: &Call, state: &State) -> bool {
    state.find_security_group(call.project.name(), default_groups::DEFAULT).is_some()
}

/// Adds the defaults that depend on the cluster's records.
fn complete(call: &Call, state: &State, new: &NewServer) -> Result<CreateVm> {
    let (mut vm, project) = (new.vm.clone(), call.project.name());
    let flavor = state
        .find_flavor(&vm.flavor)
        .ok_or_else(|| Failure::unknown_reference("flavorRef", Kind::Flavor, &vm.flavor))?;
    let image = images::find_for_vm(state, project, "imageRef", &vm.image)?;
    // A disk of 0 means the size of the image.
    if flavor.size.disk_gib == 0 && image.kind != ImageKind::Kernel {
        vm.disk_gib =
            images::minimum(&image.properties, MIN_DISK_GIB).max(Some(image.disk_bytes().div_ceil(1 << 30)));
    }
    // This API does not reach into cells.
    vm.cell = state.cluster.as_ref().filter(|_| !state.cells.is_empty()).map(|cluster| cluster.name.clone());
    let mut ports = vm.networks.take().map_or_else(|| default_ports(state, project), Ok)?;
    if ports.is_empty() && new.groups.iter().any(|name| name != default_groups::DEFAULT) {
        return Err(Failure::invalid("security_groups", "need a network"));
    }
    let default = has_default_group(call, state).then(|| vec![default_groups::DEFAULT.to_owned()]);
    let groups = Some(new.groups.clone()).filter(|groups| !groups.is_empty()).or(default);
    ports.iter_mut().for_each(|port| port.security_groups.clone_from(&groups));
    Ok(CreateVm { networks: Some(ports), ..vm })
}

/// The project's only network, or else the network `default`.
fn default_ports(state: &State, project: &str) -> Result<Vec<PortRequest>> {
    let own: Vec<_> = state.networks_of(project).collect();
    let network = match (&own[..], state.find_usable_network(project, DEFAULT_NETWORK)) {
        (&[only], _) => Some(only),
        ([_, _, ..], None) => {
            return Err(Failure::new(
                Code::WrongState,
                "the project has several networks, so you must name one",
            ));
        }
        (_, default) => default,
    };
    Ok(network
        .map(|it| PortRequest { network: it.id.to_string(), ..PortRequest::default() })
        .into_iter()
        .collect())
}
