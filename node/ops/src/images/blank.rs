//! The image of an empty disk, from which a VM with an installer gets its root disk. Such a VM is then like any other, and does not
//! depend on the installer after it is ejected.

use bytes::Bytes;
use futures::{StreamExt, stream};
use holm_api::CreateImageQuery;
use holm_model::image::{BLANK_BYTES, BLANK_SHA256, BOOT_HELPER, ImageKind};
use holm_model::{ImageId, guests};
use holm_node_base::app::Shared;

use super::import::{self, NewImage, Prepared};
use crate::{Failure, Intent, READ_TIMEOUT, Result};

const NAME: &str = "blank-disk";

/// Finds the image for the project of the request, and imports it if it is missing.
pub async fn ensure(app: &Shared, intent: &Intent) -> Result<ImageId> {
    let content = Bytes::from(vec![0; BLANK_BYTES]);
    let sha256 = BLANK_SHA256.to_owned();
    if let Some(id) = find(app, intent, &sha256).await? {
        return Ok(id);
    }
    let query = CreateImageQuery {
        name: NAME.to_owned(),
        kind: ImageKind::RawDisk,
        file_name: None,
        upload: None,
        allow_damaged: false,
    };
    // Installers register their loader with the firmware, which forgets it.
    let properties = [(BOOT_HELPER.to_owned(), true.to_string())].into();
    let image =
        NewImage { query, properties, sha256: Some(sha256.clone()), queued: None, is_declared_raw: true };
    let imported = match import::prepare(app, intent.once_more(NAME), image).await {
        Ok(Prepared::New(import)) => {
            import.run(app.clone(), stream::iter([Ok(content)]).boxed()).await.map(drop)
        }
        other => other.map(drop),
    };
    // Another request may have imported it meanwhile.
    find(app, intent, &sha256).await?.ok_or_else(|| {
        let failure = imported.err().unwrap_or_else(|| {
            Failure::invalid("iso", format!("the image `{NAME}` was deleted")).own_sentence()
        });
        failure.hint(format!(
            "a VM with an ISO needs Holm's own image `{NAME}`. If you have an image of that name, rename it"
        ))
    })
}

async fn find(app: &Shared, intent: &Intent, sha256: &str) -> Result<Option<ImageId>> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let image = state.find_usable_image(intent.project.known(state)?, NAME);
    let usable = image.filter(|it| {
        it.sha256 == sha256 && guests::is_set(&it.properties, BOOT_HELPER) && state.holds_image(it)
    });
    Ok(usable.map(|image| image.id))
}
