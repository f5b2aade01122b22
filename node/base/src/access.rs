//! The rules on who may send requests to this node, and how often.

pub mod access_token;
pub mod rate_limit;
pub mod route_policy;
pub mod web_origin;
