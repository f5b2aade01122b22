//! Requests that are never repeated, such as the exchange of a provider's code.

use std::time::Duration;

use hyper::Method;
use hyper::header::CONTENT_TYPE;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::attempts::{ApiResponse, Attempt, Call, classify, read};
use super::failures::FailureLog;
use super::transport::{Connection, whole};
use super::{Client, Endpoint, Ticket, write_call};
use crate::error::Error;

/// The node may send several requests to the provider before it responds.
const RESPONSE_LIMIT: Duration = Duration::from_secs(60);

impl Client {
    /// Sends a request to the first node that accepts a connection. An empty response is read as `()`.
    ///
    /// # Errors
    /// The cluster's problem, even a temporary one, or [`Error::Unreachable`].
    pub async fn send_once<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: &impl Serialize,
    ) -> Result<T, Error> {
        let call = write_call(method, target, body, "");
        let mut failures = FailureLog::new(false);
        for endpoint in &self.endpoints {
            match self.attempt_once(endpoint, &call).await {
                Ok(response) => return self.parse(&response.map_err(Error::Problem)?),
                Err(failure) => failures.add(endpoint, failure),
            }
            if failures.may_have_happened() {
                break;
            }
        }
        Err(failures.into_error(""))
    }

    async fn attempt_once(&self, endpoint: &Endpoint, call: &Call) -> Attempt<ApiResponse> {
        let request =
            self.request(&call.method, &call.target, endpoint).header(CONTENT_TYPE, "application/json");
        let request = request.body(whole(call.body.clone())).expect("targets and headers are ASCII");
        let mut connection = Connection::open(endpoint).await?;
        let response = connection.send(request, RESPONSE_LIMIT).await?;
        let (status, headers) = (response.status(), response.headers().clone());
        let bytes = read(response, RESPONSE_LIMIT).await?;
        // `unavailable` can be about the provider, so the node's own hint is kept.
        let verdict = classify(status, &headers, &bytes)
            .or_else(|failure| serde_json::from_slice(&bytes).map(Err).map_err(|_| failure))?;
        Ok(verdict.map(|()| ApiResponse::Whole {
            endpoint: endpoint.to_string(),
            bytes: if bytes.is_empty() { "null".into() } else { bytes },
            ticket: Ticket::of_response(&headers),
        }))
    }
}
