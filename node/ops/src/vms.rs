//! Operations on the VMs of this cluster.

pub mod attachments;
pub mod backup;
pub mod confirmation;
pub mod copy;
pub mod create;
pub mod create_here;
mod create_in_cell;
pub mod disk;
pub mod disk_cost;
pub mod evacuations;
pub(super) mod guest;
pub mod interfaces;
pub mod iso;
pub mod location;
pub mod lost;
pub mod metadata;
pub mod migrate;
pub mod networks;
mod node_fit;
pub(super) mod port_options;
pub mod power;
pub(super) mod publish;
pub mod readiness;
pub mod recipe;
pub mod reimage;
pub mod resize;
pub mod restore;
pub mod screen;
pub mod screen_setting;
mod seed_warnings;
pub mod settings;
pub mod tunnel;
pub(super) mod unsafe_starts;

use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, State, VmId, command};
use holm_node_base::app::{App, Shared};

use super::admission::{Admitted, perform_admitted};
use super::{Accepted, Basis, Intent, Result, perform};

/// Deletes a VM. Its root disk and its snapshots move to the trash, unless `purge` is set.
pub async fn delete(app: &App, intent: &Intent, name: &str, purge: bool) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Vm, name), |state| {
        let vm = intent.project.find_vm(state, name)?.id;
        let expected = intent.expected;
        // A cluster without a trash purges anyway, and must not be upgraded for that.
        Ok(match purge && state.has_trash() {
            true => Command::PurgeVm(command::PurgeVm { vm, expected }),
            false => Command::DeleteVm(command::DeleteVm { vm, expected }),
        })
    })
    .await
}

/// The option that selects `project` in a command for users, with a space before it. Empty for the default project.
pub fn project_option(project: &str) -> String {
    match project {
        holm_model::project::DEFAULT => String::new(),
        project => format!(" --project {project}"),
    }
}

/// Proposes a command about one VM, if the N+1 policy admits it.
async fn change(
    app: &Shared,
    intent: &Intent,
    name: &str,
    command: &(dyn Fn(VmId) -> Command + Sync),
) -> Result<Admitted> {
    change_as(AccessRole::Operator, app, intent, name, command).await
}

/// As [`change`], for callers with at least `role`.
async fn change_as(
    role: AccessRole,
    app: &Shared,
    intent: &Intent,
    name: &str,
    command: &(dyn Fn(VmId) -> Command + Sync),
) -> Result<Admitted> {
    intent.require(role)?;
    let build = |state: &State| Ok(command(intent.project.find_vm(state, name)?.id));
    perform_admitted(app, intent, Basis::of(Kind::Vm, name), &build).await
}
