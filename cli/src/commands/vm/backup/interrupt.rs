//! Ends a backup on a signal without leaving unfinished files or uploads in the store.

use std::sync::Arc;
use std::time::Duration;

use futures::future::select_all;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::error::Error;
use crate::output;
use crate::store::Store;

/// Less than the 90 s after which systemd kills a service that it stops.
const CLEANUP_LIMIT: Duration = Duration::from_secs(60);

/// SIGINT, SIGTERM and SIGHUP.
pub struct Signals(Vec<Signal>);

impl Signals {
    pub fn catch() -> Result<Self, Error> {
        let status = procfs::process::Process::myself().and_then(|process| process.status());
        let is_under_nohup = status.is_ok_and(|status| status.sigign & (1 << (libc::SIGHUP - 1)) != 0);
        let hangup = (!is_under_nohup).then(SignalKind::hangup);
        let kinds = [SignalKind::interrupt(), SignalKind::terminate()].into_iter().chain(hangup);
        let signals = kinds.map(signal).collect::<Result<_, _>>();
        signals.map(Self).map_err(|error| Error::failed(format!("cannot handle signals: {error}")))
    }

    pub async fn next(&mut self) {
        select_all(self.0.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
    }

    /// Removes the unfinished work from the store. Another signal ends the wait.
    pub async fn clean_up(&mut self, store: &Arc<dyn Store>) {
        let cancelled = Arc::clone(store);
        let cancel =
            tokio::time::timeout(CLEANUP_LIMIT, tokio::task::spawn_blocking(move || cancelled.cancel()));
        let result = tokio::select! {
            result = cancel => result.ok().and_then(Result::ok),
            () = self.next() => None,
        };
        match result {
            Some(Ok(())) => {}
            Some(Err(error)) => output::note(&format!("warning: {error}")),
            None => output::note(&format!(
                "warning: an unfinished upload may remain in {} until a later --keep removes it",
                store.show("")
            )),
        }
    }
}
