//! Resizes and cold migrations that a user confirms or reverts afterwards, as in Nova.

use holm_api::{Code, MigrateVm};
use holm_model::access::AccessRole;
use holm_model::command::{ConfirmVm, ResizeVm};
use holm_model::reply::Kind;
use holm_model::vm::Unconfirmed;
use holm_model::{Command, Reason, State, codes};
use holm_node_base::app::{App, Shared};

use super::change;
use super::migrate::{self, Migrated};
use crate::admission::{Admitted, perform_admitted};
use crate::{Basis, Failure, Intent, READ_TIMEOUT, Result};

/// Gives a VM another flavor, and restarts it if the running guest cannot take the change. A flavor without a disk keeps the
/// VM's disk.
pub async fn resize(app: &Shared, intent: &Intent, name: &str, flavor: &str) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| {
        let vm = intent.project.find_vm(state, name)?;
        let flavor = state
            .find_flavor(flavor)
            .ok_or_else(|| Failure::unknown_reference("flavor", Kind::Flavor, flavor))?;
        if vm.paused {
            let failure = Failure::new(Code::WrongState, format!("VM `{}` is paused", vm.name));
            return Err(failure.hint("unpause it or stop it first"));
        }
        if flavor.id == vm.spec.flavor {
            return Err(Failure::invalid(
                "flavor",
                format!("VM `{}` already has the flavor `{}`", vm.name, flavor.name),
            )
            .own_sentence());
        }
        Ok(Command::ResizeVm(ResizeVm {
            vm: vm.id,
            flavor: Some(flavor.id),
            disk_gib: (flavor.size.disk_gib == 0).then_some(vm.spec.size.disk_gib),
            restart: true,
            needs_confirmation: true,
            ..ResizeVm::default()
        }))
    };
    perform_admitted(app, intent, Basis::Fresh, &build).await
}

/// Migrates a VM while it is off, to `node` or to a node that the scheduler chooses.
pub async fn migrate(app: &App, intent: &Intent, name: &str, node: Option<String>) -> Result<Migrated> {
    migrate::begin(app, intent, name, &MigrateVm { node, cold: true, ..MigrateVm::default() }, true).await
}

pub async fn confirm(app: &Shared, intent: &Intent, name: &str) -> Result<Admitted> {
    change(app, intent, name, &|vm| Command::ConfirmVm(ConfirmVm { vm })).await
}

/// Gives a VM its former size or node. This fails if the capacity is gone, or if its disk has grown.
pub async fn revert(app: &Shared, intent: &Intent, name: &str) -> Result<()> {
    intent.require(AccessRole::Operator)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    if intent.answered(&published.state)?.is_some() {
        return Ok(());
    }
    let vm = intent.project.find_vm(&published.state, name)?;
    match vm.unconfirmed.as_deref() {
        Some(&Unconfirmed::Resize { flavor, size }) => {
            let resize = ResizeVm {
                flavor: Some(flavor).filter(|id| published.state.flavors.contains_key(id)),
                vcpus: Some(size.vcpus),
                memory_mib: Some(size.memory_mib),
                disk_gib: Some(size.disk_gib),
                restart: true,
                ..ResizeVm::default()
            };
            change(app, intent, name, &|vm| Command::ResizeVm(ResizeVm { vm, ..resize.clone() }))
                .await
                .map(drop)
        }
        Some(Unconfirmed::Migration { from }) => {
            let back = MigrateVm { node: Some(from.to_string()), cold: true, ..MigrateVm::default() };
            match migrate::migrate(app, intent, name, &back).await? {
                Migrated::Begun(_) => Ok(()),
                // A failover or an evacuation has brought it back.
                Migrated::AlreadyThere(..) => confirm(app, intent, name).await.map(drop),
            }
        }
        None => Err(Reason::WrongState { message: codes::nothing_to_confirm(&vm.name) }.into()),
    }
}
