//! Provides the images of a backup for a new VM. One that neither the cluster nor the backup has gets a record without a file.

use bytes::Bytes;
use futures::StreamExt;
use holm_api::backups::RestoredImages;
use holm_api::restore::import_command;
use holm_api::{BackupImage, Code, CreateImageQuery, VmBackup};
use holm_model::backup::{Backup, Drill};
use holm_model::image::Image;
use holm_model::reply::Outcome;
use holm_model::{ImageId, VmId};
use holm_restic::{Error, Id, Piece, Reader};
use uuid::Uuid;

use crate::app::Shared;
use crate::ops::backups::store::{Connection, on_thread};
use crate::ops::backups::{layout, report_damage};
use crate::ops::images::import::{self, NewImage};
use crate::ops::images::lost;
use crate::ops::{Failure, Intent, READ_TIMEOUT, Result};

pub async fn provide(
    app: &Shared,
    intent: &Intent,
    backup: &Backup,
    record: &VmBackup,
) -> Result<RestoredImages> {
    let mut provided = RestoredImages::default();
    for saved in &record.images {
        let (id, warning) = Box::pin(provide_one(app, intent, backup, saved)).await?;
        provided.ids.push(id.0);
        provided.warnings.extend(warning);
    }
    Ok(provided)
}

/// Whether the record exists only for the temporary VM of a drill, whose id and name it has.
pub fn is_of_drill(image: &Image) -> bool {
    image.is_placeholder() && image.name == Drill::name_of(VmId(image.id.0))
}

async fn provide_one(
    app: &Shared,
    intent: &Intent,
    backup: &Backup,
    saved: &BackupImage,
) -> Result<(ImageId, Option<String>)> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let project = intent.project.known(state)?;
    let same: Vec<&Image> = state
        .images
        .values()
        .filter(|image| image.sha256 == saved.sha256 && image.is_usable_by(project) && !is_of_drill(image))
        .collect();
    if let Some(held) = same.iter().find(|image| state.holds_image(image)) {
        return Ok((held.id, None));
    }
    let own = same.iter().find(|image| image.project == project);
    let name = match (own, state.find_usable_image(project, &saved.name)) {
        (Some(lost), _) => lost.name.clone(),
        (None, Some(_)) => format!("{:.54}-{:.8}", saved.name, saved.sha256),
        (None, None) => saved.name.clone(),
    };
    let named = BackupImage { name: name.clone(), ..saved.clone() };
    let cause = match import_saved(app, intent, backup, named.clone()).await? {
        Imported::Image(id) => {
            let warning =
                format!("image {name} was imported from the backup, because the VM was created from it");
            return Ok((id, Some(warning)));
        }
        Imported::Lost(cause) => cause,
    };
    let (id, command) = match own.or(same.first()) {
        Some(image) => (image.id, import_command(&image.name, &image.project)),
        None => {
            let id = ImageId(Uuid::now_v7());
            lost::record(app, intent, id, named).await?;
            (id, import_command(&name, project))
        }
    };
    let warning = format!(
        "the VM is restored without its image {}, because no running node has it and {cause}. Holm cannot rebuild the VM or \
         recreate its disk until you import the same file with `{command}`",
        saved.name
    );
    Ok((id, Some(warning)))
}

enum Imported {
    Image(ImageId),
    /// The store responded, but lacks the right bytes for this reason.
    Lost(String),
}

async fn import_saved(
    app: &Shared,
    intent: &Intent,
    backup: &Backup,
    saved: BackupImage,
) -> Result<Imported> {
    let BackupImage { name, kind, sha256, properties, .. } = saved;
    let connection = Connection::of(app, &app.raft.state().state, backup.repository, false)?;
    let _cancel = connection.cancel_on_drop();
    let (id, path) = (Id(backup.id.0), layout::image(&sha256));
    let (parts, mut receiver) = tokio::sync::mpsc::channel::<std::io::Result<Bytes>>(4);
    let reading = on_thread(move || {
        match read(&connection, id, &path, |bytes| parts.blocking_send(Ok(bytes)).is_ok()) {
            // A share that was unmounted meanwhile has not lost its files.
            Err(error) if error.is_damage() => connection.open().and(Err(error)),
            other => other,
        }
    });
    // A VM was made from this image, whatever a new import would refuse.
    let query = CreateImageQuery { name, kind, file_name: None, upload: None, allow_damaged: true };
    let image = NewImage { query, properties, sha256: Some(sha256), queued: None, is_declared_raw: false };
    let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
    // The checksum refuses a file that ends early.
    let file = futures::stream::poll_fn(move |cx| receiver.poll_recv(cx)).boxed();
    let (sent, imported) = tokio::join!(reading, Box::pin(import::from_stream(app, own, image, file)));
    match (sent?, imported) {
        (_, Ok((accepted, _))) => match accepted.done.outcome {
            Outcome::Image(id) => Ok(Imported::Image(id)),
            _ => Err(Failure::unexpected(&accepted)),
        },
        (Err(Error::NoFile(_)), _) => Ok(Imported::Lost("the backup does not contain it".to_owned())),
        (Err(error), _) => {
            let failure = report_damage(app, backup.repository, &error).await;
            if error.is_damage() { Ok(Imported::Lost(error.to_string())) } else { Err(failure) }
        }
        (Ok(bytes), Err(failure)) if failure.code == Code::ChecksumMismatch || bytes == 0 => {
            Ok(Imported::Lost("its copy in the backup has the wrong SHA-256".to_owned()))
        }
        (Ok(_), Err(failure)) => Err(failure),
    }
}

/// Sends a file of a snapshot until `send` returns false, and returns its size.
fn read(
    connection: &Connection,
    id: Id,
    path: &str,
    send: impl Fn(Bytes) -> bool,
) -> holm_restic::Result<u64> {
    let mut file = Reader::new(&connection.open()?)?.open(id, path)?;
    while let Some(piece) = file.next_piece()? {
        let bytes = match piece {
            Piece::Data(bytes) => bytes,
            Piece::Zeros(length) => vec![0; length as usize],
        };
        if !send(bytes.into()) {
            break;
        }
    }
    Ok(file.file_bytes())
}
