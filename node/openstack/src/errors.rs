//! The layer around the OpenStack paths. It adds their headers, and writes each failure in the format of its service.

use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use holm_api::Code;
use holm_node_ops::Failure;
use holm_node_server::edge::RequestId;
use holm_node_server::openstack::{PATIENCE, Service};
use holm_node_server::problem::clipped;
use serde_json::{Value, json};

use super::call::{reply, with_header};
use super::{microversion, refused};

/// Holm's fields, with the names that they have in the requests of OpenStack clients.
const FIELDS: [(&str, &str); 12] = [
    ("count", "max_count"),
    ("disk_gib", "disk"),
    ("extra_addresses", "allowed_address_pairs"),
    ("ip", "fixed_ip"),
    ("keypairs", "key_name"),
    ("memory_mib", "ram"),
    ("ports", "port_range"),
    ("remote_subnet", "remote_ip_prefix"),
    ("resolvers", "dns_nameservers"),
    ("size_gib", "size"),
    ("subnet", "cidr"),
    ("subnet6", "cidr"),
];

/// Wraps one request. Those for other paths pass unchanged.
pub async fn around<F: Future<Output = Response>>(
    request: Request,
    next: impl FnOnce(Request) -> F,
) -> Response {
    let Some(service) = Service::of(request.uri().path()) else { return next(request).await };
    let id = request.extensions().get::<RequestId>().map(|id| format!("req-{}", id.0)).unwrap_or_default();
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let version = (service == Service::Compute).then(|| microversion::requested(request.headers()));
    let mut response = match &version {
        Some(Err(sentence)) => render(service, StatusCode::NOT_ACCEPTABLE, sentence),
        _ => next(request).await,
    };
    if let Some(failure) = response.extensions_mut().remove::<Failure>() {
        let (status, message) = translate(failure, &method, uri.path());
        response = render(service, status, &message);
    }
    if let Some(Ok(minor)) = version {
        response = with_header(response, "openstack-api-version", &format!("compute 2.{minor}"));
        response = with_header(response, "x-openstack-nova-api-version", &format!("2.{minor}"));
        response = with_header(response, "vary", "OpenStack-API-Version, X-OpenStack-Nova-API-Version");
        response = with_header(response, "x-compute-request-id", &id);
    }
    with_header(response, "x-openstack-request-id", &id)
}

/// The status and the sentence that a client prints.
fn translate(failure: Failure, method: &Method, path: &str) -> (StatusCode, String) {
    let Failure { code, mut detail, mut hint, quota, .. } = failure;
    let mut status = StatusCode::from_u16(code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    match code {
        Code::NoSuchRoute | Code::MethodNotAllowed => {
            let known = refused::sentence(path);
            // Clients look a name up by its path first, and understand only 404 there.
            status = if matches!(*method, Method::GET | Method::HEAD) {
                StatusCode::NOT_FOUND
            } else {
                StatusCode::BAD_REQUEST
            };
            detail = known.map_or_else(|| format!("Holm does not offer {method} {path}"), str::to_owned);
            hint = known
                .is_none()
                .then(|| "the page OpenStack clients in Holm's manual lists what works".to_owned());
        }
        Code::QuotaExceeded => {
            let class = quota.as_ref().map_or("", |quota| &quota.class);
            let name =
                super::compute::QUOTAS.iter().find(|(_, of)| *of == class).map_or(class, |(name, _)| name);
            (status, detail) = (StatusCode::FORBIDDEN, format!("Quota exceeded for {name}: {detail}"));
        }
        Code::Unavailable => {
            hint = Some(format!(
                "the request did not complete within {} s. Run `holm check`, and try again",
                PATIENCE.as_secs()
            ));
        }
        Code::OutcomeUnknown => {
            hint = Some("the request may still take effect. Check that before you repeat it".to_owned())
        }
        Code::RevisionMismatch => (status, hint) = (StatusCode::CONFLICT, Some("try again".to_owned())),
        _ if status == StatusCode::UNPROCESSABLE_ENTITY => status = StatusCode::BAD_REQUEST,
        _ => {}
    }
    let renamed = detail.split_once(": ").and_then(|(field, rest)| {
        FIELDS.iter().find(|(own, _)| *own == field).map(|(_, theirs)| format!("{theirs}: {rest}"))
    });
    let detail = clipped(&renamed.unwrap_or(detail));
    (status, hint.map_or_else(|| format!("{detail}."), |hint| format!("{detail} ({hint}).")))
}

fn render(service: Service, status: StatusCode, message: &str) -> Response {
    let (code, title) = (status.as_u16(), status.canonical_reason().unwrap_or_default());
    let body: Value = match service {
        Service::Identity => json!({"error": {"code": code, "title": title, "message": message}}),
        Service::Image => json!({"code": format!("{code} {title}"), "title": title, "message": message}),
        Service::Network => {
            json!({"NeutronError": {"type": title.replace(' ', ""), "message": message, "detail": ""}})
        }
        Service::Compute | Service::Volume => {
            let kind = match code {
                400 => "badRequest",
                401 => "unauthorized",
                403 => "forbidden",
                404 => "itemNotFound",
                409 => "conflictingRequest",
                _ => "computeFault",
            };
            json!({kind: {"code": code, "message": message}})
        }
    };
    reply(status, &body).into_response()
}
