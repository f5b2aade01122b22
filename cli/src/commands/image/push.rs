//! `holm image push`

use std::time::Duration;

use holm_api::rollout::{ImagePushes, PushImage};
use holm_api::text;
use hyper::Method;

use crate::args::rollout::Push;
use crate::client::path;
use crate::commands::Context;
use crate::commands::site::follow::follow;
use crate::error::Error;

pub async fn run(cx: &Context, typed: Push) -> Result<(), Error> {
    let (target, look) = (
        path::of("images", &typed.image, "/pushes")?,
        format!("holm image push {} --all-cells --no-wait", typed.image),
    );
    let body = PushImage { cells: typed.cells, selector: typed.selector, cancel: typed.cancel };
    let mut pushes: ImagePushes = cx.client.write(Method::POST, &target, &body, &look).await?;
    let count = |pushes: &ImagePushes| {
        let held = pushes.cells.iter().filter(|cell| cell.is_held).count();
        format!("{held} of {}", text::count(pushes.cells.len(), "cell"))
    };
    if typed.cancel {
        return cx.output.done(
            &pushes,
            &format!("image {} is now pushed to {}", pushes.image, text::count(pushes.cells.len(), "cell")),
        );
    }
    if typed.wait.up_to(Duration::MAX).is_some() {
        let is_asked = |name: &String| body.cells.is_empty() || body.cells.contains(name);
        let pending = |now: &ImagePushes| {
            now.cells
                .iter()
                .any(|it| it.up && !it.is_held && is_asked(&it.cell))
                .then(|| format!("image {} is in {}", now.image, count(now)))
        };
        pushes = follow(cx, &target, pushes, "repeat this command with --no-wait", pending).await?;
    }
    let lacking: Vec<_> =
        pushes.cells.iter().filter(|cell| !cell.is_held).map(|cell| cell.cell.as_str()).collect();
    let rest = if lacking.is_empty() {
        String::new()
    } else {
        format!(". These have yet to fetch it: {}", lacking.join(", "))
    };
    cx.output.done(&pushes, &format!("image {} is in {}{rest}", pushes.image, count(&pushes)))
}
