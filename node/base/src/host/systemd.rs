//! Messages for systemd: ready, stopping, and how long that takes. Without systemd nothing is sent.

use std::time::Duration;

use sd_notify::NotifyState;

/// Sends one message to the service manager that started this process, if one did.
pub fn notify(message: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(std::slice::from_ref(&message)) {
        tracing::warn!(%error, %message, "cannot notify systemd");
    }
}

/// Extends the time limit of a stop or start that takes longer than its unit allows.
pub fn extend_timeout(by: Duration) {
    notify(NotifyState::ExtendTimeoutUsec(u32::try_from(by.as_micros()).unwrap_or(u32::MAX)));
}
