//! Multipart uploads that are not complete. A store keeps their parts, and bills for them, until they are aborted.
//!
//! Each upload has a small marker object beside it that names the uploading process. With it, a later command can abort the
//! upload of a killed process at once, even on stores such as MinIO that cannot list uploads by prefix. Any other upload is
//! aborted only after a day without a new part, because it may still be running on another machine.

use std::io::{self, ErrorKind, Read};
use std::sync::Arc;
use std::time::SystemTime;

use nix::errno::Errno;
use nix::unistd::Pid;
use rusty_s3::S3Action;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::client::{BRIEFLY, Client};
use super::download::Download;
use super::part::Part;
use super::xml;
use crate::store::{UNFINISHED, is_abandoned};

/// The longest marker that is read, in bytes.
const MARKER_MAX: u64 = 64 << 10;

/// The multipart uploads of this process.
#[derive(Default)]
pub struct OpenUploads {
    uploads: Vec<Multipart>,
    is_cancelled: bool,
}

impl OpenUploads {
    pub fn check_not_cancelled(&self) -> io::Result<()> {
        if self.is_cancelled { Err(io::Error::other("the command was interrupted")) } else { Ok(()) }
    }
}

#[derive(Clone)]
pub struct Multipart {
    key: String,
    pub id: String,
    /// The key of the marker.
    marker: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Marker {
    upload_id: String,
    /// The boot and the PID namespace in which `pid` is valid.
    pid_scope: Option<String>,
    pid: i32,
}

fn pid_scope() -> Option<String> {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(format!("{} {}", boot.trim(), std::fs::read_link("/proc/self/ns/pid").ok()?.display()))
}

impl Marker {
    fn has_process_ended(&self) -> bool {
        self.pid_scope.is_some()
            && self.pid_scope == pid_scope()
            && nix::sys::signal::kill(Pid::from_raw(self.pid), None) == Err(Errno::ESRCH)
    }
}

impl Multipart {
    pub fn begin(client: &Client, key: &str) -> io::Result<Self> {
        // The lock makes `cancel` wait for the id of an upload that is just beginning.
        let mut open = client.open_uploads.lock();
        open.check_not_cancelled()?;
        let action = client.bucket.create_multipart_upload(Some(&client.credentials), key);
        let id = client.fetch(&action, b"", |text| xml::text(text, "UploadId"))?;
        let upload =
            Self { key: key.to_owned(), id, marker: Some(format!("{key}.{}{UNFINISHED}", Uuid::new_v4())) };
        open.uploads.push(upload.clone());
        Ok(upload)
    }

    pub fn write_marker(&self, client: &Client) -> io::Result<()> {
        let Some(key) = &self.marker else { return Ok(()) };
        let marker = Marker { upload_id: self.id.clone(), pid_scope: pid_scope(), pid: Pid::this().as_raw() };
        let mut content = Part::default();
        content.push(&serde_json::to_vec(&marker)?)?;
        client.put(client.bucket.put_object(Some(&client.credentials), key), &content).map(drop)
    }

    pub fn abort(&self, client: &Client) -> io::Result<()> {
        let action = client.bucket.abort_multipart_upload(Some(&client.credentials), &self.key, &self.id);
        client.remove(&action, BRIEFLY).map_err(|error| {
            io::Error::other(format!(
                "the unfinished upload of {} remains until a later --keep aborts it: {error}",
                self.key
            ))
        })?;
        self.forget(client);
        Ok(())
    }

    /// Removes the traces of an upload that was completed or aborted.
    pub fn forget(&self, client: &Client) {
        if let Some(marker) = &self.marker {
            // The credentials may lack the permission to delete. A remaining marker is harmless.
            let _ = client.delete(marker, BRIEFLY);
        }
        client.open_uploads.lock().uploads.retain(|open| open.id != self.id);
    }

    /// Whether the upload has received no part for a day, or no longer exists.
    fn is_idle(&self, client: &Client, begun: Option<SystemTime>, now: SystemTime) -> io::Result<bool> {
        if !begun.is_some_and(|begun| is_abandoned(begun, now)) {
            return Ok(false);
        }
        // One page holds 1,000 parts, which is the most that Holm uploads.
        let action = client.bucket.list_parts(Some(&client.credentials), &self.key, &self.id);
        let is_old = |at: &&str| humantime::parse_rfc3339(at).is_ok_and(|at| is_abandoned(at, now));
        let all_old = |text: &str| {
            text.contains("</ListPartsResult>")
                .then(|| xml::elements(text, "LastModified").iter().all(is_old))
        };
        match client.fetch(&action, b"", all_old) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
            is_idle => is_idle,
        }
    }
}

/// Aborts the uploads of this process, and refuses new ones.
pub fn cancel(client: &Client) -> io::Result<()> {
    let uploads = {
        let mut open = client.open_uploads.lock();
        open.is_cancelled = true;
        open.uploads.clone()
    };
    uploads.iter().try_for_each(|upload| upload.abort(client))
}

/// Aborts the uploads below `prefix` that no command will complete. `now` is the store's time.
pub fn abort_abandoned(client: &Arc<Client>, prefix: &str, now: SystemTime) -> io::Result<()> {
    for object in super::list(client, prefix)? {
        let Some((key, _)) = object.name.strip_suffix(UNFINISHED).and_then(|rest| rest.rsplit_once('.'))
        else {
            continue;
        };
        let mut text = Vec::new();
        match Download::begin(Arc::clone(client), object.name.clone(), None) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            download => download?.take(MARKER_MAX).read_to_end(&mut text)?,
        };
        let Ok(marker) = serde_json::from_slice::<Marker>(&text) else { continue };
        let upload =
            Multipart { key: key.to_owned(), id: marker.upload_id.clone(), marker: Some(object.name) };
        if marker.has_process_ended() || upload.is_idle(client, object.modified, now)? {
            upload.abort(client)?;
        }
    }
    for (upload, begun) in list_uploads(client, prefix)? {
        if upload.is_idle(client, begun, now)? {
            upload.abort(client)?;
        }
    }
    Ok(())
}

/// ListMultipartUploads, which also finds the uploads of earlier releases.
fn list_uploads(client: &Client, prefix: &str) -> io::Result<Vec<(Multipart, Option<SystemTime>)>> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        // `rusty-s3` lacks this action. It is a GET of the bucket, that is, of the empty key.
        let mut action = client.bucket.get_object(Some(&client.credentials), "");
        action.query_mut().insert("uploads", "");
        action.query_mut().insert("prefix", prefix);
        if let Some((key, id)) = after.clone() {
            action.query_mut().insert("key-marker", key);
            action.query_mut().insert("upload-id-marker", id);
        }
        let page = match client.fetch(&action, b"", |text| Some(text.to_owned())) {
            // rclone responds with NoSuchUpload until the bucket has had its first multipart upload.
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(found),
            page => page?,
        };
        found.extend(xml::elements(&page, "Upload").into_iter().filter_map(|upload| {
            let key = xml::text(upload, "Key").filter(|key| key.starts_with(prefix))?;
            let begun = xml::text(upload, "Initiated").and_then(|at| humantime::parse_rfc3339(&at).ok());
            Some((Multipart { key, id: xml::text(upload, "UploadId")?, marker: None }, begun))
        }));
        let next = xml::text(&page, "NextKeyMarker").zip(xml::text(&page, "NextUploadIdMarker"));
        if xml::text(&page, "IsTruncated").as_deref() != Some("true") || next.is_none() || next == after {
            return Ok(found);
        }
        after = next;
    }
}
