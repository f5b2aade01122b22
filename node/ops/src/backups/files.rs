//! Reads parts of a backup for a client: the VM's settings, its images, and single files of its guest.

mod guest;

use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

use bytes::Bytes;
use futures::StreamExt;
use holm_api::Code;
use holm_api::backups::BackupFileQuery;
use holm_guest_files::ReadAt;
use holm_model::access::AccessRole;
use holm_model::backup::Backup;
use holm_model::{Kind, codes, limits};
use holm_node_base::app::{App, Shared};
use holm_node_base::audit::notes;
use holm_restic::{Error, Id, Reader};
use holm_wording::Worded;
use tokio::sync::{Semaphore, mpsc, oneshot};

use self::guest::{BINARY, Head, Opened, opened};
use super::catalog::find;
pub use super::description::record;
use super::store::{Connection, on_thread};
use super::{layout, report_damage};
use crate::{ByteStream, Caller, Failure, Project, READ_TIMEOUT, Result};

/// Each reader holds an index in memory.
static READERS: Semaphore = Semaphore::const_new(4);
const PART_BYTES: u64 = 256 << 10;

/// A file, a listing or an archive that is being read.
pub struct Download {
    pub head: Head,
    pub content: ByteStream,
}

/// Finds a backup of a VM or a volume whose data the caller may read.
pub async fn readable(app: &App, caller: &Caller, project: &Project, reference: &str) -> Result<Backup> {
    caller.require(AccessRole::Operator, "reading a backup")?;
    let backup = find(&app.raft.read(READ_TIMEOUT).await?.state, project, reference)?.clone();
    notes::download(Kind::Backup, &backup.short_id());
    match backup.content.item() {
        Some(_) => Ok(backup),
        None => Err(Failure::new(Code::WrongState, codes::backup_of_state(&backup.short_id()).worded())),
    }
}

pub async fn image(app: &Shared, backup: &Backup, sha256: &str) -> Result<Download> {
    download(app, backup, layout::image(sha256), |bytes, read_at| {
        Ok(opened(BINARY, bytes, Sequential { read_at, offset: 0 }))
    })
    .await
}

pub async fn guest_file(app: &Shared, backup: &Backup, query: &BackupFileQuery) -> Result<Download> {
    let BackupFileQuery { path, volume, .. } = query;
    if !path.starts_with('/') || path.len() > 4 * limits::PATH_MAX {
        return Err(Failure::invalid_query(
            "path",
            "must be an absolute path in the guest, of at most 4096 bytes",
        ));
    }
    let (name, names, volume) = match &backup.content.volume {
        Some(it) => (it.name.clone(), vec![it.name.clone()], volume.as_ref().or(Some(&it.name))),
        None => {
            let record = record(app, backup).await?;
            (record.vm.name, record.volumes.into_iter().map(|it| it.name).collect(), volume.as_ref())
        }
    };
    let position = |name: &String| {
        let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        names.iter().position(|known| known == name).ok_or_else(|| {
            Failure::invalid_query("volume", format!("is not in the backup. Its volumes are: {known}"))
        })
    };
    let (disk, scratch) =
        (layout::disk(volume.map(position).transpose()?), app.hypervisor.vm_root().to_owned());
    let copy = format!("restore a copy with `holm backup restore {} --name {name}-copy`", backup.short_id());
    let query = query.clone();
    download(app, backup, disk, move |bytes, read_at| guest::open(read_at, bytes, &query, &scratch, &copy))
        .await
}

/// Opens the file `path` of the snapshot on a thread, and streams what `choose` makes of its size and its bytes.
async fn download(
    app: &Shared,
    backup: &Backup,
    path: String,
    choose: impl FnOnce(u64, ReadAt) -> Result<Opened> + Send + 'static,
) -> Result<Download> {
    let busy = |_| {
        Failure::new(Code::WrongState, "this node is already reading four backups for clients")
            .hint("try again later")
    };
    let permit = READERS.try_acquire().map_err(busy)?;
    let (app, repository, id) = (app.clone(), backup.repository, Id(backup.id.0));
    let connection = Connection::of(&app, &app.raft.state().state, repository, false)?;
    let (cancel, stopping) = (connection.cancel_on_drop(), app.stopping.clone().cancelled_owned());
    let ((head_sender, head), (parts, mut receiver)) = (oneshot::channel(), mpsc::channel(4));
    let reading = on_thread(move || {
        let (_permit, mut file) = (permit, Reader::new(&connection.open()?)?.open(id, &path)?);
        // The file system's reader keeps only the text of an error.
        let (bytes, cause) = (file.file_bytes(), Rc::new(Cell::new(None)));
        let kept = Rc::clone(&cause);
        let read_at = move |offset, buffer: &mut [u8]| {
            file.read_at(offset, buffer).map_err(|error| {
                let text = error.to_string();
                kept.set(Some(error));
                io::Error::other(text)
            })
        };
        let sent = choose(bytes, Box::new(read_at)).map(|found| send(found, head_sender, &parts));
        cause.take().map_or(Ok(sent), Err)
    });
    // It outlives the response, so that damage in the middle of a file is reported too.
    let ended = holm_vmm::task::spawn(async move {
        match reading.await? {
            Ok(sent) => sent,
            Err(error @ Error::NoFile(_)) => Err(Failure::new(Code::NotFound, error.to_string())),
            Err(error) => Err(report_damage(&app, repository, &error).await),
        }
    });
    let Ok(head) = head.await else {
        let failure = ended.await.ok().and_then(Result::err);
        return Err(failure.unwrap_or_else(|| Failure::new(Code::Internal, "the file was not opened")));
    };
    let content = futures::stream::poll_fn(move |cx| {
        let _ = &cancel;
        receiver.poll_recv(cx)
    });
    Ok(Download { head, content: content.take_until(stopping).boxed() })
}

/// Sends the head and then the content. Content that is shorter than announced ends with an error.
fn send(
    (head, content): Opened,
    head_sender: oneshot::Sender<Head>,
    parts: &mpsc::Sender<io::Result<Bytes>>,
) {
    let (mut content, mut is_wanted) = (content.take(head.bytes), head_sender.send(head).is_ok());
    while is_wanted {
        let mut part = Vec::new();
        is_wanted = match content.by_ref().take(PART_BYTES).read_to_end(&mut part) {
            Ok(0) if content.limit() > 0 => {
                return drop(parts.blocking_send(Err(io::ErrorKind::UnexpectedEof.into())));
            }
            Ok(length) => length > 0 && parts.blocking_send(Ok(part.into())).is_ok(),
            Err(error) => {
                tracing::warn!(%error, "a file could not be read from a backup");
                return drop(parts.blocking_send(Err(error)));
            }
        };
    }
}

/// Reads on beyond the end of the file, so the caller must limit it.
struct Sequential {
    read_at: ReadAt,
    offset: u64,
}

impl Read for Sequential {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        (self.read_at)(self.offset, buffer)?;
        self.offset += buffer.len() as u64;
        Ok(buffer.len())
    }
}
