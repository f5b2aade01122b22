//! Routes. The only way to create one is [`route!`], which requires a role and a scope.
//!
//! A route holds its handler as a function pointer, so that axum's routing code is compiled once for all handlers.

use std::collections::HashMap;

use axum::extract::Request;
use axum::http::Method;
use axum::response::Response;
use futures::future::BoxFuture;
use utoipa::__dev::{SchemaReferences, Tags};
use utoipa::openapi::path::Operation;
use utoipa::openapi::{HttpMethod, RefOr, Schema};

use super::rights::Rights;
use crate::app::Shared;

/// Declares a route with the least role and the [`Scope`](super::rights::Scope) that it requires.
///
/// `route!(start, Operator, Project)` takes the method and the path from the handler's `#[utoipa::path]`.
/// `route!(POST, path, join, Reader, Cluster)` declares a route that is not in the OpenAPI document.
macro_rules! route {
    ($handler:ident, $role:ident, $scope:ident) => {
        pastey::paste! {
            $crate::http::server::route::Route::documented::<[<__path_ $handler>]>(
                $crate::http::server::route!(@rights $role, $scope),
                |request, app| axum::handler::Handler::call($handler, request, app),
            )
        }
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
type Describe = fn(&mut Schemas) -> (Vec<HttpMethod>, Operation);
/// The named schemas that operations refer to.
pub type Schemas = Vec<(String, RefOr<Schema>)>;

/// One method of one path.
#[derive(Clone)]
pub struct Route {
    pub method: Method,
    pub path: String,
    pub rights: Rights,
    pub handler: Handler,
    /// Builds the route's part of the OpenAPI document.
    pub describe: Option<Describe>,
}

impl Route {
    /// A route that `#[utoipa::path]` has described as `P`.
    pub fn documented<P>(rights: Rights, handler: Handler) -> Self
    where
        P: utoipa::Path + SchemaReferences + Tags<'static>,
    {
        let describe = |schemas: &mut Schemas| {
            P::schemas(schemas);
            (P::methods(), tagged(P::operation(), &P::tags()))
        };
        Self { method: method(&P::methods()), path: P::path(), rights, handler, describe: Some(describe) }
    }

    pub fn undocumented(method: Method, path: &str, rights: Rights, handler: Handler) -> Self {
        Self { method, path: path.to_owned(), rights, handler, describe: None }
    }

    /// Lets cells, and clusters that are joining as cells, use the route.
    pub fn also_for_cells(mut self) -> Self {
        self.rights.for_cells = true;
        self
    }
}

fn tagged(mut operation: Operation, tags: &[&str]) -> Operation {
    operation.tags.get_or_insert_default().extend(tags.iter().map(|tag| (*tag).to_owned()));
    operation
}

fn method(methods: &[HttpMethod]) -> Method {
    match methods {
        [HttpMethod::Get] => Method::GET,
        [HttpMethod::Post] => Method::POST,
        [HttpMethod::Put] => Method::PUT,
        [HttpMethod::Patch] => Method::PATCH,
        [HttpMethod::Delete] => Method::DELETE,
        _ => panic!("a handler has exactly one of the methods GET, POST, PUT, PATCH and DELETE"),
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
    }
}
