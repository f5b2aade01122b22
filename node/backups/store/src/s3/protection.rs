//! Tests whether somebody who has stolen the credentials could destroy the objects of a bucket.

use std::io;

use rusty_s3::S3Action;

use super::client::Client;
use super::download;
use super::failure::{Failure, Refusal};
use super::part::Part;

const CONTENT: &str = "Holm tests with this object whether its credentials can delete versions.\n";
/// Overrides Object Lock in governance mode, if the credentials have that right.
const BYPASS: (&str, &str) = ("x-amz-bypass-governance-retention", "true");
/// Stores have no common error code for a locked object. For example, MinIO uses InvalidRequest.
const LOCK_WORDS: [&str; 4] = ["worm", "object lock", "objectlock", "retention"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    /// The store refused to delete a version, also with the governance bypass, and the version could still be read.
    Protected,
    NotVersioned,
    /// The store did not prove that the credentials cannot delete versions.
    CanDeleteVersions,
}

/// Writes the object `key`, deletes it, and then tries to delete its version.
pub fn test(client: &Client, key: &str) -> io::Result<Protection> {
    let (bucket, credentials) = (&client.bucket, Some(&client.credentials));
    let mut content = Part::default();
    content.push(CONTENT.as_bytes())?;
    let headers = client.put_for_headers(bucket.put_object(credentials, key), &content)?;
    let version = headers.get("x-amz-version-id").and_then(|version| version.to_str().ok());
    client.delete(key, client.retry_for)?;
    let Some(version) = version.filter(|version| *version != "null") else {
        return Ok(Protection::NotVersioned);
    };
    // The request without the bypass is needed too, because a store can refuse the header itself.
    let is_protected = refuses_deletion(client, key, version, &[])?
        && refuses_deletion(client, key, version, &[BYPASS])?
        && is_readable(client, key, version)?;
    Ok(if is_protected { Protection::Protected } else { Protection::CanDeleteVersions })
}

fn refuses_deletion(client: &Client, key: &str, version: &str, headers: &[(&str, &str)]) -> io::Result<bool> {
    let mut action = client.bucket.delete_object(Some(&client.credentials), key);
    action.query_mut().insert("versionId", version);
    // A store would deny access because of an unsigned header, which proves nothing.
    for (name, value) in headers {
        action.headers_mut().insert(*name, *value);
    }
    client.retry(client.retry_for, || match client.send(&action, headers, ()) {
        Ok(_) => Ok(false),
        Err(Failure { is_temporary: false, refusal: Some(refusal), .. }) => Ok(is_policy_or_lock(&refusal)),
        Err(failure) => Err(failure),
    })
}

fn is_policy_or_lock(Refusal { status, code, message }: &Refusal) -> bool {
    let text = format!("{code} {message}").to_ascii_lowercase();
    let names_lock = !code.is_empty() && LOCK_WORDS.iter().any(|word| text.contains(word));
    status.is_client_error() && (code == "AccessDenied" || names_lock)
}

fn is_readable(client: &Client, key: &str, version: &str) -> io::Result<bool> {
    let action = download::get(client, key, Some(version));
    client.retry(client.retry_for, || match client.send(&action, &[], ()) {
        Ok(response) => Ok(client.accept(response)?.1 == CONTENT),
        Err(Failure { is_temporary: false, refusal: Some(_), .. }) => Ok(false),
        Err(failure) => Err(failure),
    })
}
