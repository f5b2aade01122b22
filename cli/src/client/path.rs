//! Request targets: path segments and query values may hold any text that a user typed.

use serde::Serialize;
use serde_json::Value;

use crate::error::Error;

/// Percent-encodes everything but RFC 3986's unreserved characters.
pub fn encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded += &format!("%{byte:02X}");
        }
    }
    encoded
}

/// `/v1/<collection>/<name or id>`, followed by `rest`.
///
/// # Errors
/// [`Error::Usage`] when `name` is empty or dots: the path would lead elsewhere.
pub fn of(collection: &str, name: &str, rest: &str) -> Result<String, Error> {
    if name.is_empty() || name == "." || name == ".." {
        let noun = match collection {
            "vms" => "a VM",
            "images" => "an image",
            "flavors" => "a flavor",
            "projects" | "quotas" => "a project",
            "server-groups" => "a server group",
            "sso/groups" => "a group",
            "aggregates" => "an aggregate",
            "volumes" => "a volume",
            "snapshots" => "a snapshot",
            "access-tokens" => "an access token",
            "join-tokens" => "a join token",
            "availability-zones" => "an availability zone",
            "networks" => "a network",
            "security-groups" => "a security group",
            "keypairs" => "a key pair",
            "usb-devices" => "a USB device",
            "cells" => "a cell",
            "people" => "a person",
            _ => "a node",
        };
        return Err(Error::usage(
            format!("`{name}` is not a valid name for {noun}"),
            "names and ids begin with a letter or a digit",
        ));
    }
    Ok(format!("/v1/{collection}/{}{rest}", encode(name)))
}

/// Longest target in bytes; no node would read a longer one.
const TARGET_MAX: usize = 32 * 1024;

/// Refuses a target that no node would read.
///
/// # Errors
/// [`Error::Usage`] when the text that the user typed is too long.
pub fn check(target: &str) -> Result<(), Error> {
    if target.len() <= TARGET_MAX {
        return Ok(());
    }
    let detail = format!("a name or value is too long. The request line would have {} bytes", target.len());
    Err(Error::usage(detail, "a name has at most 63 characters, and an id has 36"))
}

/// `path?query`: the fields of `query` that have a value, and `more`. A list becomes a repeated parameter.
pub fn with_query(path: &str, query: &impl Serialize, more: &[(&str, &str)]) -> String {
    let fields = serde_json::to_value(query).expect("the API's queries are JSON");
    let fields = fields.as_object().into_iter().flatten().flat_map(|(name, value)| {
        let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        values.iter().filter_map(move |value| match value {
            Value::Null => None,
            Value::String(text) => Some((name.as_str(), text.clone())),
            other => Some((name.as_str(), other.to_string())),
        })
    });
    let more = more.iter().map(|(name, value)| (*name, (*value).to_owned()));
    let pairs: Vec<_> =
        fields.chain(more).map(|(name, value)| format!("{name}={}", encode(&value))).collect();
    if pairs.is_empty() { path.to_owned() } else { format!("{path}?{}", pairs.join("&")) }
}

/// The same read, answered from a node's own copy of the state.
pub fn stale(target: &str) -> String {
    const STALE: &str = "consistency=stale";
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let others = query.split('&').filter(|pair| !pair.is_empty() && !pair.starts_with("consistency="));
    format!("{path}?{}", std::iter::once(STALE).chain(others).collect::<Vec<_>>().join("&"))
}

#[cfg(test)]
mod tests {
    use holm_api::{VmListQuery, VmStatus};

    use super::*;

    #[test]
    fn a_typed_name_stays_one_segment_of_the_path() {
        assert_eq!(of("vms", "a b/../c?d#é", "/log").unwrap(), "/v1/vms/a%20b%2F..%2Fc%3Fd%23%C3%A9/log");
    }

    #[test]
    fn an_empty_name_is_refused_instead_of_asking_for_the_list() {
        for name in ["", ".", ".."] {
            assert_eq!(of("vms", name, "").unwrap_err().exit_code(), 2);
        }
    }

    #[test]
    fn a_stale_read_says_so_once() {
        assert_eq!(stale("/v1/vms/web"), "/v1/vms/web?consistency=stale");
        assert_eq!(stale("/v1/vms?consistency=linearizable&limit=9"), "/v1/vms?consistency=stale&limit=9");
    }

    #[test]
    fn only_fields_with_a_value_are_sent() {
        let query =
            VmListQuery { status: Some(VmStatus::Active), node: Some("n 1".into()), ..Default::default() };
        let target = with_query("/v1/vms", &query, &[("marker", "x&y")]);
        assert_eq!(target, "/v1/vms?consistency=linearizable&node=n%201&status=ACTIVE&marker=x%26y");
    }
}
