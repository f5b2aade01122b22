//! Uploads an object: in one request if it fits into one part, and otherwise as a multipart upload.

use std::io::{self, ErrorKind, Write};
use std::sync::Arc;

use super::client::Client;
use super::part::{self, Part};
use super::unfinished::Multipart;
use crate::store::Upload;

pub struct Object {
    client: Arc<Client>,
    key: String,
    part_bytes: u64,
    multipart: Option<Multipart>,
    tags: Vec<String>,
    part: Part,
    total_bytes: u64,
}

impl Object {
    pub fn new(client: Arc<Client>, key: String, part_bytes: u64) -> io::Result<Self> {
        client.open_uploads.lock().check_not_cancelled()?;
        Ok(Self {
            client,
            key,
            part_bytes,
            multipart: None,
            tags: Vec::new(),
            part: Part::default(),
            total_bytes: 0,
        })
    }

    fn send_part(&mut self) -> io::Result<()> {
        let client = &*self.client;
        let Some(number) =
            u16::try_from(self.tags.len() + 1).ok().filter(|number| *number <= part::COUNT_MAX)
        else {
            let limit_gib = (self.part_bytes * u64::from(part::COUNT_MAX)) >> 30;
            return Err(io::Error::other(format!(
                "the object exceeds {limit_gib} GiB. Save it to a directory instead"
            )));
        };
        let multipart = match &mut self.multipart {
            Some(multipart) => multipart,
            none => {
                let multipart = none.insert(Multipart::begin(client, &self.key)?);
                multipart.write_marker(client)?;
                multipart
            }
        };
        let action = client.bucket.upload_part(Some(&client.credentials), &self.key, number, &multipart.id);
        self.tags.push(client.put(action, &self.part)?);
        self.part = Part::default();
        Ok(())
    }

    fn complete(&self, id: &str) -> io::Result<()> {
        let client = &*self.client;
        let tags = self.tags.iter().map(String::as_str);
        let action = client.bucket.complete_multipart_upload(Some(&client.credentials), &self.key, id, tags);
        let is_complete = |text: &str| text.contains("</CompleteMultipartUploadResult>").then_some(());
        let body = action.clone().body().map_err(io::Error::other)?;
        match client.fetch(&action, body.as_bytes(), is_complete) {
            // If the response to an earlier attempt was lost, the upload is gone and the object exists.
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let objects = super::list(client, &self.key)?;
                let exists =
                    objects.iter().any(|object| object.name == self.key && object.bytes == self.total_bytes);
                if exists { Ok(()) } else { Err(error) }
            }
            completed => completed,
        }
    }
}

impl Write for Object {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.bytes() == self.part_bytes && !bytes.is_empty() {
            self.send_part()?;
        }
        let length =
            bytes.len().min(usize::try_from(self.part_bytes - self.part.bytes()).unwrap_or(usize::MAX));
        self.part.push(&bytes[..length])?;
        self.total_bytes += length as u64;
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Object {
    fn finish(mut self: Box<Self>) -> io::Result<()> {
        let client = Arc::clone(&self.client);
        let Some(multipart) = self.multipart.clone() else {
            let action = client.bucket.put_object(Some(&client.credentials), &self.key);
            return client.put(action, &self.part).map(drop);
        };
        self.send_part()?;
        self.complete(&multipart.id)?;
        self.multipart = None;
        multipart.forget(&client);
        Ok(())
    }
}

impl Drop for Object {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.multipart.as_ref().map(|multipart| multipart.abort(&self.client)) {
            self.client.link.warn(&error.to_string());
        }
    }
}
