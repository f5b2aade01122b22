//! Gives the new cell the images of a moving VM. The cell fetches an image that the top has. Any other image is relayed from the
//! VM's cell through the ordinary download and upload routes, which resume after an interruption and which every release has.

use std::sync::atomic::Ordering;

use axum::body::Body;
use futures::TryStreamExt;
use holm_api::{BackupImage, Code, CreateImageQuery, Image, List, Upload, header as holm, list};
use holm_model::image::{FROM_VM, SHARED, is_sharing};
use holm_model::secret::Digest;
use holm_model::{State, codes, limits};
use hyper::header::RANGE;
use hyper::{Method, StatusCode};
use uuid::Uuid;

use super::error::MoveError;
use super::repeat::POLL_INTERVAL;
use crate::client::{COPY_TIMEOUT, CellClient, RequestError, TIMEOUT, describe_refusal, is_final};
use crate::exchange::{ImageState, WantedImage};

/// Hex digits of the digest in the name of an image whose own name is taken.
const SUFFIX_DIGITS: usize = 8;

impl CellClient {
    /// Returns the id that `image` has in the cell `there`, after copying it if needed. `id` is its id in this cell.
    pub(super) async fn bring_image(
        &self,
        there: &CellClient,
        state: &State,
        project: &str,
        image: &BackupImage,
        id: Uuid,
    ) -> Result<Uuid, MoveError> {
        if let Some(held) = find_same(&there.images(project).await?, image) {
            return Ok(held);
        }
        // VMs that leave together often share an image: the second one waits here, and then finds it.
        let _turn = self.image_turn.lock().await;
        let present = there.images(project).await?;
        if let Some(held) = find_same(&present, image) {
            return Ok(held);
        }
        let is_free = |name: &String| present.iter().all(|other| other.name != *name);
        let name = [image.name.clone(), second_name(image)].into_iter().find(is_free);
        let name = name.ok_or_else(|| MoveError::abandon(codes::move_image_differs()))?;
        self.copied.total.store(image.size_bytes, Ordering::Relaxed);
        let image = BackupImage { name, ..image.clone() };
        match self.fetch_from_top(there, state, project, &image).await? {
            Some(held) => Ok(held),
            None => self.relay_image(there, project, &image, id).await,
        }
    }

    /// The images that `project` may use in this cell.
    async fn images(&self, project: &str) -> Result<Vec<Image>, RequestError> {
        let headers = [(holm::PROJECT, project.to_owned()), (holm::CALLER, self.caller())];
        let (mut images, mut marker) = (Vec::new(), String::new());
        loop {
            let path = format!("/v1/images?limit={}{marker}", list::MAX_LIMIT);
            let page: List<Image> = self.request(Method::GET, &path, &headers, None::<&()>, TIMEOUT).await?;
            images.extend(page.items);
            match page.next {
                Some(next) => marker = format!("&{}", query([("marker", next)])),
                None => return Ok(images),
            }
        }
    }

