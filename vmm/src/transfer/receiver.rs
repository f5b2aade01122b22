//! The destination's side of a transfer. At most one connection writes to the files of a VM.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use holm_model::Epoch;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::Error;
use super::arrival::{self, Admission};
use super::channel::Channel;
use super::connection::Connection;
use super::message::{Request, Response};
use super::writer::Writer;
use crate::disk_floor::Shortage;
use crate::link::Link;
use crate::storage::{self, Placement, Progress, Storage};

/// The VMs that are being received, by their directory.
static TURNS: Mutex<BTreeMap<PathBuf, Weak<Turns>>> = Mutex::new(BTreeMap::new());

struct Turns {
    /// The epoch of the newest call. Every call sets it, which ends the older ones.
    newest: watch::Sender<Epoch>,
    /// Held by the thread that writes, which can outlast its call for a moment.
    writing: Arc<tokio::sync::Mutex<()>>,
}

/// Receives the files of a VM for the reservation `placement`, and returns when they are complete and durable.
///
/// The call begins the epoch, or resumes an earlier transfer for it. It supersedes any older call for the VM. The epoch
/// cannot start until the disks are complete. Dropping the future stops the work and keeps the files.
///
/// # Errors
/// The sender gets the text of every error that the link can still carry.
pub async fn receive(
    storage: &Storage,
    placement: Placement,
    link: Link,
    progress: Arc<Progress>,
) -> Result<(), Error> {
    let (connection, queues) = Connection::start(link);
    let (turns, mut newer_call) = take_turn(storage, placement)?;
    let storage = storage.clone();
    let work = async move {
        let writing = Arc::clone(&turns.writing).lock_owned().await;
        let served = crate::task::spawn_blocking(move || {
            let (_turn, mut channel) = ((writing, turns), Channel::new(queues));
            serve(&storage, placement, &mut channel, &progress)
                .map_err(|error| refuse(&storage, &mut channel, error))
        });
        served.await?
    };
    let outcome = tokio::select! {
        biased;
        outcome = work => outcome,
        Ok(()) = newer_call.changed() => return Err(Error::Superseded),
    };
    connection.close().await;
    outcome
}

fn take_turn(storage: &Storage, placement: Placement) -> Result<(Arc<Turns>, watch::Receiver<Epoch>), Error> {
    let mut all = TURNS.lock();
    all.retain(|_, turns| turns.strong_count() > 0);
    let entry = all.entry(storage.dir(placement.vm).path().to_owned()).or_default();
    let turns = entry.upgrade().unwrap_or_else(|| {
        Arc::new(Turns { newest: watch::Sender::new(placement.epoch), writing: Arc::default() })
    });
    *entry = Arc::downgrade(&turns);
    if *turns.newest.borrow() > placement.epoch {
        return Err(storage::Error::Moved.into());
    }
    turns.newest.send_replace(placement.epoch);
    let newer_call = turns.newest.subscribe();
    Ok((turns, newer_call))
}

fn serve(
    storage: &Storage,
    placement: Placement,
    channel: &mut Channel,
    progress: &Progress,
) -> Result<(), Error> {
    let (Request::Offer(offer), _) = channel.receive()? else {
        return Err(Error::Invalid("the list of files is missing"));
    };
    offer.validate(placement)?;
    let Admission::Accepted { can_reflink, held_bytes } = arrival::admit(storage, placement, &offer)? else {
        return channel.send(&Response::Complete);
    };
    progress.begin_pass(offer.files.iter().map(|file| file.needed_bytes(can_reflink)).sum());
    channel.send(&Response::Accepted { can_reflink, held_bytes })?;
    let mut writer = Writer::new(storage, placement, &offer, progress);
    loop {
        match channel.receive()? {
            (Request::Offer(_), _) => return Err(Error::Invalid("the list of files was sent twice")),
            (Request::Create { file, base }, _) => writer.create(file, base)?,
            (Request::List { file, piece_bytes }, _) => writer.list(file, piece_bytes, channel)?,
            (Request::Resize { file, len }, _) => writer.resize(file, len)?,
            (Request::Erase { file, range }, _) => writer.erase(file, range)?,
            (Request::Write { file, runs }, payload) => writer.write(file, &runs, &payload)?,
            (Request::Sync { is_last: false }, _) => {
                writer.sync()?;
                channel.send(&Response::Synced)?;
            }
            (Request::Sync { is_last: true }, _) => {
                writer.complete()?;
                // If this response is lost, the next connection is told that the disks are complete.
                let _ = channel.send(&Response::Synced);
                return Ok(());
            }
        }
    }
}

/// Reports `error` to the sender, and returns it.
fn refuse(storage: &Storage, channel: &mut Channel, error: Error) -> Error {
    let error = match error {
        Error::Io(cause)
            if matches!(cause.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) =>
        {
            Shortage::found(storage.root()).into()
        }
        other => other,
    };
    let _ = channel
        .send(&Response::Refused { reason: error.full_text(), is_interruption: error.is_interruption() });
    error
}
