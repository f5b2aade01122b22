//! A closed loop of clients, each with its own connection, each asking again as soon as it got an answer. All clients share
//! one thread and parse no answer, so that the machine's processors are left to the servers.

mod connection;
pub mod grpc;

use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use tokio::task::JoinSet;
use tokio::time::timeout;

use self::connection::Connection;
pub use self::connection::{Request, Server};
use super::report::{Measurement, Sample};
use crate::interrupt;

/// A client that sends its requests in turn, again and again.
pub struct Script {
    pub server: Server,
    pub requests: Vec<Request>,
}

/// How long the last answers may take after the end of a measurement.
const PATIENCE: Duration = Duration::from_secs(30);
/// How long the clients ask before the measurement begins.
const WARM_UP: Duration = Duration::from_secs(1);

/// Runs `scripts` for `duration`, and reports requests per second in `unit`, and their latency in milliseconds.
///
/// # Errors
/// When a request failed: a rate with failures in it means nothing.
pub fn run(name: &str, unit: &str, scripts: Vec<Script>, duration: Duration) -> anyhow::Result<Measurement> {
    rate(name, unit, answers(scripts, duration).with_context(|| name.to_owned())?.latencies_ms, duration)
}

/// The requests that were answered.
#[derive(Default)]
pub struct Answers {
    pub in_warm_up: usize,
    /// Of the requests begun after the warm-up and before the end.
    pub latencies_ms: Vec<f64>,
}

/// Runs `scripts` during the warm-up, and then for `duration`.
///
/// # Errors
/// When a request failed.
pub fn answers(scripts: Vec<Script>, duration: Duration) -> anyhow::Result<Answers> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let each = runtime.block_on(async {
        let start = Instant::now();
        let clients: JoinSet<_> = scripts.into_iter().map(|script| client(script, start, duration)).collect();
        timeout(WARM_UP + duration + PATIENCE, clients.join_all()).await.context("a request got no answer")
    })?;
    let each = each.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    Ok(Answers {
        in_warm_up: each.iter().map(|answers| answers.in_warm_up).sum(),
        latencies_ms: each.into_iter().flat_map(|answers| answers.latencies_ms).collect(),
    })
}

/// Sends each request of `script` once, and returns the sizes of the response bodies.
///
/// # Errors
/// When a request failed.
pub fn response_sizes(script: &Script) -> anyhow::Result<Vec<usize>> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut connection = Connection::open(&script.server).await?;
        let mut sizes = Vec::new();
        for request in &script.requests {
            sizes.push(timeout(PATIENCE, connection.send(request)).await.context("a request timed out")??);
        }
        Ok(sizes)
    })
}

/// Requests a second in `unit`, with the percentiles of their latency.
///
/// # Errors
/// When there was no request.
pub fn rate(
    name: &str,
    unit: &str,
    latencies_ms: Vec<f64>,
    duration: Duration,
) -> anyhow::Result<Measurement> {
    let rate = latencies_ms.len() as f64 / duration.as_secs_f64();
    let Some(sample) = Sample::new(latencies_ms) else { bail!("{name}: no request was answered") };
    let latency = Measurement::spread(name, unit, &sample, "percentiles: ms");
    Ok(Measurement { value: rate, ..latency })
}

/// Processor time of a process so far, in seconds.
///
/// # Errors
/// When the process has ended.
pub fn cpu_s(pid: i32) -> anyhow::Result<f64> {
    let stat = procfs::process::Process::new(pid).and_then(|process| process.stat());
    let stat = stat.with_context(|| format!("process {pid} has ended"))?;
    Ok((stat.utime + stat.stime) as f64 / procfs::ticks_per_second() as f64)
}

async fn client(script: Script, start: Instant, duration: Duration) -> anyhow::Result<Answers> {
    let mut connection = Connection::open(&script.server).await?;
    let mut answers = Answers::default();
    for request in script.requests.iter().cycle() {
        interrupt::check()?;
        let sent = Instant::now();
        if sent - start >= WARM_UP + duration {
            break;
        }
        connection.send(request).await?;
        if sent - start >= WARM_UP {
            answers.latencies_ms.push(sent.elapsed().as_secs_f64() * 1e3);
        } else {
            answers.in_warm_up += 1;
        }
    }
    Ok(answers)
}
