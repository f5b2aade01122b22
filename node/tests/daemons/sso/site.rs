//! A closed cluster with a web name, a provider and one group that has rights.

use std::time::{Duration, SystemTime};

use serde_json::{Value, json};

use super::provider::{Provider, SECRET, with};
use crate::daemon::{Daemon, HttpResponse};
use crate::web_name::issue;
use crate::web_sessions::Browser;

pub const BEGIN: &str = "/v1/sso/begin";
pub const FINISH: &str = "/v1/sso/finish";
pub const GROUP: &str = "/v1/sso/groups/%2Fhelp%20desk";

pub struct Site {
    pub nodes: Vec<Daemon>,
    pub browser: Browser,
    pub provider: Provider,
}

/// A sign-in whose person has returned from the provider.
#[derive(Clone)]
pub struct Return {
    pub attempt: String,
    pub code: String,
    pub state: String,
}

impl Return {
    pub fn query(&self) -> String {
        format!("code={}&state={}", self.code, self.state)
    }

    pub async fn finish(&self, node: &Daemon) -> HttpResponse {
        node.post(FINISH, json!({"attempt": self.attempt, "response": self.query()})).await
    }
}

impl Site {
    pub async fn new() -> Self {
        Self::of(vec![Daemon::first().await]).await
    }

    pub async fn of(mut nodes: Vec<Daemon>) -> Self {
        let browser = Browser::after_closing(&mut nodes).await;
        let (_, certificate) = issue(SystemTime::now() + Duration::from_hours(24 * 90));
        let web = json!({"name": "holm.example.com", "port": 18_445, "certificate": certificate});
        nodes[0].put("/v1/web", web).await.expect(200);
        nodes[0].put(GROUP, json!({"role": "support"})).await.expect(200);
        let site = Self { nodes, browser, provider: Provider::start().await };
        assert_eq!(site.set(json!({"client_secret": SECRET})).await.expect(200).json["warnings"], json!([]));
        site
    }

    pub async fn set(&self, changes: Value) -> HttpResponse {
        let usual = json!({"issuer": self.provider.issuer, "client_id": "holm"});
        self.nodes[0].put("/v1/sso", with(usual, &changes)).await
    }

    /// No test follows the redirect to `loopback_port`.
    pub async fn begin(&self, loopback_port: Option<u16>) -> Return {
        let begun = self.nodes[0].post(BEGIN, json!({"loopback_port": loopback_port})).await.expect(200).json;
        let (code, state) = self.provider.authorize(begun["url"].as_str().unwrap());
        Return { attempt: begun["attempt"].as_str().unwrap().to_owned(), code, state }
    }

    /// Signs in as `holm login` does.
    pub async fn login(&self) -> HttpResponse {
        self.begin(Some(4000)).await.finish(&self.nodes[0]).await
    }

    pub async fn whoami(&self, login: &HttpResponse) -> HttpResponse {
        let bearer = format!("Bearer {}", login.json["token"].as_str().unwrap());
        self.browser.send("GET /v1/whoami", &[("authorization", &bearer)]).await
    }
}

#[track_caller]
pub fn assert_refused(response: &HttpResponse, status: u16, words: &str) {
    let text = response.json.to_string();
    assert!(response.status == status && text.contains(words), "expected {status} with {words:?}: {text}");
    assert!(!response.headers.contains_key("set-cookie") && !text.contains(SECRET), "{text}");
}
