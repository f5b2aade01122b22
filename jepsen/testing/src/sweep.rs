//! Repeats a change, and kills a process at a later step of it each time, until the process survives.

/// Whether `HOLM_TEST_FULL=1` requests all cases instead of a fixed sample.
///
/// # Panics
/// If the variable has an unknown value, which must not silently select the sample.
pub fn is_full_run() -> bool {
    match std::env::var_os("HOLM_TEST_FULL").unwrap_or_default().to_str() {
        Some("1") => true,
        Some("" | "0") => false,
        _ => panic!("HOLM_TEST_FULL must be 1 or 0"),
    }
}

/// The steps before which a process is killed.
#[derive(Clone, Copy, Debug)]
pub struct Sweep {
    fewest: u32,
    /// The distance between steps. Without it, the distance grows.
    stride: Option<u32>,
}

impl Sweep {
    /// A sweep of a change that has at least `fewest` steps. It takes a sample of them, except in a [full run](is_full_run).
    pub fn of_at_least(fewest: u32) -> Self {
        Self { fewest, stride: is_full_run().then_some(1) }
    }

    /// Takes every `stride`th step, in any kind of run.
    #[must_use]
    pub fn every(self, stride: u32) -> Self {
        Self { stride: Some(stride), ..self }
    }

    /// Calls `attempt` with each step, until it returns that its process was not killed.
    ///
    /// # Panics
    /// If the change has too few steps, which means that the kills do not work.
    pub async fn run(self, mut attempt: impl AsyncFnMut(u32) -> bool) {
        let mut step = 1;
        while attempt(step).await {
            step = self.after(step);
        }
        assert!(step > self.fewest, "the change ended before step {step} of at least {}", self.fewest);
    }

    /// Never passes over `fewest`, so that a sample proves the same number of steps as a full run.
    fn after(self, step: u32) -> u32 {
        let next = step + self.stride.unwrap_or(2 + step / 4);
        if step < self.fewest { next.min(self.fewest) } else { next }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn tried(fewest: u32, stride: Option<u32>, steps: u32) -> Vec<u32> {
        let mut tried = Vec::new();
        let attempt = async |step| {
            tried.push(step);
            step <= steps
        };
        Sweep { fewest, stride }.run(attempt).await;
        tried
    }

    #[tokio::test]
    async fn sweep_ends_with_an_undisturbed_change() {
        assert_eq!(tried(2, Some(1), 4).await, [1, 2, 3, 4, 5]);
        assert_eq!(tried(5, None, 20).await, [1, 3, 5, 8, 12, 17, 23]);
    }

    #[tokio::test]
    #[should_panic(expected = "before step 4 of at least 4")]
    async fn sample_notices_too_few_steps() {
        tried(4, None, 3).await;
    }
}
