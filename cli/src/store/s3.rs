//! Objects in a bucket of an S3-compatible store. Requests are signed in their addresses, so no address is ever shown.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use rusty_s3::actions::{CreateMultipartUpload, ListObjectsV2};
use rusty_s3::{Credentials, S3Action, UrlStyle};
use ureq::http::header::ETAG;
use ureq::http::{Response, StatusCode};
use ureq::tls::{RootCerts, TlsConfig};
use ureq::{Agent, Body};

use super::{File, Store, Upload};
use crate::error::Error;

/// How long a signature is valid; a store may be slow to take a part.
const VALID: Duration = Duration::from_secs(3600);
const CONNECT_LIMIT: Duration = Duration::from_secs(30);
/// Time limit for one request with its body.
const REQUEST_LIMIT: Duration = Duration::from_secs(1800);
/// How often a request is made before the command fails.
const TRIES: u32 = 5;
/// Size of the first parts of an object. It grows by as much every 250 parts, since there may be ten thousand: the largest
/// object has 3 TiB.
const PART: usize = 16 << 20;
/// Longest answer that is read.
const ANSWER_MAX: u64 = 16 << 20;

pub struct Bucket(Arc<Inner>);

struct Inner {
    agent: Agent,
    bucket: rusty_s3::Bucket,
    credentials: Credentials,
    /// Empty, or ends with `/`.
    prefix: String,
}

fn variable(names: &[&str]) -> Option<String> {
    names.iter().find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

impl Bucket {
    /// Opens `BUCKET/PREFIX`, by the variables that other programs for such stores read too.
    pub fn open(place: &str) -> Result<Self, Error> {
        let (name, prefix) = place.split_once('/').unwrap_or((place, ""));
        let prefix = prefix.trim_matches('/');
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        let region =
            variable(&["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".to_owned());
        let endpoint = variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let bad = |why: String| {
            let hint = "write s3://BUCKET/FOLDER, and the address of the store in AWS_ENDPOINT_URL";
            Err(Error::usage(why, hint))
        };
        if name.is_empty() {
            return bad("the place names no bucket".to_owned());
        }
        let address = match endpoint.parse() {
            Ok(address) => address,
            Err(error) => return bad(format!("AWS_ENDPOINT_URL: {error}")),
        };
        let bucket = match rusty_s3::Bucket::new(address, UrlStyle::Path, name.to_owned(), region) {
            Ok(bucket) => bucket,
            Err(error) => return bad(format!("AWS_ENDPOINT_URL: {error}")),
        };
        let Some(credentials) = Credentials::from_env() else {
            let hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; Holm does not store them";
            return Err(Error::usage("there are no credentials for the store", hint));
        };
        // The host's own certificate authorities: a site's store may have a certificate of the site.
        let tls = TlsConfig::builder().root_certs(RootCerts::PlatformVerifier).build();
        let config = Agent::config_builder()
            .tls_config(tls)
            .timeout_connect(Some(CONNECT_LIMIT))
            .timeout_send_body(Some(REQUEST_LIMIT))
            .timeout_recv_response(Some(REQUEST_LIMIT))
            .http_status_as_error(false)
            .user_agent(concat!("holm/", env!("CARGO_PKG_VERSION")));
        let inner = Inner { agent: config.build().into(), bucket, credentials, prefix };
        Ok(Self(Arc::new(inner)))
    }
}

impl Inner {
    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Makes a request until the store answers it.
    fn ask<'a>(&self, action: &impl S3Action<'a>, body: &[u8]) -> io::Result<Response<Body>> {
        let mut pause = Duration::from_millis(500);
        for tries in 1.. {
            let address = action.sign(VALID).to_string();
            let answer = match action_method(action) {
                "GET" => self.agent.get(&address).call(),
                "DELETE" => self.agent.delete(&address).call(),
                "POST" => self.agent.post(&address).send(body),
                _ => self.agent.put(&address).send(body),
            };
            let failure = match answer {
                Ok(answer) if answer.status().is_success() => return Ok(answer),
                Ok(mut answer) => refusal(&mut answer),
                Err(error) => io::Error::other(without_address(&error)),
            };
            let is_final =
                matches!(failure.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied);
            if is_final || tries >= TRIES {
                return Err(failure);
            }
            std::thread::sleep(pause);
            pause *= 2;
        }
        unreachable!("the loop ends by returning")
    }

    fn text<'a>(&self, action: &impl S3Action<'a>, body: &[u8]) -> io::Result<String> {
        let mut answer = self.ask(action, body)?;
        let text = answer.body_mut().with_config().limit(ANSWER_MAX).read_to_string();
        text.map_err(|error| io::Error::other(without_address(&error)))
    }
}

fn action_method<'a, A: S3Action<'a>>(_: &A) -> &'static str {
    match A::METHOD {
        rusty_s3::Method::Get | rusty_s3::Method::Head => "GET",
        rusty_s3::Method::Delete => "DELETE",
        rusty_s3::Method::Post => "POST",
        rusty_s3::Method::Put => "PUT",
    }
}

/// What went wrong, without the address: that holds the signature.
fn without_address(error: &ureq::Error) -> String {
    match error {
        ureq::Error::BadUri(_) => "the store's address is invalid".to_owned(),
        ureq::Error::Io(error) => format!("the store does not answer: {error}"),
        other => format!("the store does not answer: {other}"),
    }
}

