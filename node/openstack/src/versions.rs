//! The version documents of the services.

use axum::http::StatusCode;
use holm_node_ops::Result;
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::{Value, json};

use super::call::{Call, Reply, ok, reply};
use super::formats::not_found;
use super::microversion::{GREATEST, LEAST};

const UPDATED: &str = "2026-12-01T00:00:00Z";

pub fn routes() -> Vec<Route> {
    let mut routes = Vec::new();
    for slash in ["", "/"] {
        for service in Service::ALL {
            routes.push(endpoint!(GET, &format!("/{}{slash}", service.name()), list, Reader, Public));
            routes.push(endpoint!(GET, &format!("{}{slash}", service.root()), show, Reader, Public));
        }
        routes.push(endpoint!(GET, &format!("/compute/v2{slash}"), show_legacy, Reader, Public));
    }
    routes
}

fn service(call: &Call) -> Result<Service> {
    Service::of(call.parts.uri.path()).ok_or_else(|| not_found("service", call.parts.uri.path()))
}

fn document(call: &Call, service: Service) -> Value {
    let mut document = match service {
        Service::Identity => json!({"id": "v3.14", "status": "stable", "media-types": [
            {"base": "application/json", "type": "application/vnd.openstack.identity-v3+json"}]}),
        Service::Compute => {
            json!({"id": "v2.1", "status": "CURRENT", "min_version": format!("2.{LEAST}"), "version": format!("2.{GREATEST}")})
        }
        Service::Image => json!({"id": "v2.2", "status": "CURRENT"}),
        Service::Network => json!({"id": "v2.0", "status": "CURRENT"}),
        Service::Volume => json!({"id": "v3.0", "status": "CURRENT", "min_version": "3.0", "version": "3.0"}),
    };
    document["updated"] = UPDATED.into();
    document["links"] = json!([{"rel": "self", "href": call.url(service, "/")}]);
    document
}

/// Nova always lists version 2.0, and tools check for that. Holm serves only its document, and marks it as deprecated.
fn legacy(call: &Call) -> Value {
    json!({"id": "v2.0", "status": "DEPRECATED", "min_version": "", "version": "", "updated": UPDATED,
        "links": [{"rel": "self", "href": format!("{}/compute/v2/", call.base)}]})
}

async fn list(call: &Call) -> Reply {
    let service = service(call)?;
    let current = document(call, service);
    match service {
        Service::Identity => reply(StatusCode::MULTIPLE_CHOICES, &json!({"versions": {"values": [current]}})),
        Service::Compute => ok(json!({"versions": [legacy(call), current]})),
        Service::Network => ok(json!({"versions": [current]})),
        Service::Image | Service::Volume => {
            reply(StatusCode::MULTIPLE_CHOICES, &json!({"versions": [current]}))
        }
    }
}

async fn show(call: &Call) -> Reply {
    ok(json!({"version": document(call, service(call)?)}))
}

async fn show_legacy(call: &Call) -> Reply {
    ok(json!({"version": legacy(call)}))
}
