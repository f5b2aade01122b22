//! Routes. The only way to create one is [`route!`], which requires a role and a scope.
//!
//! A route holds its handler as a function pointer, so that axum's routing code is compiled once for all handlers.

use std::collections::HashMap;

use axum::extract::Request;
use axum::http::Method;
use axum::response::Response;
use futures::future::BoxFuture;

use super::rights::Rights;
use crate::app::Shared;

/// Declares a route with the least role and the [`Scope`](super::rights::Scope) that it requires.
///
/// `route!(start, Operator, Project)` takes the method and the path from the handler's `#[documented]`.
/// `route!(POST, path, join, Reader, Cluster)` declares a route that is not in the OpenAPI document.
macro_rules! route {
    ($handler:ident, $role:ident, $scope:ident) => {
        pastey::paste! {{
            let (method, path) = [<$handler:upper _ENDPOINT>];
            $crate::http::server::route::Route {
                method,
                path: path.to_owned(),
                rights: $crate::http::server::route!(@rights $role, $scope),
                handler: |request, app| axum::handler::Handler::call($handler, request, app),
                #[cfg(test)]
                describe: Some($crate::http::server::description::describe::<[<__path_ $handler>]>),
            }
        }}
    };
    ($method:ident, $path:expr, $handler:ident, $role:ident, $scope:ident) => {
        $crate::http::server::route::Route::undocumented(
            axum::http::Method::$method,
            $path,
            $crate::http::server::route!(@rights $role, $scope),
            |request, app| axum::handler::Handler::call($handler, request, app),
        )
    };
    (@rights $role:ident, $scope:ident) => {
        $crate::http::server::rights::Rights::new(
            holm_model::access::AccessRole::$role,
            $crate::http::server::rights::Scope::$scope,
        )
    };
}
pub(crate) use route;

type Handler = fn(Request, Shared) -> BoxFuture<'static, Response>;

/// One method of one path.
#[derive(Clone)]
pub struct Route {
    pub method: Method,
    pub path: String,
    pub rights: Rights,
    pub handler: Handler,
    /// Builds the route's part of the OpenAPI document.
    #[cfg(test)]
    pub describe: Option<super::description::Describe>,
}

impl Route {
    pub fn undocumented(method: Method, path: &str, rights: Rights, handler: Handler) -> Self {
        Self {
            method,
            path: path.to_owned(),
            rights,
            handler,
            #[cfg(test)]
            describe: None,
        }
    }

    /// Lets cells, and clusters that are joining as cells, use the route.
    pub fn also_for_cells(mut self) -> Self {
        self.rights.for_cells = true;
        self
    }
}

/// The declared rights of all routes, by path and method.
pub struct RightsTable(HashMap<String, Vec<(Method, Rights)>>);

impl RightsTable {
    pub fn new(routes: &[Route]) -> Self {
        let mut paths: HashMap<_, Vec<_>> = HashMap::new();
        for route in routes {
            paths.entry(route.path.clone()).or_default().push((route.method.clone(), route.rights));
        }
        Self(paths)
    }

    /// The rights of exactly this route. HEAD runs the handler of GET, so it has the same rights.
    pub fn get(&self, method: &Method, path: &str) -> Option<Rights> {
        let method = if method == Method::HEAD { &Method::GET } else { method };
        self.0.get(path)?.iter().find(|(declared, _)| declared == method).map(|(_, rights)| *rights)
    }

    /// The rights of the route that would serve `path`, which has names in place of the placeholders.
    pub fn of_path(&self, method: &Method, path: &str) -> Option<Rights> {
        let serves = |route: &&String| {
            route.split('/').count() == path.split('/').count()
                && route
                    .split('/')
                    .zip(path.split('/'))
                    .all(|(own, part)| own == part || own.starts_with('{'))
        };
        let route = self.0.keys().filter(serves).min_by_key(|route| route.matches('{').count())?;
        self.get(method, route)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_inherits_no_rights_from_a_prefix_or_another_method() {
        let rights = route!(@rights Reader, Project);
        let route =
            Route::undocumented(Method::GET, "/v1/vms/{vm}", rights, |_, _| Box::pin(std::future::pending()));
        let table = RightsTable::new(&[route]);
        assert_eq!(table.get(&Method::GET, "/v1/vms/{vm}"), Some(rights));
        assert_eq!(table.get(&Method::HEAD, "/v1/vms/{vm}"), Some(rights));
        assert_eq!(table.get(&Method::DELETE, "/v1/vms/{vm}"), None);
        assert_eq!(table.get(&Method::GET, "/v1/vms/{vm}/download"), None);
        assert_eq!(table.of_path(&Method::GET, "/v1/vms/web"), Some(rights));
        assert_eq!(table.of_path(&Method::GET, "/v1/vms/web/download"), None);
    }
}
