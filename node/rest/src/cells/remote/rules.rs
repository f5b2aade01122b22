//! The requests that may pass to a cell, and the paths that return from it.

use axum::http::{HeaderMap, HeaderValue, Method};
use holm_api::{Code, header as holm, remote};
use holm_node_base::access::route_policy::{Relay, RouteTable};
use holm_node_ops::{Failure, Result};

/// How the top relays a request. `path` is not decoded, exactly as the cell's router will match it. `is_closed`: the top accepts
/// only TLS.
pub fn relay(routes: &RouteTable, method: &Method, path: &str, is_closed: bool) -> Result<Relay> {
    let relay = match routes.find(method.as_str(), path) {
        Some((_, policy)) => policy.relay,
        // A later release in the cell can have more routes.
        None if path.starts_with("/v1/from-") => Relay::Internal,
        None if path.starts_with("/v1/sessions") || path.starts_with("/v1/sign-in-links") => Relay::SignIn,
        None if path.starts_with("/v1/top/") && !method.is_safe() => Relay::EndsLink,
        None if path.starts_with("/v1/") => Relay::Relayed,
        None => Relay::Local,
    };
    let hint = match relay {
        _ if !is_canonical(path) => {
            "remove empty segments, `.` and `..` from the path, and encode only names"
        }
        Relay::Internal => "only Holm's daemons use this route",
        Relay::SignIn => "sign in to the top instead",
        Relay::EndsLink => {
            "this would end the connection that carries the request. Send it to a node of the cell"
        }
        Relay::IfClosed if !is_closed => {
            "a backup contains the cell's keys, and an open top does not encrypt its connections. Close the top \
             first, or make the backup on a node of the cell"
        }
        Relay::Local => "use a path below /v1, or /health, /metrics or /openapi.json",
        Relay::Relayed | Relay::AsOperator | Relay::IfClosed | Relay::Resize | Relay::Restore => {
            return Ok(relay);
        }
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
    use crate::route_table;

    #[test]
    fn only_the_public_api_is_relayed() {
        for (method, path, expected) in [
            (Method::GET, "/health", Some(Relay::Relayed)),
            (Method::GET, "/v1/top", Some(Relay::Relayed)),
            (Method::DELETE, "/v1/vms/from-top", Some(Relay::Relayed)),
            (Method::POST, "/v1/vms/shop%2Ftill/resize", Some(Relay::Resize)),
            (Method::DELETE, "/v1/top", None),
            (Method::POST, "/v1/from-top/common", None),
            (Method::GET, "/v1/from-nodes/1/support", None),
            (Method::GET, "/v1/from-cells/link", None),
            (Method::POST, "/v1/sessions", None),
            (Method::POST, "/v1/sso/finish", None),
            (Method::GET, "/ui/", None),
            (Method::POST, "/v1/novelties", Some(Relay::Relayed)),
            (Method::POST, "/v1/from-top/novelties", None),
            (Method::GET, "/v1/cluster/backup", None),
            (Method::POST, "//v1/from-top/common", None),
            (Method::POST, "/v1//from-top/common", None),
            (Method::POST, "/v1/vms/../from-top/common", None),
            (Method::POST, "/v1/vms/%2E%2e/from-top/common", None),
            (Method::POST, "/v1/%66rom-top/common", None),
            (Method::POST, "/v1/vms/till/resize/", None),
            (Method::POST, "/compute/v2.1/servers", None),
        ] {
            assert_eq!(relay(&route_table(), &method, path, false).ok(), expected, "{method} {path}");
        }
        assert!(relay(&route_table(), &Method::GET, "/v1/cluster/backup", true).is_ok());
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
