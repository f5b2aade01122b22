//! Renders a [`Failure`] as an RFC 9457 problem with the request's id. The outermost layer (`edge.rs`) does this
//! for the failures of handlers and for axum's own refusals, so every failure has the same format.

use axum::body::Body;
use axum::http::{HeaderValue, Response, StatusCode, header};
use holm_api::problem::{FieldError, MEDIA_TYPE};
use holm_api::{Code, Problem, header as holm, message};
use holm_model::limits;
use holm_node_ops::{Failure, next_actions};

fn problem(failure: &Failure, request_id: &str) -> Problem {
    let detail = clipped(&failure.detail);
    Problem {
        kind: format!("urn:holm:problem:{}", failure.code),
        title: failure.code.title().to_owned(),
        status: failure.code.status(),
        code: failure.code,
        next_actions: next_actions::of(std::iter::once(&detail).chain(&failure.hint)),
        detail,
        field_error: failure.field_error().map(|error| FieldError { text: clipped(&error.text), ..error }),
        field: failure.field.as_deref().map(clipped),
        request_id: request_id.to_owned(),
        hint: failure.hint.clone(),
        quota: failure.quota.as_deref().cloned(),
        message_code: failure.message.as_deref().and_then(message::code),
        message_args: failure.message.as_deref().and_then(message::arguments),
    }
}

/// Shortens a text that may quote the client's input, which can be as long as a body.
pub fn clipped(text: &str) -> String {
    let short = limits::clip(text);
    if short.len() < text.len() { short + " …" } else { short }
}

/// Writes the failure a response carries, or is, as a problem. Other responses pass.
pub fn render(mut response: Response<Body>, request_id: &str, method: &str, path: &str) -> Response<Body> {
    let carried = response.extensions_mut().remove::<Failure>();
    let Some(failure) = carried.or_else(|| foreign(&response, method, path)) else { return response };
    let body = serde_json::to_vec(&problem(&failure, request_id)).expect("a problem is plain data");
    let mut problem = Response::new(Body::from(body));
    *problem.status_mut() = response.status();
    let headers = problem.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    if let Some(value) = response.headers_mut().remove(header::CONTENT_RANGE) {
        headers.insert(header::CONTENT_RANGE, value);
    }
    if matches!(failure.code, Code::Unavailable | Code::OutcomeUnknown | Code::TooManyRequests) {
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    }
    if failure.code == Code::Unauthenticated {
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    if failure.code == Code::UpgradeRequired {
        let protocol = match path.rsplit('/').next() {
            Some("screen") => holm::SCREEN_PROTOCOL,
            Some("tunnel") => holm::TUNNEL_PROTOCOL,
            _ => holm::CONSOLE_PROTOCOL,
        };
        headers.insert(header::UPGRADE, HeaderValue::from_static(protocol));
    }
    if failure.duplicate {
        headers.insert(holm::DUPLICATE, HeaderValue::from_static("true"));
    }
    problem
}

/// A refusal that axum made by itself.
fn foreign(response: &Response<Body>, method: &str, path: &str) -> Option<Failure> {
    let status = response.status();
    let written = response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| {
        let kind = kind.as_bytes();
        kind == MEDIA_TYPE.as_bytes() || kind == b"application/json"
    });
    if !(status.is_client_error() || status.is_server_error()) || written {
        return None;
    }
    Some(match status {
        StatusCode::METHOD_NOT_ALLOWED => method_not_allowed(method, path),
        StatusCode::NOT_FOUND => no_such_route(path),
        StatusCode::PAYLOAD_TOO_LARGE => Failure::new(Code::BodyTooLarge, "the body is too large"),
        StatusCode::UNSUPPORTED_MEDIA_TYPE => {
            Failure::new(Code::UnsupportedMediaType, "unsupported media type")
        }
        status if status.is_client_error() => {
            Failure::new(Code::InvalidQuery, format!("the request is not acceptable ({status})"))
        }
        status => Failure::new(Code::Internal, format!("the request failed ({status})")),
    })
}

/// The path does not exist.
pub fn no_such_route(path: &str) -> Failure {
    Failure::new(Code::NoSuchRoute, format!("there is no path `{path}`"))
        .hint("/openapi.json describes every path")
}

/// The path exists, but not with this method.
pub fn method_not_allowed(method: &str, path: &str) -> Failure {
    Failure::new(Code::MethodNotAllowed, format!("`{path}` does not support the method {method}"))
        .hint("the `Allow` header lists the methods of this path")
}

#[cfg(test)]
mod tests {
    use holm_model::reply::Kind;
    use holm_model::{Message, Reason, codes};

    use super::*;

    fn refused(field: &str, message: Message) -> Failure {
        Reason::Invalid { field: field.to_owned(), message }.into()
    }

    #[test]
    fn field_error_comes_from_the_constructor_or_the_code() {
        for (failure, text, continues_name) in [
            (Failure::missing("image", "is required"), "is required", true),
            (Failure::invalid("ip", "`1.2` is short"), "`1.2` is short", false),
            (Failure::invalid("count", "VMs need ids").own_sentence(), "VMs need ids", false),
            (Failure::unknown_reference("vm", Kind::Vm, "web"), "there is no VM `web`", false),
            (refused("ip", codes::no_free_mac()), "all MAC addresses are in use", false),
            (
                refused("ttl_s", codes::too_large(&7200, &60)),
                "must be at most 1 minute, but is 2 hours",
                true,
            ),
        ] {
            let expected = FieldError { text: text.to_owned(), continues_name };
            assert_eq!(problem(&failure, "").field_error, Some(expected));
        }
    }

    #[test]
    fn replaced_detail_has_no_field_error() {
        let failure =
            Failure { detail: "no VM was created".to_owned(), ..Failure::missing("image", "is required") };
        assert_eq!(problem(&failure, "").field_error, None);
    }

    #[test]
    fn command_of_a_hint_is_a_next_action() {
        let actions = problem(&Failure::not_found(Kind::Image, "debian"), "").next_actions;
        let expected = serde_json::json!([{"command": ["holm", "image", "list"], "page": ["images"], "label": "Images"}]);
        assert_eq!(serde_json::json!(actions), expected);
    }
}
