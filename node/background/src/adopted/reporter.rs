//! Sends the reports of an adopted machine. Each is repeated until the top responds.

use std::time::Duration;

use holm_api::Code;
use holm_model::ClusterId;
use holm_model::cell::Top;
use holm_node_base::spare::order::{REPORT_PATH, Report};
use holm_node_base::tasks::Backoff;
use holm_node_cells::top_client::{Error, TopEndpoint, post};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));

/// The adoption was cancelled, or another machine has got this one's place.
pub struct Unwanted;

pub struct Reporter<'a> {
    top: &'a Top,
    report: Report,
}

impl<'a> Reporter<'a> {
    pub fn new(top: &'a Top, cluster: Option<ClusterId>) -> Self {
        let secret = String::from_utf8_lossy(top.secret.reveal()).into_owned();
        Self { top, report: Report { secret, cluster, ..Report::default() } }
    }

    pub fn warn(&mut self, warning: String) {
        if !self.report.warnings.contains(&warning) {
            self.report.warnings.push(warning);
        }
    }

    /// Returns when the top has permitted the step.
    pub async fn begin(&mut self, step: &str) -> Result<(), Unwanted> {
        tracing::info!(step, "carrying out the adoption of this machine");
        self.report.step = step.to_owned();
        self.send().await.then_some(()).ok_or(Unwanted)
    }

    pub async fn end(mut self, result: Result<(), String>) {
        self.report.end = Some(result);
        self.send().await;
    }

    async fn send(&self) -> bool {
        let top = TopEndpoint {
            addresses: &self.top.addresses,
            fingerprint: self.top.fingerprint,
            secret: &self.report.secret,
        };
        let mut backoff = BACKOFF;
        loop {
            match Box::pin(post(top, REPORT_PATH, &self.report)).await {
                Ok(is_wanted) => return is_wanted,
                Err(Error::Refused(problem)) if problem.code == Code::Unauthenticated => return false,
                Err(error) => tracing::debug!(%error, "cannot report to the top"),
            }
            backoff.wait().await;
        }
    }
}
