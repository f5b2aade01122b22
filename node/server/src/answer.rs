//! A successful response: its JSON body, and the revision and other facts in its headers.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use holm_api::{Deleted, Vm, header as holm};
use holm_model::{Revision, VmId};
use holm_node_ops::waits::{Goal, Setting};
use holm_node_ops::{Accepted, Snapshot};
use serde::Serialize;
use uuid::Uuid;

use super::wait::Pending;

/// An answer with status 2xx, and the facts that its headers carry.
pub struct Answer<T> {
    status: StatusCode,
    pub body: T,
    revision: Revision,
    /// Revision of the one record in the body.
    etag: Option<u64>,
    location: Option<String>,
    stale: bool,
    duplicate: bool,
    pending: Option<Pending>,
}

impl<T> Answer<T> {
    /// The answer to a read.
    pub fn read(snapshot: &Snapshot, body: T) -> Self {
        Self {
            status: StatusCode::OK,
            body,
            revision: snapshot.state().revision,
            etag: None,
            location: None,
            stale: snapshot.stale,
            duplicate: false,
            pending: None,
        }
    }

    /// The answer to a write.
    pub fn accepted(status: StatusCode, accepted: &Accepted, body: T) -> Self {
        Self {
            status,
            body,
            revision: accepted.done.revision,
            etag: None,
            location: None,
            stale: false,
            duplicate: accepted.duplicate,
            pending: (status == StatusCode::ACCEPTED)
                .then(|| Pending::Write(accepted.done.clone(), accepted.published.clone())),
        }
    }

    /// The same answer with another body.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Answer<U> {
        let Self { status, body, revision, etag, location, stale, duplicate, pending } = self;
        Answer { status, body: convert(body), revision, etag, location, stale, duplicate, pending }
    }

    /// Sets `ETag` to the revision of the record in the body; clients send it back in `If-Match`.
    pub fn etag(mut self, revision: u64) -> Self {
        self.etag = Some(revision);
        self
    }

    /// Names the operation that `Holm-Wait` leads to.
    pub fn operation(mut self, id: Uuid) -> Self {
        self.pending = Some(Pending::Operation(id));
        self
    }

    /// Names the goal that `Holm-Wait` leads to. Without one, the rule of the route applies.
    pub fn goal(mut self, goal: Option<Goal>) -> Self {
        if let Some(goal) = goal {
            self.pending = Some(Pending::Goal(self.revision, goal));
        }
        self
    }

    /// Sets `Location` to the path of the new record.
    pub fn location(mut self, path: String) -> Self {
        self.location = Some(path);
        self
    }
}

impl Answer<Vm> {
    /// `Holm-Wait` succeeds only while the VM has this setting.
    pub fn setting(self, setting: Option<Setting>) -> Self {
        let vm = VmId(self.body.id);
        self.goal(setting.map(|setting| Goal::Changed(vm, setting)))
    }
}

impl Answer<Deleted> {
    /// The answer to an accepted delete.
    pub fn deleted(accepted: &Accepted, id: String, name: Option<String>) -> Self {
        let body = Deleted { id, name, revision: accepted.done.revision.0, ..Deleted::default() };
        Self::accepted(StatusCode::ACCEPTED, accepted, body)
    }
}

impl<T: Serialize> IntoResponse for Answer<T> {
    fn into_response(self) -> Response {
        let Self { status, body, revision, etag, location, stale, duplicate, pending } = self;
        Answer { status, body: (), revision, etag, location, stale, duplicate, pending }
            .with_body(serde_json::to_vec(&body))
    }
}

impl Answer<()> {
    /// The part of rendering that is the same for all types of bodies.
    fn with_body(self, json: serde_json::Result<Vec<u8>>) -> Response {
        let json = json.expect("response types are plain data");
        let kind = [(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))];
        let mut response = (self.status, kind, json).into_response();
        let headers = response.headers_mut();
        headers.insert(holm::REVISION, HeaderValue::from(self.revision.0));
        if let Some(etag) = self.etag.and_then(|revision| format!("\"{revision}\"").parse().ok()) {
            headers.insert(header::ETAG, etag);
        }
        if let Some(location) = self.location.and_then(|path| path.parse().ok()) {
            headers.insert(header::LOCATION, location);
        }
        if self.stale {
            headers.insert(holm::CONSISTENCY, HeaderValue::from_static("stale"));
        }
        if self.duplicate {
            headers.insert(holm::DUPLICATE, HeaderValue::from_static("true"));
        }
        if let Some(pending) = self.pending {
            response.extensions_mut().insert(pending);
        }
        response
    }
}