    /// Has `there` fetch the image from the top. None if the top cannot provide it.
    async fn fetch_from_top(
        &self,
        there: &CellClient,
        state: &State,
        project: &str,
        image: &BackupImage,
    ) -> Result<Option<Uuid>, RequestError> {
        let mut usable = state.images.values().filter(|known| known.is_offered_to(project));
        let Some(known) = usable.find(|known| known.sha256 == image.sha256) else { return Ok(None) };
        // The top decides whether its image is shared.
        let own = image.properties.clone().into_iter().filter(|(key, _)| !is_about_sharing(key));
        let properties = own
            .chain(known.properties.clone().into_iter().filter(|(key, _)| is_about_sharing(key)))
            .collect();
        let wanted = WantedImage {
            name: image.name.clone(),
            kind: image.kind,
            size_bytes: image.size_bytes,
            sha256: image.sha256.clone(),
            properties,
            ..WantedImage::of(known)
        };
        loop {
            match there.fetch_image(&wanted).await {
                Ok(ImageState::Held(id)) => return Ok(Some(id.0)),
                Ok(ImageState::Fetching(bytes)) => self.copied.done.store(bytes, Ordering::Relaxed),
                Ok(ImageState::Waiting) => {}
                Err(RequestError::Refused(problem)) if is_final(&problem) => return Ok(None),
                Err(error) => return Err(error),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Uploads this cell's image `id` to `there`, which verifies its digest and imports it into the VM's project.
    async fn relay_image(
        &self,
        there: &CellClient,
        project: &str,
        image: &BackupImage,
        id: Uuid,
    ) -> Result<Uuid, MoveError> {
        // The same id for every attempt, so that any leader resumes the upload.
        let digest = Digest::of(format!("{} {}", self.cell, image.sha256).as_bytes());
        let upload = Uuid::from_bytes(std::array::from_fn(|at| digest.0[at]));
        let path = format!("/v1/uploads/{upload}");
        let offset = there.find::<Upload>(&path).await?.map_or(0, |upload| upload.received_bytes);
        if offset < image.size_bytes {
            let bytes = self.image_bytes(id, offset).await?;
            match there.open(Method::PUT, &format!("{path}?offset={offset}"), &[], bytes).await {
                Ok(_) => {}
                Err(RequestError::Refused(problem))
                    if matches!(problem.code, Code::TruncatedUpload | Code::RangeNotSatisfiable) =>
                {
                    return Err(MoveError::retry(describe_refusal(&problem)));
                }
                Err(error) => return Err(error.into()),
            }
        }
        let import = CreateImageQuery {
            name: image.name.clone(),
            kind: image.kind,
            file_name: None,
            upload: Some(upload),
            allow_damaged: false,
        };
        let mut path = format!("/v1/images?{}", query(&import));
        for (key, value) in image.properties.iter().filter(|(key, value)| !is_sharing(key, value)) {
            path += &format!("&{}", query([("property", format!("{key}={value}"))]));
        }
        let headers = [
            (holm::PROJECT, project.to_owned()),
            (holm::CALLER, there.caller()),
            (holm::SHA256, image.sha256.clone()),
        ];
        // The former cell has accepted the image, perhaps with this override. Earlier releases refuse the parameter and do not need it.
        let overriding = format!("{path}&allow_damaged=true");
        let imported = match there
            .request::<Image>(Method::POST, &overriding, &headers, None::<&()>, COPY_TIMEOUT)
            .await
        {
            Err(RequestError::Refused(problem)) if problem.code == Code::InvalidQuery => {
                there.request(Method::POST, &path, &headers, None::<&()>, COPY_TIMEOUT).await
            }
            imported => imported,
        };
        match imported {
            Ok(imported) => Ok(imported.id),
            // An earlier attempt has imported it, or another node leads the cell now and lacks the upload.
            Err(RequestError::Refused(problem))
                if problem.code == Code::NameTaken || problem.field.as_deref() == Some("upload") =>
            {
                Err(MoveError::retry(describe_refusal(&problem)))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The bytes of this cell's image `id` from `offset` on, counted as progress.
    async fn image_bytes(&self, id: Uuid, offset: u64) -> Result<Body, MoveError> {
        let range = [(RANGE.as_str(), format!("bytes={offset}-"))];
        let response =
            match self.open(Method::GET, &format!("/v1/images/{id}/data"), &range, Body::empty()).await {
                Ok(response) if response.status() == StatusCode::PARTIAL_CONTENT => response,
                Ok(response) => {
                    return Err(MoveError::abandon(codes::move_image_response(&response.status().as_u16())));
                }
                // This includes an image whose bytes no node of the cell has any more.
                Err(RequestError::Refused(problem)) => {
                    return Err(MoveError::abandon(describe_refusal(&problem)));
                }
                Err(error) => return Err(error.into()),
            };
        let copied = self.copied.clone();
        copied.done.store(offset, Ordering::Relaxed);
        let bytes = Body::new(response.into_body()).into_data_stream().inspect_ok(move |chunk| {
            copied.done.fetch_add(chunk.len() as u64, Ordering::Relaxed);
        });
        Ok(Body::from_stream(bytes))
    }
}

/// Finds an image with the same bytes and properties, preferably under the same name. An import may add properties.
fn find_same(present: &[Image], image: &BackupImage) -> Option<Uuid> {
    let same = present.iter().filter(|other| {
        other.sha256 == image.sha256
            && image
                .properties
                .iter()
                .all(|(key, value)| is_about_sharing(key) || other.properties.get(key) == Some(value))
    });
    same.min_by_key(|other| other.name != image.name).map(|other| other.id)
}

fn is_about_sharing(key: &str) -> bool {
    [SHARED, FROM_VM].contains(&key)
}

/// The name for an image in a cell that has a different image under its own name.
fn second_name(image: &BackupImage) -> String {
    let name: String = image.name.chars().take(limits::NAME_MAX - SUFFIX_DIGITS - 1).collect();
    let suffix: String = image.sha256.chars().take(SUFFIX_DIGITS).collect();
    format!("{name}-{suffix}")
}

fn query(parameters: impl serde::Serialize) -> String {
    serde_urlencoded::to_string(parameters).expect("the parameters are flat text")
}
