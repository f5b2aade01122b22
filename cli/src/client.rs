//! The API's client: typed requests over one or several endpoints. A read goes to the next endpoint when
//! one does not answer. A write carries an idempotency key and is repeated with the same key, so that it
//! happens once, until it is answered or a bounded time is over; then its outcome is *unknown*.

mod attempts;
pub mod body;
pub mod credentials;
pub mod endpoint;
pub mod events;
mod failures;
pub mod guest_stream;
pub mod health;
mod once;
pub mod path;
pub mod relay;
mod slow_link;
#[cfg(test)]
pub mod test_authority;
#[cfg(test)]
pub mod test_server;
mod ticket;
mod transport;
pub mod upload;
pub mod web_name;

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use holm_api::{List, header, list};
use hyper::body::Incoming;
use hyper::{Method, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;
use uuid::Uuid;

use self::attempts::{ApiResponse, Call};
pub use self::endpoint::Endpoint;
pub use self::ticket::Ticket;
use crate::error::Error;

/// How long one request is tried before the command reports an error.
const RETRY_LIMIT: Duration = Duration::from_secs(10);

/// How long a node may take to read from a backup store over a slow link.
const STORE_LIMIT: Duration = Duration::from_secs(3600);

/// How long the client waits for a node's answer.
#[derive(Clone, Copy)]
struct Timeouts {
    /// Time for a node to answer, or to say why it cannot read. With other nodes to ask, a write gets no more either.
    answer: Duration,
    /// Extra time for the answer to arrive.
    grace: Duration,
}

const TIMEOUTS: Timeouts = Timeouts { answer: Duration::from_secs(3), grace: Duration::from_secs(2) };

/// A request for a cell also crosses the site's link, and must outlast the election and reconnection of the cell's leader.
const CELL_TIMEOUTS: Timeouts = Timeouts { answer: Duration::from_secs(8), grace: Duration::from_secs(4) };
const CELL_RETRY_LIMIT: Duration = Duration::from_secs(30);

/// How often a change is made again because somebody else changed the record meanwhile.
const AMEND_TRIES: u32 = 10;

/// A client of one cluster.
pub struct Client {
    endpoints: Vec<Endpoint>,
    /// Index of the endpoint that answered last; the next request starts there.
    current: AtomicUsize,
    /// The newest revision an answer carried; 0 before the first.
    revision: AtomicU64,
    retry_limit: Duration,
    timeouts: Timeouts,
    stale: bool,
    has_login_endpoints: bool,
    /// Sent with every request when it is not the default one.
    project: Option<String>,
    /// The cell to which the endpoints, which belong to its top, relay every request.
    cell: Option<String>,
}

fn write_call(method: Method, target: &str, body: &impl Serialize, look: &str) -> Call {
    let body = serde_json::to_vec(body).expect("the API's types are JSON");
    let body = if body == b"null" { Bytes::new() } else { Bytes::from(body) };
    Call { method, body, key: Some(Uuid::new_v4().to_string()), look: look.into(), ..Call::read(target) }
}

impl Client {
    /// A client that tries `endpoints` in order.
    ///
    /// # Panics
    /// Without endpoints.
    pub fn new(endpoints: Vec<Endpoint>) -> Self {
        assert!(!endpoints.is_empty(), "`Endpoint::choose` always gives one");
        Self {
            endpoints,
            current: AtomicUsize::new(0),
            revision: AtomicU64::new(0),
            retry_limit: RETRY_LIMIT,
            timeouts: TIMEOUTS,
            stale: false,
            has_login_endpoints: false,
            project: None,
            cell: None,
        }
    }

    /// The same client; with `stale`, nodes answer reads from their own copy of the state.
    pub fn with_stale(self, stale: bool) -> Self {
        Self { stale, ..self }
    }

    /// The same client, which records whether its endpoints come from a login.
    pub fn with_login_endpoints(self, has_login_endpoints: bool) -> Self {
        Self { has_login_endpoints, ..self }
    }

    /// Whether the endpoints come from a login, which may be older than the list of nodes.
    pub fn has_login_endpoints(&self) -> bool {
        self.has_login_endpoints
    }

    /// The same client for the project `name`. Without one the cluster takes the only project of the token, else `default`.
    pub fn with_project(self, name: Option<&str>) -> Self {
        Self { project: name.map(str::to_owned), ..self }
    }

    /// The same client for a cell of its cluster. The name must be valid in a path.
    pub fn with_cell(self, cell: Option<String>) -> Self {
        match cell.is_some() {
            true => Self { cell, retry_limit: CELL_RETRY_LIMIT, timeouts: CELL_TIMEOUTS, ..self },
            false => self,
        }
    }

    /// The cell that serves the requests. Its nodes cannot be contacted at their own addresses.
    pub fn cell(&self) -> Option<&str> {
        self.cell.as_deref()
    }

    /// A new client that reaches the same cluster or cell through `endpoints`.
    pub fn with_endpoints(&self, endpoints: Vec<Endpoint>) -> Self {
        Self::new(endpoints).with_cell(self.cell.clone())
    }

    /// The same client, but each request fails after `retry_limit`.
    pub fn with_retry_limit(self, retry_limit: Duration) -> Self {
        Self { retry_limit, ..self }
    }

    /// A client of the same cluster for the project `name`.
    pub fn for_project(&self, name: Option<&str>) -> Self {
        let current = AtomicUsize::new(self.current.load(Ordering::Relaxed));
        Self {
            current,
            has_login_endpoints: self.has_login_endpoints,
            ..self.with_endpoints(self.endpoints.clone()).with_project(name)
        }
    }

    /// A client for requests that the node can answer only after it has used a backup store or another cluster.
    pub fn for_store(&self) -> Self {
        Self {
            timeouts: Timeouts { answer: STORE_LIMIT, ..TIMEOUTS },
            ..self.for_project(self.project.as_deref())
        }
    }

    /// The same client with shorter waits for nodes, so that tests with a hanging node are short.
    #[cfg(test)]
    fn with_timeouts(self, answer: Duration, grace: Duration) -> Self {
        Self { timeouts: Timeouts { answer, grace }, ..self }
    }

    /// All endpoints, in the order written.
    pub fn endpoints(&self) -> &[Endpoint] {
        &self.endpoints
    }

    /// The endpoint that answered last.
    pub fn answered(&self) -> &Endpoint {
        &self.endpoints[self.current.load(Ordering::Relaxed)]
    }

    /// Whether the first endpoint did not answer, and another one did.
    pub fn has_passed_over_a_node(&self) -> bool {
        self.current.load(Ordering::Relaxed) > 0
    }

    /// The newest revision seen, if any answer carried one.
    pub fn revision(&self) -> Option<u64> {
        Some(self.revision.load(Ordering::Relaxed)).filter(|revision| *revision > 0)
    }

    fn learn(&self, revision: u64) {
        self.revision.fetch_max(revision, Ordering::Relaxed);
    }

    /// Reads one record.
    ///
    /// # Errors
    /// The cluster's problem, or [`Error::Unreachable`].
    pub async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, Error> {
        Ok(self.get_with_ticket(target, None).await?.0)
    }

    /// As [`Client::get`], with the ticket for `goal`.
    pub async fn get_with_ticket<T: DeserializeOwned>(
        &self,
        target: &str,
        goal: Option<&'static str>,
    ) -> Result<(T, Ticket), Error> {
        let target = if self.stale { path::stale(target) } else { target.to_owned() };
        self.with_ticket(Call { goal, ..Call::read(&target) }).await
    }

    /// Reads a record that may not be there.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub async fn find<T: DeserializeOwned>(&self, target: &str) -> Result<Option<T>, Error> {
        match self.get(target).await {
            Ok(record) => Ok(Some(record)),
            Err(Error::Problem(problem)) if problem.code == holm_api::Code::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads a whole list, page by page. `query` is any of the API's list queries, without its marker.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub async fn list<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &impl Serialize,
    ) -> Result<Vec<T>, Error> {
        let mut items = Vec::new();
        let mut marker: Option<String> = None;
        loop {
            let limit = list::MAX_LIMIT.to_string();
            let mut more = vec![("limit", limit.as_str())];
            more.extend(marker.as_deref().map(|marker| ("marker", marker)));
            let page: List<T> = self.get(&path::with_query(path, query, &more)).await?;
            self.learn(page.revision);
            items.extend(page.items);
            match page.next {
                Some(next) if Some(&next) != marker.as_ref() => marker = Some(next),
                _ => return Ok(items),
            }
        }
    }

    /// Reads an answer with an endless body, such as a log or events. The caller reads the body.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub async fn open(&self, target: &str) -> Result<Response<Incoming>, Error> {
        match self.exchange(Call { open: true, ..Call::read(target) }).await? {
            ApiResponse::Open(response) => Ok(response),
            ApiResponse::Whole { .. } => unreachable!("an opened call is answered by an open body"),
        }
    }

    /// Writes `body` to `target`: takes effect once, however often it is sent. `look` is the command that shows whether
    /// it did.
    ///
    /// # Errors
    /// The cluster's problem; [`Error::Unreachable`] when nothing was changed; [`Error::OutcomeUnknown`].
    pub async fn write<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: &impl Serialize,
        look: &str,
    ) -> Result<T, Error> {
        self.write_matching(None, method, target, body, look).await
    }

    /// As [`Client::write`], for work that continues after the response.
    ///
    /// # Errors
    /// As [`Client::write`].
    pub async fn begin<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: &impl Serialize,
        look: &str,
    ) -> Result<(T, Ticket), Error> {
        self.with_ticket(write_call(method, target, body, look)).await
    }

    async fn with_ticket<T: DeserializeOwned>(&self, call: Call) -> Result<(T, Ticket), Error> {
        let answer = self.exchange(call).await?;
        let ApiResponse::Whole { ticket, .. } = &answer else {
            unreachable!("only opened calls leave the body unread");
        };
        let response = ticket.path.is_none().then(|| self.parse(&answer).ok()).flatten();
        Ok((self.parse(&answer)?, Ticket { response, ..ticket.clone() }))
    }

    /// Reads the record at `target`, makes a change from it and writes that. Starts again when somebody else changed
    /// the record in between.
    ///
    /// # Errors
    /// As [`Client::get`] and [`Client::write`], and what `change` refuses.
    pub async fn amend<R: DeserializeOwned, B: Serialize>(
        &self,
        method: Method,
        target: &str,
        look: &str,
        revision: impl Fn(&R) -> u64,
        change: impl Fn(&R) -> Result<B, Error>,
    ) -> Result<R, Error> {
        let mut tries = AMEND_TRIES;
        loop {
            let record: R = self.get(target).await?;
            let body = change(&record)?;
            tries -= 1;
            match self.write_matching(Some(revision(&record)), method.clone(), target, &body, look).await {
                Err(Error::Problem(problem))
                    if problem.code == holm_api::Code::RevisionMismatch && tries > 0 => {}
                outcome => return outcome,
            }
        }
    }

    /// As [`Client::write`], but only if the record still has the revision `matching`.
    ///
    /// # Errors
    /// As [`Client::write`].
    pub async fn write_matching<T: DeserializeOwned>(
        &self,
        matching: Option<u64>,
        method: Method,
        target: &str,
        body: &impl Serialize,
        look: &str,
    ) -> Result<T, Error> {
        self.parse(&self.exchange(Call { matching, ..write_call(method, target, body, look) }).await?)
    }

    /// Posts a dry run to `path`. `is_preview` keeps it out of the audit log, because the user has not requested it.
    ///
    /// # Errors
    /// As [`Client::write`].
    pub async fn dry_run<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
        look: &str,
        is_preview: bool,
    ) -> Result<T, Error> {
        let call = write_call(Method::POST, &format!("{path}?dry_run=true"), body, look);
        self.parse(&self.exchange(Call { is_preview, ..call }).await?)
    }

    /// Posts a question that changes nothing, and keeps it out of the audit log.
    ///
    /// # Errors
    /// As [`Client::write`].
    pub async fn preview<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, Error> {
        self.parse(
            &self
                .exchange(Call { is_preview: true, ..write_call(Method::POST, path, body, "holm check") })
                .await?,
        )
    }

    fn parse<T: DeserializeOwned>(&self, answer: &ApiResponse) -> Result<T, Error> {
        let ApiResponse::Whole { endpoint, bytes, .. } = answer else {
            unreachable!("only opened calls leave the body unread");
        };
        serde_json::from_slice(bytes).map_err(|error| Error::Unreachable {
            detail: format!(
                "cannot read the response from {endpoint}. It does not match this version of the Holm API: \
                 {error}"
            ),
            hint: Some(
                "check the address, and check that `holm --version` matches the version of the daemons"
                    .into(),
            ),
        })
    }

    fn learn_from(&self, headers: &hyper::HeaderMap) {
        let revision = headers.get(header::REVISION).and_then(|value| value.to_str().ok());
        if let Some(revision) = revision.and_then(|text| text.parse().ok()) {
            self.learn(revision);
        }
    }
}
