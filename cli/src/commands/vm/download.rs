//! Has the cluster download an image of the catalogue and create VMs from it. Ctrl-C ends only the waiting.

use holm_api::image_download::{ImageDownload, SOURCE_UNAVAILABLE, StartImageDownload};
use holm_api::{Code, CreateVm, OperationState, Vm};
use hyper::Method;

use crate::commands::Context;
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::output;
use crate::work::Work;

/// Returns at least one VM, and the error for the rest of a batch. Returns none if this machine has to send the image.
pub async fn create(cx: &Context, vm: &CreateVm) -> Result<Option<(Vec<Vm>, Option<Error>)>, Error> {
    let body = StartImageDownload {
        source: vm.image.clone(),
        name: None,
        checksum: None,
        vm: Some(Box::new(vm.clone())),
    };
    let (begun, ticket) = match cx
        .client
        .begin::<ImageDownload>(Method::POST, "/v1/image-downloads", &body, "holm operation list")
        .await
    {
        // A node of another release lacks this request, or this name of the catalogue.
        Err(Error::Problem(problem))
            if matches!(problem.code, Code::NoSuchRoute | Code::UnknownField)
                || problem.field.as_deref() == Some("source") =>
        {
            return Ok(None);
        }
        begun => begun?,
    };
    let (target, look) = (
        format!("/v1/image-downloads/{}", begun.id),
        format!("the cluster continues by itself. To check, run `holm operation wait {}`", begun.id),
    );
    let subject = format!("image {}", begun.source);
    let status =
        Wait::new(cx, ticket, Work::Download(&target), &subject, &look).lines(Lines::Steps).follow().await?;
    let ended: ImageDownload = cx.client.get(&target).await?;
    let failure = (status.state != OperationState::Succeeded).then(|| status.message().to_owned());
    let failure = ended.failure.or(failure);
    if ended.result.as_deref() == Some(SOURCE_UNAVAILABLE) {
        output::note(&format!("the node cannot download {}, so this machine does", vm.image));
        return Ok(None);
    }
    output::warn(&ended.warnings);
    if ended.created_vms.is_empty() {
        return Err(Error::failed(failure.unwrap_or_default()));
    }
    let mut vms = Vec::new();
    for id in &ended.created_vms {
        vms.push(cx.client.get(&format!("/v1/vms/{id}")).await?);
    }
    Ok(Some((vms, failure.map(Error::failed))))
}
