//! Keystone. A user is an access token, and its password is the token's secret.

mod credentials;
mod projects;
mod tokens;
mod users;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [users::routes(), credentials::routes(), projects::routes(), tokens::routes()].concat()
}
