//! `holm image queue`

use holm_api::{QueueImage, QueuedImage};
use hyper::Method;

use crate::args::image::Queue;
use crate::args::value::once;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::queued_status;

pub const QUEUED: &str = "queued-images";

pub async fn create(cx: &Context, typed: Queue) -> Result<(), Error> {
    let look = format!("holm image show {}", typed.name);
    let body = QueueImage { name: typed.name, properties: once(typed.properties)? };
    let image: QueuedImage = cx.client.write(Method::POST, "/v1/queued-images", &body, &look).await?;
    cx.output.done(&image, &format!("image {} is {}", image.name, queued_status(&image)))
}
