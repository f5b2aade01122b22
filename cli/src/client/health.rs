//! The health of one endpoint, as it reports it: no failover, no repetition, and an answer also when the node is not
//! ready.

use std::time::Duration;

use bytes::Bytes;
use holm_api::Health;
use hyper::header::DATE;
use hyper::{HeaderMap, Method};

use super::attempts::{Attempt, classify, read};
use super::slow_link::{UNLIMITED, patiently};
use super::transport::{Connection, Failure, whole};
use super::{Client, Endpoint};

/// A daemon's answer about its own health.
pub struct Report {
    pub health: Health,
    /// The daemon's clock when it answered (`Date`), to the second.
    pub date: Option<String>,
}

impl Client {
    /// Asks the daemon behind `connection` for its health, and learns its revision.
    pub(super) async fn request_health(
        &self,
        connection: &mut Connection,
        endpoint: &Endpoint,
        limit: Duration,
    ) -> Attempt<Report> {
        // The user's own request was not sent yet, so no failure here can have changed anything.
        let unsent = |failure| match failure {
            Failure::NoAnswer(why) => Failure::Silent(why),
            other => other,
        };
        let request = self.request(&Method::GET, "/health", endpoint);
        let request = request.body(whole(Bytes::new())).expect("a fixed request is well-formed");
        let response = match self.cell() {
            Some(_) => patiently(endpoint, limit, connection.send(request, UNLIMITED)).await,
            None => connection.send(request, limit).await,
        };
        let response = response.map_err(unsent)?;
        let (status, headers) = (response.status(), response.headers().clone());
        let bytes = read(response, limit).await.map_err(unsent)?;
        let Ok(health) = serde_json::from_slice::<Health>(&bytes) else {
            return match classify(status, &headers, &bytes) {
                // A closed cluster refuses every request on an unencrypted connection.
                Ok(Err(problem)) => Ok(Err(problem)),
                // A top cannot reach its cell.
                Err(failure @ Failure::Unavailable(_)) => Err(failure),
                _ => Err(Failure::NotHolm("the server uses HTTP, but is not a Holm node".into())),
            };
        };
        self.learn(health.revision);
        Ok(Ok(Report { health, date: date(&headers) }))
    }
}

fn date(headers: &HeaderMap) -> Option<String> {
    headers.get(DATE).and_then(|value| value.to_str().ok()).map(str::to_owned)
}

/// Asks one endpoint for its health.
///
/// # Errors
/// Why there is no answer, in words for the user.
pub async fn of(endpoint: &Endpoint, limit: Duration) -> Result<Report, String> {
    let client = Client::new(vec![endpoint.clone()]);
    let mut connection = Connection::open(endpoint).await.map_err(|failure| failure.to_string())?;
    let answer = client.request_health(&mut connection, endpoint, limit).await;
    answer.map_err(|failure| failure.to_string())?.map_err(|problem| problem.detail)
}
