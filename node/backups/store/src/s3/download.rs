//! Reads an object, and continues with a `Range` request when the connection is lost. Never joins parts of two versions.

use std::io::{self, ErrorKind, Read};
use std::sync::Arc;

use holm_http_client::BodyReader;
use holm_http_client::http::header::ETAG;
use rusty_s3::S3Action;
use rusty_s3::actions::GetObject;

use super::client::Client;
use super::extent::Extent;
use super::failure::Failure;
use crate::link::Paced;

pub struct Download {
    client: Arc<Client>,
    key: String,
    version: Option<String>,
    /// The ETag in the first response.
    tag: Option<String>,
    size_bytes: Option<u64>,
    /// See [`Extent::marks_end`].
    marks_end: bool,
    read_bytes: u64,
    body: Option<BodyReader<'static>>,
}

impl Download {
    pub fn begin(client: Arc<Client>, key: String, version: Option<String>) -> io::Result<Self> {
        let mut download = Self {
            client: Arc::clone(&client),
            key,
            version,
            tag: None,
            size_bytes: None,
            marks_end: false,
            read_bytes: 0,
            body: None,
        };
        download.body = Some(client.retry(client.retry_for, || download.request())?);
        Ok(download)
    }

    /// Requests the bytes that have not been read yet.
    fn request(&mut self) -> Result<BodyReader<'static>, Failure> {
        let (client, from) = (&*self.client, self.read_bytes);
        let range = format!("bytes={from}-");
        let headers: &[_] = if from == 0 { &[] } else { &[("range", range.as_str())] };
        let response = client.send(&get(client, &self.key, self.version.as_deref()), headers, ())?;
        let extent = Extent::of(&response, from)?;
        let tag = response.headers().get(ETAG).and_then(|tag| tag.to_str().ok()).map(str::to_owned);
        if from == 0 {
            (self.tag, self.size_bytes) = (tag, None);
        } else if tag != self.tag {
            return Err(Failure::permanent("the object was replaced during the download"));
        }
        (self.size_bytes, self.marks_end) = (self.size_bytes.or(extent.size_bytes), extent.marks_end);
        let mut body = response.into_body().into_reader();
        if io::copy(&mut body.by_ref().take(extent.skip_bytes), &mut io::sink())? < extent.skip_bytes {
            return Err(ended_early());
        }
        Ok(body)
    }

    fn read_once(&mut self, buffer: &mut [u8]) -> Result<usize, Failure> {
        let is_new_request = self.body.is_none();
        let mut body = match self.body.take().map_or_else(|| self.request(), Ok) {
            Err(failure) if failure.kind == ErrorKind::UnexpectedEof && self.size_bytes.is_none() => {
                self.size_bytes = Some(self.read_bytes);
                return Ok(0);
            }
            body => body?,
        };
        let length = Paced(&*self.client.link, &mut body).read(buffer)?;
        if length == 0 && !self.size_bytes.map_or(self.marks_end, |size_bytes| self.read_bytes >= size_bytes)
        {
            // Without a size, only a request for the rest distinguishes the end from a cut connection.
            let may_be_whole = self.size_bytes.is_none() && !is_new_request;
            return if may_be_whole { self.read_once(buffer) } else { Err(ended_early()) };
        }
        self.read_bytes += length as u64;
        self.body = Some(body);
        Ok(length)
    }
}

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() || self.size_bytes == Some(self.read_bytes) {
            return Ok(0);
        }
        // Each read has its own retry time, so a download that makes progress is never given up.
        let client = Arc::clone(&self.client);
        client.retry(client.retry_for, || self.read_once(buffer))
    }
}

fn ended_early() -> Failure {
    Failure::temporary("the download ended early")
}

pub fn get<'a>(client: &'a Client, key: &'a str, version: Option<&'a str>) -> GetObject<'a> {
    let mut action = client.bucket.get_object(Some(&client.credentials), key);
    if let Some(version) = version {
        action.query_mut().insert("versionId", version);
    }
    action
}

/// Reads a part of an object that never changes.
pub fn range(
    client: &Client,
    key: &str,
    version: Option<&str>,
    offset: u64,
    length: usize,
) -> io::Result<Vec<u8>> {
    if length == 0 {
        return Ok(Vec::new());
    }
    let end = offset + length as u64;
    let (action, range) = (get(client, key, version), format!("bytes={offset}-{}", end - 1));
    let bytes = client.retry(client.retry_for, || {
        let response = client.send(&action, &[("range", &range)], ())?;
        let extent = Extent::of(&response, offset)?;
        let mut body = Paced(&*client.link, response.into_body().into_reader());
        io::copy(&mut body.by_ref().take(extent.skip_bytes), &mut io::sink())?;
        let mut bytes = Vec::with_capacity(length);
        body.by_ref().take(length as u64).read_to_end(&mut bytes)?;
        // The connection is reused only after its body has ended.
        let _ = body.read(&mut [0]);
        let is_object_shorter = extent.size_bytes.map_or(extent.marks_end, |size_bytes| size_bytes < end);
        if bytes.len() == length || is_object_shorter { Ok(bytes) } else { Err(ended_early()) }
    })?;
    if bytes.len() == length { Ok(bytes) } else { Err(ErrorKind::UnexpectedEof.into()) }
}
