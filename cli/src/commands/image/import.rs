//! `holm image import`: reads the source once, and sends it to a node meanwhile. The node recognises the format.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use holm_api::{CreateImageQuery, Image, ImageKind, ListQuery, Node, image_kind};
use holm_store::download::{Checksums, Download, Expected};
use parking_lot::Mutex;
use tokio::time::interval;

use super::source::Source;
use super::{catalog, checksum};
use crate::args::image::{Import, Kind};
use crate::client::path;
use crate::client::upload::{Upload, counted};
use crate::commands::Context;
use crate::error::Error;
use crate::output::{self, text};
use crate::progress::Progress;

/// Endings that are left out of an image's default name.
const ENDINGS: [&str; 20] = [
    "img", "raw", "qcow2", "vmdk", "vdi", "vhd", "vhdx", "ova", "elf", "bin", "bzimage", "gz", "xz", "zst",
    "bz2", "zip", "tar", "iso", "vma", "lzo",
];

/// How often a download that cannot be resumed is started.
const MAX_STARTS: usize = 5;

/// Whether a node that is up has the image's bytes. After a restore none has, and an import of the same file brings them back.
pub async fn is_held(cx: &Context, image: &Image) -> bool {
    let nodes = cx.client.list::<Node>("/v1/nodes", &ListQuery::default()).await;
    let holds = |node: &Node| node.up && image.holders.iter().any(|holder| holder.name == node.name);
    nodes.map_or(true, |nodes| nodes.iter().any(holds))
}

pub async fn run(cx: &Context, typed: &Import) -> Result<(), Error> {
    let image = download_and_import(cx, typed).await?;
    // A node of an earlier release sends only the properties.
    let steps = holm_api::image::next_steps(&image).into_iter();
    let lines = steps.flat_map(|step| [Some(step.text), step.command.map(|command| format!("  {command}"))]);
    let next: String = lines.flatten().map(|line| format!("\n{line}")).collect();
    cx.output.done(&image, &format!("{}{next}", imported(&image)))
}

/// Imports the source that was typed, and prints the node's warnings.
pub async fn download_and_import(cx: &Context, typed: &Import) -> Result<Image, Error> {
    let typed = &catalog::complete(typed)?;
    let mut starts = 1;
    loop {
        let (given, has_checksum) =
            (typed.source.clone(), typed.sha256.is_some() || typed.checksum_file.is_some());
        let mut source = blocking(move || Source::open(&given, has_checksum)).await?;
        let outcome = run_once(cx, typed, &mut source).await;
        match source.download().and_then(Download::restart_reason) {
            Some(why) if outcome.is_err() && starts < MAX_STARTS => {
                output::note(&format!(
                    "the download was interrupted, and {why}. Starting it again from the beginning"
                ));
                starts += 1;
            }
            _ => return outcome,
        }
    }
}

async fn run_once(cx: &Context, typed: &Import, source: &mut Source) -> Result<Image, Error> {
    let name = match (&typed.name, &source.name) {
        (Some(name), _) => name.clone(),
        (None, Some(file)) => default_name(file),
        (None, None) => return Err(Error::usage("the image needs a name", "choose a name with --name")),
    };
    let expected = expected(typed, source).await?;
    let image_path = path::of("images", &name, "")?;
    // The node would report this only after it has received all bytes.
    if let Some(image) = cx.client.find::<Image>(&image_path).await?
        && is_held(cx, &image).await
    {
        let hint = format!("choose another name with --name, or first run `holm image delete {name}`");
        return Err(Error::Failed { detail: format!("the image name `{name}` is taken"), hint: Some(hint) });
    }
    let image = import(cx, typed, &name, source, expected.as_ref()).await.map_err(|error| match error {
        Error::Problem(mut problem) if typed.name.is_none() && problem.field.as_deref() == Some("name") => {
            problem.hint =
                Some("the image is named after its file by default. Choose another name with --name".into());
            Error::Problem(problem)
        }
        other => other,
    })?;
    let mut warnings = image.warnings.clone();
    warnings.retain(|it| !(typed.is_cd && it.starts_with("the disk may not boot")));
    output::warn(&warnings);
    Ok(image)
}

/// Makes an image named `name` of `source`.
///
/// # Errors
/// When the source cannot be read, or the cluster refuses it.
pub async fn import(
    cx: &Context,
    typed: &Import,
    name: &str,
    source: &mut Source,
    expected: Option<&Expected>,
) -> Result<Image, Error> {
    match upload(cx, typed, name, source, expected).await {
        // A node that was restarted has lost the upload.
        Err(Error::Problem(problem)) if problem.field.as_deref() == Some("upload") => {
            upload(cx, typed, name, source, expected).await
        }
        image => image,
    }
}

pub(super) fn imported(image: &Image) -> String {
    let size = text::bytes(image.size_bytes);
    let what = match &image.disk {
        Some(disk) => {
            let packed = disk.packed.as_ref().map(|packed| format!(" in {packed}")).unwrap_or_default();
            format!("a disk of {} from {}{packed} ({size})", text::bytes(disk.size_bytes), disk.format)
        }
        None => format!("{}, {size}", image.kind_name()),
    };
    let login =
        image.properties.get("os_admin_user").map(|user| format!(", login {user}")).unwrap_or_default();
    format!("image {} imported: {what}{login}, sha256 {}", image.name, image.sha256)
}

impl From<Kind> for ImageKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Kernel => Self::Kernel,
            Kind::RawDisk => Self::RawDisk,
            Kind::Qcow2Disk => Self::Qcow2Disk,
        }
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error::failed(error.to_string()))?
}

