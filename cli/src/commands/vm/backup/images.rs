//! The images that saved VMs were made from. A place keeps each of them once, in `images/SHA256`, so that another cluster can
//! make the VMs again. They stay there when backups are deleted. An encrypted image is `images/SHA256.ID.age`, and its key
//! is `images/ID.key.age`.

use std::collections::BTreeMap;
use std::sync::Arc;

use holm_api::{BackupImage, Image, ProjectListQuery, Vm};
use hyper::body::Incoming;

use super::keys::{KEY, id_of};
use super::receive::Writer;
use super::{blocking, cannot};
use crate::client::body::{cut_off, next_bytes};
use crate::client::{Client, path};
use crate::commands::Context;
use crate::error::Error;
use crate::progress::Progress;
use crate::store::{Cipher, Store};

pub const FOLDER: &str = "images";

/// The name of an image's file in the place.
pub fn file_of(image: &BackupImage, cipher: &Cipher) -> String {
    let key = cipher.0.as_ref().map(|key| format!(".{}", id_of(key))).unwrap_or_default();
    cipher.name(&format!("{FOLDER}/{}{key}", image.sha256))
}

/// The image files in a store, with their sizes.
pub struct Stored(BTreeMap<String, u64>);

impl Stored {
    pub fn read(store: &dyn Store) -> std::io::Result<Self> {
        Ok(Self(store.list(FOLDER)?.into_iter().map(|file| (file.name, file.bytes)).collect()))
    }

    /// Whether the store holds the image at its full size.
    pub fn has(&self, image: &BackupImage, cipher: &Cipher) -> bool {
        self.0.get(&file_of(image, cipher)) == Some(&cipher.stored_bytes(image.size_bytes))
    }

    /// Stores the key of `cipher` for later backups, unless it is there.
    fn add_key(self, store: &dyn Store, cipher: &Cipher) -> Result<Self, Error> {
        let Some(key) = &cipher.0 else { return Ok(self) };
        let name = format!("{FOLDER}/{}.{KEY}", id_of(key));
        if !self.0.contains_key(&name) {
            Cipher::default().write(store, &name, key.file()).map_err(cannot("write", store, &name))?;
        }
        Ok(self)
    }
}

/// Begins the download of an image of `vm`. A VM of a cell can have one that its top lacks, or no longer shares.
async fn download(
    client: &Client,
    vm: &str,
    image: &BackupImage,
    all_projects: bool,
) -> Result<Incoming, Error> {
    let open = async |client: &Client| {
        let query = ProjectListQuery { all_projects, ..ProjectListQuery::default() };
        let listed: Vec<Image> = client.list("/v1/images", &query).await?;
        let Some(same) = listed.iter().find(|it| it.sha256 == image.sha256) else { return Ok(None) };
        let response = client.open(&path::of("images", &same.id.to_string(), "/data")?).await?;
        Ok::<_, Error>(Some(response.into_body()))
    };
    let mut body = open(client).await?;
    if body.is_none()
        && let Vm { cell: cell @ Some(_), project, .. } = client.get(&path::of("vms", vm, "")?).await?
    {
        body = open(&client.for_project(Some(&project)).with_cell(cell)).await?;
    }
    body.ok_or_else(|| Error::failed(format!("image {} no longer exists", image.name)))
}

/// Saves those `images` of `vm` that the store lacks or holds truncated. Another project's are found if `all_projects` are searched.
pub async fn save(
    cx: &Context,
    store: &Arc<dyn Store>,
    cipher: &Cipher,
    vm: &str,
    images: &[BackupImage],
    all_projects: bool,
) -> Result<(), Error> {
    let (listed, used) = (Arc::clone(store), cipher.clone());
    let stored = blocking(move || {
        Stored::read(&*listed).map_err(cannot("read", &*listed, FOLDER))?.add_key(&*listed, &used)
    })
    .await?;
    for image in images {
        let name = file_of(image, cipher);
        if stored.has(image, cipher) {
            continue;
        }
        let mut body = download(&cx.client, vm, image, all_projects).await?;
        let (progress, mut done) = (Progress::new(), 0);
        let writer = Writer::begin(store, cipher, name, image.size_bytes);
        let received = loop {
            match next_bytes(&mut body).await {
                Ok(Some(bytes)) => {
                    done += bytes.len() as u64;
                    if !writer.takes(bytes.into()).await {
                        break Err(cut_off());
                    }
                    progress.bar(&format!("saving image {}", image.name), done, image.size_bytes);
                }
                Ok(None) if done == image.size_bytes => break Ok(()),
                Ok(None) => break Err(cut_off()),
                Err(error) => break Err(error),
            }
        };
        // If the file could not be written, that is the reason.
        let saved = writer.end(received.is_ok()).await?;
        received?;
        if saved.is_none_or(|saved| saved.sha256 != image.sha256) {
            return Err(Error::failed(format!(
                "image {} was damaged during the transfer. Run the command again",
                image.name
            )));
        }
    }
    Ok(())
}
