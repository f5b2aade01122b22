//! Reads an object, and continues with a `Range` request when the connection is lost. Never joins parts of two versions.

use std::io::{self, Read};
use std::sync::Arc;

use rusty_s3::S3Action;
use rusty_s3::actions::GetObject;
use ureq::BodyReader;
use ureq::http::StatusCode;
use ureq::http::header::{CONTENT_RANGE, ETAG};

use super::client::Client;
use super::failure::Failure;
use crate::link::Paced;

pub struct Download {
    client: Arc<Client>,
    key: String,
    version: Option<String>,
    /// The ETag and the size in the first response.
    tag: Option<String>,
    size_bytes: Option<u64>,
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
        let header = |name| response.headers().get(name).and_then(|value| value.to_str().ok());
        let tag = header(ETAG).map(str::to_owned);
        if from == 0 {
            (self.tag, self.size_bytes) = (tag, response.body().content_length());
        } else if tag != self.tag {
            return Err(Failure::permanent("the object was replaced during the download"));
        }
        let is_partial = response.status() == StatusCode::PARTIAL_CONTENT;
        if is_partial
            && !header(CONTENT_RANGE).is_some_and(|range| range.starts_with(&format!("bytes {from}-")))
        {
            return Err(Failure::temporary("the store sent a different range than requested"));
        }
        let mut body = response.into_body().into_reader();
        // A store or proxy that ignores `Range` starts at the beginning.
        if !is_partial && io::copy(&mut body.by_ref().take(from), &mut io::sink())? < from {
            return Err(Failure::temporary("the download ended early"));
        }
        Ok(body)
    }

    fn read_once(&mut self, buffer: &mut [u8]) -> Result<usize, Failure> {
        let mut body = match self.body.take() {
            Some(body) => body,
            None => self.request()?,
        };
        let length = Paced(&*self.client.link, &mut body).read(buffer)?;
        if length == 0 && self.size_bytes.is_some_and(|size_bytes| self.read_bytes < size_bytes) {
            return Err(Failure::temporary("the download ended early"));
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

fn get<'a>(client: &'a Client, key: &'a str, version: Option<&'a str>) -> GetObject<'a> {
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
    let (action, range) =
        (get(client, key, version), format!("bytes={offset}-{}", offset + length as u64 - 1));
    let bytes = client.retry(client.retry_for, || {
        let response = client.send(&action, &[("range", &range)], ())?;
        let is_partial = response.status() == StatusCode::PARTIAL_CONTENT;
        let mut body = Paced(&*client.link, response.into_body().into_reader());
        if !is_partial {
            io::copy(&mut body.by_ref().take(offset), &mut io::sink())?;
        }
        let mut bytes = Vec::with_capacity(length);
        body.by_ref().take(length as u64).read_to_end(&mut bytes)?;
        // The connection is reused only after its body has ended.
        let _ = body.read(&mut [0]);
        Ok(bytes)
    })?;
    if bytes.len() == length { Ok(bytes) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}
