//! `holm vm create --iso` and `holm vm eject`.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use holm_api::vm::Power;
use holm_api::{CreateVm, Image, RebootVm, Vm};
use hyper::Method;
use sha2::{Digest, Sha256};

use super::wait::{self, Goal};
use crate::args::image::Import;
use crate::args::vm::Eject;
use crate::client::path;
use crate::commands::Context;
use crate::commands::image::import;
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::{self, text};

const DEFAULT_MEMORY_MIB: u64 = 2048;
/// Longer than a guest gets to shut down.
const RESTART_LIMIT: Duration = Duration::from_secs(600);

/// Adds the default memory to a request with an ISO, and imports an ISO that is a file or a URL.
pub async fn complete(cx: &Context, body: &mut CreateVm, is_dry_run: bool) -> Result<(), Error> {
    if body.flavor.is_empty() {
        if body.disk_gib.is_none() {
            return Err(Error::usage(
                "--iso needs the size of the empty disk",
                "add `--disk 20G`, for example",
            ));
        }
        body.memory_mib.get_or_insert(DEFAULT_MEMORY_MIB);
    }
    if let Some(source) = body.iso.take() {
        body.iso = Some(imported(cx, source, is_dry_run).await?);
    }
    Ok(())
}

/// The name of the image for `source`. A file or a URL is imported first.
pub async fn imported(cx: &Context, source: String, is_dry_run: bool) -> Result<String, Error> {
    if !source.contains('/') && !Path::new(&source).is_file() {
        return Ok(source);
    }
    let file_name = source.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let name = import::default_name(file_name);
    match cx.client.find::<Image>(&path::of("images", &name, "")?).await? {
        Some(image) if sha256(&source).is_some_and(|sum| sum == image.sha256) => {}
        Some(_) => {
            return Err(Error::Failed {
                detail: format!("an image named `{name}` exists, and may be another file"),
                hint: Some(format!(
                    "to use it, write `{name}` in place of the file. Otherwise import the ISO with `holm image import FILE --name NAME` first"
                )),
            });
        }
        None if is_dry_run => {
            let detail = format!("{file_name} has not been imported, and a dry run does not import it");
            return Err(Error::Failed {
                detail,
                hint: Some("run `holm image import FILE` first".to_owned()),
            });
        }
        None => {
            let image = import::download_and_import(
                cx,
                &Import { source, name: Some(name.clone()), ..Import::default() },
            )
            .await?;
            output::note(&format!("image {name} imported ({})", text::bytes(image.size_bytes)));
        }
    }
    Ok(name)
}

fn sha256(file: &str) -> Option<String> {
    let (mut file, mut hash, mut buffer) = (std::fs::File::open(file).ok()?, Sha256::new(), vec![0; 1 << 20]);
    loop {
        match file.read(&mut buffer).ok()? {
            0 => return Some(hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()),
            length => hash.update(&buffer[..length]),
        }
    }
}

/// The lines that follow the result of a creation.
pub fn next_steps(vm: &Vm) -> String {
    let name = name_among_all(&vm.project, &vm.name);
    let steps = format!(
        "\nRun `holm vm console {name}` to install the system. A Linux installer usually needs `console=ttyS0` in its boot entry.\n\
         When the installation is complete, run `holm vm eject {name}`."
    );
    if vm.iso.is_some() { steps } else { String::new() }
}

pub async fn eject(cx: &Context, typed: &Eject) -> Result<(), Error> {
    let (target, look) = (path::of("vms", &typed.vm, "/eject")?, format!("holm vm show {}", typed.vm));
    let (vm, ticket) = cx
        .client
        .begin::<Vm>(Method::POST, &target, &RebootVm { hard: typed.hard, timeout_s: None }, &look)
        .await?;
    let ejected = format!("the ISO of VM {} is ejected", vm.name);
    let Some(limit) = typed.wait.up_to(RESTART_LIMIT).filter(|_| vm.power == Power::On) else {
        return cx.output.done(&vm, &ejected);
    };
    let vm = Box::pin(wait::follow(cx, (vm, ticket), Goal::Running, limit)).await?;
    cx.output.done(&vm, &format!("{ejected}, and the VM has restarted from its root disk"))
}
