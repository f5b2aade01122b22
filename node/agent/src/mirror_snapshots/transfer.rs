//! Both ends of the connection that carries one snapshot. The receiver answers the packed files with one byte, once they are
//! durable.

use std::io::{self, Read, Write};
use std::time::Duration;

use holm_model::command::{MirrorReport, ReportMirror};
use holm_model::{Command, SnapshotId, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::peer::bulk::{self, Pacer};
use holm_vmm::link::Link;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::plan::Delivery;

const STORED: u8 = 1;
/// The longest wait for the other node. It may have to write much cached data to a slow disk.
const STALL_LIMIT: Duration = Duration::from_secs(600);

/// Sends a snapshot at the rate of the policy. Dropping the future ends the connection.
pub async fn send(app: Shared, Delivery { vm, snapshot, to }: Delivery) -> Result<(), String> {
    let published = app.raft.state();
    let address = published.state.nodes.get(&to).map(|node| node.api_addr.clone()).unwrap_or_default();
    let pacer = Pacer::new(Some(published.state.policy.replication.resync_rate_bytes_per_s));
    drop(published);
    let path = format!("/v1/from-nodes/{to}/copies/{vm}/snapshots/{snapshot}");
    let link = Box::pin(bulk::open(app.raft.trust(), to, &address, &path, &pacer)).await;
    let link = link.map_err(|error| chain(&error))?;
    let storage = app.hypervisor.storage();
    let work = move |link: &mut BlockingLink| {
        storage.pack_snapshot(vm, snapshot, link).map_err(|error| chain(&error))?;
        let mut answer = [0];
        match link.flush().and_then(|()| link.read_exact(&mut answer)) {
            Ok(()) if answer == [STORED] => Ok(()),
            Ok(()) => Err("the node sent an unknown answer".to_owned()),
            Err(error) => {
                Err(format!("the node has not stored the files, and its log has the reason ({error})"))
            }
        }
    };
    on_thread(&app, link, work).await
}

/// Stores and reports the snapshot that arrives on `link`. The caller has checked the sender.
pub async fn receive(app: Shared, vm: VmId, snapshot: SnapshotId, link: Link) {
    let storage = app.hypervisor.storage();
    let work = move |link: &mut BlockingLink| {
        storage.store_snapshot(vm, snapshot, link).map_err(|error| chain(&error))?;
        // The sender also learns the result from the report.
        let _ = link.write_all(&[STORED]).and_then(|()| link.flush());
        Ok(())
    };
    match on_thread(&app, link, work).await {
        Ok(()) => {
            tracing::info!(%vm, %snapshot, "stored the second copy of a snapshot");
            report(&app, vm, MirrorReport::HasSnapshot(snapshot)).await;
        }
        Err(reason) => tracing::warn!(%vm, %snapshot, reason, "cannot store the second copy of a snapshot"),
    }
}

/// Proposes a report once. The next check of the files repeats it if necessary.
pub async fn report(app: &App, vm: VmId, report: MirrorReport) {
    if let MirrorReport::LacksSnapshot(snapshot) = report {
        tracing::warn!(%vm, %snapshot, "the files of a snapshot are missing on this node");
    }
    propose(&app.raft, Command::ReportMirror(ReportMirror { vm, node: app.raft.node_id(), report })).await;
}

/// Runs `work` on a thread that may block. Its link fails when this future is dropped or the daemon stops.
async fn on_thread(
    app: &App,
    link: Link,
    work: impl FnOnce(&mut BlockingLink) -> Result<(), String> + Send + 'static,
) -> Result<(), String> {
    let cancel = app.stopping.child_token();
    let _cancel_on_drop = cancel.clone().drop_guard();
    let mut link = BlockingLink { link, runtime: Handle::current(), cancel };
    holm_vmm::task::spawn_blocking(move || work(&mut link)).await.map_err(|error| error.to_string())?
}

/// A link for blocking code, with a time limit on each call.
struct BlockingLink {
    link: Link,
    runtime: Handle,
    cancel: CancellationToken,
}

fn wait<T>(
    runtime: &Handle,
    cancel: &CancellationToken,
    call: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    runtime.block_on(async {
        tokio::select! {
            biased;
            () = cancel.cancelled() => Err(io::Error::other("the transfer was cancelled")),
            result = async { tokio::time::timeout(STALL_LIMIT, call).await } => result?,
        }
    })
}

impl Read for BlockingLink {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        wait(&self.runtime, &self.cancel, self.link.read(buffer))
    }
}

impl Write for BlockingLink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        wait(&self.runtime, &self.cancel, self.link.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        wait(&self.runtime, &self.cancel, self.link.flush())
    }
}
