//! `holm image set`

use holm_api::{Image, PatchImage, QueuedImage};
use hyper::Method;

use crate::args::delete::IfExists;
use crate::args::image::Set;
use crate::args::value::once;
use crate::client::path;
use crate::commands::{Context, named};
use crate::error::Error;

pub async fn run(cx: &Context, typed: Set) -> Result<(), Error> {
    let body = PatchImage { name: typed.name, properties: once(typed.properties)? };
    let required = IfExists { if_exists: false };
    let found = named::all(cx, "images", &[typed.image], required, "nothing was changed").await?.remove(0);
    let target = path::of(found.incomplete_in.unwrap_or("images"), &found.id, "")?;
    let look = format!("holm image show {}", found.id);
    if found.incomplete_in.is_some() {
        let image: QueuedImage = cx.client.write(Method::PATCH, &target, &body, &look).await?;
        return cx.output.done(&image, &format!("image {} changed", image.name));
    }
    let image: Image = cx.client.write(Method::PATCH, &target, &body, &look).await?;
    cx.output.done(&image, &format!("image {} changed", image.name))
}
