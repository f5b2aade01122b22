//! The OpenStack API: a translation of Keystone, Nova, Glance, Neutron and Cinder onto [`holm_node_ops`]. See
//! `README.md`.

/// Declares a route as [`route!`](holm_node_server::route) does, for a handler that takes a [`call::Call`]. This API is closed to
/// callers that are limited to cells, is not relayed, and has no `Holm-Wait`.
macro_rules! endpoint {
    ($method:ident, $path:expr, $handler:expr, $role:ident, $scope:ident $(=> $($audit:tt)*)?) => {
        holm_node_server::Route::undocumented(
            stringify!($method),
            $path,
            holm_node_server::route!(@policy stringify!($method), $role, $scope, AllCells, Local $(, $($audit)*, AtOnce)?),
            |request, app| $crate::call::serve(request, app, |call| Box::pin($handler(call))),
        )
    };
}

mod call;
mod compute;
mod errors;
mod fields;
mod formats;
mod identity;
mod image;
mod listing;
mod microversion;
mod network;
mod refused;
mod versions;
mod volume;

use holm_node_server::Route;
use holm_node_server::openstack::Service;

pub use self::errors::around;

pub fn routes() -> Vec<Route> {
    let below = |service: Service, routes: Vec<Route>| {
        routes.into_iter().map(move |route| Route { path: service.root() + &route.path, ..route })
    };
    let services = below(Service::Identity, identity::routes())
        .chain(below(Service::Compute, compute::routes()))
        .chain(below(Service::Image, image::routes()))
        .chain(below(Service::Network, network::routes()))
        .chain(below(Service::Volume, volume::routes()));
    services.chain(versions::routes()).collect()
}
