//! Checks a caller against the policy of a route.

use axum::http::{Method, Uri};
use holm_api::Code;
use holm_model::access::AccessRole;
use holm_node_base::access::route_policy::{CellLimit, Policy, Scope};
use holm_node_ops::{Caller, Failure, Result};

use super::openstack::Service;

/// Checks that `caller` may make the request. If it is one for the API of a cell, `target` is the policy of the route that serves
/// it there. A target that this release does not know needs an administrator. The relay checks the caller's limit to that cell.
///
/// # Errors
/// `forbidden`.
pub fn check(
    policy: Policy,
    target: Option<Policy>,
    caller: &Caller,
    method: &Method,
    uri: &Uri,
) -> Result<()> {
    check_rights(policy, caller, method, uri)?;
    if let Some((_, path)) = holm_api::remote::split(uri.path()) {
        let inner = format!("{path}?{}", uri.query().unwrap_or_default()).parse::<Uri>();
        let inner = inner.map_err(|_| Failure::new(Code::Forbidden, "the path in the cell is not valid"))?;
        let target =
            target.unwrap_or(Policy { role: AccessRole::Administrator, scope: Scope::Cluster, ..policy });
        check_rights(
            target,
            &Caller { cells: Vec::new(), other_cells: Vec::new(), ..caller.clone() },
            method,
            &inner,
        )?;
    }
    match policy.cell_limit {
        CellLimit::AllCells if !caller.cells.is_empty() => require_all_cells(caller, method, uri.path()),
        _ => Ok(()),
    }
}

fn check_rights(policy: Policy, caller: &Caller, method: &Method, uri: &Uri) -> Result<()> {
    let request = format!("{method} {}", uri.path());
    if !policy.for_cells && (caller.cell().is_some() || caller.cell_token().is_some()) {
        return Err(Failure::new(Code::Forbidden, format!("a cell cannot use {request}")));
    }
    caller.require(policy.role, &request)?;
    let Some(project) = &caller.project else { return Ok(()) };
    match policy.scope {
        Scope::Project if asks_for_all_projects(uri) => caller.require_all_projects("listing all projects"),
        Scope::Public | Scope::Project => Ok(()),
        Scope::NamedProject if uri.path().split('/').nth(3) == Some(project) => Ok(()),
        Scope::NamedProject | Scope::Cluster => caller.require_all_projects(&request),
    }
}

fn require_all_cells(caller: &Caller, method: &Method, path: &str) -> Result<()> {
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

/// Reads the query with the parser of the handlers, so that no other spelling gets past it.
fn asks_for_all_projects(uri: &Uri) -> bool {
    let pairs = axum::extract::Query::<Vec<(String, String)>>::try_from_uri(uri);
    pairs.is_ok_and(|pairs| pairs.iter().any(|(name, value)| name == "all_projects" && value != "false"))
}

#[cfg(test)]
mod tests {
    use holm_model::access::AccessRole::{Administrator, Operator, Reader};

    use super::*;
    use crate::route;

    fn caller(role: AccessRole, project: Option<&str>) -> Caller {
        Caller::new("ci".to_owned(), role, project.map(str::to_owned))
    }

    fn policy(role: AccessRole, scope: Scope) -> Policy {
        Policy { role, scope, ..route!(@policy "GET", Reader, Project, AllCells, Relayed) }
    }

    fn may(caller: &Caller, rights: Policy, target: &'static str) -> bool {
        check(rights, None, caller, &Method::GET, &Uri::from_static(target)).is_ok()
    }

    #[test]
    fn each_role_includes_the_roles_below_it() {
        for (least, allowed) in [
            (Reader, [true, true, true]),
            (Operator, [false, true, true]),
            (Administrator, [false, false, true]),
        ] {
            let rights = policy(least, Scope::Project);
            let roles = [Reader, Operator, Administrator];
            assert_eq!(roles.map(|role| may(&caller(role, None), rights, "/v1/vms")), allowed);
        }
    }

    #[test]
    fn a_token_of_one_project_cannot_reach_the_others() {
        let till = caller(Operator, Some("shop"));
        for (scope, target, allowed) in [
            (Scope::Project, "/v1/vms", true),
            (Scope::Project, "/v1/vms?all_projects=false", true),
            (Scope::Project, "/v1/vms?limit=1&all_projects=true", false),
            (Scope::Project, "/v1/vms?all%5Fprojects=true", false),
            (Scope::NamedProject, "/v1/quotas/shop", true),
            (Scope::NamedProject, "/v1/quotas/ship", false),
            (Scope::Cluster, "/v1/projects", false),
        ] {
            assert_eq!(may(&till, policy(Reader, scope), target), allowed, "{target}");
        }
    }

    #[test]
    fn request_for_a_cell_needs_the_rights_of_its_target() {
        let till = caller(Operator, Some("shop"));
        for (scope, path, allowed) in [
            (Some(Scope::Project), "/v1/vms", true),
            (Some(Scope::Project), "/v1/vms?all_projects=true", false),
            (Some(Scope::NamedProject), "/v1/quotas/shop", true),
            (Some(Scope::NamedProject), "/v1/quotas/ship", false),
            (Some(Scope::Cluster), "/v1/nodes", false),
            (None, "/v1/novelties", false),
        ] {
            let uri: Uri = holm_api::remote::target("shop", path).parse().unwrap();
            let target = scope.map(|scope| policy(Reader, scope));
            assert_eq!(
                check(policy(Reader, Scope::Project), target, &till, &Method::GET, &uri).is_ok(),
                allowed,
                "{path}"
            );
            assert!(
                check(policy(Reader, Scope::Project), target, &Caller::root(), &Method::GET, &uri).is_ok(),
                "{path}"
            );
        }
    }

    #[test]
    fn a_public_route_accepts_an_anonymous_caller() {
        assert!(may(&Caller::anonymous(), policy(Reader, Scope::Public), "/health"));
    }

    #[test]
    fn a_cell_can_use_only_the_routes_for_cells() {
        let cell =
            Caller { name: "cell/0192d3a0-0000-7000-8000-000000000001".to_owned(), ..caller(Reader, None) };
        let rights = policy(Reader, Scope::Project);
        assert!(!may(&cell, rights, "/v1/vms"));
        assert!(may(&cell, Policy { for_cells: true, ..rights }, "/v1/images/debian/data"));
    }

    #[test]
    fn a_refusal_names_the_role_and_the_command_that_gives_it() {
        let (rights, uri) = (policy(Operator, Scope::Project), Uri::from_static("/v1/vms"));
        let refused = check(rights, None, &caller(Reader, None), &Method::POST, &uri).unwrap_err();
        assert_eq!(refused.detail, "POST /v1/vms requires the role operator, but `ci` has the role reader");
        assert!(
            refused
                .hint
                .is_some_and(|hint| hint.ends_with("`holm access token create NAME --role operator`"))
        );
    }
}
