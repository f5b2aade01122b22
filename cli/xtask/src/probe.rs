//! Measures how long writes are refused or hang: many small writes at a fixed rate, each by a client of its own with
//! its own time limit, so that a hanging write does not hide the others.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::bail;
use parking_lot::Mutex;
use serde_json::json;

use crate::client::Client;
use crate::interrupt;

/// Time between the starts of two writes.
const BEAT: Duration = Duration::from_millis(10);
/// Number of clients, and so of writes that may hang at once.
const CLIENTS: u32 = 32;
/// How long a write may hang. Other writes continue meanwhile.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long writes may fail altogether.
const LIMIT: Duration = Duration::from_secs(60);

/// Writes through `endpoints` all the time, runs `break_it`, and measures the time from its return until a write that
/// began later is acknowledged. `name` is a prefix for the names of the flavors that are written.
///
/// # Errors
/// When writes fail before the break, `break_it` fails, or writes are not acknowledged again.
pub fn unavailability(
    name: &str,
    endpoints: &[String],
    break_it: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<Duration> {
    let write = |through: &Client, flavor: &str| {
        through.post("/v1/flavors", &json!({ "name": flavor, "vcpus": 1, "memory_mib": 16 }))?;
        let acknowledged = Instant::now();
        // A probe's flavors have no further use; one that stays because this fails does no harm.
        let _ = through.delete(&format!("/v1/flavors/{flavor}"));
        Ok(acknowledged)
    };
    unavailability_of(&Writes { name, endpoints, patience: PATIENCE, write: &write }, break_it)
}

/// The writes of a probe.
pub struct Writes<'a> {
    pub name: &'a str,
    pub endpoints: &'a [String],
    /// How long a write may hang.
    pub patience: Duration,
    /// Writes a record with this name, and returns the time of the acknowledgement.
    pub write: &'a (dyn Fn(&Client, &str) -> anyhow::Result<Instant> + Sync),
}

/// As [`unavailability`], for any server.
///
/// # Errors
/// As [`unavailability`].
pub fn unavailability_of(
    writes: &Writes,
    break_it: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<Duration> {
    let probe = Probe::default();
    thread::scope(|scope| {
        for client in 0..CLIENTS {
            let probe = &probe;
            scope.spawn(move || probe.write_on_the_beat(writes, client));
        }
        let result = probe.measure(break_it);
        probe.end.store(true, Ordering::Relaxed);
        result
    })
}

#[derive(Default)]
struct Probe {
    end: AtomicBool,
    acknowledged: AtomicU64,
    /// When the first acknowledged write that was begun after this moment was acknowledged.
    broken: Mutex<Option<Instant>>,
    back: Mutex<Option<Instant>>,
    last_error: Mutex<String>,
}

impl Probe {
    fn measure(&self, break_it: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<Duration> {
        let answer = interrupt::wait_for("the first write", LIMIT, || {
            Ok((self.acknowledged.load(Ordering::Relaxed) >= u64::from(CLIENTS)).then_some(()))
        });
        self.explain(answer)?;
        break_it()?;
        let broken = Instant::now();
        *self.broken.lock() = Some(broken);
        let answer = interrupt::wait_for("writes to resume", LIMIT, || Ok(*self.back.lock()));
        Ok(self.explain(answer)?.saturating_duration_since(broken))
    }

    fn explain<T>(&self, answer: anyhow::Result<T>) -> anyhow::Result<T> {
        let last = self.last_error.lock().clone();
        match answer {
            Err(error) if !last.is_empty() => bail!("{error}. The last write failed with: {last}"),
            answer => answer,
        }
    }

    fn write_on_the_beat(&self, writes: &Writes, client: u32) {
        let Writes { name, endpoints, patience, .. } = *writes;
        let clients: Vec<Client> = endpoints.iter().map(|endpoint| Client::new(endpoint, patience)).collect();
        let start = Instant::now();
        let mut turn = 0u32;
        while !self.end.load(Ordering::Relaxed) && interrupt::check().is_ok() {
            let due = start + BEAT * client + BEAT * CLIENTS * turn;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            let through = &clients[(client + turn) as usize % clients.len()];
            self.write(writes, through, &format!("{name}-{client}-{turn}"));
            turn += 1;
        }
    }

    fn write(&self, writes: &Writes, through: &Client, name: &str) {
        let begun = Instant::now();
        match (writes.write)(through, name) {
            Ok(now) => {
                self.acknowledged.fetch_add(1, Ordering::Relaxed);
                if self.broken.lock().is_some_and(|broken| begun >= broken) {
                    let mut back = self.back.lock();
                    *back = Some(back.map_or(now, |earlier| earlier.min(now)));
                }
            }
            Err(error) => *self.last_error.lock() = format!("{error:#}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::sync::Arc;

    use super::*;

    /// Answers every request with 201 while `up`, and hangs up on the others.
    fn serve(up: Arc<AtomicBool>) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let endpoint = format!("http://{}", listener.local_addr().expect("it is bound"));
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let up = up.clone();
                thread::spawn(move || answer(stream, &up));
            }
        });
        endpoint
    }

    fn answer(stream: TcpStream, up: &AtomicBool) -> Option<()> {
        let mut reader = BufReader::new(stream.try_clone().ok()?);
        let mut length = 0;
        loop {
            let mut line = String::new();
            reader.read_line(&mut line).ok()?;
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().ok()?;
            }
            if line.trim().is_empty() {
                break;
            }
        }
        reader.read_exact(&mut vec![0; length]).ok()?;
        if up.load(Ordering::Relaxed) {
            (&stream)
                .write_all(b"HTTP/1.1 201 Created\r\nconnection: close\r\ncontent-length: 2\r\n\r\n{}")
                .ok()?;
        }
        Some(())
    }

    #[test]
    fn the_gap_ends_with_a_write_that_was_begun_after_the_break() {
        let up = Arc::new(AtomicBool::new(true));
        let endpoint = serve(up.clone());
        let gap = Duration::from_secs(2);
        let measured = unavailability("test", &[endpoint], || {
            up.store(false, Ordering::Relaxed);
            thread::spawn(move || {
                thread::sleep(gap);
                up.store(true, Ordering::Relaxed);
            });
            Ok(())
        })
        .expect("writes come back");
        // The gap begins while `break_it` still runs, which a busy machine may hold up.
        assert!(measured >= gap / 2, "{measured:?}");
        assert!(measured < gap + Duration::from_secs(20), "{measured:?}");
    }
}
