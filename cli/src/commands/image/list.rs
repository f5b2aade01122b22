//! `holm image list`

use holm_api::{Image, QueuedImage};

use crate::args::image::List;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &List) -> Result<(), Error> {
    if typed.queued {
        return cx
            .list_of_project::<QueuedImage>("/v1/queued-images", &typed.projects, |it| {
                (&it.project, &mut it.name)
            })
            .await;
    }
    cx.list_of_project::<Image>("/v1/images", &typed.projects, |image| (&image.project, &mut image.name))
        .await
}
