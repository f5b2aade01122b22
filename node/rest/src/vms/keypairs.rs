//! `/v1/keypairs`: public SSH keys by name.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use axum::extract::State;
use holm_api::{CreateKeypair, Deleted, Keypair, List, ProjectListQuery, ReadQuery, ssh_key};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{State as Model, guest};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Project, Result, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, ProjectHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Operator, Project, AllCells, Relayed => "Create {key_pair}", AtOnce),
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(show, Reader, Project, OwnCells, Relayed),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {key_pair=keypair}", Recorded),
    ]
}

/// Create a key pair from a public SSH key.
#[documented(post, path = "/v1/keypairs", tag = "keypairs", params(WriteHeaders),
    request_body = CreateKeypair,
    responses((status = 201, body = Keypair)))]
async fn create(State(app): State<Shared>, change: Change<CreateKeypair>) -> Result<Answer<Keypair>> {
    let Change { body, intent } = change;
    let accepted = ops::keypairs::create(&app, &intent, &body).await?;
    created(&app, &intent, "/v1/keypairs", &accepted)
}

/// List key pairs by name.
#[documented(get, path = "/v1/keypairs", tag = "keypairs", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Keypair>)))]
async fn list(request: ListRequest<Keypair>) -> Result<Answer<List<Keypair>>> {
    request.answer().await
}

/// Show a key pair.
#[documented(get, path = "/v1/keypairs/{keypair}", tag = "keypairs",
    params(("keypair" = String, Path, description = "Name"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Keypair)))]
async fn show(request: ShowRequest<Keypair>) -> Result<Answer<Keypair>> {
    request.answer().await
}

/// Delete a key pair.
///
/// VMs that were created with the key keep it.
#[documented(delete, path = "/v1/keypairs/{keypair}", tag = "keypairs",
    params(("keypair" = String, Path, description = "Name"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::keypairs::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<Keypair>(&accepted)
}

fn shown(keypair: &guest::Keypair) -> Keypair {
    Keypair {
        id: keypair.name.clone(),
        name: keypair.name.clone(),
        project: keypair.project.clone(),
        public_key: keypair.public_key.clone(),
        fingerprint: ssh_key::fingerprint(&keypair.public_key),
        created_at: timestamp(keypair.created_at),
        revision: keypair.revision.0,
    }
}

impl Listed for Keypair {
    type Key = String;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<String>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let wanted = move |keypair: &&guest::Keypair| query.all_projects || keypair.project == project;
        let wanted = view.state.keypairs.values().filter(wanted);
        // Sorted by project and name, neither of which contains `/`.
        let by_name =
            |keypair: &'a guest::Keypair| (format!("{}/{}", keypair.project, keypair.name), keypair);
        let keypairs: BTreeMap<String, &guest::Keypair> = wanted.map(by_name).collect();
        let keypairs = keypairs.into_iter().filter(move |(key, _)| keys.contains(key));
        Ok(keypairs.map(|(key, keypair)| (key, shown(keypair))))
    }
}

impl Record for Keypair {
    const KIND: Kind = Kind::Keypair;
    type Id = String;

    fn find(state: &Model, project: &Project, name: &str) -> Result<String> {
        ops::keypairs::find(state, project, name)
    }

    fn show(view: &View<'_>, id: &String) -> Option<Self> {
        let key = (view.project.name().to_owned(), id.clone());
        view.state.keypairs.get(&key).map(shown)
    }

    changed_by!(Outcome::Keypair);
    name_and_revision!();
}
