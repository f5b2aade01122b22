//! Ends the process. A node whose core, storage or apply has failed must not answer as if it worked: the service
//! manager starts it again, and running VMs are not touched.

use std::io::{self, Write};
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{OnceLock, mpsc};
use std::time::Duration;

use futures::FutureExt;

use crate::simulated;

/// Exit code after a failure that only a restart or an operator can mend (`EX_SOFTWARE`).
pub const EXIT_CODE: i32 = 70;

/// Longest wait for the final message to be written.
const LAST_WORDS: Duration = Duration::from_millis(500);

type Listener = Box<dyn Fn(&io::Error) + Send + Sync>;
static STORE_FAILURE: OnceLock<Listener> = OnceLock::new();

/// Calls `listener` before a failed disk ends the process, because the next process may be unable to read that disk. The store
/// acknowledges nothing meanwhile. Only the first listener counts, and it must return within seconds.
pub fn on_store_failure(listener: impl Fn(&io::Error) + Send + Sync + 'static) {
    let _ = STORE_FAILURE.set(Box::new(listener));
}

pub(crate) fn announce_store_failure(error: &io::Error) {
    if let Some(listener) = STORE_FAILURE.get() {
        listener(error);
    }
}

static HAS_OUTSIDE_CAUSE: AtomicBool = AtomicBool::new(false);

/// Whether the process is ending because of its disk or its cluster, and not because of a defect in the program.
pub fn ends_for_outside_cause() -> bool {
    HAS_OUTSIDE_CAUSE.load(Ordering::SeqCst)
}

/// As [`stop_process`], when any other release would have to stop too.
pub(crate) fn stop_for_outside_cause(reason: &str) -> ! {
    HAS_OUTSIDE_CAUSE.store(true, Ordering::SeqCst);
    stop_process(reason)
}

/// Logs the reason and exits with [`EXIT_CODE`], even if the message cannot be written.
pub(crate) fn stop_process(reason: &str) -> ! {
    simulated::stop(reason);
    let (said, heard) = mpsc::channel();
    let reason = reason.to_owned();
    // The message is written on a thread of its own, which may hang or panic: stderr may be a pipe that is closed, or
    // that nobody reads.
    let speaker = std::thread::Builder::new().spawn(move || {
        tracing::error!(reason, "holm cannot continue");
        let _ = writeln!(std::io::stderr(), "holm: cannot continue: {reason}");
        let _ = said.send(());
    });
    if speaker.is_ok() {
        let _ = heard.recv_timeout(LAST_WORDS);
    }
    std::process::exit(EXIT_CODE)
}

/// Runs `task`, which the node needs: if it panics, or ends while the node is not stopping, the process ends too. A
/// runtime would only keep the panic for a caller that joins the task, and the node would live on without it.
pub async fn essential(name: &str, is_stopping: impl Fn() -> bool, task: impl Future<Output = ()>) {
    match AssertUnwindSafe(task).catch_unwind().await {
        Err(panic) => stop_process(&format!("the task `{name}` panicked: {}", panic_message(&*panic))),
        Ok(()) if is_stopping() => {}
        Ok(()) => stop_process(&format!("the task `{name}` ended unexpectedly")),
    }
}

/// The message of a panic.
pub(crate) fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    panic
        .downcast_ref::<&str>()
        .map(|message| (*message).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without a message".to_owned())
}
