//! Access: the mode of the cluster, tokens that admit nodes, tokens of people and programs, sessions of browsers, and the audit log.

mod access_tokens;
mod audit_log;
mod join_tokens;
mod log_server;
mod people;
mod session_limits;
mod sessions;
mod sso;
mod sso_sign_in;
pub mod status;
mod web_name;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [
        status::routes(),
        web_name::routes(),
        join_tokens::routes(),
        access_tokens::routes(),
        people::routes(),
        log_server::routes(),
        sessions::routes(),
        session_limits::routes(),
        sso::routes(),
        sso_sign_in::routes(),
        audit_log::routes(),
    ]
    .concat()
}
