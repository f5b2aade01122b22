//! The place where the cluster reports the result of a request.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use holm_api::wait::VmGoal;
use holm_api::{Operation, header};
use hyper::HeaderMap;
use serde_json::json;
use uuid::Uuid;

use super::path;

/// The path in `Holm-Wait`. Daemons up to 0.4.0 send none.
#[derive(Clone, Debug, Default)]
pub struct Ticket {
    pub path: Option<String>,
}

impl Ticket {
    pub fn at(path: impl Into<String>) -> Self {
        Self { path: Some(path.into()) }
    }

    pub(super) fn of_response(headers: &HeaderMap) -> Self {
        let path = headers.get(header::WAIT).and_then(|value| value.to_str().ok());
        // A top puts the cell's prefix before the path, and the client adds that to each request itself.
        Self { path: path.and_then(|path| Some(path[path.rfind("/v1/")?..].to_owned())) }
    }

    pub fn of_operation(operation: &Operation) -> Self {
        let cell = operation.cell.as_deref().map(|cell| ("cell", cell));
        Self::at(path::with_query(&format!("/v1/operations/{}", operation.id), &(), cell.as_slice()))
    }

    /// For work without a request of its own, such as the start of a clone. All releases since 0.5.0 read this token.
    pub fn of_vm(id: Uuid, goal: VmGoal) -> Self {
        let token = BASE64_URL_SAFE_NO_PAD.encode(json!([0, {"Vm": [id, goal]}]).to_string());
        Self::at(format!("/v1/waits/{token}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_of_a_cell_is_removed() {
        let mut headers = HeaderMap::new();
        headers.insert(header::WAIT, "/v1/cells/v1/api/v1/waits/7".parse().unwrap());
        assert_eq!(Ticket::of_response(&headers).path.as_deref(), Some("/v1/waits/7"));
    }
}
