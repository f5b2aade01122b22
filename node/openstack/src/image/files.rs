//! `/images/{id}/file`: uploads and downloads.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use holm_api::{Code, CreateImageQuery, PatchImage};
use holm_model::State;
use holm_model::image::{Image, ImageKind};
use holm_node_ops::Failure;
use holm_node_ops::images::changes;
use holm_node_ops::images::import::{self, NewImage, Prepared};
use holm_node_server::extract::byte_stream;
use holm_node_server::openstack::PATIENCE;
use holm_node_server::{Route, range};
use md5::{Digest, Md5};
use parking_lot::Mutex;

use super::attributes::CHECKSUM;
use super::record;
use crate::call::{Call, Reply, no_content};

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(PUT, "/images/{id}/file", upload, Operator, Project => "Upload {image=id}"),
        endpoint!(GET, "/images/{id}/file", download, Reader, Project => "Download {image=id}"),
    ]
}

async fn upload(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let entry = record::find(call, state, call.id())?;
    if !state.queued_images.contains_key(&entry.id) {
        return Err(Failure::new(
            Code::WrongState,
            format!("image `{}` is not queued, so it cannot get a file", entry.name),
        ));
    }
    // The checksum becomes one more property.
    holm_model::limits::count("properties", entry.properties.len() + 1)?;
    let kind = match entry.disk_format() {
        Some("aki") => ImageKind::Kernel,
        Some("qcow2") => ImageKind::Qcow2Disk,
        _ => ImageKind::RawDisk,
    };
    let query = CreateImageQuery {
        name: entry.name.to_owned(),
        kind,
        file_name: None,
        upload: None,
        allow_damaged: false,
    };
    let new = || NewImage {
        query: query.clone(),
        properties: Default::default(),
        sha256: None,
        queued: Some(entry.id),
        is_declared_raw: entry.disk_format() == Some("raw"),
    };
    let mut intent = call.intent_in(entry.project)?;
    // The file arrives only once, so its record cannot be tried again.
    intent.timeout = PATIENCE;
    let Prepared::New(import) = call.retry(|| import::prepare(&call.app, intent.clone(), new())).await?
    else {
        return no_content();
    };
    let md5 = Arc::new(Mutex::new(Md5::new()));
    let hashing = Arc::clone(&md5);
    let file = byte_stream(call.take_body()).inspect_ok(move |bytes| hashing.lock().update(bytes)).boxed();
    let (_, warnings) = import.run(call.app.clone(), file).await?;
    warnings.iter().for_each(|warning| {
        tracing::warn!(image = entry.name, warning, "an image was uploaded with a warning")
    });
    // Terraform compares this checksum with that of its file.
    let checksum = hex::encode(md5.lock().clone().finalize());
    let patch = PatchImage { name: None, properties: [(CHECKSUM.to_owned(), Some(checksum))].into() };
    let (intent, id) = (call.intent_in(entry.project)?, entry.id.to_string());
    call.retry(|| changes::update(&call.app, &intent, &id, &patch, None)).await?;
    no_content()
}

async fn download(call: &Call) -> Reply {
    call.retry(|| async {
        let state = &call.read().await?.state;
        match record::find(call, state, call.id())?.file {
            Some(image) => serve(call, state, image).await,
            None => no_content(),
        }
    })
    .await
}

async fn serve(call: &Call, state: &State, image: &Image) -> Reply {
    holm_node_ops::images::file_request::admit(state, &call.caller, image, call.id())?;
    if let Some(path) = call.app.images.path(&image.sha256) {
        return range::serve(&path, &image.sha256, &call.parts.headers).await;
    }
    let others = image.holders.iter().filter(|holder| **holder != call.app.raft.node_id());
    let holder = others.filter_map(|holder| state.nodes.get(holder)).max_by_key(|node| node.up);
    let holder = holder.ok_or_else(|| {
        Failure::new(Code::WrongState, format!("no node has the file of image `{}`", image.name))
    })?;
    call.get_from(holder, &format!("/v1/images/{}/data", image.id)).await
}
