//! The role that each route needs, in one table. A route without a row needs an administrator.

use axum::http::Method;
use holm_api::Code;
use holm_model::access::AccessRole::{self, Administrator, Operator, Reader};

use super::caller::Caller;
use super::problem::{Failure, Result};

/// Whether a token of one project may use a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    /// Yes: the route shows and changes the project of the request, or shows what all projects share.
    Project,
    /// Yes, if the path names the token's project.
    Named,
    /// No: the route is about the whole cluster.
    Cluster,
}
use Scope::{Cluster, Named, Project};

/// Beginning of the route, role for reads, role for writes, and whether a token of one project may use the route. The row
/// with the longest beginning applies.
const TABLE: &[(&str, AccessRole, AccessRole, Scope)] = &[
    ("/v1/vms", Reader, Operator, Project),
    // These lead into the guest.
    ("/v1/vms/{vm}/console", Operator, Operator, Project),
    ("/v1/vms/{vm}/tunnel", Operator, Operator, Project),
    ("/v1/vms/{vm}/backup", Operator, Operator, Project),
    ("/v1/images", Reader, Operator, Project),
    ("/v1/uploads", Operator, Operator, Project),
    ("/v1/networks", Reader, Operator, Project),
    ("/v1/server-groups", Reader, Operator, Project),
    ("/v1/keypairs", Reader, Operator, Project),
    // A volume is a path on the hosts, and may be any of their disks.
    ("/v1/volumes", Reader, Administrator, Project),
    ("/v1/flavors", Reader, Administrator, Project),
    ("/v1/availability-zones", Reader, Administrator, Project),
    ("/v1/events", Reader, Administrator, Project),
    ("/v1/cluster", Reader, Administrator, Project),
    // With the keys of the cluster.
    ("/v1/cluster/backup", Administrator, Administrator, Cluster),
    ("/v1/access", Reader, Administrator, Project),
    ("/v1/whoami", Reader, Administrator, Project),
    ("/health", Reader, Administrator, Project),
    ("/openapi.json", Reader, Administrator, Project),
    ("/v1/projects/{project}", Reader, Administrator, Named),
    ("/v1/quotas/{project}", Reader, Administrator, Named),
    ("/v1/projects", Reader, Administrator, Cluster),
    ("/v1/quotas", Reader, Administrator, Cluster),
    ("/v1/aggregates", Reader, Administrator, Cluster),
    ("/v1/allocation-candidates", Reader, Administrator, Cluster),
    ("/v1/freeze", Reader, Administrator, Cluster),
    ("/v1/n-plus-one", Reader, Administrator, Cluster),
    ("/v1/nodes", Reader, Administrator, Cluster),
    // This shows the host's own network configuration.
    ("/v1/nodes/{node}/interfaces", Administrator, Administrator, Cluster),
    ("/v1/policy", Reader, Administrator, Cluster),
    ("/v1/rebalance", Reader, Administrator, Cluster),
    ("/v1/scheduler", Reader, Administrator, Cluster),
    ("/v1/what-if", Reader, Administrator, Cluster),
    ("/metrics", Reader, Administrator, Cluster),
    ("/v1/access-tokens", Administrator, Administrator, Cluster),
    ("/v1/join-tokens", Administrator, Administrator, Cluster),
    ("/v1/audit", Administrator, Administrator, Cluster),
    ("/v1/cells", Reader, Administrator, Cluster),
    ("/v1/top", Reader, Administrator, Cluster),
    (FROM_CELLS, Reader, Reader, Cluster),
    (FROM_TOP, Administrator, Administrator, Cluster),
    // With the caller's role for the VM, as `POST /v1/vms`.
    ("/v1/from-top/vms/{vm}", Operator, Operator, Project),
];

/// Calls that cells make at their top, and a top in its cells. Their handlers refuse everybody else.
const FROM_CELLS: &str = "/v1/from-cells";
const FROM_TOP: &str = "/v1/from-top";
/// What else cells need: they fetch images.
const IMAGE_DATA: &str = "/v1/images/{image}/data";

/// Routes that need no credential, even in a closed cluster. They show names, versions and a hash.
const PUBLIC: [&str; 2] = ["/health", "/v1/cluster/checkpoint"];

/// Whether `route` needs no credential.
pub fn is_public(route: &str) -> bool {
    PUBLIC.contains(&route)
}

