//! Makes one step of a plan with the operation that a user's request would call. A rehearsal runs the same code.

use holm_api::backups::CreateBackupSchedule;
use holm_api::{
    Code, CreateSecurityGroup, CreateVm, ImageChoice, PatchSecurityGroup, PatchVm, PatchVmNetworks,
    PatchVolume, PortRequest, ResizeVolume, SetVmNetworks, VolumeAttachment,
};
use holm_model::State;
use holm_model::vm::{Vm, VmStatus};
use holm_node_base::app::Shared;
use holm_site_file::{Step, VmStep, Work};

use super::{config, link, live};
use crate::backups::schedules;
use crate::images::changes::{self, Stage};
use crate::images::sharing;
use crate::vms::{attachments, create, interfaces, reimage, resize, settings};
use crate::{Failure, Intent, Result, images, networks, security_groups, snapshots, vms, volumes};

/// Returns the warnings. `state` is the one before the step. The update of an image is only checked.
pub async fn make(app: &Shared, intent: &Intent, state: &State, step: &Step) -> Result<Vec<String>> {
    let name = step.name();
    match &step.work {
        Work::Vm(step) => return Box::pin(change_vm(app, intent, state, name, step)).await,
        Work::CreateNetwork(body) => return Ok(Box::pin(networks::create(app, intent, body)).await?.1),
        Work::PatchNetwork(body) => return Ok(Box::pin(networks::update(app, intent, name, body)).await?.1),
        Work::Config(step) => return Box::pin(config::make(app, intent, state, step)).await,
        Work::ImportImage(_) => {
            let failure = Failure::new(Code::UnknownReference, "the cluster does not have this image");
            return Err(failure.hint("give it a URL or a name from the catalogue as its `source`, or import it with `holm image import`"));
        }
        Work::SetLink(body) => drop(link::replace(app, intent, body).await?),
        Work::PatchImage(body) => {
            if let Some(image) = state.find_image(intent.project.name(), name) {
                sharing::check_not_withdrawn(state, image, &body.properties)?;
            }
            match changes::update(app, intent, name, body, Some(Stage::Complete)).await {
                // The change is made, and a cell that is away must not hold up the rest of the file.
                Err(failure) if failure.code == Code::CellUnreachable => {
                    return Ok(vec![failure.with_hint()]);
                }
                updated => drop(updated?),
            }
        }
        Work::CreateGroup(body) => drop(security_groups::create(app, intent, body).await?),
        Work::SetRules(body) => set_rules(app, intent, state, body).await?,
        Work::ClearRules => {
            let empty = CreateSecurityGroup { name: name.to_owned(), ..CreateSecurityGroup::default() };
            // Without its rules, the group would cut the connections of a member that keeps it from being deleted.
            let id = security_groups::find(state, &intent.project, name)?;
            if state.members_of(id).next().is_none() {
                set_rules(app, intent, state, &empty).await?;
            }
        }
        Work::CreateVolume(body) => drop(Box::pin(volumes::create(app, intent, body)).await?),
        &Work::GrowVolume(size_gib) => {
            drop(Box::pin(volumes::resize(app, intent, name, &ResizeVolume { size_gib })).await?)
        }
        &Work::ExcludeVolume(no_backup) => {
            drop(Box::pin(volumes::update(app, intent, name, &PatchVolume { no_backup })).await?)
        }
        Work::PutSchedule(body) => {
            let present = state
                .vault
                .schedules
                .get(name)
                .map(|it| state.vault.repositories[&it.repository].name.clone());
            let body = CreateBackupSchedule {
                replace: true,
                repository: body.repository.clone().or(present),
                ..body.clone()
            };
            drop(schedules::create(app, intent, &body).await?)
        }
        Work::DeleteSchedule => drop(schedules::delete(app, intent, name).await?),
        Work::DeleteGroup => drop(security_groups::delete(app, intent, name).await?),
        Work::DeleteNetwork => drop(networks::delete(app, intent, name).await?),
        Work::DeleteImage => drop(images::delete(app, intent, name).await?),
    }
    Ok(Vec::new())
}

/// Rules that stay keep their numbers and their connections.
async fn set_rules(app: &Shared, intent: &Intent, state: &State, wanted: &CreateSecurityGroup) -> Result<()> {
    let group = &state.security_groups[&security_groups::find(state, &intent.project, &wanted.name)?];
    let shown = |(number, rule): (&u32, _)| {
        (*number, live::new_rule(security_groups::shown_rule(state, *number, rule)))
    };
    let (present, rules): (Vec<_>, _) =
        (group.rules.iter().map(shown).collect(), wanted.rules.as_deref().unwrap_or_default());
    let is_new =
        |at: &usize| present.iter().all(|(_, old)| *old != rules[*at]) && !rules[..*at].contains(&rules[*at]);
    let patch = PatchSecurityGroup {
        description: Some(wanted.description.clone()).filter(|text| *text != group.description),
        add_rules: (0..rules.len()).filter(is_new).map(|at| rules[at].clone()).collect(),
        remove_rules: present
            .iter()
            .filter(|(_, old)| !rules.contains(old))
            .map(|(number, _)| *number)
            .collect(),
    };
    if patch != PatchSecurityGroup::default() {
        security_groups::update(app, intent, &wanted.name, &patch).await?;
    }
    Ok(())
}

