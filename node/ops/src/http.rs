//! The types of operations in the headers and the extensions of HTTP messages. Both APIs use them.

mod intent;
mod project;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderValue, StatusCode};
use axum::response::IntoResponse;
use holm_api::Code;

pub use self::project::take_project_from_path;
use crate::{Caller, Failure, Result};

impl Caller {
    /// The caller that the gate put into the request.
    ///
    /// # Errors
    /// When the request did not pass the gate.
    pub fn of(extensions: &Extensions) -> Result<Self> {
        let caller = extensions.get::<Self>().cloned();
        caller.ok_or_else(|| Failure::new(Code::Internal, "the request has no identified caller"))
    }

    /// The value of the header `Holm-Caller`, by which another node learns of the caller.
    pub fn to_header(&self) -> HeaderValue {
        HeaderValue::from_str(&self.encode()).expect("names are visible ASCII")
    }

    pub fn from_header(value: &HeaderValue) -> Result<Self> {
        let bad = || {
            Failure::new(Code::InvalidHeader, "`Holm-Caller` is not a valid description of a caller")
                .field("Holm-Caller")
        };
        value.to_str().ok().and_then(Self::decode).ok_or_else(bad)
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Caller {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        Self::of(&parts.extensions)
    }
}

impl IntoResponse for Failure {
    /// The bare status, with the failure beside it, which the outermost layer renders.
    fn into_response(self) -> axum::response::Response {
        let status = StatusCode::from_u16(self.code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = status.into_response();
        response.extensions_mut().insert(self);
        response
    }
}
