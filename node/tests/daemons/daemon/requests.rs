//! Requests to a daemon of a test.

use bytes::Bytes;
use holm_harness::http;
use holm_testing::Wait;
use hyper::body::Incoming;
use hyper::{Method, Response};
use serde_json::Value;

use super::{Daemon, HttpResponse, PATIENCE};

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

impl Daemon {
    pub async fn get(&self, path: &str) -> HttpResponse {
        self.send(Method::GET, path, &[], Bytes::new()).await
    }

    pub async fn try_get(&self, path: &str) -> Option<HttpResponse> {
        self.try_send(Method::GET, path, &[], Bytes::new()).await.ok()
    }

    pub async fn post(&self, path: &str, body: Value) -> HttpResponse {
        self.send(Method::POST, path, &JSON, body.to_string().into()).await
    }

    pub async fn put(&self, path: &str, body: Value) -> HttpResponse {
        self.send(Method::PUT, path, &JSON, body.to_string().into()).await
    }

    pub async fn delete(&self, path: &str) -> HttpResponse {
        self.send(Method::DELETE, path, &[], Bytes::new()).await
    }

    pub async fn patch(&self, path: &str, body: Value) -> HttpResponse {
        self.send(Method::PATCH, path, &JSON, body.to_string().into()).await
    }

    /// Repeats a request while the cluster cannot answer it: on a busy machine it may have no leader for a while. The requests have one
    /// key, so that a write takes effect once. [`Daemon::try_send`] sends one request.
    pub async fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> HttpResponse {
        let (mut wait, key) = (Wait::up_to(PATIENCE), uuid::Uuid::new_v4().to_string());
        let mut headers = headers.to_vec();
        if headers.iter().all(|(name, _)| *name != "idempotency-key") {
            headers.push(("idempotency-key", &key));
        }
        loop {
            let answer = self.try_send(method.clone(), path, &headers, body.clone()).await;
            let answer = answer.expect("the daemon answers");
            let is_open = answer.json["code"] == "unavailable" || answer.json["code"] == "outcome_unknown";
            if !is_open || !wait.pause_async().await {
                return answer;
            }
        }
    }

    pub async fn try_send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> anyhow::Result<HttpResponse> {
        http::send(&self.endpoint, method, path, headers, body).await
    }

    /// Returns the head of an answer, whose body may never end or whose connection may be upgraded.
    pub async fn open(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> anyhow::Result<Response<Incoming>> {
        http::open(&self.endpoint, method, path, headers, body).await
    }
}