async fn expected(typed: &Import, source: &Source) -> Result<Option<Expected>, Error> {
    let Some(sums) = &typed.checksum_file else {
        return typed.sha256.as_deref().map(checksum::typed).transpose();
    };
    let sums = sums.clone();
    // A name such as `latest` may be listed only under the name that it redirects to.
    let redirected = source.download().and_then(|download| download.final_name.clone());
    let names: Vec<String> = source.name.clone().into_iter().chain(redirected).collect();
    blocking(move || checksum::listed(&sums, &names)).await.map(Some)
}

/// The nearest valid name to the file's name without the endings of formats and packings.
pub fn default_name(file: &str) -> String {
    let mut name = file;
    while let Some((stem, ending)) = name.rsplit_once('.') {
        if stem.is_empty() || !ENDINGS.contains(&ending.to_lowercase().as_str()) {
            break;
        }
        name = stem;
    }
    holm_api::image::nearest_name(name).unwrap_or_else(|| name.into())
}

async fn upload(
    cx: &Context,
    typed: &Import,
    name: &str,
    source: &mut Source,
    expected: Option<&Expected>,
) -> Result<Image, Error> {
    let sums = Arc::new(Mutex::new(Checksums::new(expected)));
    let upload = Upload {
        id: source.id(name),
        size_bytes: source.size_bytes,
        sent_bytes: Arc::new(AtomicU64::new(0)),
    };
    let sent = Arc::clone(&upload.sent_bytes);
    let sending = cx
        .client
        .send(&upload, |from| Ok(counted(source.stream(from, &sums)?, Arc::clone(&upload.sent_bytes))));
    let total = upload.size_bytes;
    let node = show_while(sending, |progress| match (total, sent.load(Ordering::Relaxed)) {
        (Some(total), done) => progress.bar("uploading", done, total),
        (None, done) => progress.step(&format!("uploading: {}", text::bytes(done))),
    });
    let node = match node.await.map_err(|error| (error, source.failure())) {
        Ok(node) => node,
        // A failed download breaks the upload, but the node is not to blame.
        Err((error, Some(failure))) if !matches!(error, Error::Problem(_)) => {
            cx.client.delete_unfinished_upload(&upload).await;
            return Err(failure);
        }
        Err((error, _)) => return Err(error),
    };
    // A node that has all bytes from an earlier try was sent none.
    read_rest(source, &sums, upload.size_bytes).await?;
    let compared = expected.map_or(Ok(()), |expected| sums.lock().compare(expected));
    if let Err(error) = compared {
        cx.client.delete_upload(node, &upload).await;
        return Err(error.into());
    }
    let mut query = CreateImageQuery {
        name: name.into(),
        kind: typed.kind.map_or_else(|| image_kind::guess(&source.head), ImageKind::from),
        file_name: source.name.clone(),
        upload: Some(upload.id),
        allow_damaged: typed.allow_damaged,
    };
    let properties: Vec<_> = typed.properties.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let properties: Vec<_> = properties.iter().map(|property| ("property", property.as_str())).collect();
    let (sha256, look) = (sums.lock().sha256(), format!("holm image show {name}"));
    loop {
        let target = path::with_query("/v1/images", &query, &properties);
        let making = cx.client.use_upload(node, &target, &sha256, &look);
        match show_while(making, |progress| {
            progress.step("upload complete, waiting for the node to convert the image")
        })
        .await
        {
            // A node of an earlier release knows neither the parameter nor the checks that it turns off.
            Err(Error::Problem(problem))
                if query.allow_damaged && problem.field.as_deref() == Some("allow_damaged") =>
            {
                query.allow_damaged = false;
            }
            outcome => return outcome,
        }
    }
}

/// Reads the bytes that `sums` does not include yet.
async fn read_rest(
    source: &mut Source,
    sums: &Arc<Mutex<Checksums>>,
    size_bytes: Option<u64>,
) -> Result<(), Error> {
    let Some(size_bytes) = size_bytes.filter(|size_bytes| sums.lock().read_bytes() < *size_bytes) else {
        return Ok(());
    };
    let mut rest = std::pin::pin!(source.stream(size_bytes, sums)?);
    while let Some(chunk) = futures::StreamExt::next(&mut rest).await {
        chunk.map_err(|error| Error::failed(format!("cannot read the file: {error}")))?;
    }
    Ok(())
}

/// Waits for `work`, and shows its progress.
async fn show_while<T>(work: impl Future<Output = T>, mut show: impl FnMut(&Progress)) -> T {
    let progress = Progress::new();
    let mut work = std::pin::pin!(work);
    let mut tick = interval(Duration::from_millis(200));
    loop {
        tokio::select! {
            outcome = &mut work => return outcome,
            _ = tick.tick() => show(&progress),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_named_after_its_file_without_the_endings_of_formats() {
        let cases = [
            ("debian-13.qcow2", "debian-13"),
            ("vmlinux-6.12", "vmlinux-6.12"),
            ("guest.ELF", "guest"),
            ("disk", "disk"),
            (".img", "img"),
            ("memtest86+x64.iso", "memtest86-x64"),
            ("Setup DVD (1).iso", "Setup-DVD-1"),
            ("debian-13-genericcloud-amd64.tar.xz", "debian-13-genericcloud-amd64"),
        ];
        for (file, name) in cases {
            assert_eq!(default_name(file), name);
        }
    }
}
