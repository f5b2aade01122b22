//! Commands with several names, of which some may not exist, against a real server.

use serde_json::json;

use super::*;
use crate::args::Format;
use crate::client::test_server::{Act, TestServer};
use crate::client::{Client, Endpoint};
use crate::output::Output;

/// A server that knows the images `a` and `b`.
async fn server() -> TestServer {
    TestServer::start(|_, got| {
        let name = got.target.rsplit('/').next().unwrap_or_default();
        match (got.target.as_str(), &got.method) {
            ("/health", _) => Act::health(7),
            (_, &Method::DELETE) => Act::json(202, &json!({"id": name, "name": "x", "revision": 8})),
            (_, _) if name == "shared" => {
                Act::json(200, &json!({"id": "id-shared", "name": name, "project": "default"}))
            }
            _ if ["a", "b"].contains(&name) => {
                Act::json(200, &json!({"id": format!("id-{name}"), "name": name}))
            }
            _ => Act::problem(404, "not_found", &format!("there is no image `{name}`")),
        }
    })
    .await
}

/// Deletes `names`, and returns the outcome with the ids that were deleted.
async fn deleted(names: &[&str], if_exists: bool) -> (Result<(), Error>, Vec<String>) {
    deleted_from("default", names, if_exists).await
}

async fn deleted_from(project: &str, names: &[&str], if_exists: bool) -> (Result<(), Error>, Vec<String>) {
    let server = server().await;
    let endpoint = Endpoint::parse(&server.address.to_string()).unwrap();
    let output = Output::new(Format::Name);
    let cx = Context {
        client: Client::new(vec![endpoint]),
        output,
        project: project.into(),
        is_project_chosen: true,
        context: None,
    };
    let names = names.iter().map(ToString::to_string).collect();
    let outcome = delete(&cx, "images", "image", &Delete { names, missing: IfExists { if_exists } }).await;
    let deleted = server.got().into_iter().filter(|got| got.method == Method::DELETE).map(|got| got.target);
    (outcome, deleted.collect())
}

#[tokio::test]
async fn unknown_name_means_that_nothing_is_deleted() {
    let (outcome, deleted) = deleted(&["a", "backup", "b"], false).await;
    let error = outcome.unwrap_err();
    assert_eq!(
        (error.exit_code(), error.to_string()),
        (1, "there is no image `backup`, so no records were deleted".into())
    );
    assert!(deleted.is_empty(), "{deleted:?}");
}

#[tokio::test]
async fn with_if_exists_the_unknown_names_are_left_out() {
    let (outcome, deleted) = deleted(&["a", "backup", "b", "a"], true).await;
    outcome.unwrap();
    assert_eq!(deleted, ["/v1/images/id-a", "/v1/images/id-b"]);
}

#[tokio::test]
async fn a_record_that_all_projects_share_is_deleted_from_its_own_project_only() {
    let (outcome, deleted) = deleted_from("b", &["shared"], false).await;
    assert_eq!(outcome.unwrap_err().to_string(), "`shared` belongs to project `default`, not to `b`");
    assert!(deleted.is_empty(), "{deleted:?}");
    let (outcome, deleted) = deleted_from("default", &["shared"], false).await;
    outcome.unwrap();
    assert_eq!(deleted, ["/v1/images/id-shared"]);
}