async fn change_vm(
    app: &Shared,
    intent: &Intent,
    state: &State,
    name: &str,
    step: &VmStep,
) -> Result<Vec<String>> {
    let volume = |volume: &String| VolumeAttachment { volume: volume.clone() };
    Ok(match step {
        VmStep::Create(body) => {
            // A top would otherwise choose a cell.
            let cell = state
                .cluster
                .as_ref()
                .filter(|_| !state.cells.cells.is_empty())
                .map(|cluster| cluster.name.clone());
            let created = Box::pin(create::create(app, intent, &CreateVm { cell, ..(**body).clone() })).await;
            created
                .map_err(|failure| unfinished_deletion(state, intent, name, &failure).unwrap_or(failure))?
                .warnings
        }
        VmStep::Delete => vms::delete(app, intent, name, false).await.map(|_| Vec::new())?,
        VmStep::Protect(is_protected) => {
            Box::pin(settings::update(
                app,
                intent,
                name,
                &PatchVm { protected: Some(*is_protected), ..PatchVm::default() },
            ))
            .await?
            .warnings
        }
        VmStep::Patch(body) => Box::pin(settings::update(app, intent, name, body)).await?.warnings,
        VmStep::Resize(body) => Box::pin(resize::resize(app, intent, name, body, false)).await?.warnings,
        VmStep::AttachVolume(it) => {
            Box::pin(attachments::attach(app, intent, name, &volume(it))).await?.warnings
        }
        VmStep::DetachVolume(it) => {
            Box::pin(attachments::detach(app, intent, name, &volume(it))).await?.warnings
        }
        VmStep::AttachInterface(port) => interfaces::attach(app, intent, name, port).await?.warnings,
        VmStep::DetachInterface(network) => interfaces::detach(app, intent, name, network).await?.warnings,
        VmStep::SetInterface(network, options) => {
            interfaces::update(app, intent, name, network, options).await?.warnings
        }
        VmStep::Unpublish(ports) => {
            vms::networks::update(
                app,
                intent,
                name,
                &PatchVmNetworks { unpublish: ports.clone(), ..Default::default() },
            )
            .await?
            .warnings
        }
        VmStep::Publish { ports, allow_reserved_ports } => {
            let body = PatchVmNetworks {
                publish_add: ports.clone(),
                allow_reserved_ports: *allow_reserved_ports,
                ..Default::default()
            };
            vms::networks::update(app, intent, name, &body).await?.warnings
        }
        VmStep::Readdress(changed) => {
            let present = networks::ports(state, intent.project.find_vm(state, name)?.id);
            let request = |port: &holm_api::Port| {
                let kept = || PortRequest { network: port.network.clone(), ..PortRequest::default() };
                changed.iter().find(|it| it.network == port.network).cloned().unwrap_or_else(kept)
            };
            let publish = present.iter().flat_map(|port| port.publish.clone()).collect();
            let body = SetVmNetworks {
                networks: present.iter().map(request).collect(),
                publish,
                allow_reserved_ports: false,
            };
            vms::networks::replace(app, intent, name, &body).await?.warnings
        }
        VmStep::SetSnapshotSchedule(schedule) => {
            snapshots::set_schedule(app, intent, name, *schedule).await.map(|_| Vec::new())?
        }
        VmStep::UpdateImage(image) => {
            reimage::check_rebuild(state, intent, name, &ImageChoice { image: Some(image.clone()) })
                .map(|()| Vec::new())?
        }
    })
}

/// Whether the VM is in a change that ends by itself.
pub fn is_busy(vm: &Vm) -> bool {
    vm.operation.is_some()
        || vm.task_state.is_some()
        || matches!(vm.status, VmStatus::Build | VmStatus::Deleting | VmStatus::Migrating)
        || vm.pending.as_ref().is_some_and(|pending| pending.obstacle.is_none())
}

/// Explains a taken name whose VM is being deleted. The usual advice, to choose another name, would be wrong.
fn unfinished_deletion(state: &State, intent: &Intent, name: &str, failure: &Failure) -> Option<Failure> {
    let vm = state.find_vm(intent.project.name(), name)?;
    let node = state.nodes.get(&vm.claim.as_ref()?.node)?;
    (failure.code == Code::NameTaken && vm.status == VmStatus::Deleting).then(|| {
        let down = if node.up { "" } else { ", which is down" };
        let detail = format!("the earlier VM `{name}` is still being deleted on node `{}`{down}", node.name);
        Failure::new(Code::NameTaken, detail)
            .hint("repair the node with the help of `holm check`, then apply the file again")
    })
}

/// Whether the VM may still hold volumes, addresses or capacity that its node is about to release.
pub fn is_freeing(vm: &Vm) -> bool {
    vm.status == VmStatus::Deleting || vm.pending.is_some() && is_busy(vm)
}

/// Whether a refusal may only mean that an earlier change is not complete.
pub fn may_pass(state: &State, project: &str, step: &Step, failure: &Failure) -> bool {
    let own = state.find_vm(project, step.name()).filter(|_| matches!(step.work, Work::Vm(_)));
    let is_any_freeing = || state.vms.values().any(|vm| vm.project == project && is_freeing(vm));
    match failure.code {
        Code::WrongState | Code::InUse | Code::NameTaken => own.is_some_and(is_busy) || is_any_freeing(),
        Code::LimitReached | Code::QuotaExceeded => is_any_freeing(),
        _ => {
            matches!(failure.field.as_deref(), Some("ip" | "mac" | "publish" | "extra_addresses"))
                && is_any_freeing()
        }
    }
}
