//! Ends the sharing of a top's image in a cell that has a copy of it.

use holm_api::{Image, PatchImage, header as holm};
use holm_model::image::SHARED;
use hyper::Method;

use crate::client::{CellClient, RequestError, TIMEOUT};

impl CellClient {
    /// Makes the images of `project` with this digest private.
    ///
    /// # Errors
    /// When the cell has not confirmed that.
    pub async fn unshare_image(&self, project: &str, sha256: &str) -> Result<(), RequestError> {
        let headers = [(holm::PROJECT, project.to_owned()), (holm::CALLER, self.caller())];
        let properties = [(SHARED.to_owned(), Some(false.to_string()))].into();
        let body = PatchImage { name: None, properties };
        let images = self.images(project).await?;
        for image in images.iter().filter(|it| it.shared && it.project == project && it.sha256 == sha256) {
            let path = format!("/v1/images/{}", image.id);
            self.request::<Image>(Method::PATCH, &path, &headers, Some(&body), TIMEOUT).await?;
        }
        Ok(())
    }
}
