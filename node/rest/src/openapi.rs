//! Builds the OpenAPI 3.1 document from the handlers, and adds the parts that all operations share. This module exists
//! only in tests, which keep `node/openapi.json` equal to its result. The daemon serves that file.

mod bodies;
mod bounds;
mod security;

use axum::http::StatusCode;
use holm_api::Problem;
use holm_api::problem::MEDIA_TYPE;
use holm_node_base::access::route_policy::{Policy, Scope};
use holm_node_server::Route;
use utoipa::OpenApi as _;
use utoipa::openapi::header::HeaderBuilder;
use utoipa::openapi::path::Operation;
use utoipa::openapi::{Content, OpenApi, Ref, RefOr, Response};

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "Holm",
        description = "The REST API of Holm, which runs virtual machines on a few machines. Every node serves the whole API."
    ),
    components(schemas(Problem))
)]
struct Base;

/// The document of the routes that have a description.
pub fn document(routes: &[Route]) -> OpenApi {
    let (mut document, mut schemas) = (Base::openapi(), Vec::new());
    for route in routes {
        let Some(describe) = route.describe else { continue };
        let (methods, mut operation) = describe(&mut schemas);
        complete(&mut operation);
        bodies::correct(&mut operation);
        add_rights(&mut operation, route.policy);
        document.paths.add_path_operation(&route.path, methods, operation);
    }
    let components = document.components.get_or_insert_default();
    components.schemas.extend(schemas);
    security::declare(components);
    bounds::describe(&mut document);
    document
}

/// Adds the parts that all operations share.
fn complete(operation: &mut Operation) {
    // Handlers are named within their module; ids must be unique in the document.
    let resource = operation.tags.iter().flatten().next().cloned().unwrap_or_default();
    operation.operation_id = operation.operation_id.take().map(|id| format!("{resource}_{id}"));
    for (status, response) in &mut operation.responses.responses {
        if let RefOr::T(response) = response
            && response.description.is_empty()
        {
            response.description = reason(status).to_owned();
        }
    }
    if let Some(RefOr::T(accepted)) = operation.responses.responses.get_mut("202") {
        let text = "A path that returns the fields of `WaitStatus`. Read it until `state` is not `running`.";
        let header = HeaderBuilder::new().description(Some(text)).build();
        accepted.headers.insert("Holm-Wait".to_owned(), RefOr::T(header));
    }
    let mut problem = Response::new("The request failed");
    let content = Content::new(Some(Ref::from_schema_name("Problem")));
    problem.content.insert(MEDIA_TYPE.to_owned(), RefOr::T(content));
    operation.responses.responses.insert("default".to_owned(), RefOr::T(problem));
}

/// States the rights in the description, and in `security` and `x-holm-rights` for programs.
fn add_rights(operation: &mut Operation, rights: Policy) {
    if rights.scope != Scope::Public {
        security::require(operation);
    }
    let role = rights.role.as_str();
    let sentence = match rights.scope {
        Scope::Public => "Requires no credential.".to_owned(),
        Scope::Project => format!("Requires the {role} role."),
        Scope::NamedProject => format!("Requires the {role} role and access to the project in the path."),
        Scope::Cluster => format!("Requires the {role} role and access to all projects."),
    };
    operation.description = Some(match operation.description.take() {
        Some(description) => format!("{description}\n\n{sentence}"),
        None => sentence,
    });
    // One extension, because several would appear in random order.
    let declared = serde_json::json!({ "role": role, "scope": rights.scope.as_str() });
    operation.extensions.get_or_insert_default().insert("x-holm-rights".to_owned(), declared);
}

fn reason(status: &str) -> &'static str {
    let status = status.parse().ok().and_then(|status| StatusCode::from_u16(status).ok());
    status.and_then(|status| status.canonical_reason()).unwrap_or("The response")
}
