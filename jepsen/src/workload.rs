//! Clients that work during faults: one workload a file, with its kinds of operations. Every attempt is recorded as an
//! operation of its own; retries use the old key.

pub mod aggregates;
pub mod burst;
pub mod copies;
pub mod disks;
pub mod flavor_set;
pub mod lists;
pub mod migration;
pub mod partial;
pub mod power;
pub mod prober;
pub mod registers;
pub mod small_site;
pub mod vm_lifecycle;

use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use crate::harness::Client;
use crate::harness::client::Endpoint;
use crate::history::Outcome;

/// One node, as a client reaches it.
#[derive(Clone, Debug)]
pub struct Target {
    pub node: String,
    pub address: Endpoint,
}

/// Connections of one client to every node.
struct Nodes(Vec<(String, Client)>);

impl Nodes {
    fn new(targets: &[Target]) -> Self {
        Self(targets.iter().map(|target| (target.node.clone(), Client::new(target.address))).collect())
    }

    fn pick(&mut self, rng: &mut StdRng) -> &mut (String, Client) {
        let at = rng.random_range(0..self.0.len());
        &mut self.0[at]
    }
}

/// The common outcome of several attempts at one request. Once an attempt may have taken effect, only a success, or the
/// refusal of a duplicate, settles the outcome.
struct Attempts<A>(Option<Outcome<A>>);

impl<A> Attempts<A> {
    fn none() -> Self {
        Self(None)
    }

    /// Adds an attempt. True if another one may change the outcome.
    fn add(&mut self, outcome: Outcome<A>) -> bool {
        let again = may_try_again(&outcome);
        let unsettled = self.0.as_ref().is_some_and(Outcome::is_info);
        if !(unsettled && matches!(outcome, Outcome::Fail(_))) {
            self.0 = Some(outcome);
        }
        again
    }

    fn outcome(self) -> Outcome<A> {
        self.0.expect("at least one attempt was made")
    }
}

/// Whether another attempt makes sense after this outcome: under its old key the request cannot act twice.
fn may_try_again<A>(outcome: &Outcome<A>) -> bool {
    match outcome {
        Outcome::Ok(_) => false,
        Outcome::Info(_) => true,
        Outcome::Fail(refusal) => matches!(refusal.code.as_str(), "not_sent" | "unavailable"),
    }
}

/// Draws how long a client waits for an answer. Short waits end in the middle of an election, on purpose.
fn patience(rng: &mut StdRng) -> Duration {
    match rng.random_range(0..10) {
        0 | 1 => Duration::from_millis(300),
        2..=4 => Duration::from_secs(2),
        _ => Duration::from_secs(12),
    }
}

/// Pauses like a user between two requests.
async fn pause_up_to(rng: &mut StdRng, at_most_ms: u64) {
    tokio::time::sleep(Duration::from_millis(rng.random_range(0..=at_most_ms))).await;
}
