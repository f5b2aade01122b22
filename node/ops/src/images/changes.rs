//! Queues an image before its file arrives, and changes the name and the properties of an image.

use holm_api::{PatchImage, QueueImage};
use holm_model::access::AccessRole;
use holm_model::image::{
    BOOT_HELPER, FROM_VM, GUEST_AGENT, INITRAMFS, ISO, MIN_DISK_GIB, MIN_MEMORY_MIB, PROTECTED, SHARED,
};
use holm_model::reply::{Kind, Outcome};
use holm_model::{Command, ImageId, State, command, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use super::{find, find_queued, sharing};
use crate::{
    Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform, perform_until_current,
};

pub async fn queue(app: &App, intent: &Intent, body: &QueueImage) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    limits::properties("properties", &body.properties)?;
    body.properties.keys().try_for_each(|key| check_has_effect(key))?;
    sharing::check_request(&intent.caller, body.properties.get(SHARED))?;
    let QueueImage { name, properties } = body.clone();
    let queue = command::QueueImage { id: ImageId(Uuid::now_v7()), name, properties };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::QueueImage(queue.clone()))).await
}

/// Refuses a property that looks like one which Holm interprets, but is not.
fn check_has_effect(key: &str) -> Result<()> {
    let known =
        [MIN_MEMORY_MIB, MIN_DISK_GIB, PROTECTED, FROM_VM, SHARED, BOOT_HELPER, GUEST_AGENT, ISO, INITRAMFS];
    if ["min_ram", "min_disk", "protected"].contains(&key)
        || key.starts_with("holm:") && !known.contains(&key)
    {
        let failure = Failure::invalid("properties", format!("`{key}` would have no effect"));
        return Err(failure.hint(format!("use one of {}", known.join(", "))));
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Queued,
    Complete,
}

/// Finds an image that the project may change. With a `stage`, an image in the other one appears not to exist.
fn find_in(state: &State, project: &Project, name: &str, stage: Option<Stage>) -> Result<ImageId> {
    let id = find(state, project, name)?;
    let actual = if state.images.contains_key(&id) { Stage::Complete } else { Stage::Queued };
    if stage.is_none_or(|stage| stage == actual) {
        Ok(id)
    } else {
        Err(Failure::not_found(Kind::Image, name))
    }
}

/// Deletes an image only while it has no file.
pub async fn delete_queued(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| {
        let image = find_queued(state, &intent.project, name)?;
        Ok(Command::DeleteImage(command::DeleteImage {
            id: image.id,
            expected: intent.expected.or(Some(image.revision)),
        }))
    };
    perform_until_current(&app.raft, intent, &build).await
}

/// Changes an image in the given stage, or in any.
pub async fn update(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &PatchImage,
    stage: Option<Stage>,
) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    if *body == PatchImage::default() {
        return Err(Failure::missing("properties", "is required, unless the request changes the name"));
    }
    body.name.as_deref().map(checked_name).transpose()?;
    limits::count("properties", body.properties.len())?;
    body.properties
        .iter()
        .filter(|(_, value)| value.is_some())
        .try_for_each(|(key, _)| check_has_effect(key))?;
    sharing::check_request(&intent.caller, body.properties.get(SHARED).and_then(Option::as_ref))?;
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        let id = find_in(state, &intent.project, name, stage)?;
        let PatchImage { name, mut properties } = body.clone();
        if let Some(image) = state.images.get(&id) {
            sharing::keep_private(&intent.caller, image, &mut properties)?;
            sharing::check_version(state, image, &properties)?;
        }
        Ok(Command::UpdateImage(command::UpdateImage { id, name, properties, expected: intent.expected }))
    })
    .await?;
    let state = &accepted.published.state;
    if let Outcome::Image(id) = &accepted.done.outcome
        && let Some(image) = state.images.get(id)
        && intent.rehearsal.is_none()
        && [SHARED, FROM_VM, ISO].iter().any(|key| body.properties.contains_key(*key))
    {
        sharing::check_cells(app, state, image).await?;
    }
    Ok(accepted)
}
