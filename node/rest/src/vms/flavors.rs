//! `/v1/flavors`: named sizes of VMs.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{CreateFlavor, Deleted, Flavor, List, ListQuery, PatchFlavor, ReadQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{FlavorId, State as Model, flavor};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Project, Result, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Project, AllCells, Relayed => "Create {flavor}", AtOnce),
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(show, Reader, Project, OwnCells, Relayed),
        route!(update, Administrator, Project, AllCells, Relayed => "Change {flavor}", AtOnce),
        route!(delete, Administrator, Project, AllCells, Relayed => "Delete {flavor}", Recorded),
    ]
}

/// Create a flavor.
#[documented(post, path = "/v1/flavors", tag = "flavors", params(WriteHeaders),
    request_body = CreateFlavor,
    responses((status = 201, body = Flavor)))]
async fn create(State(app): State<Shared>, change: Change<CreateFlavor>) -> Result<Answer<Flavor>> {
    let Change { body, intent } = change;
    let accepted = ops::flavors::create(&app, &intent, &body).await?;
    let mut answer = created::<Flavor>(&app, &intent, "/v1/flavors", &accepted)?;
    answer.body.warnings = ops::flavors::warnings(&body);
    Ok(answer)
}

/// List flavors.
#[documented(get, path = "/v1/flavors", tag = "flavors", params(ListQuery),
    responses((status = 200, body = List<Flavor>)))]
async fn list(request: ListRequest<Flavor>) -> Result<Answer<List<Flavor>>> {
    request.answer().await
}

/// Show a flavor.
#[documented(get, path = "/v1/flavors/{flavor}", tag = "flavors",
    params(("flavor" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Flavor)))]
async fn show(request: ShowRequest<Flavor>) -> Result<Answer<Flavor>> {
    request.answer().await
}

/// Change the extra specs of a flavor.
///
/// VMs that were created from the flavor keep their extra specs.
#[documented(patch, path = "/v1/flavors/{flavor}", tag = "flavors",
    params(("flavor" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchFlavor,
    responses((status = 200, body = Flavor)))]
async fn update(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchFlavor>,
) -> Result<Answer<Flavor>> {
    let accepted = ops::flavors::update(&app, &change.intent, &name, &change.body).await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Delete a flavor.
///
/// VMs that were created from the flavor keep their sizes.
#[documented(delete, path = "/v1/flavors/{flavor}", tag = "flavors",
    params(("flavor" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::flavors::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<Flavor>(&accepted)
}

fn shown(flavor: &flavor::Flavor) -> Flavor {
    Flavor {
        id: flavor.id.0,
        name: flavor.name.clone(),
        vcpus: flavor.size.vcpus,
        memory_mib: flavor.size.memory_mib,
        disk_gib: flavor.size.disk_gib,
        extra_specs: flavor.extra_specs.clone(),
        created_at: timestamp(flavor.created_at),
        revision: flavor.revision.0,
        warnings: Vec::new(),
    }
}

impl Listed for Flavor {
    type Key = FlavorId;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<FlavorId>) -> Result<impl Items<'a, Self>> {
        Ok(view.state.flavors.range(keys).map(|(id, record)| (*id, shown(record))))
    }
}

impl Record for Flavor {
    const KIND: Kind = Kind::Flavor;
    type Id = FlavorId;

    fn find(state: &Model, _: &Project, name: &str) -> Result<FlavorId> {
        ops::flavors::find(state, name)
    }

    fn show(view: &View<'_>, id: &FlavorId) -> Option<Self> {
        view.state.flavors.get(id).map(shown)
    }

    changed_by!(Outcome::Flavor);
    name_and_revision!();
}
