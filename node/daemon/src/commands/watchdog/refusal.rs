//! The refusal of a watchdog device, and its exit code.

use holm_vmm::watchdog;

/// The exit code for a device that Holm will never use. The units do not start again after it.
pub const EXIT_REFUSED: u8 = 78;

/// The failure of `--enable` after the unit has ended with [`EXIT_REFUSED`].
#[derive(Debug, thiserror::Error)]
#[error(
    "this host's watchdog would reset it too late, so the unit holm-watchdog is disabled again. For the details, run `journalctl -u \
     holm-watchdog`"
)]
pub struct Refused;

pub fn is_refusal(error: &anyhow::Error) -> bool {
    error.is::<Refused>() || matches!(error.downcast_ref(), Some(watchdog::Error::Timeout { .. }))
}
