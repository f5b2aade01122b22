//! Images whose file no node has. A restored disk needs only the record, and an import of the same file completes it.

use holm_api::{BackupImage, Code};
use holm_model::command::{CreateImage, ReportImage};
use holm_model::image::{Image, ImageDisk, ImageKind, is_sharing};
use holm_model::{Command, ImageId};
use holm_node_base::app::App;

use crate::{Basis, Failure, Intent, Result, perform};

/// Records an image of a backup without its file.
pub async fn record(app: &App, intent: &Intent, id: ImageId, saved: BackupImage) -> Result<()> {
    let BackupImage { name, kind, sha256, size_bytes, mut properties } = saved;
    properties.retain(|key, value| !is_sharing(key, value));
    let (holder, disk) = (app.raft.node_id(), (kind != ImageKind::Kernel).then(ImageDisk::unknown));
    // A new record must name a holder. If the second command is lost, the agent sends it.
    for command in [
        Command::CreateImage(CreateImage { id, name, kind, size_bytes, sha256, holder, properties, disk }),
        Command::ReportImage(ReportImage { node: holder, image: id, held: false }),
    ] {
        let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
        perform(&app.raft, &own, Basis::Local, |_| Ok(command.clone())).await?;
    }
    Ok(())
}

/// Refuses work that needs the file of a lost image.
pub fn refuse(image: &Image) -> Result<()> {
    if !image.holders.is_empty() {
        return Ok(());
    }
    let command = holm_api::restore::import_command(&image.name, &image.project);
    Err(Failure::new(Code::WrongState, format!("no node has the file of image `{}`", image.name))
        .hint(format!("import the same file again with `{command}`, or choose another image")))
}
