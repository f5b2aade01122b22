//! `holmd watchdog --enable`: starts the watchdog's unit, and raises the cluster's margin until the device fits.
//!
//! Only an open device shows how long it needs, so the unit starts first. The margin is never lowered, because another host
//! can have a slower device.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use holm_api::{ClusterPolicy, PatchClusterPolicy, Problem};
use holm_vmm::watchdog::Record;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST, IF_MATCH};
use hyper::http::request::Builder;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;

use super::refusal::{EXIT_REFUSED, Refused};
use crate::commands::output::print;
use crate::commands::units::systemctl;

const POLICY: &str = "/v1/policy";
const START_LIMIT: Duration = Duration::from_secs(10);
const REQUEST_LIMIT: Duration = Duration::from_secs(30);

pub fn run(run_dir: &Path) -> Result<()> {
    let socket = run_dir.join("api.sock");
    read_policy(&socket).context(
        "the watchdog was not enabled. Run this command as root, while holmd runs and the cluster has a leader",
    )?;
    systemctl(&["enable", "--now", "holm-watchdog"])?;
    let Record { device, timeout_s, resets, .. } = await_record(run_dir)?;
    ensure!(
        resets,
        "{} is not a watchdog and cannot reset this host. Correct --device with `systemctl edit holm-watchdog`",
        device.display()
    );
    print(&format!("The watchdog is enabled, and needs up to {timeout_s} s to reset this host."));
    let margin_s = u64::from(timeout_s) + 1;
    raise_margin(&socket, margin_s).with_context(|| {
        format!("cannot raise the cluster's margin to {margin_s} s. Run `holmd watchdog --enable` again")
    })
}

fn await_record(run_dir: &Path) -> Result<Record> {
    let begun = Instant::now();
    while begun.elapsed() < START_LIMIT {
        if let Some(record) = Record::read(run_dir).context("cannot read the watchdog's record")? {
            return Ok(record);
        }
        if has_refused_device() {
            systemctl(&["disable", "holm-watchdog"])?;
            systemctl(&["reset-failed", "holm-watchdog"])?;
            bail!(Refused);
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    bail!(
        "the unit holm-watchdog is enabled, but did not start. Run `systemctl status holm-watchdog` to find the reason. If \
         /dev/watchdog is missing, load its driver (iTCO_wdt for Intel, sp5100_tco for AMD) and run this command again"
    )
}

fn has_refused_device() -> bool {
    let shown = Command::new("systemctl")
        .args(["show", "--value", "--property=ExecMainStatus", "holm-watchdog"])
        .output();
    shown.is_ok_and(|it| it.stdout == format!("{EXIT_REFUSED}\n").as_bytes())
}

fn raise_margin(socket: &Path, margin_s: u64) -> Result<()> {
    let margin_ms = margin_s * 1000;
    // Other hosts can run this command at the same time.
    for _ in 0..5 {
        let policy = read_policy(socket)?;
        if policy.margin_ms.value >= margin_ms {
            print("The cluster's margin is already long enough.");
            return Ok(());
        }
        let patch = PatchClusterPolicy { margin_ms: Some(margin_ms), ..PatchClusterPolicy::default() };
        let request = Request::patch(POLICY).header(CONTENT_TYPE, "application/json");
        let request = request.header(IF_MATCH, format!("\"{}\"", policy.revision));
        let (status, body) = send(socket, request, serde_json::to_vec(&patch)?)?;
        if status != StatusCode::PRECONDITION_FAILED {
            parse(status, &body)?;
            let later = humantime::format_duration(Duration::from_millis(margin_ms - policy.margin_ms.value));
            print(&format!(
                "Raised the cluster's margin to {margin_s}s, so a failover begins {later} later."
            ));
            return Ok(());
        }
    }
    bail!("the cluster's policy keeps changing")
}

fn read_policy(socket: &Path) -> Result<ClusterPolicy> {
    let (status, body) = send(socket, Request::get(POLICY), Vec::new())?;
    parse(status, &body)
}

fn parse(status: StatusCode, body: &[u8]) -> Result<ClusterPolicy> {
    if !status.is_success() {
        let problem: Problem =
            serde_json::from_slice(body).with_context(|| format!("holmd responded with {status}"))?;
        bail!("{}", problem.detail);
    }
    Ok(serde_json::from_slice(body)?)
}

pub fn send(socket: &Path, request: Builder, body: Vec<u8>) -> Result<(StatusCode, Bytes)> {
    let request = request.header(HOST, "localhost").body(Full::new(Bytes::from(body)))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let response =
        runtime.block_on(async { tokio::time::timeout(REQUEST_LIMIT, exchange(socket, request)).await });
    response
        .context("holmd did not respond in time")?
        .with_context(|| format!("cannot reach holmd at {}", socket.display()))
}

async fn exchange(socket: &Path, request: Request<Full<Bytes>>) -> Result<(StatusCode, Bytes)> {
    let stream = TokioIo::new(tokio::net::UnixStream::connect(socket).await?);
    let (mut sender, connection) = http1::handshake::<_, Full<Bytes>>(stream).await?;
    let _driver = holm_vmm::task::spawn(connection);
    let (head, body) = sender.send_request(request).await?.into_parts();
    Ok((head.status, body.collect().await?.to_bytes()))
}
