//! Objects in a bucket of an S3-compatible store. Requests are signed in their URLs, so no URL is ever shown.

mod client;
mod download;
mod extent;
mod failure;
mod part;
mod protection;
mod settings;
#[cfg(test)]
mod tests;
mod unfinished;
mod upload;
mod versions;
mod xml;

use std::io::{self, Read};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rusty_s3::actions::{ListObjectsV2, ListObjectsV2Response};

use self::client::Client;
use self::download::Download;
pub use self::protection::Protection;
pub use self::settings::BucketSettings;
use self::upload::Object;
pub use self::versions::EarlierVersions;
use crate::error::Error;
use crate::link::Link;
use crate::store::{File, S3, Store, Upload};

pub struct Bucket {
    client: Arc<Client>,
    /// Empty, or ends with `/`.
    prefix: String,
}

impl Bucket {
    /// Opens `BUCKET/PREFIX`.
    pub fn open(place: &str, settings: &BucketSettings, link: Arc<Link>) -> Result<Self, Error> {
        let (name, prefix) = place.split_once('/').unwrap_or((place, ""));
        let prefix = prefix.trim_matches('/');
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        Ok(Self { client: Arc::new(settings.client(name, link)?), prefix })
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// A view that also shows deleted and overwritten objects.
    pub fn earlier_versions(self) -> EarlierVersions {
        EarlierVersions::new(self.client, self.prefix)
    }

    /// Tests with the object `name` whether these credentials can destroy data permanently.
    pub fn test_protection(&self, name: &str) -> io::Result<Protection> {
        protection::test(&self.client, &self.key(name))
    }

    fn folder_key(&self, folder: &str) -> String {
        if folder.is_empty() { self.prefix.clone() } else { self.key(&format!("{folder}/")) }
    }
}

/// The objects whose keys begin with `prefix`, under their full keys.
fn list(client: &Client, prefix: &str) -> io::Result<Vec<File>> {
    let (mut found, mut next) = (Vec::new(), None::<String>);
    loop {
        let mut action = ListObjectsV2::new(&client.bucket, Some(&client.credentials));
        action.with_prefix(prefix);
        if let Some(next) = next {
            action.with_continuation_token(next);
        }
        let page = client.fetch(&action, b"", |text| {
            parse_listing(text).filter(|_| text.contains("</ListBucketResult>"))
        })?;
        found.extend(page.contents.into_iter().map(|object| {
            File {
                name: object.key,
                bytes: object.size.unwrap_or(0),
                modified: object
                    .last_modified
                    .and_then(|at| Some(UNIX_EPOCH + Duration::try_from(at.as_duration()).ok()?)),
            }
        }));
        next = page.next_continuation_token;
        if next.is_none() {
            return Ok(found);
        }
    }
}

/// The crate refuses a whole page if a date has another form than RFC 3339. Such a page is read without its dates.
fn parse_listing(text: &str) -> Option<ListObjectsV2Response> {
    let without_dates = || text.replace("<LastModified>", "<Unread>").replace("</LastModified>", "</Unread>");
    ListObjectsV2::parse_response(text).or_else(|_| ListObjectsV2::parse_response(&without_dates())).ok()
}

impl Store for Bucket {
    fn create(&self, name: &str, max_bytes: u64) -> io::Result<Box<dyn Upload>> {
        Ok(Box::new(Object::new(Arc::clone(&self.client), self.key(name), part::size_for(max_bytes))?))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        Ok(Box::new(Download::begin(Arc::clone(&self.client), self.key(name), None)?))
    }

    fn read_range(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        download::range(&self.client, &self.key(name), None, offset, length)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.client.delete(&self.key(name), self.client.retry_for)
    }

    fn list(&self, folder: &str) -> io::Result<Vec<File>> {
        let relative =
            |file: File| Some(File { name: file.name.strip_prefix(&self.prefix)?.to_owned(), ..file });
        Ok(list(&self.client, &self.folder_key(folder))?.into_iter().filter_map(relative).collect())
    }

    fn delete(&self, folder: &str) -> io::Result<()> {
        let mut objects = list(&self.client, &self.folder_key(folder))?;
        // Without its record, the rest of the folder is not mistaken for a backup.
        objects.sort_by_key(|object| !object.name.ends_with(".json"));
        objects.iter().try_for_each(|object| self.client.delete(&object.name, self.client.retry_for))
    }

    fn abort_abandoned(&self, folder: &str, now: SystemTime) -> io::Result<()> {
        unfinished::abort_abandoned(&self.client, &self.folder_key(folder), now)
    }

    fn cancel(&self) -> io::Result<()> {
        unfinished::cancel(&self.client)
    }

    fn show(&self, name: &str) -> String {
        format!("{}{}/{}", S3, self.client.bucket.name(), self.key(name))
    }
}
