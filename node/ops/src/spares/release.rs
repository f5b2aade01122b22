//! Gives a spare the release of the cluster that adopts it.

use holm_api::spare::Spare;
use holm_model::State;
use holm_model::image::{Image, RELEASE_SIGNATURE};
use holm_node_agent::images::Images;
use holm_node_base::app::{Shared, chain};
use holm_node_base::spare::{Connection, Request};
use holm_release::{launch, version};

use super::failures::{lost, refused};
use crate::{Intent, Result, upgrade};

pub fn find_image<'a>(state: &'a State, intent: &Intent, name: Option<&str>) -> Result<Option<&'a Image>> {
    if let Some(name) = name {
        return upgrade::find_release(state, &intent.project, name).map(|(image, _)| Some(image));
    }
    let own = launch::running_release();
    let installed = state.upgrade.as_deref().map(|run| run.order.image);
    let images = state.images.values().filter(|image| {
        image.release() == Some(&own)
            && image.properties.contains_key(RELEASE_SIGNATURE)
            && state.holds_image(image)
    });
    Ok(images.max_by_key(|image| Some(image.id) == installed))
}

/// Without an archive, the spare's own release must do.
pub fn keep_release(spare: &Spare) -> Result<String> {
    let own = launch::running_release();
    match version::is_earlier_release(&spare.release, &own) {
        true => Err(refused(format!(
            "it has release {}, and the cluster has no archive of its release {own}",
            spare.release
        ))
        .hint("add --release FILE with the signed archive")),
        false => Ok(spare.release.clone()),
    }
}

/// Returns the version in the archive.
pub async fn install(
    app: &Shared,
    connection: &mut Connection,
    image: &Image,
    keys: &[String],
    replace_keys: bool,
    spare_signature: Option<String>,
) -> Result<String> {
    let unreadable = |why: String| refused(format!("the archive `{}` cannot be read: {why}", image.name));
    let path = Images::new(app.clone())
        .ensure(image, |_| async {})
        .await
        .map_err(|error| unreadable(chain(&error)))?;
    let own = image.properties.get(RELEASE_SIGNATURE).cloned().unwrap_or_default();
    // An earlier attempt may have replaced the spare's keys, so the signature for its old key is only the second choice.
    let attempts = [Some((own, replace_keys)), spare_signature.map(|it| (it, false))];
    let mut why = String::new();
    for attempt in attempts {
        let Some((signature, replace_keys)) = attempt else { break };
        let file = tokio::fs::File::open(&path).await.map_err(|error| unreadable(error.to_string()))?;
        let request =
            Request::Install { size_bytes: image.size_bytes, signature, keys: keys.to_vec(), replace_keys };
        match connection.call(&request, file).await.map_err(lost)? {
            Ok(release) => return as_recorded(image, release),
            Err(refusal) => why = refusal,
        }
    }
    Err(refused(format!("on the spare, {why}")).hint(
        "if the spare has only a retired release key, add --replace-keys. A spare with Holm 0.5.0 also needs --spare-signature FILE, a signature of the same archive by that key. Without it, copy the current key to the spare's /etc/holm/release-keys",
    ))
}

/// As [`install`], without a second transfer after a dry run. Only a spare that has dialled a top knows this request.
pub async fn install_once(
    app: &Shared,
    connection: &mut Connection,
    image: &Image,
    keys: &[String],
) -> Result<String> {
    let signature = image.properties.get(RELEASE_SIGNATURE).cloned().unwrap_or_default();
    match connection.call(&Request::Reuse { signature }, tokio::io::empty()).await.map_err(lost)? {
        Ok(release) => as_recorded(image, release),
        Err(_) => install(app, connection, image, keys, false, None).await.map_err(|failure| {
            failure.hint("if the machine has only a retired release key, install it again from a new stick")
        }),
    }
}

/// An operator can change the version in the record of an image, but not that in the signed archive.
fn as_recorded(image: &Image, release: String) -> Result<String> {
    if image.release() == Some(&release) {
        return Ok(release);
    }
    Err(refused(format!(
        "image `{}` contains release {release}, although its record names another",
        image.name
    ))
    .hint("delete that image, and add --release FILE with the signed archive"))
}

pub fn difference(release: &str) -> Option<String> {
    let own = launch::running_release();
    (release != own).then(|| format!("the new node runs release {release}, but the cluster runs {own}"))
}
