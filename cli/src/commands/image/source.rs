//! The source of an image: a file, standard input, or a web address. Read in order, and again from any offset after a
//! lost connection to the node; a download resumes by itself.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt};
use holm_api::image_kind;
use holm_store::download::{Checksums, Download, is_address};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use uuid::Uuid;

use crate::error::Error;
use crate::store::{self, Cipher, Store};
use crate::{secrets, text_file};

/// Number of bytes in one read.
const CHUNK: usize = 256 << 10;
/// Number of chunks that may wait for the network.
const AHEAD: usize = 8;

type Reader = Box<dyn Read + Send>;

pub struct Source {
    origin: Origin,
    /// Name of the file, if it has one.
    pub name: Option<String>,
    pub size_bytes: Option<u64>,
    /// The first bytes, by which the kind is recognised.
    pub head: Vec<u8>,
    /// The bytes after `head`; taken by the first reader.
    rest: Option<Reader>,
}

enum Origin {
    File(PathBuf),
    Input,
    Address(Arc<Download>),
    /// A file beside backups, and the error with which reading it has failed.
    Stored(Arc<dyn Store>, Cipher, String, Arc<Mutex<Option<String>>>),
}

impl Source {
    /// Opens the source that was typed, and reads its beginning. `has_checksum` promises that the caller verifies it.
    ///
    /// # Errors
    /// When the source cannot be read, or is a private key.
    pub fn open(typed: &str, has_checksum: bool) -> Result<Self, Error> {
        let (origin, name, size_bytes, mut reader): (_, _, _, Reader) = match typed {
            "-" => (Origin::Input, None, None, Box::new(io::stdin())),
            typed if is_address(typed) => {
                let (download, body) = Download::begin(typed, has_checksum)?;
                let (name, size_bytes) = (download.name(), download.size_bytes());
                (Origin::Address(download), name, size_bytes, Box::new(body))
            }
            typed => {
                let path = PathBuf::from(typed);
                let file = File::open(&path).map_err(Error::file("read", &path))?;
                let facts = file.metadata().map_err(Error::file("read", &path))?;
                if facts.is_dir() {
                    return Err(Error::failed(format!("{typed} is a directory, not an image")));
                }
                let name = path.file_name().and_then(|name| name.to_str()).map(str::to_owned);
                let size_bytes = facts.is_file().then_some(facts.len());
                (Origin::File(path), name, size_bytes, Box::new(file))
            }
        };
        let mut head = Vec::new();
        let read = reader.by_ref().take(image_kind::LOOKED_AT as u64).read_to_end(&mut head);
        let source = Self { origin, name, size_bytes, head, rest: Some(reader) };
        let shown = secrets::hide_password(typed);
        read.map_err(|error| source.failure().unwrap_or_else(|| Error::file("read", &shown)(error)))?;
        let hint = "give a kernel or a disk image";
        if source.head.is_empty() {
            return Err(Error::Failed { detail: format!("{shown} is empty"), hint: Some(hint.into()) });
        }
        let head = text_file::decode(&source.head);
        if !head.contains('\0') {
            secrets::refuse_private_key(&shown, &head, hint)?;
        }
        Ok(source)
    }

    /// The download, if the source is a web address.
    pub fn download(&self) -> Option<&Download> {
        if let Origin::Address(download) = &self.origin { Some(download) } else { None }
    }

    /// The error of a download that is interrupted now.
    pub fn failure(&self) -> Option<Error> {
        self.download()?.failure().map(Error::from)
    }

