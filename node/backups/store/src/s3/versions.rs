//! Reads a versioned bucket whose objects were deleted or overwritten. It shows the oldest version of each object, so it
//! suits files that are written only once.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read};
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use rusty_s3::S3Action;

use super::client::Client;
use super::download::{self, Download};
use super::xml;
use crate::store::{File, S3, Store, Upload};

pub struct EarlierVersions {
    client: Arc<Client>,
    prefix: String,
    /// The version of each key that was listed so far.
    known: Mutex<BTreeMap<String, String>>,
}

/// The id and the file of the oldest version of each key that begins with `prefix`.
pub fn oldest(client: &Client, prefix: &str) -> io::Result<BTreeMap<String, (String, File)>> {
    let (mut found, mut markers) = (BTreeMap::new(), Vec::new());
    loop {
        let mut action = client.bucket.get_object(Some(&client.credentials), "");
        for (name, value) in
            [("versions", String::new()), ("prefix", prefix.to_owned())].into_iter().chain(markers)
        {
            action.query_mut().insert(name, value);
        }
        let is_whole = |text: &str| text.contains("</ListVersionsResult>").then(|| text.to_owned());
        let page = client.fetch(&action, b"", is_whole)?;
        // The versions of one key are listed from the newest to the oldest.
        for version in xml::elements(&page, "Version") {
            let field = |name| xml::text(version, name).unwrap_or_default();
            let (bytes, modified) =
                (field("Size").parse().unwrap_or(0), humantime::parse_rfc3339(&field("LastModified")).ok());
            found.insert(field("Key"), (field("VersionId"), File { name: field("Key"), bytes, modified }));
        }
        if xml::text(&page, "IsTruncated").as_deref() != Some("true") {
            return Ok(found);
        }
        let next = [("key-marker", "NextKeyMarker"), ("version-id-marker", "NextVersionIdMarker")];
        markers =
            next.into_iter().filter_map(|(name, element)| Some((name, xml::text(&page, element)?))).collect();
        if markers.is_empty() {
            return Err(io::Error::other("the store ended its list of versions early"));
        }
    }
}

impl EarlierVersions {
    pub(super) fn new(client: Arc<Client>, prefix: String) -> Self {
        Self { client, prefix, known: Mutex::default() }
    }

    fn files(&self, prefix: &str) -> io::Result<Vec<File>> {
        let (mut files, found) = (Vec::new(), oldest(&self.client, prefix)?);
        for (key, (version, file)) in found {
            files.extend(key.strip_prefix(&self.prefix).map(|name| File { name: name.to_owned(), ..file }));
            self.known.lock().insert(key, version);
        }
        Ok(files)
    }

    /// The key and the version of a file.
    fn find(&self, name: &str) -> io::Result<(String, String)> {
        let key = format!("{}{name}", self.prefix);
        if !self.known.lock().contains_key(&key) {
            self.files(&key)?;
        }
        let version = self.known.lock().get(&key).cloned();
        Ok((
            key,
            version.ok_or_else(|| io::Error::new(ErrorKind::NotFound, "the bucket has no version of it"))?,
        ))
    }
}

fn read_only<T>() -> io::Result<T> {
    Err(io::Error::new(ErrorKind::ReadOnlyFilesystem, "earlier versions cannot be changed"))
}

impl Store for EarlierVersions {
    fn create(&self, _: &str, _: u64) -> io::Result<Box<dyn Upload>> {
        read_only()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        let (key, version) = self.find(name)?;
        Ok(Box::new(Download::begin(Arc::clone(&self.client), key, Some(version))?))
    }

    fn read_range(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let (key, version) = self.find(name)?;
        download::range(&self.client, &key, Some(&version), offset, length)
    }

    fn remove(&self, _: &str) -> io::Result<()> {
        read_only()
    }

    fn list(&self, folder: &str) -> io::Result<Vec<File>> {
        self.files(&if folder.is_empty() { self.prefix.clone() } else { format!("{}{folder}/", self.prefix) })
    }

    fn delete(&self, _: &str) -> io::Result<()> {
        read_only()
    }

    fn abort_abandoned(&self, _: &str, _: SystemTime) -> io::Result<()> {
        read_only()
    }

    fn cancel(&self) -> io::Result<()> {
        Ok(())
    }

    fn show(&self, name: &str) -> String {
        format!("{S3}{}/{}{name}", self.client.bucket.name(), self.prefix)
    }
}
