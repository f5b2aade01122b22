//! Downloads a file from a web address. Follows redirects, and resumes after a lost connection.

use std::io::{self, Read};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ureq::http::header::{CONTENT_LENGTH, ETAG, IF_RANGE, LAST_MODIFIED, RANGE};
use ureq::http::{Response, StatusCode};
use ureq::tls::{RootCerts, TlsConfig};
use ureq::{Agent, Body, ResponseExt};

use crate::error::Error;

const CONNECT_LIMIT: Duration = Duration::from_secs(30);
/// After this long without a connection, in the middle of a file, the download fails.
const CUT_LIMIT: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_secs(2);
/// Greatest length of a text; checksum files are shorter.
const MAX_TEXT: u64 = 4 << 20;

#[derive(Clone)]
pub struct Download {
    agent: Agent,
    /// The address after redirects.
    address: String,
    size_bytes: Option<u64>,
    /// Identifies this version of the file, if the server names it.
    version: Option<String>,
}

fn agent() -> Agent {
    // Use the host's own certificate authorities: a site's mirror may have a certificate of the site.
    let tls = TlsConfig::builder().root_certs(RootCerts::PlatformVerifier).build();
    let config = Agent::config_builder()
        .tls_config(tls)
        .timeout_connect(Some(CONNECT_LIMIT))
        .timeout_recv_response(Some(CONNECT_LIMIT))
        .user_agent(concat!("holm/", env!("CARGO_PKG_VERSION")));
    crate::proxy::agent(config)
}

fn failed(address: &str) -> impl Fn(ureq::Error) -> Error {
    let address = address.to_owned();
    move |error| {
        let hint = match &error {
            ureq::Error::StatusCode(404) => "check the address: the server has no such file",
            ureq::Error::StatusCode(401 | 403) => {
                "the server demands a login: download the file yourself, and import it"
            }
            ureq::Error::Tls(_) | ureq::Error::Rustls(_) => {
                "check this machine's clock, and that its certificates are installed (package ca-certificates)"
            }
            _ => "check the address and this machine's network; a proxy is taken from HTTPS_PROXY",
        };
        Error::Failed { detail: format!("cannot download {address}: {error}"), hint: Some(hint.into()) }
    }
}

/// Downloads a short text, such as a checksum file.
///
/// # Errors
/// When the server does not send it.
pub fn text(address: &str) -> Result<String, Error> {
    let mut response = agent().get(address).call().map_err(failed(address))?;
    response.body_mut().with_config().limit(MAX_TEXT).read_to_string().map_err(failed(address))
}

impl Download {
    /// Requests the file, and returns it with its body.
    ///
    /// # Errors
    /// When the server does not send it.
    pub fn begin(address: &str) -> Result<(Self, Resumed), Error> {
        let agent = agent();
        let response = agent.get(address).call().map_err(failed(address))?;
        let header =
            |name| response.headers().get(name).and_then(|value| value.to_str().ok()).map(str::to_owned);
        let download = Self {
            agent,
            address: response.get_uri().to_string(),
            size_bytes: header(CONTENT_LENGTH).and_then(|length| length.parse().ok()),
            version: header(ETAG).filter(|tag| !tag.starts_with("W/")).or_else(|| header(LAST_MODIFIED)),
        };
        let body = download.body(0, Some(response));
        Ok((download, body))
    }

    pub fn size_bytes(&self) -> Option<u64> {
        self.size_bytes
    }

    /// The last part of the address.
    pub fn name(&self) -> Option<String> {
        let path = self.address.split(['?', '#']).next()?;
        path.split_once("://")?
            .1
            .split_once('/')?
            .1
            .rsplit('/')
            .next()
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
    }

    pub fn body_from(&self, at: u64) -> Resumed {
        self.body(at, None)
    }

    fn body(&self, at: u64, response: Option<Response<Body>>) -> Resumed {
        let reader =
            response.map(|response| Box::new(response.into_body().into_reader()) as Box<dyn Read + Send>);
        Resumed { download: Arc::new(self.clone()), at, reader, moved: Instant::now() }
    }

    /// Requests the bytes from `at` on.
    fn ask(&self, at: u64) -> io::Result<Box<dyn Read + Send>> {
        let mut request = self.agent.get(&self.address).header(RANGE, format!("bytes={at}-"));
        if let Some(version) = &self.version {
            request = request.header(IF_RANGE, version);
        }
        let response = request.call().map_err(io::Error::other)?;
        let is_rest = response.status() == StatusCode::PARTIAL_CONTENT;
        let mut reader = response.into_body().into_reader();
        if !is_rest && at > 0 {
            if self.version.is_none() {
                return Err(io::Error::new(
                    io::ErrorKind::Unsupported,
                    "the server cannot resume a download",
                ));
            }
            // The server sends the whole file again; if it has changed, the checksum shows that.
            io::copy(&mut reader.by_ref().take(at), &mut io::sink())?;
        }
        Ok(Box::new(reader))
    }
}

/// The body of a download, which resumes after lost connections.
pub struct Resumed {
    download: Arc<Download>,
    at: u64,
    reader: Option<Box<dyn Read + Send>>,
    moved: Instant,
}

impl Read for Resumed {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = match &mut self.reader {
                Some(reader) => reader.read(bytes),
                None => self.download.ask(self.at).and_then(|reader| self.reader.insert(reader).read(bytes)),
            };
            let error = match read {
                Ok(0) if self.download.size_bytes.is_some_and(|size_bytes| self.at < size_bytes) => {
                    io::ErrorKind::UnexpectedEof.into()
                }
                Ok(read) => {
                    self.at += read as u64;
                    self.moved = Instant::now();
                    return Ok(read);
                }
                Err(error) => error,
            };
            if error.kind() == io::ErrorKind::Unsupported || self.moved.elapsed() > CUT_LIMIT {
                return Err(error);
            }
            self.reader = None;
            std::thread::sleep(PAUSE);
        }
    }
}
