//! Refuses a caller that is limited to cells on every route that `cell_limit.txt` does not list. A new route is therefore
//! closed to such callers until its handler respects the limit.

use axum::http::Method;

use super::openstack::Service;
use crate::ops::{Caller, Result};

/// The method and the path of each line.
pub fn listed() -> impl Iterator<Item = (&'static str, &'static str)> {
    include_str!("cell_limit.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(' '))
}

pub fn matches((listed_method, path): (&str, &str), method: &Method, route: &str) -> bool {
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let below = path.strip_suffix("/**").and_then(|parent| route.strip_prefix(parent));
    ["*", method].contains(&listed_method)
        && (path == route || below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/')))
}

/// Checks a request for `path`, which has matched `route`.
///
/// # Errors
/// `forbidden`.
pub fn check(caller: &Caller, method: &Method, route: &str, path: &str) -> Result<()> {
    if caller.cells.is_empty() || listed().any(|line| matches(line, method, route)) {
        return Ok(());
    }
    caller.require_all_cells(&format!("{method} {path}")).map_err(|failure| match Service::of(path) {
        Some(_) => {
            failure.hint("the OpenStack API of a top covers only its own nodes. Use the API of a cell")
        }
        // A removal with `--in-cell` would leave the person's access to the top.
        None if method == Method::DELETE && path.starts_with("/v1/people/") => failure.hint(
            "ask an administrator of all cells. To delete only a token, run `holm access token delete NAME`",
        ),
        None => failure,
    })
}
