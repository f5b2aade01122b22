//! `/networks`. A new network is empty until it gets its IPv4 subnet. Those of the project `default` are shared.

use holm_api::PatchNetwork;
use holm_model::network::{EmptyNetwork, Network, NetworkKind};
use holm_model::project::DEFAULT;
use holm_model::{Kind, State};
use holm_node_ops::networks::{self, empty};
use holm_node_ops::{Failure, Result};
use holm_node_server::Route;
use serde_json::{Value, json};

use super::owner::{intent_for_owner, owned};
use super::subnets;
use crate::call::{Call, Reply, created, no_content, ok};
use crate::fields::Fields;
use crate::formats::{changed_id, generated_name};
use crate::listing;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/networks", list, Reader, Project),
        endpoint!(POST, "/networks", create, Operator, Project => "Create {network}"),
        endpoint!(GET, "/networks/{id}", show, Reader, Project),
        endpoint!(PUT, "/networks/{id}", update, Operator, Project => "Change {network=id}"),
        endpoint!(DELETE, "/networks/{id}", delete, Operator, Project => "Delete {network=id}"),
    ]
}

/// A network with a subnet that the caller may see.
pub fn find<'a>(call: &Call, state: &'a State, id: &str) -> Result<&'a Network> {
    let found =
        networks::find(state, &call.project, id).or_else(|_| networks::find_usable(state, &call.project, id));
    Ok(&state.networks[&found?])
}

fn empty_record(state: &State, network: &EmptyNetwork) -> Value {
    let record = json!({"id": network.id, "name": network.name, "description": network.description, "status": "ACTIVE",
        "admin_state_up": true, "shared": network.project == DEFAULT, "router:external": false, "port_security_enabled": true,
        "availability_zones": [], "availability_zone_hints": [], "subnets": [], "revision_number": network.revision});
    owned(record, state, &network.project, network.created_at)
}

fn record(state: &State, network: &Network) -> Value {
    let Network { id, project, name, created_at, revision, settings, .. } = network.clone();
    let description = settings.labels.description;
    let mut record =
        empty_record(state, &EmptyNetwork { id, project, name, description, created_at, revision });
    record["subnets"] = json!(subnets::of(network).map(|subnet| subnet.id()).collect::<Vec<_>>());
    if let NetworkKind::Bridge(bridge) = &network.kind {
        record["provider:network_type"] = if bridge.vlan.is_some() { "vlan" } else { "flat" }.into();
        (record["provider:physical_network"], record["provider:segmentation_id"]) =
            (json!(bridge.device), json!(bridge.vlan));
    }
    record
}

fn find_record(call: &Call, state: &State, id: &str) -> Result<Value> {
    let shared = || state.find_empty_network(DEFAULT, id).filter(|network| network.project == DEFAULT);
    match (empty::find(state, &call.project, id), find(call, state, id)) {
        (Ok(network), _) => Ok(empty_record(state, network)),
        (_, Ok(network)) => Ok(record(state, network)),
        _ => shared()
            .map(|network| empty_record(state, network))
            .ok_or_else(|| Failure::not_found(Kind::Network, id)),
    }
}

async fn list(call: &Call) -> Reply {
    let (state, is_listed) = (&call.read().await?.state, call.listed_projects()?);
    let is_shown = |project: &str| project == DEFAULT || is_listed(project);
    let complete = state.networks.values().filter(|it| is_shown(&it.project)).map(|it| record(state, it));
    let empty =
        state.empty_networks.values().filter(|it| is_shown(&it.project)).map(|it| empty_record(state, it));
    listing::answer(call, "networks", complete.chain(empty).collect())
}

async fn show(call: &Call) -> Reply {
    ok(json!({"network": find_record(call, &call.read().await?.state, call.id())?}))
}

fn finish(mut fields: Fields) -> Result<()> {
    let lan = "an administrator connects the site's LAN with `holm network create NAME --device DEVICE`";
    fields.fixed("admin_state_up", true, "Holm cannot disable a network")?;
    fields.fixed(
        "port_security_enabled",
        true,
        "Holm always prevents spoofing. An administrator can add allowed address pairs",
    )?;
    fields.fixed("router:external", false, lan)?;
    fields.one_of("provider:network_type", &["vxlan"], lan)?;
    fields.refuse("provider:physical_network", lan)?;
    fields.refuse("mtu", "Holm derives the MTU from the links between the nodes")?;
    fields.finish()
}

async fn create(call: &Call) -> Reply {
    let mut fields = call.fields("network").await?;
    let name = fields.text("name")?.unwrap_or_else(|| generated_name("network"));
    let (description, mut intent) =
        (fields.text("description")?.unwrap_or_default(), intent_for_owner(call, &mut fields).await?);
    match fields.flag("shared")? {
        Some(true) => intent = call.intent_in(DEFAULT).map_err(|failure| failure.hint(SHARING))?,
        Some(false) if intent.project.name() == DEFAULT => {
            return Err(Failure::invalid(
                "shared",
                format!("cannot be false, because {SHARING}. Use another project"),
            ));
        }
        _ => {}
    }
    finish(fields)?;
    let accepted = call.retry(|| empty::create(&call.app, &intent, &name, &description)).await?;
    created(json!({"network": find_record(call, &accepted.published.state, &changed_id(&accepted)?)?}))
}

const SHARING: &str = "Holm shares exactly the networks of the project default";

async fn update(call: &Call) -> Reply {
    let (mut fields, intent, state) =
        (call.fields("network").await?, call.intent(), &call.read().await?.state);
    let before = find_record(call, state, call.id())?;
    let description: Option<String> = fields.take("description")?;
    fields.one_of(
        "name",
        &[before["name"].as_str().unwrap_or_default()],
        "the names of a network's guests depend on it",
    )?;
    fields.fixed("shared", before["shared"] == true, SHARING)?;
    finish(fields)?;
    let (app, id, unchanged) = (&call.app, call.id(), PatchNetwork::default());
    match description {
        Some(text) if empty::find(state, &call.project, id).is_ok() => {
            drop(call.retry(|| empty::describe(app, &intent, id, &text)).await?)
        }
        Some(text) => {
            let describe =
                |labels: &mut holm_model::network::NetworkLabels| labels.description.clone_from(&text);
            call.retry(|| networks::update_with_labels(app, &intent, id, &unchanged, &describe)).await?;
        }
        None => {}
    }
    show(call).await
}

async fn delete(call: &Call) -> Reply {
    let intent = call.intent();
    call.retry(|| async {
        match empty::find(&call.read().await?.state, &call.project, call.id()).is_ok() {
            true => empty::delete(&call.app, &intent, call.id()).await,
            false => networks::delete(&call.app, &intent, call.id()).await,
        }
    })
    .await?;
    no_content()
}
