//! The place where the cluster reports the result of a request.

use holm_api::{Operation, header};
use hyper::HeaderMap;

use super::path;

/// The path in `Holm-Wait`. Daemons up to 0.4.0 send none.
#[derive(Clone, Debug, Default)]
pub struct Ticket {
    pub path: Option<String>,
    /// Whether the response was that of a wait which includes its last step.
    pub has_last_step: bool,
    /// The response, if it had no path.
    pub response: Option<serde_json::Value>,
}

impl Ticket {
    pub fn at(path: impl Into<String>) -> Self {
        Self { path: Some(path.into()), ..Self::default() }
    }

    pub(super) fn of_response(headers: &HeaderMap) -> Self {
        let path = headers.get(header::WAIT).and_then(|value| value.to_str().ok());
        // A top puts the cell's prefix before the path, and the client adds that to each request itself.
        let path = path.and_then(|path| Some(path[path.rfind("/v1/")?..].to_owned()));
        Self { path, has_last_step: headers.contains_key(header::LAST_STEP), response: None }
    }

    pub fn of_operation(operation: &Operation) -> Self {
        let cell = operation.cell.as_deref().map(|cell| ("cell", cell));
        Self::at(path::with_query(&format!("/v1/operations/{}", operation.id), &(), cell.as_slice()))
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