fn refusal(answer: &mut Response<Body>) -> io::Error {
    let status = answer.status();
    let text = answer.body_mut().with_config().limit(ANSWER_MAX).read_to_string().unwrap_or_default();
    let code = text.split("<Code>").nth(1).and_then(|rest| rest.split('<').next()).unwrap_or_default();
    let code = code.chars().filter(char::is_ascii_alphanumeric).take(64).collect::<String>();
    let (kind, hint) = match status {
        StatusCode::NOT_FOUND => (io::ErrorKind::NotFound, ": is the bucket's name right?"),
        StatusCode::FORBIDDEN | StatusCode::UNAUTHORIZED => (
            io::ErrorKind::PermissionDenied,
            ": check AWS_ACCESS_KEY_ID, its rights, and this machine's clock",
        ),
        _ => (io::ErrorKind::Other, ""),
    };
    io::Error::new(kind, format!("the store refuses ({status} {code}){hint}"))
}

impl Store for Bucket {
    fn create(&self, name: &str) -> io::Result<Box<dyn Upload>> {
        let key = self.0.key(name);
        Ok(Box::new(Object {
            store: Arc::clone(&self.0),
            key,
            upload: None,
            tags: Vec::new(),
            part: Vec::new(),
        }))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        let key = self.0.key(name);
        let answer = self.0.ask(&self.0.bucket.get_object(Some(&self.0.credentials), &key), &[])?;
        Ok(Box::new(answer.into_body().into_reader()))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<File>> {
        let store = &self.0;
        let prefix = if folder.is_empty() { store.prefix.clone() } else { store.key(&format!("{folder}/")) };
        let (mut found, mut next) = (Vec::new(), None::<String>);
        loop {
            let mut action = ListObjectsV2::new(&store.bucket, Some(&store.credentials));
            action.with_prefix(prefix.clone());
            if let Some(next) = next {
                action.with_continuation_token(next);
            }
            let text = store.text(&action, &[])?;
            let page = ListObjectsV2::parse_response(&text).map_err(io::Error::other)?;
            let name = |key: &str| key.strip_prefix(&store.prefix).map(str::to_owned);
            found.extend(page.contents.iter().filter_map(|object| {
                let modified =
                    object.last_modified.as_deref().and_then(|at| humantime::parse_rfc3339(at).ok());
                Some(File { name: name(&object.key)?, bytes: object.size.unwrap_or(0), modified })
            }));
            match page.next_continuation_token {
                Some(token) => next = Some(token),
                None => return Ok(found),
            }
        }
    }

    fn delete(&self, folder: &str) -> io::Result<()> {
        let mut names = self.list(folder)?;
        // The record goes first: without it, the rest is no backup.
        names.sort_by_key(|file| !file.name.ends_with(".json"));
        for File { name, .. } in names {
            let key = self.0.key(&name);
            self.0.ask(&self.0.bucket.delete_object(Some(&self.0.credentials), &key), &[])?;
        }
        Ok(())
    }

    fn show(&self, name: &str) -> String {
        format!("{}{}/{}", super::S3, self.0.bucket.name(), self.0.key(name))
    }
}

/// An object that is being uploaded: at once if it is small, else in parts.
struct Object {
    store: Arc<Inner>,
    key: String,
    /// Id of the upload in parts, once it began.
    upload: Option<String>,
    tags: Vec<String>,
    part: Vec<u8>,
}

impl Object {
    fn part_size(&self) -> usize {
        PART * (1 + self.tags.len() / 250)
    }

    fn send_part(&mut self) -> io::Result<()> {
        let Inner { bucket, credentials, .. } = &*self.store;
        let id = match &self.upload {
            Some(id) => id.clone(),
            None => {
                let text =
                    self.store.text(&bucket.create_multipart_upload(Some(credentials), &self.key), &[])?;
                let begun = CreateMultipartUpload::parse_response(&text).map_err(io::Error::other)?;
                self.upload.insert(begun.upload_id().to_owned()).clone()
            }
        };
        let number = u16::try_from(self.tags.len() + 1).map_err(io::Error::other)?;
        let part = bucket.upload_part(Some(credentials), &self.key, number, &id);
        let answer = self.store.ask(&part, &self.part)?;
        let tag = answer.headers().get(ETAG).and_then(|tag| tag.to_str().ok());
        self.tags.push(tag.ok_or_else(|| io::Error::other("the store gives no tag for a part"))?.to_owned());
        self.part.clear();
        Ok(())
    }
}

impl Write for Object {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = bytes.len().min(self.part_size() - self.part.len());
        self.part.extend_from_slice(&bytes[..length]);
        if self.part.len() == self.part_size() {
            self.send_part()?;
        }
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Object {
    fn finish(mut self: Box<Self>) -> io::Result<()> {
        let store = Arc::clone(&self.store);
        let (bucket, credentials) = (&store.bucket, Some(&store.credentials));
        if self.upload.is_none() {
            return store.ask(&bucket.put_object(credentials, &self.key), &self.part).map(drop);
        }
        if !self.part.is_empty() {
            self.send_part()?;
        }
        let id = self.upload.clone().unwrap_or_default();
        let tags = self.tags.iter().map(String::as_str);
        let complete = bucket.complete_multipart_upload(credentials, &self.key, &id, tags);
        let body = complete.clone().body();
        let answer = store.text(&complete, body.as_bytes())?;
        // A store may find out late, and answer with success and an error.
        if answer.contains("<Error>") {
            return Err(io::Error::other("the store could not put the parts together"));
        }
        self.upload = None;
        Ok(())
    }
}

impl Drop for Object {
    fn drop(&mut self) {
        if let Some(id) = &self.upload {
            let Inner { bucket, credentials, .. } = &*self.store;
            let abort = bucket.abort_multipart_upload(Some(credentials), &self.key, id);
            let _ = self.store.ask(&abort, &[]);
        }
    }
}
