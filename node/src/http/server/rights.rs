//! The rights that a route requires. Each route declares them with `route!`, and the gate checks them.

use std::fmt;

use axum::http::{Method, Uri};
use holm_api::Code;
use holm_model::access::AccessRole;

use crate::ops::{Caller, Failure, Result};

/// The part of the cluster that a route shows or changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Only names, versions, a hash and the files of the web page. The route needs no credential, even in a closed cluster.
    Public,
    /// The project of the request, or records that all projects share. A token that is limited to one project can use the route.
    Project,
    /// The project in the third segment of the path. A token that is limited to that project can use the route.
    NamedProject,
    /// The whole cluster. A token that is limited to one project cannot use the route.
    Cluster,
}

impl Scope {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Project => "project",
            Self::NamedProject => "named-project",
            Self::Cluster => "cluster",
        }
    }
}

/// The requirements of one route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rights {
    /// The least role of the caller.
    pub role: AccessRole,
    pub scope: Scope,
    /// Whether the secret of a cell is accepted.
    pub for_cells: bool,
}

impl Rights {
    pub fn new(role: AccessRole, scope: Scope) -> Self {
        Self { role, scope, for_cells: false }
    }

    /// Checks that `caller` may make the request.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn check(self, caller: &Caller, method: &Method, uri: &Uri) -> Result<()> {
        let request = format!("{method} {}", uri.path());
        if !self.for_cells && (caller.cell().is_some() || caller.cell_token().is_some()) {
            return Err(Failure::new(Code::Forbidden, format!("a cell cannot use {request}")));
        }
        caller.require(self.role, &request)?;
        let Some(project) = &caller.project else { return Ok(()) };
        match self.scope {
            Scope::Project if asks_for_all_projects(uri) => {
                caller.require_all_projects("listing all projects")
            }
            Scope::Public | Scope::Project => Ok(()),
            Scope::NamedProject if uri.path().split('/').nth(3) == Some(project) => Ok(()),
            Scope::NamedProject | Scope::Cluster => caller.require_all_projects(&request),
        }
    }
}

/// Checks a request for the API of a cell against `target`, the rights of the route that serves it there. Other requests pass.
/// A route that this release does not know needs an administrator. The relay checks the caller's limit to cells.
///
/// # Errors
/// `forbidden`.
pub fn check_in_cell(target: Option<Rights>, caller: &Caller, method: &Method, uri: &Uri) -> Result<()> {
    let Some((_, path)) = holm_api::remote::split(uri.path()) else { return Ok(()) };
    let inner = format!("{path}?{}", uri.query().unwrap_or_default()).parse::<Uri>();
    let inner = inner.map_err(|_| Failure::new(Code::Forbidden, "the path in the cell is not valid"))?;
    let rights = target.unwrap_or_else(|| Rights::new(AccessRole::Administrator, Scope::Cluster));
    rights.check(&Caller { cells: Vec::new(), ..caller.clone() }, method, &inner)
}

impl fmt::Display for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cells = if self.for_cells { " cells" } else { "" };
        write!(f, "{} {}{cells}", self.role.as_str(), self.scope.as_str())
    }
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

    fn caller(role: AccessRole, project: Option<&str>) -> Caller {
        Caller::new("ci".to_owned(), role, project.map(str::to_owned))
    }

    fn may(caller: &Caller, rights: Rights, target: &'static str) -> bool {
        rights.check(caller, &Method::GET, &Uri::from_static(target)).is_ok()
    }

    #[test]
    fn each_role_includes_the_roles_below_it() {
        for (least, allowed) in [
            (Reader, [true, true, true]),
            (Operator, [false, true, true]),
            (Administrator, [false, false, true]),
        ] {
            let rights = Rights::new(least, Scope::Project);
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
            assert_eq!(may(&till, Rights::new(Reader, scope), target), allowed, "{target}");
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
            let target = scope.map(|scope| Rights::new(Reader, scope));
            assert_eq!(check_in_cell(target, &till, &Method::GET, &uri).is_ok(), allowed, "{path}");
            assert!(check_in_cell(target, &Caller::root(), &Method::GET, &uri).is_ok(), "{path}");
        }
    }

    #[test]
    fn a_public_route_accepts_an_anonymous_caller() {
        assert!(may(&Caller::anonymous(), Rights::new(Reader, Scope::Public), "/health"));
    }

    #[test]
    fn a_cell_can_use_only_the_routes_for_cells() {
        let cell =
            Caller { name: "cell/0192d3a0-0000-7000-8000-000000000001".to_owned(), ..caller(Reader, None) };
        let rights = Rights::new(Reader, Scope::Project);
        assert!(!may(&cell, rights, "/v1/vms"));
        assert!(may(&cell, Rights { for_cells: true, ..rights }, "/v1/images/debian/data"));
    }

    #[test]
    fn a_refusal_names_the_role_and_the_command_that_gives_it() {
        let (rights, uri) = (Rights::new(Operator, Scope::Project), Uri::from_static("/v1/vms"));
        let refused = rights.check(&caller(Reader, None), &Method::POST, &uri).unwrap_err();
        assert_eq!(refused.detail, "POST /v1/vms requires the role operator, but `ci` has the role reader");
        assert!(
            refused
                .hint
                .is_some_and(|hint| hint.ends_with("`holm access token create NAME --role operator`"))
        );
    }
}
