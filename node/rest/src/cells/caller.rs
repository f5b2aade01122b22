//! Presents the caller of a relayed request to a cell. Every user's request to a cell passes here.
//!
//! The top checks the limit to cells, because only it has their labels. A cell before cluster version 9 knows neither people nor
//! the role support. It sees that role as a reader, or as an operator for requests that support may make with any options.

use axum::extract::Request;
use axum::http::Method;
use holm_api::{Code, header as holm};
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_node_base::access::route_policy::{Relay, RouteTable};
use holm_node_base::app::App;
use holm_node_ops::{Caller, Failure, Result};
use holm_node_server::proxy::readdressed;

/// The request for `target` in `cell`.
///
/// # Errors
/// `forbidden`, when the cell is outside the caller's limit or too old for the request.
pub fn for_cell(app: &App, cell: &Cell, mut request: Request, target: &str) -> Result<Request> {
    let published = app.raft.state();
    let mut caller = Caller::of(request.extensions())?;
    if !caller.covers(&published.state, Some(cell.id)) {
        return Err(outside_limit(&caller, &cell.name));
    }
    caller = caller.within(&published.state, Some(cell.id));
    (caller.cells, caller.other_cells) = (Vec::new(), Vec::new());
    if !published.state.cell_knows_people(cell.id) {
        caller.person = None;
        if caller.role == AccessRole::Support {
            caller.role = released_role(&app.routes, request.method(), target)
                .ok_or_else(|| too_old(cell, "this request"))?;
        }
    }
    request.extensions_mut().insert(caller);
    let mut request = readdressed(request, target, "cell")?;
    // The leader may have to forward the request within the cell.
    request.headers_mut().remove(holm::FORWARDED_BY);
    Ok(request)
}

/// The role that stands for support in an older cell.
fn released_role(routes: &RouteTable, method: &Method, target: &str) -> Option<AccessRole> {
    let path = target.split_once('?').map_or(target, |(path, _)| path);
    match routes.find(method.as_str(), path) {
        Some((_, policy)) if policy.relay == Relay::AsOperator => Some(AccessRole::Operator),
        _ => matches!(*method, Method::GET | Method::HEAD).then_some(AccessRole::Reader),
    }
}

/// Does not reveal whether the cell exists.
pub fn outside_limit(caller: &Caller, cell: &str) -> Failure {
    Failure::new(Code::Forbidden, format!("`{}` has no access to a cell named `{cell}`", caller.name))
        .hint("`holm cell list` lists your cells")
}

/// The refusal of a request whose limits an older cell would ignore.
pub fn too_old(cell: &Cell, what: &str) -> Failure {
    let detail = format!("cell `{}` cannot check your rights for {what} before cluster version 9", cell.name);
    Failure::new(Code::Forbidden, detail)
        .hint("ask an operator to do it, or an administrator to finish the upgrade of the cell and its top")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn support_becomes_an_operator_only_on_its_own_routes() {
        let (routes, mut raised) = (crate::route_table(), 0);
        for line in include_str!("../../../tests/route_rights.txt").lines() {
            let words: Vec<&str> = line.split(' ').collect();
            let target = format!("{}?next=/start", words[1]);
            if released_role(&routes, &words[0].parse().unwrap(), &target) == Some(AccessRole::Operator) {
                assert_eq!(words[2], "support", "{line}");
                raised += 1;
            }
        }
        assert_eq!(raised, 8);
        assert_eq!(released_role(&routes, &Method::GET, "/v1/vms/console"), Some(AccessRole::Reader));
        assert_eq!(released_role(&routes, &Method::POST, "/v1/vms/till/snapshots"), None);
    }
}
