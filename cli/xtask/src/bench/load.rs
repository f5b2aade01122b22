//! A closed loop of clients, each with its own connection, each asking again as soon as it got an answer.

use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

use super::report::{Measurement, Sample};
use crate::interrupt;

/// A client that makes one kind of request.
pub trait Asker: Send {
    /// Sends one request, and waits for its answer.
    ///
    /// # Errors
    /// When the request failed.
    fn ask(&mut self) -> anyhow::Result<()>;
}

/// How long the clients ask before the measurement begins.
const WARM_UP: Duration = Duration::from_secs(1);

/// Lets `askers` ask for `duration`, and reports requests a second in `unit`, and their latency in milliseconds.
///
/// # Errors
/// On the first failed request: a rate with failures in it means nothing.
pub fn run(
    name: &str,
    unit: &str,
    askers: Vec<Box<dyn Asker>>,
    duration: Duration,
) -> anyhow::Result<Measurement> {
    rate(name, unit, answers(askers, duration).with_context(|| name.to_owned())?.latencies_ms, duration)
}

/// The requests that were answered.
#[derive(Default)]
pub struct Answers {
    pub in_warm_up: usize,
    /// Of the requests begun after the warm-up and before the end.
    pub latencies_ms: Vec<f64>,
}

/// Lets `askers` ask during the warm-up, and then for `duration`.
///
/// # Errors
/// On the first failed request.
pub fn answers(askers: Vec<Box<dyn Asker>>, duration: Duration) -> anyhow::Result<Answers> {
    let clients = askers.len();
    let (begin, end) = (Barrier::new(clients + 1), AtomicBool::new(false));
    let each = thread::scope(|scope| {
        let clients: Vec<_> =
            askers.into_iter().map(|asker| scope.spawn(|| client(asker, &begin, &end))).collect();
        begin.wait();
        let start = Instant::now();
        while start.elapsed() < WARM_UP + duration && interrupt::check().is_ok() {
            thread::sleep(Duration::from_millis(10));
        }
        end.store(true, Ordering::Relaxed);
        let all = clients
            .into_iter()
            .map(|client| client.join().map_err(|_| anyhow::anyhow!("a client panicked"))?);
        all.collect::<anyhow::Result<Vec<_>>>()
    })?;
    interrupt::check()?;
    Ok(Answers {
        in_warm_up: each.iter().map(|answers| answers.in_warm_up).sum(),
        latencies_ms: each.into_iter().flat_map(|answers| answers.latencies_ms).collect(),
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

fn client(mut asker: Box<dyn Asker>, begin: &Barrier, end: &AtomicBool) -> anyhow::Result<Answers> {
    begin.wait();
    let start = Instant::now();
    let mut answers = Answers::default();
    while !end.load(Ordering::Relaxed) {
        let sent = Instant::now();
        if let Err(error) = asker.ask() {
            end.store(true, Ordering::Relaxed);
            return Err(error);
        }
        if sent - start >= WARM_UP {
            answers.latencies_ms.push(sent.elapsed().as_secs_f64() * 1e3);
        } else {
            answers.in_warm_up += 1;
        }
    }
    Ok(answers)
}
