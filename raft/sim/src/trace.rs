//! The events of a run, one per line: printed, or only hashed, so that two runs can be compared.

use std::fmt;
use std::io::Write;

use crate::libc_overrides::{MS, now};

#[derive(Debug, Default)]
pub(crate) struct Trace {
    prints: bool,
    sum: u64,
    lines: u64,
}

impl Trace {
    pub(crate) fn new(prints: bool) -> Self {
        Self { prints, sum: hash(&[]), lines: 0 }
    }

    pub(crate) fn line(&mut self, what: fmt::Arguments<'_>) {
        let line = format!("{:>10}.{:03} {what}\n", now() / MS, now() % MS / 1_000);
        self.sum = continued(self.sum, line.as_bytes());
        self.lines += 1;
        if self.prints {
            // A reader that closes the output early does not stop the run.
            let _ = std::io::stdout().write_all(line.as_bytes());
        }
    }

    /// Number of lines, and a hash of them all.
    pub(crate) fn summary(&self) -> String {
        format!("{} lines, {:016x}", self.lines, self.sum)
    }
}

/// FNV-1a, which never changes; it need not resist attackers here.
pub(crate) fn hash(bytes: &[u8]) -> u64 {
    continued(0xcbf2_9ce4_8422_2325, bytes)
}

fn continued(sum: u64, bytes: &[u8]) -> u64 {
    bytes.iter().fold(sum, |sum, byte| (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}
