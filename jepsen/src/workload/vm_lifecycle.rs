//! Clients create, read and delete VMs through random nodes. A VM's name is used once and its create has one
//! idempotency key, so the outcome follows from names alone. Now and then an acknowledged create is sent again, even
//! after its VM was deleted: it must never act twice.

use std::sync::Arc;

use holm_api::{Code, Deleted, Vm, VmStatus};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::{Nodes, Target, patience, pause_up_to};
use crate::harness::client::{Call as Request, Error};
use crate::harness::vms::tiny_vm;
use crate::history::{self, Outcome, Recorder};

/// Name of the image that the VMs boot.
pub const IMAGE: &str = "guest";
/// Number of VMs that one client has at a time: all clients together stay below the capacity of two nodes.
const AT_ONCE: usize = 3;
/// Number of attempts at one request, through any node.
const ATTEMPTS: usize = 8;
const THINK_MS: u64 = 60;

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", content = "value", rename_all = "kebab-case")]
pub enum Call {
    Create {
        name: String,
    },
    /// Repeats a create that was acknowledged, under its old key.
    Replay {
        name: String,
    },
    Delete {
        name: String,
    },
    Read {
        name: String,
    },
}

impl Call {
    /// Name of the VM in the request.
    pub fn name(&self) -> &str {
        match self {
            Self::Create { name } | Self::Replay { name } | Self::Delete { name } | Self::Read { name } => {
                name
            }
        }
    }
}

/// The answer to a successful request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Response {
    Created { id: Uuid, duplicate: bool },
    Deleted { duplicate: bool },
    Found { id: Uuid, status: VmStatus },
    Absent,
}

/// One attempt at a request.
pub type Operation = history::Operation<Call, Response>;
/// The recorder of this workload.
pub type Log = Arc<Recorder<Call, Response>>;

/// A VM as its client remembers it.
struct OwnedVm {
    name: String,
    /// Revision that the client had seen when it decided to create the VM.
    seen: u64,
    id: Option<Uuid>,
}

/// Runs one client until it is stopped, as client `index` of `clients`.
pub async fn client(
    (index, clients): (u64, u64),
    targets: Vec<Target>,
    log: Log,
    mut rng: StdRng,
    stop: CancellationToken,
) {
    let mut client = Client {
        index,
        process: index,
        clients,
        nodes: Nodes::new(&targets),
        log,
        seen: 0,
        made: 0,
        replayed: false,
        live: Vec::new(),
        gone: Vec::new(),
    };
    while !stop.is_cancelled() {
        pause_up_to(&mut rng, THINK_MS).await;
        // Even a short run repeats the first create.
        let is_due = !client.replayed && client.live.iter().any(|owned| owned.id.is_some());
        match if is_due { 0 } else { rng.random_range(0..10) } {
            0 => client.replay(&mut rng).await,
            1..=3 => client.read(&mut rng).await,
            _ if client.live.is_empty() => client.create(&mut rng).await,
            4..=6 if client.live.len() < AT_ONCE => client.create(&mut rng).await,
            _ => client.delete(&mut rng).await,
        }
    }
}

struct Client {
    index: u64,
    process: u64,
    clients: u64,
    nodes: Nodes,
    log: Log,
    /// The latest revision in an answer.
    seen: u64,
    made: u64,
    replayed: bool,
    live: Vec<OwnedVm>,
    /// VMs whose create was acknowledged and whose delete was sent.
    gone: Vec<OwnedVm>,
}

impl Client {
    async fn create(&mut self, rng: &mut StdRng) {
        let name = format!("c{}-{}", self.index, self.made);
        self.made += 1;
        let seen = self.seen;
        let outcome = self.insist(&Call::Create { name: name.clone() }, seen, rng).await;
        match outcome {
            Outcome::Ok(Response::Created { id, .. }) => self.live.push(OwnedVm { name, seen, id: Some(id) }),
            // The VM may exist: the client deletes it by name later.
            Outcome::Info(_) => self.live.push(OwnedVm { name, seen, id: None }),
            Outcome::Ok(_) | Outcome::Fail(_) => {}
        }
    }

