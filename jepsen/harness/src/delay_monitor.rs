//! How late this machine wakes threads. Tests add it to the time in which the product promises something: a busy machine
//! fails no test then, and a slow product does.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Sleep of the watching thread between two looks at the clock.
const NAP: Duration = Duration::from_millis(5);

/// A thread that sleeps again and again until this is dropped, and the times at which it woke.
pub struct DelayMonitor(Arc<Mutex<Vec<Instant>>>);

impl DelayMonitor {
    /// Begins to watch. Time before this counts as lateness of the machine.
    pub fn watch() -> Self {
        let wakes = Arc::new(Mutex::new(Vec::new()));
        let watched = Arc::downgrade(&wakes);
        std::thread::spawn(move || {
            while let Some(wakes) = watched.upgrade() {
                wakes.lock().push(Instant::now());
                drop(wakes);
                std::thread::sleep(NAP);
            }
        });
        Self(wakes)
    }

    /// Time limit for something that began at `from` and is promised within `promised`. It is exceeded once the machine
    /// has given a thread that much time.
    pub fn limit(&self, promised: Duration, from: Instant) -> Duration {
        let naps = self.0.lock().iter().filter(|woken| **woken > from).count();
        let slept = NAP * u32::try_from(naps).unwrap_or(u32::MAX);
        promised + from.elapsed().saturating_sub(slept)
    }
}
