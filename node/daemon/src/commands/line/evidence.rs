//! The logs and the support bundle of this host. As for `holm support-bundle`, they come from the daemon if that responds.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use axum::body::Body;
use holm_api::cell_node::NodeLogs;
use holm_api::support::SupportBundle;
use holm_node_base::peer::line::{MESSAGE_BYTES_MAX, REPLY_BYTES_MAX};
use holm_node_base::peer::{read_body, start_http};
use hyper::Request;
use hyper::header::HOST;
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::repairs::Host;
use crate::commands::support_files;
use crate::line::files::{Endpoint, Failure, RunFile};
use crate::wiring::LAST_ERROR;

const LOGS: [&str; 4] = [LAST_ERROR, "holmd.log", "journal.log", "kernel.log"];
const LOGS_TIMEOUT: Duration = Duration::from_secs(20);
const BUNDLE_TIMEOUT: Duration = Duration::from_secs(40);

pub async fn bundle(host: &Host) -> Result<SupportBundle> {
    match timeout(BUNDLE_TIMEOUT, from_daemon(host, "/v1/support-bundle")).await {
        Ok(Ok(bundle)) => Ok(bundle),
        Ok(Err(_)) | Err(_) => without_daemon(host).await,
    }
}

pub async fn logs(host: &Host, endpoint: Endpoint, lines: u32) -> Result<NodeLogs> {
    let path = format!("/v1/from-nodes/{}/support", endpoint.node);
    let all: BTreeMap<String, String> = match timeout(LOGS_TIMEOUT, from_daemon(host, &path)).await {
        Ok(Ok(files)) => files,
        Ok(Err(_)) | Err(_) => without_daemon(host).await?.files,
    };
    let files = all.iter().filter_map(|(path, text)| {
        let name = path.rsplit('/').next().filter(|name| LOGS.contains(name))?;
        let all = Vec::from_iter(text.split_inclusive('\n'));
        Some((name.to_owned(), all[all.len().saturating_sub(lines as usize)..].concat()))
    });
    Ok(NodeLogs { files: files.collect() })
}

async fn without_daemon(host: &Host) -> Result<SupportBundle> {
    let mut bundle = support_files::collect(&host.dirs.data, host.version).await?;
    let path = format!("nodes/{}/{LAST_ERROR}", bundle.collected_by);
    bundle.files.extend(Failure::read(&host.dirs).map(|it| (path, it.fault.cause + "\n")));
    Ok(bundle)
}

async fn from_daemon<T: DeserializeOwned>(host: &Host, path: &str) -> Result<T> {
    let mut sender = start_http(Box::new(UnixStream::connect(host.dirs.run.join("api.sock")).await?)).await?;
    let response =
        sender.send_request(Request::get(path).header(HOST, "localhost").body(Body::empty())?).await?;
    anyhow::ensure!(response.status().is_success(), "the daemon responded with {}", response.status());
    Ok(serde_json::from_slice(&read_body(response, REPLY_BYTES_MAX - MESSAGE_BYTES_MAX).await?)?)
}
