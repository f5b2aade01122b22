//! `holm image push`

use std::time::Duration;

use holm_api::rollout::{ImagePushes, PushImage};
use holm_api::wait::step;
use holm_api::{OperationState, text};
use hyper::Method;

use crate::args::rollout::Push;
use crate::client::path;
use crate::commands::Context;
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::work::Work;

pub async fn run(cx: &Context, typed: Push) -> Result<(), Error> {
    let (target, look) = (
        path::of("images", &typed.image, "/pushes")?,
        format!("holm image push {} --all-cells --no-wait", typed.image),
    );
    let body = PushImage { cells: typed.cells, selector: typed.selector, cancel: typed.cancel };
    let (mut pushes, ticket) = cx.client.begin::<ImagePushes>(Method::POST, &target, &body, &look).await?;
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
        let check = "the cluster continues by itself. To check, repeat this command with --no-wait";
        let mut wait = Wait::new(
            cx,
            ticket,
            Work::Push(&target, &body.cells),
            &format!("image {}", pushes.image),
            check,
        )
        .lines(Lines::Messages)
        .stop_at(step::NODE_DOWN, Duration::ZERO);
        let status = wait.follow().await?;
        if matches!(status.state, OperationState::Failed | OperationState::Cancelled) {
            return Err(Error::failed(status.message()));
        }
        pushes = wait.record().unwrap_or(pushes);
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