fn row(route: &str) -> Option<&'static (&'static str, AccessRole, AccessRole, Scope)> {
    let begins = |beginning: &str| {
        route.strip_prefix(beginning).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    TABLE.iter().filter(|row| begins(row.0)).max_by_key(|row| row.0.len())
}

/// The role that a caller of `route` needs.
pub fn role(method: &Method, route: &str) -> AccessRole {
    let is_read = matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
    row(route).map_or(Administrator, |(_, reads, writes, _)| if is_read { *reads } else { *writes })
}

/// Checks that `caller` may make the request.
///
/// # Errors
/// `forbidden`.
pub fn check(caller: &Caller, method: &Method, route: &str, path: &str, query: &str) -> Result<()> {
    let what = format!("{method} {path}");
    let is_cell = caller.cell().is_some() || caller.cell_token().is_some();
    if is_cell && !route.starts_with(FROM_CELLS) && route != IMAGE_DATA {
        return Err(Failure::new(Code::Forbidden, format!("{what} is not for cells")));
    }
    caller.require(role(method, route), &what)?;
    let Some(project) = &caller.project else { return Ok(()) };
    match row(route).map_or(Cluster, |row| row.3) {
        Project if asks_for_all_projects(query) => caller.require_all_projects("`all_projects`"),
        Project => Ok(()),
        Named if path.split('/').nth(3) == Some(project) => Ok(()),
        Named | Cluster => caller.require_all_projects(&what),
    }
}

/// Reads the query with the parser of the handlers, so that no other spelling gets past it.
fn asks_for_all_projects(query: &str) -> bool {
    let uri = format!("/?{query}").parse::<axum::http::Uri>();
    let pairs = uri.map(|uri| axum::extract::Query::<Vec<(String, String)>>::try_from_uri(&uri));
    let Ok(Ok(pairs)) = pairs else { return false };
    pairs.iter().any(|(name, value)| name == "all_projects" && value != "false")
}

/// Whether the table has a row for `route`.
pub fn is_listed(route: &str) -> bool {
    row(route).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller(role: AccessRole, project: Option<&str>) -> Caller {
        Caller { name: "ci".to_owned(), role, project: project.map(str::to_owned) }
    }

    fn may(caller: &Caller, method: Method, route: &str, path: &str) -> bool {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        check(caller, &method, route, path, query).is_ok()
    }

    #[test]
    fn each_role_may_do_what_the_one_before_it_may_and_more() {
        let roles = [Reader, Operator, Administrator];
        for (method, route, least) in [
            (Method::GET, "/v1/vms", Reader),
            (Method::GET, "/v1/vms/{vm}/log", Reader),
            (Method::GET, "/v1/images/{image}/data", Reader),
            (Method::GET, "/v1/nodes/{node}", Reader),
            (Method::GET, "/metrics", Reader),
            (Method::GET, "/v1/vms/{vm}/console", Operator),
            (Method::GET, "/v1/vms/{vm}/tunnel", Operator),
            (Method::GET, "/v1/vms/{vm}/backup", Operator),
            (Method::PUT, "/v1/vms/{vm}/disk", Operator),
            (Method::POST, "/v1/vms", Operator),
            (Method::DELETE, "/v1/vms/{vm}", Operator),
            (Method::PUT, "/v1/uploads/{upload}", Operator),
            (Method::DELETE, "/v1/keypairs/{keypair}", Operator),
            (Method::POST, "/v1/volumes", Administrator),
            (Method::POST, "/v1/flavors", Administrator),
            (Method::POST, "/v1/cluster/upgrade", Administrator),
            (Method::PUT, "/v1/access", Administrator),
            (Method::GET, "/v1/access-tokens", Administrator),
            (Method::GET, "/v1/join-tokens", Administrator),
            (Method::GET, "/v1/of-a-later-release", Administrator),
        ] {
            for role in roles {
                assert_eq!(
                    may(&caller(role, None), method.clone(), route, route),
                    role >= least,
                    "{route}, {role:?}"
                );
            }
        }
    }

    #[test]
    fn a_token_of_one_project_reaches_nothing_of_the_others() {
        let till = caller(Operator, Some("shop"));
        for (route, path, allowed) in [
            ("/v1/vms", "/v1/vms", true),
            ("/v1/vms", "/v1/vms?all_projects=false", true),
            ("/v1/vms", "/v1/vms?limit=1&all_projects=true", false),
            ("/v1/vms", "/v1/vms?all%5Fprojects=true", false),
            ("/v1/cluster", "/v1/cluster", true),
            ("/v1/quotas/{project}", "/v1/quotas/shop", true),
            ("/v1/quotas/{project}", "/v1/quotas/ship", false),
            ("/v1/projects", "/v1/projects", false),
            ("/v1/nodes", "/v1/nodes", false),
            ("/v1/what-if", "/v1/what-if", false),
        ] {
            assert_eq!(may(&till, Method::GET, route, path), allowed, "{path}");
        }
    }

    #[test]
    fn routes_that_need_no_credential_answer_callers_without_one() {
        for route in PUBLIC {
            assert!(is_public(route) && may(&Caller::anybody(), Method::GET, route, route), "{route}");
        }
        assert!(!is_public("/v1/cluster"));
    }

    #[test]
    fn a_refusal_names_the_role_and_the_command_that_gives_it() {
        let refused = check(&caller(Reader, None), &Method::POST, "/v1/vms", "/v1/vms", "").unwrap_err();
        assert_eq!(refused.detail, "POST /v1/vms needs the role operator; `ci` is reader");
        assert!(
            refused
                .hint
                .is_some_and(|hint| hint.ends_with("`holm access token create NAME --role operator`"))
        );
    }
}
