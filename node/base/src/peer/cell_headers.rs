//! Filters the headers of a cell's response. Browsers take a relayed response for the top's own, so a stolen cell must not be able
//! to set cookies, redirect a request or run scripts with it.

use holm_api::header as holm;
use holm_vmm::image_store::SPARSE;
use hyper::StatusCode;
use hyper::header::{self, HeaderMap, HeaderValue};

/// The standard headers of the API's responses.
const PASSED: [&str; 12] = [
    "accept-ranges",
    "allow",
    "connection",
    "content-encoding",
    "content-length",
    "content-range",
    "etag",
    "retry-after",
    "sec-websocket-accept",
    "sec-websocket-protocol",
    "upgrade",
    "x-accel-buffering",
];

/// The page may load any script of its own origin, so other media types are replaced.
const MEDIA_TYPES: [&str; 9] = [
    "application/json",
    "application/problem+json",
    "application/x-tar",
    "image/png",
    "text/event-stream",
    "text/plain",
    "text/plain; charset=utf-8",
    "text/plain; version=0.0.4; charset=utf-8",
    SPARSE,
];

pub fn filtered(status: StatusCode, theirs: &HeaderMap) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in theirs {
        let passes = match name.as_str() {
            "location" | holm::WAIT => status.is_success() && value.as_bytes().starts_with(b"/v1/"),
            name => name.starts_with("holm-") || PASSED.contains(&name),
        };
        if passes {
            headers.append(name, value.clone());
        }
    }
    if let Some(kind) = theirs.get(header::CONTENT_TYPE) {
        let known = MEDIA_TYPES.into_iter().find(|known| known.as_bytes() == kind.as_bytes());
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static(known.unwrap_or("application/octet-stream")),
        );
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
    fn response_cannot_act_for_the_top() {
        for (status, name, value, expected) in [
            (200, "set-cookie", "a=b", None),
            (200, "refresh", "0; url=/ui", None),
            (307, "location", "/v1/vms/a", None),
            (202, "location", "//example.com", None),
            (202, "location", "/v1/vms/a", Some("/v1/vms/a")),
            (200, "content-security-policy", "default-src *", Some("default-src 'none'; sandbox")),
            (200, "content-type", "text/html", Some("application/octet-stream")),
            (200, "content-type", "text/plain;a=b,text/javascript", Some("application/octet-stream")),
            (200, "content-type", "application/json", Some("application/json")),
        ] {
            let mut theirs = HeaderMap::new();
            theirs.insert(name, HeaderValue::from_static(value));
            let headers = filtered(StatusCode::from_u16(status).unwrap(), &theirs);
            assert_eq!(headers.get(name).map(|it| it.to_str().unwrap()), expected, "{name}: {value}");
        }
    }
}