    async fn delete(&mut self, rng: &mut StdRng) {
        let owned = self.live.swap_remove(rng.random_range(0..self.live.len()));
        let call = Call::Delete { name: owned.name.clone() };
        let outcome = self.insist(&call, self.seen, rng).await;
        match outcome {
            // The delete was not sent: the VM still exists.
            Outcome::Fail(refusal) if refusal.code != "not_found" => self.live.push(owned),
            Outcome::Ok(_) | Outcome::Fail(_) | Outcome::Info(_) if owned.id.is_some() => {
                self.gone.push(owned)
            }
            Outcome::Ok(_) | Outcome::Fail(_) | Outcome::Info(_) => {}
        }
    }

    async fn read(&mut self, rng: &mut StdRng) {
        let Some(owned) = self.any(rng) else { return };
        let call = Call::Read { name: owned.name.clone() };
        self.attempt(&call, 0, rng).await;
    }

    async fn replay(&mut self, rng: &mut StdRng) {
        let Some(owned) = self.any(rng).filter(|owned| owned.id.is_some()) else { return };
        let (call, seen) = (Call::Replay { name: owned.name.clone() }, owned.seen);
        self.replayed = true;
        self.attempt(&call, seen, rng).await;
    }

    fn any(&self, rng: &mut StdRng) -> Option<&OwnedVm> {
        let (first, second) =
            if rng.random_bool(0.5) { (&self.live, &self.gone) } else { (&self.gone, &self.live) };
        first.choose(rng).or_else(|| second.choose(rng))
    }

    /// Repeats a request under the same key while the outcome is unknown or no node accepted it.
    async fn insist(&mut self, call: &Call, seen: u64, rng: &mut StdRng) -> Outcome<Response> {
        let mut worst = None;
        for _ in 0..ATTEMPTS {
            let outcome = self.attempt(call, seen, rng).await;
            match &outcome {
                Outcome::Ok(_) => return outcome,
                Outcome::Info(_) => {
                    worst = Some(outcome);
                    // Some users give up.
                    if rng.random_bool(0.1) {
                        break;
                    }
                }
                Outcome::Fail(refusal) if matches!(refusal.code.as_str(), "not_sent" | "unavailable") => {
                    worst = worst.or(Some(outcome));
                    pause_up_to(rng, THINK_MS).await;
                }
                // Once an attempt may have taken effect, a later refusal does not settle it.
                Outcome::Fail(_) => return worst.filter(Outcome::is_info).unwrap_or(outcome),
            }
        }
        worst.expect("at least one attempt was made")
    }

    async fn attempt(&mut self, call: &Call, seen: u64, rng: &mut StdRng) -> Outcome<Response> {
        let (node, client) = self.nodes.pick(rng);
        let id = self.log.invoke(self.process, node, call.clone());
        let limit = patience(rng);
        let revision = &mut self.seen;
        let mut note = |of: Option<u64>| *revision = (*revision).max(of.unwrap_or(0));
        let name = call.name();
        let outcome = match call {
            Call::Create { .. } | Call::Replay { .. } => {
                let request = Request::post("/v1/vms", &tiny_vm(name, IMAGE));
                let request = request.key(format!("create-{name}")).seen(seen).limit(limit);
                Outcome::of(client.call::<Vm>(request).await, |reply| {
                    note(reply.revision);
                    Response::Created { id: reply.body.id, duplicate: reply.duplicate }
                })
            }
            Call::Delete { .. } => {
                let request = Request::delete(format!("/v1/vms/{name}"));
                let request = request.key(format!("delete-{name}")).seen(seen).limit(limit);
                Outcome::of(client.call::<Deleted>(request).await, |reply| {
                    note(reply.revision);
                    Response::Deleted { duplicate: reply.duplicate }
                })
            }
            Call::Read { .. } => {
                match client.call::<Vm>(Request::get(format!("/v1/vms/{name}")).limit(limit)).await {
                    Err(error @ Error::Refused(_)) if error.code() == Some(Code::NotFound) => {
                        Outcome::Ok(Response::Absent)
                    }
                    result => Outcome::of(result, |reply| {
                        note(reply.revision);
                        Response::Found { id: reply.body.id, status: reply.body.status }
                    }),
                }
            }
        };
        self.log.complete(id, outcome.clone());
        match &outcome {
            Outcome::Ok(_) if matches!(call, Call::Create { .. } | Call::Delete { .. }) => {
                self.log.journal.acknowledge();
            }
            // The operation may still be under way: the client continues as another process.
            Outcome::Info(_) => self.process += self.clients,
            Outcome::Ok(_) | Outcome::Fail(_) => {}
        }
        outcome
    }
}
