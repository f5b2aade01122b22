//! Routes. The only way to create one is [`route!`], which requires every part of its [`Policy`].
//!
//! A route holds its handler as a function pointer, so that axum's routing code is compiled once for all handlers.

use axum::extract::Request;
use axum::response::Response;
use futures::future::BoxFuture;
use holm_model::access::AccessRole;
pub use holm_node_base::access::route_policy as policy;
use holm_node_base::access::route_policy::{Audit, Policy};
use holm_node_base::app::Shared;

/// Declares a route with the least role, its scope, its limit to cells and its relay. After `=>` follow its words for the audit
/// log and its wait. Only a read that needs neither support nor an operator compiles without them.
///
/// `route!(start, Support, Project, OwnCells, AsOperator => "Start {VM}", Vm(Running))` takes the method and the path from the
/// handler's `#[documented]`. `route!(GET, path, link, Reader, Cluster, AllCells, Internal)` is not in the OpenAPI document.
#[macro_export]
macro_rules! route {
    ($handler:ident, $role:ident, $scope:ident, $limit:ident, $relay:ident $(=> $($rest:tt)*)?) => {
        pastey::paste! {
            $crate::route::Route {
                method: [<$handler:upper _ENDPOINT>].0,
                path: [<$handler:upper _ENDPOINT>].1.to_owned(),
                policy: $crate::route!(
                    @policy [<$handler:upper _ENDPOINT>].0, $role, $scope, $limit, $relay $(, $($rest)*)?
                ),
                handler: $crate::route!(@handler $handler),
                #[cfg(not(test))]
                describe: None,
                #[cfg(test)]
                describe: Some($crate::description::describe::<[<__path_ $handler>]>),
            }
        }
    };
    ($method:ident, $path:expr, $handler:ident, $role:ident, $scope:ident, $limit:ident, $relay:ident $(=> $($rest:tt)*)?) => {
        $crate::route::Route::undocumented(
            stringify!($method),
            $path,
            $crate::route!(@policy stringify!($method), $role, $scope, $limit, $relay $(, $($rest)*)?),
            $crate::route!(@handler $handler),
        )
    };
    // Unit tests only read the declarations. Without the calls, they compile in half the time.
    (@handler $handler:ident) => {
        |request, app| {
            #[cfg(not(test))]
            return axum::handler::Handler::call($handler, request, app);
            #[cfg(test)]
            unreachable!("{} needs a daemon", std::any::type_name_of_val(&($handler, request, app)))
        }
    };
    (@policy $method:expr, $role:ident, $scope:ident, $limit:ident, $relay:ident) => {
        $crate::route!(@policy $method, $role, $scope, $limit, $relay, Unrecorded, AtOnce)
    };
    (@policy $method:expr, $role:ident, $scope:ident, $limit:ident, $relay:ident, $phrase:literal, $wait:expr) => {
        $crate::route!(@policy $method, $role, $scope, $limit, $relay, Phrase($phrase), $wait)
    };
    (@policy $method:expr, $role:ident, $scope:ident, $limit:ident, $relay:ident, $audit:expr, $wait:expr) => {
        const {
            #[allow(unused_imports)]
            use holm_api::wait::{System, VmGoal::*};
            use $crate::route::policy::{Audit::*, CellLimit, Policy, Relay, Scope, Wait::*};
            let policy = Policy {
                role: holm_model::access::AccessRole::$role,
                scope: Scope::$scope,
                cell_limit: CellLimit::$limit,
                for_cells: false,
                relay: Relay::$relay,
                audit: $audit,
                wait: $wait,
            };
            $crate::route::checked($method, policy)
        }
    };
}

/// Whether the request can change something. Consoles, screens and tunnels are opened by GET, and lead into a guest.
pub const fn changes_something(method: &str, policy: Option<Policy>) -> bool {
    !matches!(method.as_bytes(), b"GET" | b"HEAD" | b"OPTIONS")
        || matches!(policy, Some(Policy { role: AccessRole::Support | AccessRole::Operator, .. }))
}

/// Runs in the compiler.
pub const fn checked(method: &str, policy: Policy) -> Policy {
    assert!(
        !(changes_something(method, Some(policy)) && matches!(policy.audit, Audit::Unrecorded)),
        "this route goes to the audit log, so it needs a phrase after `=>`"
    );
    policy
}

type Handler = fn(Request, Shared) -> BoxFuture<'static, Response>;

/// One method of one path.
#[derive(Clone)]
pub struct Route {
    pub method: &'static str,
    pub path: String,
    pub policy: Policy,
    pub handler: Handler,
    /// Builds the route's part of the OpenAPI document. Only tests have it.
    pub describe: Option<super::description::Describe>,
}

impl Route {
    pub fn undocumented(method: &'static str, path: &str, policy: Policy, handler: Handler) -> Self {
        Self { method, path: path.to_owned(), policy, handler, describe: None }
    }

    /// Lets cells, and clusters that are joining as cells, use the route.
    pub fn also_for_cells(mut self) -> Self {
        self.policy.for_cells = true;
        self
    }
}
