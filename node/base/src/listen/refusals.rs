//! The responses to requests that never reach the router.

use axum::body::Body;
use axum::http::{HeaderValue, Request, Response, StatusCode, header};
use holm_api::problem::MEDIA_TYPE;
use holm_api::{Code, Problem};
use uuid::Uuid;

/// Sends a browser to the same page over TLS. Browsers try `http` when the user types an address with a port.
pub fn redirect<B>(request: &Request<B>) -> Option<Response<Body>> {
    let path = request.uri().path();
    let is_page = matches!(path, "/" | "/ui") || path.starts_with("/ui/");
    let host = request.headers().get(header::HOST).filter(|_| is_page)?.to_str().ok()?;
    let response = Response::builder().status(StatusCode::TEMPORARY_REDIRECT);
    response.header(header::LOCATION, format!("https://{host}{path}")).body(Body::empty()).ok()
}

/// The response to a request without TLS in a closed cluster.
pub fn plain_text() -> Response<Body> {
    let mut response = problem(
        Code::UpgradeRequired,
        "this cluster is closed and accepts only TLS connections".to_owned(),
        "run `holm login` with a login from `holm access token create NAME --role ROLE`. Root on a node needs no login. \
         A reverse proxy must be a `--trusted-proxy` of `holm access web set`, and must send `X-Forwarded-Proto: https`",
    );
    response.headers_mut().insert(header::UPGRADE, HeaderValue::from_static("TLS/1.3"));
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("upgrade, close"));
    response
}

/// A refusal that ends its connection.
pub fn problem(code: Code, detail: String, hint: &str) -> Response<Body> {
    let problem = Problem {
        kind: format!("urn:holm:problem:{code}"),
        title: code.title().to_owned(),
        status: code.status(),
        code,
        detail,
        field: None,
        request_id: Uuid::now_v7().to_string(),
        message_code: None,
        message_args: None,
        field_error: None,
        next_actions: Vec::new(),
        hint: Some(hint.to_owned()),
        quota: None,
    };
    Response::builder()
        .status(code.status())
        .header(header::CONTENT_TYPE, MEDIA_TYPE)
        .header(header::CONNECTION, "close")
        .body(Body::from(serde_json::to_vec(&problem).expect("a problem is plain data")))
        .expect("the status and the headers are constants")
}
