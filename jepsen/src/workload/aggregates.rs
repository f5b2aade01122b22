//! Small replicated records of the product: aggregates, whose metadata holds registers and lists. Clients work on a few
//! at a time and go on to fresh ones after a fixed number of operations, so that every history that a checker must
//! search stays short.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use holm_api::{Aggregate, CreateAggregate};
use parking_lot::Mutex;
use rand::RngExt;
use rand::rngs::StdRng;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::{Nodes, Target, pause_up_to};
use crate::harness::client::Call as Request;

const PAUSE_MS: u64 = 100;
/// How long the maker waits for an answer before it tries another node.
const PATIENCE: Duration = Duration::from_secs(3);

/// Aggregates in the order in which they were made.
#[derive(Debug)]
pub struct Pool {
    ids: Mutex<Vec<Uuid>>,
    begun: AtomicU64,
    /// Number of aggregates that clients work on at the same time.
    at_once: u64,
    /// Number of operations on each.
    operations: u64,
}

impl Pool {
    pub fn new(at_once: u64, operations: u64) -> Self {
        Self { ids: Mutex::default(), begun: AtomicU64::new(0), at_once, operations }
    }

    /// Picks an aggregate to work on next, by number and id. None if there is no fresh one yet.
    pub fn pick(&self, rng: &mut StdRng) -> Option<(u64, Uuid)> {
        let number = self.group() * self.at_once + rng.random_range(0..self.at_once);
        let id = self.ids.lock().get(usize::try_from(number).ok()?).copied()?;
        self.begun.fetch_add(1, Ordering::Relaxed);
        Some((number, id))
    }

    fn group(&self) -> u64 {
        self.begun.load(Ordering::Relaxed) / (self.at_once * self.operations)
    }

    fn made(&self) -> u64 {
        self.ids.lock().len() as u64
    }
}

/// Makes aggregates ahead of the clients that use them, until stopped. Each is made with `metadata`.
pub async fn make(
    pool: std::sync::Arc<Pool>,
    targets: Vec<Target>,
    metadata: Vec<(String, String)>,
    mut rng: StdRng,
    stop: CancellationToken,
) {
    let mut nodes = Nodes::new(&targets);
    while !stop.is_cancelled() {
        let number = pool.made();
        if number >= (pool.group() + 3) * pool.at_once {
            pause_up_to(&mut rng, PAUSE_MS).await;
            continue;
        }
        let body = CreateAggregate {
            name: format!("r{number}"),
            nodes: Vec::new(),
            metadata: metadata.iter().cloned().collect(),
        };
        let request = Request::post("/v1/aggregates", &body).key(format!("make-{number}")).limit(PATIENCE);
        let (_, node) = nodes.pick(&mut rng);
        match node.call::<Aggregate>(request).await {
            Ok(made) => pool.ids.lock().push(made.body.id),
            Err(_) => pause_up_to(&mut rng, PAUSE_MS).await,
        }
    }
}
