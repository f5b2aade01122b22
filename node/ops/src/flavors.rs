//! Flavors: named sizes of VMs.

use holm_api::{CreateFlavor, PatchFlavor};
use holm_model::access::AccessRole;
use holm_model::flavor::Size;
use holm_model::reply::Kind;
use holm_model::{Command, FlavorId, State as Model, command, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use super::{Accepted, Basis, Failure, Intent, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateFlavor) -> Result<Accepted> {
    create_with_id(app, intent, FlavorId(Uuid::now_v7()), body).await
}

pub async fn create_with_id(
    app: &App,
    intent: &Intent,
    id: FlavorId,
    body: &CreateFlavor,
) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let size = size(body);
    checked_name(&body.name)?;
    limits::size(&size)?;
    perform(&app.raft, intent, Basis::Local, |_| {
        let CreateFlavor { name, extra_specs, .. } = body.clone();
        Ok(Command::CreateFlavor(command::CreateFlavor { id, name, size, extra_specs }))
    })
    .await
}

/// Changes the extra specs of a flavor. Its VMs keep theirs.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchFlavor) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    if body.extra_specs.is_empty() {
        return Err(Failure::missing("extra_specs", "must set or remove at least one key"));
    }
    limits::count("extra_specs", body.extra_specs.len())?;
    perform(&app.raft, intent, Basis::of(Kind::Flavor, name), |state| {
        let (id, extra_specs) = (find(state, name)?, body.extra_specs.clone());
        Ok(Command::UpdateFlavor(command::UpdateFlavor { id, extra_specs, expected: intent.expected }))
    })
    .await
}

/// Finds a flavor by name or id.
pub fn find(state: &Model, name: &str) -> Result<FlavorId> {
    state.find_flavor(name).map(|flavor| flavor.id).ok_or_else(|| Failure::not_found(Kind::Flavor, name))
}

/// Deletes a flavor. Its VMs keep their sizes.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::Flavor, name), |state| {
        let id = find(state, name)?;
        Ok(Command::DeleteFlavor(command::DeleteFlavor { id, expected: intent.expected }))
    })
    .await
}

/// Warnings about a size that is valid but probably unintended.
pub fn warnings(body: &CreateFlavor) -> Vec<String> {
    limits::odd_size(&size(body)).into_iter().collect()
}

fn size(body: &CreateFlavor) -> Size {
    Size { vcpus: body.vcpus, memory_mib: body.memory_mib, disk_gib: body.disk_gib }
}