    /// Opens a file of a store, and reads its beginning.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn kept(store: Arc<dyn Store>, cipher: Cipher, name: String, size_bytes: u64) -> io::Result<Self> {
        let (mut reader, mut head) = (cipher.open(&*store, &name)?, Vec::new());
        reader.by_ref().take(image_kind::LOOKED_AT as u64).read_to_end(&mut head)?;
        let size_bytes = Some(size_bytes);
        Ok(Self {
            origin: Origin::Stored(store, cipher, name, Arc::default()),
            name: None,
            size_bytes,
            head,
            rest: Some(reader),
        })
    }

    /// The id of the upload: the same for the same file, unless it was changed, so that a repeated command resumes it.
    pub fn id(&self, name: &str) -> Uuid {
        let Origin::File(path) = &self.origin else { return Uuid::new_v4() };
        let facts = |path: &Path| {
            let (path, facts) = (path.canonicalize()?, path.metadata()?);
            let changed =
                facts.modified()?.duration_since(SystemTime::UNIX_EPOCH).map_err(io::Error::other)?;
            Ok::<_, io::Error>(format!("{name}\n{}\n{}\n{changed:?}", path.display(), facts.len()))
        };
        facts(path)
            .map_or_else(|_| Uuid::new_v4(), |facts| Uuid::new_v5(&Uuid::NAMESPACE_URL, facts.as_bytes()))
    }

    fn reader(&mut self, from: u64) -> io::Result<Reader> {
        if from == 0
            && let Some(rest) = self.rest.take()
        {
            return Ok(Box::new(Cursor::new(self.head.clone()).chain(rest)));
        }
        match &self.origin {
            Origin::File(path) => {
                let mut file = File::open(path)?;
                file.seek(SeekFrom::Start(from))?;
                Ok(Box::new(file))
            }
            Origin::Input => Err(io::Error::other(
                "the connection to the node was lost, and standard input cannot be read again. Save the \
                 image to a file, and import that file",
            )),
            Origin::Address(download) => Ok(Box::new(download.body_from(from))),
            Origin::Stored(store, cipher, name, _) => {
                let mut reader = cipher.open(&**store, name)?;
                io::copy(&mut reader.by_ref().take(from), &mut io::sink())?;
                Ok(reader)
            }
        }
    }

    /// Streams the bytes from offset `from` on. `sums` includes all of them, and earlier ones that it lacks.
    ///
    /// # Errors
    /// When the source cannot be read again.
    pub fn stream(
        &mut self,
        from: u64,
        sums: &Arc<Mutex<Checksums>>,
    ) -> Result<impl Stream<Item = io::Result<Bytes>> + Send + use<>, Error> {
        if let Some(failure) =
            self.download().filter(|download| download.has_ended()).and_then(Download::failure)
        {
            return Err(failure.into());
        }
        let kept_failure = match &self.origin {
            // The store has retried already.
            Origin::Stored(store, _, name, failure) => match failure.lock().take() {
                Some(error) => {
                    return Err(Error::failed(format!("cannot read {}: {error}", store.show(name))));
                }
                None => Some(Arc::clone(failure)),
            },
            _ => None,
        };
        let known = sums.lock().read_bytes();
        let mut at = from.min(known);
        let mut reader = self.reader(at).map_err(|error| Error::failed(error.to_string()))?;
        let (sender, mut receiver) = mpsc::channel(AHEAD);
        let sums = Arc::clone(sums);
        tokio::task::spawn_blocking(move || {
            loop {
                let mut chunk = vec![0; CHUNK];
                let read = match reader.read(&mut chunk) {
                    Ok(0) => return,
                    Ok(read) => read,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    Err(error) => {
                        let _ = sender.blocking_send(Err(error));
                        return;
                    }
                };
                chunk.truncate(read);
                sums.lock().add(at, &chunk);
                let end = at + read as u64;
                if end > from {
                    let new =
                        Bytes::from(chunk).slice(usize::try_from(from.saturating_sub(at)).unwrap_or(0)..);
                    if sender.blocking_send(Ok(new)).is_err() {
                        return;
                    }
                }
                at = end;
            }
        });
        let chunks = futures::stream::poll_fn(move |cx| receiver.poll_recv(cx));
        Ok(match kept_failure {
            Some(failure) => {
                let chunks = chunks.inspect_err(move |error| *failure.lock() = Some(error.to_string()));
                store::keep_alive(chunks).left_stream()
            }
            None => chunks.right_stream(),
        })
    }
}
