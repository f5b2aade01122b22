//! Words the record of a download. A failure states which records remain.

use holm_api::image_download::{ImageDownload, ImageDownloadState, SOURCE_UNAVAILABLE};
use holm_model::download::{Download, DownloadEnd, DownloadResult};
use holm_raft::ProgressView;

pub fn download(download: &Download, progress: &ProgressView) -> ImageDownload {
    let (end, now) = (download.end.as_ref(), progress.get(download.node, download.id));
    let failed = end.filter(|end| end.result != DownloadResult::Succeeded);
    let size_bytes = end.map(|end| end.size_bytes).filter(|bytes| *bytes > 0);
    ImageDownload {
        id: download.id.0,
        name: download.job.image_name.clone(),
        project: download.project.clone(),
        source: download.job.source.clone(),
        state: match end {
            Some(_) if failed.is_some() => ImageDownloadState::Failed,
            Some(_) => ImageDownloadState::Succeeded,
            None if download.is_committing => ImageDownloadState::Importing,
            None => ImageDownloadState::Downloading,
        },
        done_bytes: size_bytes.or(now.map(|now| now.done_bytes)).unwrap_or(0),
        total_bytes: size_bytes.or(now.and_then(|now| now.total_bytes)),
        failure: failed.map(|end| result(download, end).1),
        warnings: end.map(|end| end.warnings.clone()).unwrap_or_default(),
        result: end.map(|end| result(download, end).0.to_owned()),
        vm: download.job.vm_name.clone(),
        created_vms: end.iter().flat_map(|end| &end.vms).map(|vm| vm.0).collect(),
    }
}

/// The code and the message.
pub fn result(download: &Download, end: &DownloadEnd) -> (&'static str, String) {
    let (image, vm, cause) = (&download.job.image_name, download.job.vm_name.as_deref(), &end.cause);
    let about_vm = |fact: &str| vm.map(|vm| format!(", and VM `{vm}` {fact}")).unwrap_or_default();
    let neither = format!("image `{image}` was not imported{}", about_vm("was not created"));
    match end.result {
        DownloadResult::Succeeded => {
            ("succeeded", format!("image `{image}` is ready{}", about_vm("was created")))
        }
        DownloadResult::SourceUnavailable => (SOURCE_UNAVAILABLE, format!("{neither}: {cause}")),
        DownloadResult::ImportFailed => ("import_failed", format!("{neither}: {cause}")),
        DownloadResult::Cancelled => {
            ("cancelled", format!("{neither}, because `{cause}` cancelled the download"))
        }
        DownloadResult::VmRefused => {
            let missing = match end.vms.len() {
                0 => format!("VM `{}` was not created", vm.unwrap_or_default()),
                count => format!("only {count} of the VMs could be created"),
            };
            ("vm_refused", format!("image `{image}` was imported and stays, but {missing}: {cause}"))
        }
        DownloadResult::ClusterRecovered => (
            "cluster_recovered",
            format!(
                "the cluster was recovered, so image `{image}` may be missing{}. Check with `holm image list`, and repeat the request",
                about_vm("may be missing too")
            ),
        ),
    }
}
