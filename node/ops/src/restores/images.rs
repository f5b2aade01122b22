//! Provides the images of a backup for a new VM. One that neither the cluster nor the backup has gets a record without a file.

use bytes::Bytes;
use futures::StreamExt;
use holm_api::backups::RestoredImages;
use holm_api::restore::import_command;
use holm_api::restores::MissingImage;
use holm_api::{BackupImage, Code, CreateImageQuery, VmBackup};
use holm_model::backup::{Backup, Drill};
use holm_model::image::{Image, ImageKind, SHARED, is_sharing};
use holm_model::image_sharing::is_private;
use holm_model::project::DEFAULT;
use holm_model::reply::Outcome;
use holm_model::{ImageId, State, VmId};
use holm_node_base::app::Shared;
use holm_restic::{Error, Id, Piece, Reader};
use uuid::Uuid;

use crate::backups::store::{Connection, on_thread};
use crate::backups::{layout, report_damage};
use crate::images::import::{self, NewImage};
use crate::images::lost;
use crate::{Failure, Intent, READ_TIMEOUT, Result};

pub async fn provide(
    app: &Shared,
    intent: &Intent,
    backup: &Backup,
    record: &VmBackup,
) -> Result<RestoredImages> {
    let mut provided = RestoredImages::default();
    for saved in &record.images {
        let (id, warnings) = Box::pin(provide_one(app, intent, backup, record, saved)).await?;
        provided.ids.push(id.0);
        provided.warnings.extend(warnings);
    }
    Ok(provided)
}

/// Whether the record exists only for the temporary VM of a drill, whose id and name it has.
pub fn is_of_drill(image: &Image) -> bool {
    image.is_placeholder() && image.name == Drill::name_of(VmId(image.id.0))
}

/// The best record of `saved` that `project` can use.
pub fn find<'a>(state: &'a State, project: &str, saved: &BackupImage) -> Option<&'a Image> {
    let same = state
        .images
        .values()
        .filter(|it| it.sha256 == saved.sha256 && state.can_use_image(project, it) && !is_of_drill(it));
    same.max_by_key(|it| (state.holds_image(it), it.project == project, it.name == saved.name))
}

/// How to import `saved` into `project`, unless a running node has it.
pub fn missing(state: &State, project: &str, record: &VmBackup, saved: &BackupImage) -> Option<MissingImage> {
    let found = find(state, project, saved);
    let name = match found {
        Some(image) if state.holds_image(image) => return None,
        Some(lost) if lost.project == project => lost.name.clone(),
        _ if state.find_usable_image(project, &saved.name).is_some() => {
            format!("{:.54}-{:.8}", saved.name, saved.sha256)
        }
        _ => saved.name.clone(),
    };
    let is_withdrawn = saved.properties.get(SHARED).is_some_and(|value| !is_sharing(SHARED, value));
    let becomes_shared =
        project == DEFAULT && !is_withdrawn && !is_private(saved.kind, &saved.properties, &saved.sha256);
    let warning = (becomes_shared && record.project != DEFAULT && found.is_none()).then(|| {
        format!(
            "image {name} comes from a backup of project {}, and is shared in project {DEFAULT}. To keep it private, run \
             `holm image set {name} --property {SHARED}=false`",
            record.project
        )
    });
    Some(MissingImage { name, sha256: saved.sha256.clone(), warning })
}

pub fn not_imported(MissingImage { name, sha256, .. }: &MissingImage, project: &str) -> Failure {
    let detail = format!("no running node has image {name}, which the VM was created from (sha256 {sha256})");
    Failure::new(Code::WrongState, detail)
        .hint(format!("import it with `{}`, and repeat the restore", import_command(name, project)))
}

/// A copy of the state in which the `missing` images have been imported.
pub fn assume(state: &State, project: &str, record: &VmBackup, missing: &[MissingImage]) -> State {
    let mut after = state.clone();
    for saved in record.images.iter().filter(|saved| missing.iter().any(|it| it.sha256 == saved.sha256)) {
        let BackupImage { name, kind, sha256, properties, .. } = saved.clone();
        let image = Image {
            id: ImageId(Uuid::now_v7()),
            project: project.to_owned(),
            name,
            // An import unpacks every disk, and only then is its size known.
            kind: if kind == ImageKind::Kernel { kind } else { ImageKind::RawDisk },
            size_bytes: 0,
            sha256,
            properties,
            disk: None,
            holders: state.nodes.values().map(|node| node.id).collect(),
            created_at: Default::default(),
            revision: state.revision,
        };
        after.images.insert(image.id, image);
    }
    after
}

async fn provide_one(
    app: &Shared,
    intent: &Intent,
    backup: &Backup,
    record: &VmBackup,
    saved: &BackupImage,
) -> Result<(ImageId, Vec<String>)> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let project = intent.project.known(state)?;
    let found = find(state, project, saved);
    let Some(MissingImage { name, warning: shared, .. }) = missing(state, project, record, saved) else {
        return Ok((found.expect("an image that is not missing has a record").id, Vec::new()));
    };
    let named = BackupImage { name: name.clone(), ..saved.clone() };
    let imported = import_saved(app, intent, backup, named.clone()).await;
    // A cell may have fetched the same file from its top meanwhile, and the import then finds its name taken.
    let latest = &app.raft.state().state;
    if !matches!(imported, Ok(Imported::Image(_)))
        && let Some(image) = find(latest, project, saved).filter(|it| latest.holds_image(it))
    {
        return Ok((image.id, Vec::new()));
    }
    let cause = match imported? {
        Imported::Image(id) => {
            let warning =
                format!("image {name} was imported from the backup, because the VM was created from it");
            return Ok((id, std::iter::once(warning).chain(shared).collect()));
        }
        Imported::Lost(cause) => cause,
    };
    let (id, command) = match found {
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
    Ok((id, std::iter::once(warning).chain(shared).collect()))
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
    let BackupImage { name, kind, sha256, mut properties, .. } = saved;
    properties.retain(|key, value| !is_sharing(key, value));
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
