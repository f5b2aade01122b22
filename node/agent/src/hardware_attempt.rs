//! The memory that keeps a worker from repeating a change of hardware too soon.

use std::time::Instant;

use super::plan::HardwareTarget;

/// A worker's latest attempt to change the hardware of its VM.
#[derive(Clone, Copy, Debug)]
pub struct Attempt {
    pub target: HardwareTarget,
    /// The number of attempts for this target.
    pub count: u32,
    /// None if the target needs no further attempt.
    pub next_at: Option<Instant>,
}

impl Attempt {
    /// The target, unless another attempt is due at `now`.
    pub fn tried(self, now: Instant) -> Option<HardwareTarget> {
        self.next_at.is_none_or(|at| now < at).then_some(self.target)
    }
}
