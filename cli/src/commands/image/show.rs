//! `holm image show`

use holm_api::{Code, Image, QueuedImage};

use super::queued::QUEUED;
use crate::args::image::Target;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    match cx.client.get::<Image>(&path::of("images", &typed.image, "")?).await {
        Err(Error::Problem(problem)) if problem.code == Code::NotFound => {
            let queued = cx.client.get::<QueuedImage>(&path::of(QUEUED, &typed.image, "")?).await;
            cx.output.one(&queued.map_err(|_| Error::Problem(problem))?)
        }
        image => cx.output.one(&image?),
    }
}
