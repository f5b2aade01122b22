//! Tests whether somebody who has stolen the credentials could destroy the objects of a bucket.

use std::io::{self, ErrorKind};

use rusty_s3::S3Action;

use super::client::Client;
use super::part::Part;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    /// The store kept a deleted object as a version, and refused to delete that version.
    Protected,
    NotVersioned,
    CanDeleteVersions,
}

/// Writes the object `key`, deletes it, and then tries to delete its version.
pub fn test(client: &Client, key: &str) -> io::Result<Protection> {
    let (bucket, credentials) = (&client.bucket, Some(&client.credentials));
    let mut content = Part::default();
    content.push(b"Holm tests with this object whether its credentials can delete versions.\n")?;
    let headers = client.put_for_headers(bucket.put_object(credentials, key), &content)?;
    let version = headers.get("x-amz-version-id").and_then(|version| version.to_str().ok());
    client.delete(key, client.retry_for)?;
    let Some(version) = version.filter(|version| *version != "null") else {
        return Ok(Protection::NotVersioned);
    };
    let mut action = bucket.delete_object(credentials, key);
    action.query_mut().insert("versionId", version);
    // Stores refuse with 403 for a policy, and with 400 or 403 for Object Lock. Only a response proves a refusal.
    let is_refused = client.retry(client.retry_for, || match client.send(&action, &[], ()) {
        Ok(_) => Ok(false),
        Err(failure) if failure.is_temporary || failure.kind == ErrorKind::NotConnected => Err(failure),
        Err(failure) => Ok(failure.kind != ErrorKind::NotFound),
    })?;
    Ok(if is_refused { Protection::Protected } else { Protection::CanDeleteVersions })
}
