//! `holm vm export`: writes a VM as files for another hypervisor.
//!
//! ```text
//! DIR/root.qcow2           the root disk, if there is one
//!     volume-1-data.qcow2  the first local volume, here `data`
//!     kernel, initramfs    if the VM boots without firmware
//!     description.json
//! ```
//!
//! The node captures the disks as it does for a backup, and releases them when the connection ends. The command creates no
//! records in the cluster.

mod describe;
mod directory;
mod disk_file;
mod kernel;
mod qcow2;
mod receive;

use std::io::Write;

use holm_api::backup::LATEST_FORMAT;
use holm_api::{Code, Vm, VmBackup};
use serde::Serialize;

use self::directory::Directory;
use crate::args::Format;
use crate::args::vm_export::Export;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::power::seconds;
use crate::error::Error;
use crate::output;
use crate::output::record::vm_export::{Description, ExportedVm};

const DESCRIPTION: &str = "description.json";

#[derive(Serialize)]
struct DescriptionFile<'a> {
    #[serde(flatten)]
    description: &'a Description,
    /// All settings, as in a backup. They are not printed, because the user data can contain secrets.
    holm: &'a VmBackup,
}

pub async fn run(cx: &Context, typed: &Export) -> Result<(), Error> {
    let mut signals = super::backup::interrupt::Signals::catch()?;
    // An unusable destination is reported before the guest is paused.
    let directory = Directory::begin(&typed.to)?;
    let written = tokio::select! {
        written = Box::pin(write(cx, typed, &directory)) => written,
        () = signals.next() => Err(interrupted()),
    };
    let description = written.map_err(|error| error.about(&format!("VM {} was not exported", typed.vm)))?;
    directory.commit()?;
    if cx.output.format != Format::Table {
        for part in &description.not_included {
            output::note(&format!("warning: not included: {part}"));
        }
    }
    let exported = ExportedVm { directory: typed.to.display().to_string(), description };
    cx.output.done(&exported, &exported.summary())
}

fn interrupted() -> Error {
    let hint = Some("run the command again".to_owned());
    Error::Failed { detail: "the command was interrupted".to_owned(), hint }
}

async fn write(cx: &Context, typed: &Export, directory: &Directory) -> Result<Description, Error> {
    let max_pause_s = seconds("--max-pause", typed.max_pause)?;
    let vm: Vm = cx.client.get(&path::of("vms", &typed.vm, "")?).await?;
    let target = format!("/v1/vms/{}/backup?max_pause_s={max_pause_s}&format={LATEST_FORMAT}", vm.id);
    let response = match cx.client.open(&format!("{target}&all_volumes=true")).await {
        // A node of an earlier release does not know the parameter, and always sends all local volumes.
        Err(Error::Problem(problem)) if problem.code == Code::InvalidQuery => cx.client.open(&target).await?,
        opened => opened?,
    };
    let (settings, disks) = receive::disks(response.into_body(), &vm, typed.format, directory).await?;
    let (boot, omissions) = kernel::boot(cx, &vm, &settings, directory).await?;
    let description = describe::describe(&vm, &settings, disks, boot, omissions);
    let text = output::json(&DescriptionFile { description: &description, holm: &settings });
    directory.create(DESCRIPTION)?.write_all(text.as_bytes()).map_err(directory.cannot_write(DESCRIPTION))?;
    directory.sync().await?;
    Ok(description)
}
