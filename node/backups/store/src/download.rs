//! Downloads a file from a web address. After a lost connection the download resumes only if the server confirms that the
//! file is unchanged, so the bytes of two files are never joined.

mod address;
mod checksum;
pub mod checksum_file;
mod failure;
mod request;
mod version;

use std::io::{self, Read};
use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_http_client::http::StatusCode;
use holm_http_client::http::header::{IF_RANGE, RANGE};
use parking_lot::Mutex;

pub use self::address::{hide_password, hide_secrets, is_address};
pub use self::checksum::{Checksums, Expected};
pub use self::failure::Error;
use self::request::{Address, Reply};
use self::version::{Verdict, Version};

/// After this long without a connection, in the middle of a file, the download fails.
const CUT_LIMIT: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_secs(2);

type Body = Box<dyn Read + Send>;

pub struct Download {
    address: Address,
    version: Version,
    /// Name of the file after redirects.
    pub final_name: Option<String>,
    has_checksum: bool,
    /// Why the download is interrupted now. Errors of readers reach the caller only as a broken upload.
    interruption: Mutex<Option<Interruption>>,
}

/// Why a download does not continue.
#[derive(Clone, Debug)]
enum Interruption {
    /// The download is being retried.
    Retrying(String),
    Lost(String),
    Replaced,
    /// The download can only start again from its beginning.
    NotResumable(&'static str),
}

/// Requests `address`, and returns the response if it is the whole file.
fn get_whole(address: &Address) -> Result<Reply, Error> {
    let reply = address.get(&[]).map_err(|error| address.failed(&error))?;
    match reply.response.status() {
        StatusCode::OK | StatusCode::NON_AUTHORITATIVE_INFORMATION => Ok(reply),
        status => Err(address.failed(&holm_http_client::Error::StatusCode(status.as_u16()))),
    }
}

/// Opens a short file, such as a checksum file, without resuming it.
///
/// # Errors
/// When the server does not send it.
pub fn open(address: &str) -> Result<impl Read + use<>, Error> {
    Ok(get_whole(&Address::parse(address)?)?.response.into_body().into_reader())
}

impl Download {
    /// Requests the file, and returns it with its body. `has_checksum` promises that the caller verifies the whole file.
    ///
    /// # Errors
    /// When the server does not send it.
    pub fn begin(address: &str, has_checksum: bool) -> Result<(Arc<Self>, Resumed), Error> {
        let address = Address::parse(address)?;
        let Reply { url, response } = get_whole(&address)?;
        let download = Arc::new(Self {
            address,
            version: Version::new(&url, response.status(), response.headers()),
            final_name: request::file_name(&url),
            has_checksum,
            interruption: Mutex::new(None),
        });
        let body =
            Resumed { body: Some(Box::new(response.into_body().into_reader())), ..download.body_from(0) };
        Ok((download, body))
    }

    pub fn size_bytes(&self) -> Option<u64> {
        self.version.size_bytes
    }

    /// The name of the file in the typed address, or else after redirects.
    pub fn name(&self) -> Option<String> {
        self.address.file_name().or_else(|| self.final_name.clone())
    }

    pub fn body_from(self: &Arc<Self>, at: u64) -> Resumed {
        Resumed { download: Arc::clone(self), at, size_bytes: self.size_bytes(), body: None }
    }

    /// Whether the download has failed, and will not be retried.
    pub fn has_ended(&self) -> bool {
        !matches!(*self.interruption.lock(), None | Some(Interruption::Retrying(_)))
    }

    /// The reason why the download must start again from its beginning, if it must.
    pub fn restart_reason(&self) -> Option<&'static str> {
        if let Some(Interruption::NotResumable(why)) = *self.interruption.lock() { Some(why) } else { None }
    }

    /// The error of a download that is interrupted now.
    pub fn failure(&self) -> Option<Error> {
        let (why, hint) = match self.interruption.lock().clone()? {
            Interruption::Retrying(why) | Interruption::Lost(why) => (
                format!("the download was interrupted ({why})"),
                "check this machine's network, and try again",
            ),
            Interruption::Replaced => (
                "the file changed on the server during the download".to_owned(),
                "repeat the import to get the new file",
            ),
            Interruption::NotResumable(why) => (
                format!("the download was interrupted, and {why}"),
                "use another mirror, or download the file yourself and import it with its checksum",
            ),
        };
        let detail = format!("cannot download {}: {why}. The image was not imported", self.address.shown);
        Some(Error::new(detail, hint))
    }

    /// Records the state of the download. The first final failure is kept.
    fn record(&self, interruption: Option<Interruption>) {
        let mut current = self.interruption.lock();
        if matches!(*current, None | Some(Interruption::Retrying(_))) {
            *current = interruption;
        }
    }

    /// Requests the bytes from `at` on, and returns them with the file's size.
    fn resume(&self, at: u64) -> Result<(Body, Option<u64>), Interruption> {
        let mut headers = vec![(RANGE, format!("bytes={at}-"))];
        headers.extend(self.version.validator().map(|validator| (IF_RANGE, validator.to_owned())));
        let Reply { url, response } = self.address.get(&headers).map_err(|error| match error {
            holm_http_client::Error::StatusCode(412 | 416) => {
                Interruption::NotResumable("the server refused to resume it")
            }
            holm_http_client::Error::StatusCode(400..=407 | 410) => Interruption::Lost(error.to_string()),
            error => Interruption::Retrying(error.to_string()),
        })?;
        let later = Version::new(&url, response.status(), response.headers());
        match self.version.compare(&later, at, self.has_checksum) {
            Verdict::Continues => Ok((Box::new(response.into_body().into_reader()), later.size_bytes)),
            Verdict::Replaced => Err(Interruption::Replaced),
            Verdict::Unproven(why) => Err(Interruption::NotResumable(why)),
        }
    }
}

/// The body of a download, which resumes after lost connections.
pub struct Resumed {
    download: Arc<Download>,
    at: u64,
    size_bytes: Option<u64>,
    body: Option<Body>,
}

impl Resumed {
    fn read_once(&mut self, bytes: &mut [u8]) -> Result<usize, Interruption> {
        let mut body = match self.body.take() {
            Some(body) => body,
            None => {
                let (body, size_bytes) = self.download.resume(self.at)?;
                self.size_bytes = self.size_bytes.or(size_bytes);
                body
            }
        };
        let read = body.read(bytes).map_err(|error| Interruption::Retrying(error.to_string()))?;
        if read == 0 && self.size_bytes.is_some() {
            return Err(Interruption::Retrying("the server closed the connection".to_owned()));
        }
        self.at += read as u64;
        self.body = Some(body);
        Ok(read)
    }
}

impl Read for Resumed {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        if bytes.is_empty() || self.size_bytes.is_some_and(|size_bytes| self.at >= size_bytes) {
            return Ok(0);
        }
        let (started, mut pause) = (Instant::now(), Duration::ZERO);
        loop {
            let interruption = match self.read_once(bytes) {
                Ok(read) => {
                    self.download.record(None);
                    return Ok(read);
                }
                Err(Interruption::Retrying(why)) if started.elapsed() > CUT_LIMIT => Interruption::Lost(why),
                Err(interruption) => interruption,
            };
            self.download.record(Some(interruption));
            if self.download.has_ended() {
                return Err(io::Error::other("the download failed"));
            }
            std::thread::sleep(std::mem::replace(&mut pause, PAUSE));
        }
    }
}
