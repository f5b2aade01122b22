//! Limits on the responses of a cell.

use std::time::Duration;

/// Time limit for the head of a cell's answer. Disks are written with requests that take long.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
/// Largest record of a VM, in bytes.
pub const RECORD_MAX: usize = 4 << 20;
