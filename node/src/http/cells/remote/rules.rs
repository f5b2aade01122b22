//! The requests that may pass to a cell, and the paths that return from it.

use axum::http::{HeaderMap, HeaderValue, Method};
use holm_api::{Code, header as holm, remote};

use crate::ops::{Failure, Result};

#[derive(Debug, PartialEq, Eq)]
pub enum Handling<'a> {
    Pass,
    /// The top must first count the growth of this VM against its quota.
    Resize(&'a str),
    /// The restore of this item of the trash may need the top's quota.
    Restore(&'a str),
}

/// `path` is not decoded, exactly as the cell's router will match it. `is_closed`: the top accepts only TLS.
pub fn handling<'a>(method: &Method, path: &'a str, is_closed: bool) -> Result<Handling<'a>> {
    let segments: Vec<&str> = path.split('/').skip(1).collect();
    let hint = match segments[..] {
        _ if !is_canonical(path) => {
            "remove empty segments, `.` and `..` from the path, and encode only names"
        }
        ["v1", first, ..] if first.starts_with("from-") => "only Holm's daemons use this route",
        ["v1", "sessions" | "sign-in-links", ..] | ["v1", "sso", "begin" | "callback" | "finish"] => {
            "sign in to the top instead"
        }
        ["v1", "top", ..] if !method.is_safe() => {
            "this would end the connection that carries the request. Send it to a node of the cell"
        }
        ["v1", "cluster", "backup"] if !is_closed => {
            "a backup contains the cell's keys, and an open top does not encrypt its connections. Close the top \
             first, or make the backup on a node of the cell"
        }
        ["v1", "vms", vm, "resize"] if *method == Method::POST => return Ok(Handling::Resize(vm)),
        ["v1", "trash", item, "restore"] if *method == Method::POST => return Ok(Handling::Restore(item)),
        ["v1", ..] | ["health" | "metrics" | "openapi.json"] => return Ok(Handling::Pass),
        _ => "use a path below /v1, or /health, /metrics or /openapi.json",
    };
    Err(Failure::new(Code::Forbidden, format!("the top does not relay {method} {path} to a cell")).hint(hint))
}

/// Turns `NAME@CELL` into `NAME` in the path of a VM or of an item in the trash, because older cells know only that form.
pub fn without_cell(path: &str, cell: &str) -> String {
    let mut segments: Vec<&str> = path.split('/').collect();
    if let ["", "v1", "vms" | "trash", name, ..] = segments[..] {
        let marked = name.strip_suffix(cell);
        segments[3] = marked.and_then(|it| it.strip_suffix('@').or(it.strip_suffix("%40"))).unwrap_or(name);
    }
    segments.join("/")
}

/// Whether the path stays the same when a client, proxy or router normalises it. Only names of records may be encoded.
fn is_canonical(path: &str) -> bool {
    let mut segments = path.split('/').skip(1);
    !path.contains('\\')
        && !segments.clone().take(2).any(|it| it.contains('%'))
        && segments.all(|it| !matches!(it.to_ascii_lowercase().replace("%2e", ".").as_str(), "" | "." | ".."))
}

/// Makes the paths in the headers of a response lead back to the cell.
pub fn prefix_paths(cell: &str, headers: &mut HeaderMap) {
    for name in ["location", holm::WAIT] {
        let Some(value) = headers.remove(name) else { continue };
        let target = value.to_str().ok().filter(|it| it.split('?').next().is_some_and(is_canonical));
        if let Some(Ok(target)) = target.map(|it| HeaderValue::try_from(remote::target(cell, it))) {
            headers.insert(name, target);
        }
    }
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
            (Method::POST, "/v1/sso/finish", None),
            (Method::GET, "/ui/", None),
            (Method::GET, "/v1/cluster/backup", None),
            (Method::POST, "//v1/from-top/common", None),
            (Method::POST, "/v1//from-top/common", None),
            (Method::POST, "/v1/vms/../from-top/common", None),
            (Method::POST, "/v1/vms/%2E%2e/from-top/common", None),
            (Method::POST, "/v1/%66rom-top/common", None),
            (Method::POST, "/v1/vms/till/resize/", None),
            (Method::POST, "/compute/v2.1/servers", None),
        ] {
            assert_eq!(handling(&method, path, false).ok(), expected, "{method} {path}");
        }
        assert!(handling(&Method::GET, "/v1/cluster/backup", true).is_ok());
    }

    #[test]
    fn only_the_own_cell_is_removed_from_a_name() {
        assert_eq!(without_cell("/v1/trash/till%40berlin/restore", "berlin"), "/v1/trash/till/restore");
        assert_eq!(without_cell("/v1/vms/till@berlin", "berlin"), "/v1/vms/till");
        for kept in ["/v1/vms/till@east-berlin", "/v1/vms/berlin", "/v1/access-tokens/ben@berlin"] {
            assert_eq!(without_cell(kept, "berlin"), kept);
        }
    }

    #[test]
    fn paths_in_headers_stay_in_the_cell() {
        let mut headers = HeaderMap::new();
        headers.insert("location", HeaderValue::from_static("/v1/../../../../vms/a"));
        headers.insert("holm-wait", HeaderValue::from_static("/v1/waits/7"));
        prefix_paths("berlin", &mut headers);
        assert_eq!(headers["holm-wait"], "/v1/cells/berlin/api/v1/waits/7");
        assert!(!headers.contains_key("location"));
    }
}
