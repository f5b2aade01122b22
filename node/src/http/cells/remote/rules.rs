//! The requests that may pass to a cell, and the headers that may return from it.

use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use holm_api::{Code, header as holm, remote};

use crate::ops::{Failure, Result};

/// The standard headers of the API's responses.
const PASSED: [&str; 13] = [
    "accept-ranges",
    "allow",
    "connection",
    "content-encoding",
    "content-length",
    "content-range",
    "content-type",
    "etag",
    "retry-after",
    "sec-websocket-accept",
    "sec-websocket-protocol",
    "upgrade",
    "x-accel-buffering",
];

#[derive(Debug, PartialEq, Eq)]
pub enum Handling<'a> {
    Pass,
    /// The top must first count the growth of this VM against its quota.
    Resize(&'a str),
}

/// `path` is not decoded, exactly as the cell's router will match it. `is_closed`: the top accepts only TLS.
pub fn handling<'a>(method: &Method, path: &'a str, is_closed: bool) -> Result<Handling<'a>> {
    let segments: Vec<&str> = path.split('/').skip(1).collect();
    let hint = match segments[..] {
        ["v1", first, ..] if first.starts_with("from-") => "only Holm's daemons use this route",
        ["v1", "sessions" | "sign-in-links", ..] => "sign in to the top instead",
        ["v1", "top", ..] if !method.is_safe() => {
            "this would end the connection that carries the request. Send it to a node of the cell"
        }
        ["v1", "cluster", "backup"] if !is_closed => {
            "a backup contains the cell's keys, and an open top does not encrypt its connections. Close the top \
             first, or make the backup on a node of the cell"
        }
        ["v1", "vms", vm, "resize"] if *method == Method::POST => return Ok(Handling::Resize(vm)),
        ["v1", ..] | ["health" | "metrics" | "openapi.json"] => return Ok(Handling::Pass),
        _ => "use a path below /v1, or /health, /metrics or /openapi.json",
    };
    Err(Failure::new(Code::Forbidden, format!("the top does not relay {method} {path} to a cell")).hint(hint))
}

/// Browsers take the response for the top's own, so a stolen cell must not be able to set cookies, redirect a request or run
/// scripts with it. Paths in headers lead back to the cell.
pub fn response_headers(cell: &str, status: StatusCode, theirs: &HeaderMap) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in theirs {
        if ["location", holm::WAIT].contains(&name.as_str()) {
            let path = value.to_str().ok().filter(|path| status.is_success() && path.starts_with("/v1/"));
            if let Some(Ok(path)) = path.map(|path| HeaderValue::try_from(remote::target(cell, path))) {
                headers.insert(name, path);
            }
        } else if name.as_str().starts_with("holm-") || PASSED.contains(&name.as_str()) {
            headers.append(name, value.clone());
        }
    }
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("default-src 'none'; sandbox"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_public_api_is_relayed() {
        for (method, path, expected) in [
            (Method::GET, "/health", Some(Handling::Pass)),
            (Method::GET, "/v1/top", Some(Handling::Pass)),
            (Method::DELETE, "/v1/vms/from-top", Some(Handling::Pass)),
            (Method::POST, "/v1/vms/shop%2Ftill/resize", Some(Handling::Resize("shop%2Ftill"))),
            (Method::DELETE, "/v1/top", None),
            (Method::POST, "/v1/from-top/common", None),
            (Method::GET, "/v1/from-nodes/1/support", None),
            (Method::GET, "/v1/from-cells/link", None),
            (Method::POST, "/v1/sessions", None),
            (Method::GET, "/ui/", None),
            (Method::GET, "/v1/cluster/backup", None),
            (Method::POST, "//v1/from-top/common", None),
            (Method::POST, "/compute/v2.1/servers", None),
        ] {
            assert_eq!(handling(&method, path, false).ok(), expected, "{method} {path}");
        }
        assert!(handling(&Method::GET, "/v1/cluster/backup", true).is_ok());
    }

    #[test]
    fn response_cannot_act_for_the_top() {
        let mut theirs = HeaderMap::new();
        for (name, value) in [("set-cookie", "a=b"), ("location", "/v1/vms/a"), ("holm-wait", "/v1/waits/7")]
        {
            theirs.insert(name, HeaderValue::from_static(value));
        }
        let headers = response_headers("berlin", StatusCode::ACCEPTED, &theirs);
        assert_eq!(headers["location"], "/v1/cells/berlin/api/v1/vms/a");
        assert_eq!(headers["holm-wait"], "/v1/cells/berlin/api/v1/waits/7");
        assert_eq!(headers["content-security-policy"], "default-src 'none'; sandbox");
        assert!(!headers.contains_key("set-cookie"));
        assert!(
            !response_headers("berlin", StatusCode::TEMPORARY_REDIRECT, &theirs).contains_key("location")
        );
    }
}
