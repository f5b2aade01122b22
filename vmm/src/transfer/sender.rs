//! The source's side of a transfer.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::channel::Channel;
use super::connection::{Connection, STALL_LIMIT};
use super::departure::Sources;
use super::estimate::{Estimate, Sample};
use super::rounds::Rounds;
use super::{Departure, Error};
use crate::link::Link;
use crate::storage::{Progress, Storage};
use crate::task::spawn_blocking;

/// Sends the files of one VM. It keeps the link alive between calls.
///
/// An error or a dropped future closes the link and stops the work. Open a new sender to resume.
pub struct Sender {
    state: State,
    progress: Arc<Progress>,
    opened: Instant,
    estimate: Estimate,
}

enum State {
    Open(Connection, Box<Rounds>),
    /// The reflinks are kept until the sender is dropped.
    Complete(Option<Box<Rounds>>),
    Closed,
}

/// The result of one round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Round {
    /// The file data that went over the link.
    pub sent_bytes: u64,
    pub elapsed: Duration,
}

impl Sender {
    /// Offers the VM's files, and returns when the destination has accepted them. Each round starts `progress` at zero.
    ///
    /// # Errors
    /// [`Error::Refused`] if the data cannot fit, for example.
    pub async fn open(
        storage: &Storage,
        departure: Departure,
        link: Link,
        progress: Arc<Progress>,
    ) -> Result<Self, Error> {
        let (connection, queues) = Connection::start(link);
        let (storage, counted) = (storage.clone(), Arc::clone(&progress));
        let begin = move || Rounds::begin(Sources::open(storage, departure)?, Channel::new(queues), counted);
        let state = match unless_stalled(&progress, begin).await? {
            Some(rounds) => State::Open(connection, Box::new(rounds)),
            None => State::Complete(None),
        };
        Ok(Self { state, progress, opened: Instant::now(), estimate: Estimate::default() })
    }

    /// Whether the destination's disks are complete and durable. Further rounds then do nothing.
    pub fn is_complete(&self) -> bool {
        matches!(self.state, State::Complete(_))
    }

    /// Sends the data that the destination lacks, and returns when it is verified and durable there.
    pub async fn round(&mut self) -> Result<Round, Error> {
        self.send(false).await
    }

    /// The expected duration of [`Sender::finish`] if it were called now, or [`Duration::MAX`] before the first round.
    ///
    /// After the first round, this is the duration of that round. Run a second one before refusing a migration.
    pub fn estimate_pause(&self) -> Duration {
        if self.is_complete() {
            return Duration::ZERO;
        }
        self.estimate.pause(self.opened.elapsed()).unwrap_or(Duration::MAX)
    }

    /// Sends the last round, and returns when the destination's disks are complete and durable. The guest must be paused
    /// or stopped. Drop the sender only after the pause, because that frees its reflinks.
    pub async fn finish(&mut self) -> Result<Round, Error> {
        self.send(true).await
    }

    async fn send(&mut self, is_last: bool) -> Result<Round, Error> {
        if self.is_complete() {
            return Ok(Round::default());
        }
        let State::Open(connection, mut rounds) = std::mem::replace(&mut self.state, State::Closed) else {
            return Err(Error::Closed);
        };
        let began = self.opened.elapsed();
        let send = move || rounds.send(is_last).map(|work| (work, rounds));
        let (work, rounds) = unless_stalled(&self.progress, send).await?;
        let elapsed = self.opened.elapsed() - began;
        self.estimate.add(Sample { began, took: elapsed - work.cloning, sent_bytes: work.sent_bytes });
        self.state = if is_last { State::Complete(Some(rounds)) } else { State::Open(connection, rounds) };
        Ok(Round { sent_bytes: work.sent_bytes, elapsed })
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        // Closing a large reflink can take seconds.
        if let State::Open(_, rounds) | State::Complete(Some(rounds)) =
            std::mem::replace(&mut self.state, State::Closed)
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn_blocking(move || drop(rounds));
        }
    }
}

/// Runs blocking `work`, and gives up on it if `progress` stands still, as it does when the storage of either node hangs.
async fn unless_stalled<T: Send + 'static>(
    progress: &Progress,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let mut work = spawn_blocking(work);
    loop {
        let before = progress.bytes();
        match tokio::time::timeout(STALL_LIMIT, &mut work).await {
            Ok(done) => return done?,
            Err(_) if progress.bytes() == before => return Err(Error::Stalled(STALL_LIMIT)),
            Err(_) => {}
        }
    }
}
