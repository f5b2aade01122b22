//! Serves the calls of the top. A repair needs a fresh ticket (FENCING.md, rule 40b), runs alone, and runs once for each key.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use holm_node_base::host::clock::boot_ns;
use holm_node_base::peer::line::{CALL_TIMEOUT, Call, Repair, Reply};
use holm_vmm::task::{spawn, spawn_blocking};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::evidence;
use super::repairs::{Checked, Host};
use super::tickets;
use crate::commands::recover::Unfinished;
use crate::line::files::Endpoint;

const TICKET_NS: u64 = 20_000_000_000;
const RESULTS_MAX: usize = 16;
/// The line stays open for so long after a call, for its reply and for the next step.
const LINGER: Duration = Duration::from_secs(10);

pub struct Calls {
    host: Arc<Host>,
    repairs: tokio::sync::Mutex<Repairs>,
    running: Mutex<usize>,
}

#[derive(Default)]
struct Repairs {
    ticket: Option<Ticket>,
    /// By key, the latest first.
    results: VecDeque<(String, Reply)>,
}

struct Ticket {
    id: Uuid,
    until_ns: u64,
    key: String,
    name: &'static str,
    repair: Checked,
}

impl Calls {
    pub fn new(host: Arc<Host>) -> Arc<Self> {
        Arc::new(Self { host, repairs: Default::default(), running: Mutex::new(0) })
    }

    pub fn is_idle(&self) -> bool {
        *self.running.lock() == 0
    }

    /// The call continues if its connection ends.
    pub fn start(
        self: &Arc<Self>,
        call: serde_json::Value,
        endpoint: &Endpoint,
    ) -> impl Future<Output = Reply> + use<> {
        let (calls, endpoint, (sender, reply)) =
            (self.clone(), endpoint.clone(), tokio::sync::oneshot::channel());
        *self.running.lock() += 1;
        spawn(async move {
            let _ = sender.send(calls.serve(call, endpoint).await.unwrap_or_else(failed));
            sleep(LINGER).await;
            *calls.running.lock() -= 1;
        });
        reply.map(|reply| reply.unwrap_or_else(|error| failed(error.into())))
    }

    async fn serve(&self, call: serde_json::Value, endpoint: Endpoint) -> Result<Reply> {
        ensure!(
            endpoint.fingerprint.is_some(),
            "the top was open when this cell last had its link, so the machine cannot verify it. A person at the site must do this"
        );
        match serde_json::from_value(call)
            .context("the release of this machine does not support the request")?
        {
            Call::Logs { lines } => self
                .apart(move |host| evidence::logs(host, endpoint, lines).boxed_local())
                .await
                .map(Reply::Logs),
            Call::SupportBundle => {
                self.apart(|host| evidence::bundle(host).boxed_local()).await.map(Reply::SupportBundle)
            }
            Call::DescribeRecovery => self.apart(|host| host.describe_recovery(endpoint).boxed_local()).await,
            Call::Prepare { key, repair, granted } => self.prepare(endpoint, key, repair, granted).await,
            Call::Perform { ticket, actor } => self.perform(ticket, &actor).await,
        }
    }

    async fn prepare(
        &self,
        endpoint: Endpoint,
        key: String,
        repair: Repair,
        granted: Vec<Uuid>,
    ) -> Result<Reply> {
        let (mut repairs, has_waited) = match self.repairs.try_lock() {
            Ok(repairs) => (repairs, false),
            Err(_) => (self.repairs.lock().await, true),
        };
        if let Some((_, result)) = repairs.results.iter().find(|(known, _)| *known == key) {
            return Ok(result.clone());
        }
        ensure!(
            !has_waited,
            "another repair was in progress, so this one was not begun. Check whether it is still needed"
        );
        let name = repair.name();
        let repair = self.apart(|host| host.check(endpoint, repair).boxed_local()).await?;
        let (id, ends) = (Uuid::new_v4(), repair.ends());
        let issued = match ends {
            Some(_) => {
                self.apart(move |host| {
                    std::future::ready(tickets::add(&host.dirs.data, id, &granted)).boxed_local()
                })
                .await?
            }
            None => Vec::new(),
        };
        repairs.ticket = Some(Ticket { id, until_ns: boot_ns() + TICKET_NS, key, name, repair });
        Ok(Reply::Prepared { ticket: id, ends, issued })
    }

    async fn perform(&self, id: Uuid, actor: &str) -> Result<Reply> {
        let mut repairs = self.repairs.lock().await;
        let ticket = repairs.ticket.take_if(|it| it.id == id && boot_ns() < it.until_ns);
        let Ticket { key, name, repair, .. } = ticket
            .context("the request arrived too late, or after another one, and had no effect. Try again")?;
        tracing::warn!(repair = name, actor, "the top has requested a repair of this node");
        let result = match self.apart(|host| host.perform(repair).boxed_local()).await {
            Err(error) if error.is::<Unfinished>() => Reply::Unfinished(error.to_string()),
            ended => ended.map_or_else(failed, Reply::Done),
        };
        repairs.results.push_front((key, result.clone()));
        repairs.results.truncate(RESULTS_MAX);
        Ok(result)
    }

    /// Runs `work` on another thread, because it can wait for a disk.
    async fn apart<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Host) -> LocalBoxFuture<'_, Result<T>> + Send + 'static,
    ) -> Result<T> {
        let (host, runtime) = (self.host.clone(), Handle::current());
        match timeout(CALL_TIMEOUT, spawn_blocking(move || runtime.block_on(work(&host)))).await {
            Ok(ended) => ended?,
            Err(_) => Err(Unfinished("the work has not ended in time. The disk may hang").into()),
        }
    }
}

fn failed(error: anyhow::Error) -> Reply {
    Reply::Failed(format!("{error:#}"))
}
