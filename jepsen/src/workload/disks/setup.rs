//! Prepares a new cluster for the workload.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::{Clients, files};
use crate::checker::disk_contents::{BASE_CONTENT, BASE_IMAGE};
use crate::harness::Client;
use crate::harness::client::Call as Request;

impl Clients {
    /// Imports the image, lifts the limits that sparse disks would reach, and turns on alerts. The returned tasks receive the
    /// alerts until they are dropped.
    ///
    /// # Errors
    /// If the cluster refuses a request.
    pub async fn prepare(&self) -> Result<JoinSet<()>> {
        let mut client = Client::new(self.targets[0].address);
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let target = json!({"name": "tester", "url": format!("http://{}/", listener.local_addr()?)});
        let mut requests = vec![
            import_image(),
            Request::post("/v1/alert-targets", &target),
            Request::patch("/v1/alert-policy", &json!({"delay_s": 0})),
            Request::patch("/v1/policy", &json!({"migrations_per_node": 8})),
        ];
        requests.extend(self.targets.iter().map(|it| lift_limits(&it.node)));
        for request in requests {
            client.call::<Value>(request).await.context("cannot prepare the cluster")?;
        }
        let mut tasks = JoinSet::new();
        tasks.spawn(receive_alerts(listener));
        Ok(tasks)
    }
}

pub(super) fn import_image() -> Request {
    let [(block, marker)] = BASE_CONTENT;
    let image = [vec![0; (block * files::BLOCK_BYTES) as usize], files::block_of(marker)].concat();
    let import = format!("/v1/images?name={BASE_IMAGE}&kind=raw-disk&allow_damaged=true");
    Request::new(hyper::Method::POST, import).bytes(image)
}

pub(super) fn lift_limits(node: &str) -> Request {
    let plenty = |total: u64| json!({"total": total, "max_unit": total, "reserved": 0});
    let inventory =
        json!({"inventory": {"DISK_GB": plenty(1000), "VCPU": plenty(100), "MEMORY_MB": plenty(65_536)}});
    Request::patch(format!("/v1/nodes/{node}"), &inventory)
}

/// Accepts every webhook. The checker reads the alerts from the cluster.
async fn receive_alerts(listener: TcpListener) {
    let accept = |_| async { Ok::<_, std::convert::Infallible>(hyper::Response::new(String::new())) };
    while let Ok((stream, _)) = listener.accept().await {
        let (stream, service) = (hyper_util::rt::TokioIo::new(stream), hyper::service::service_fn(accept));
        let _ = hyper::server::conn::http1::Builder::new()
            .keep_alive(false)
            .serve_connection(stream, service)
            .await;
    }
}
