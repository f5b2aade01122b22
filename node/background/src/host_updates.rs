//! Reports the operating system of this host, and carries out its part of a rolling reboot with updates.

mod context;
mod preparation;
mod proof;
mod survey;
mod turn;

use futures::FutureExt;
use tokio_util::sync::CancellationToken;

pub use self::context::Context;
pub(crate) use self::context::{on_own_thread, share_of_link};

/// Runs until cancelled.
pub async fn run(cx: Context, stop: CancellationToken) {
    let work = futures::future::join3(
        survey::run(&cx).boxed(),
        survey::refresh_daily(&cx).boxed(),
        turn::run(&cx).boxed(),
    );
    stop.run_until_cancelled(work).await;
}
