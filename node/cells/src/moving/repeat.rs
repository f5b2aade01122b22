//! The idempotency keys and the pause with which a move repeats its requests.

use std::time::Duration;

use holm_model::cell_vm::{CellMove, CellVm};

pub const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Number of idempotency keys that an abandoned move uses up. A move creates its copy under the first one, but a leader of
/// 0.4.0 may have sent requests with the others.
pub const CREATE_KEYS: usize = 5;

pub fn key(what: &str, vm: &CellVm, moving: &CellMove) -> String {
    format!("cell-{what}-{}-{}", vm.id, moving.began)
}

pub fn create_key(vm: &CellVm, moving: &CellMove, attempt: usize) -> String {
    format!("{}-{attempt}", key("move", vm, moving))
}
