//! `POST /servers/{id}/action`.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use holm_api::{Code, CreateVmImage, ImageChoice, MigrateVm, RebootVm, StopVm};
use holm_model::Outcome;
use holm_model::access::AccessRole;
use holm_model::operation::Job;
use holm_model::vm::{Vm, VmStatus};
use holm_node_ops::vms::{self, confirmation, copy, power, reimage};
use holm_node_ops::{Accepted, Failure, Result};
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::json;

use super::servers::{self, Changes};
use super::{console, flavors, metadata, security_groups};
use crate::call::{Call, Reply, accepted, no_content, reply, with_header};
use crate::fields::{Fields, unsupported};
use crate::formats::changed_id;
use crate::refused;

/// The name of each action, and its phrase in the audit log.
const ACTIONS: [(&str, &str); 18] = [
    ("os-start", "Start {VM=id}"),
    ("os-stop", "Stop {VM=id}"),
    ("reboot", "Reboot {VM=id}"),
    ("pause", "Pause {VM=id}"),
    ("unpause", "Resume {VM=id}"),
    ("resize", "Resize {VM=id}"),
    ("confirmResize", "Confirm the resize of {VM=id}"),
    ("revertResize", "Revert the resize of {VM=id}"),
    ("migrate", "Migrate {VM=id}"),
    ("os-migrateLive", "Live-migrate {VM=id}"),
    ("createImage", "Create {image} from {VM=id}"),
    ("rebuild", "Rebuild {VM=id}"),
    ("rescue", "Rescue {VM=id}"),
    ("unrescue", "End the rescue of {VM=id}"),
    ("forceDelete", "Purge {VM=id}"),
    ("addSecurityGroup", "Add a security group to {VM=id}"),
    ("removeSecurityGroup", "Remove a security group from {VM=id}"),
    ("os-getConsoleOutput", "Read the console log of {VM=id}"),
];
/// All other actions need an operator.
const FOR_SUPPORT: [&str; 6] = ["os-start", "os-stop", "reboot", "pause", "unpause", "os-getConsoleOutput"];
/// The actions that Nova allows while a resize awaits its confirmation. The status VERIFY_RESIZE would hide the result of others.
const WHILE_UNCONFIRMED: [&str; 6] = [
    "confirmResize",
    "revertResize",
    "forceDelete",
    "addSecurityGroup",
    "removeSecurityGroup",
    "os-getConsoleOutput",
];

pub fn routes() -> Vec<Route> {
    vec![endpoint!(POST, "/servers/{id}/action", act, Support, Project => OneOf("Act on {VM=id}", &ACTIONS))]
}

async fn act(call: &Call) -> Reply {
    let (name, arguments) = Fields::of("the body", call.json().await?)?.action()?;
    let known = ACTIONS.into_iter().map(|(known, _)| known).find(|known| *known == name);
    call.audited.lock().action = known;
    if let Some(action) = known.filter(|action| !FOR_SUPPORT.contains(action)) {
        call.caller.require(AccessRole::Operator, &format!("the action {action}"))?;
    }
    let vm = call.project.find_vm(&call.read().await?.state, call.id())?.clone();
    let action = known.ok_or_else(|| unsupported(refused::action(&name)))?;
    if vm.unconfirmed.is_some() && vm.status != VmStatus::Error && !WHILE_UNCONFIRMED.contains(&action) {
        return Err(Failure::new(
            Code::WrongState,
            format!("the resize or migration of server `{}` awaits confirmation", vm.name),
        )
        .hint("run `openstack server resize confirm` or `openstack server resize revert` first"));
    }
    match action {
        "os-getConsoleOutput" => console::output(call, &vm, arguments).await,
        "createImage" => create_image(call, &vm, arguments).await,
        "rebuild" => rebuild(call, &vm, arguments).await,
        "rescue" => rescue(call, &vm, arguments).await,
        "addSecurityGroup" => security_groups::set_member(call, &vm, arguments, true).await,
        "removeSecurityGroup" => security_groups::set_member(call, &vm, arguments, false).await,
        "reboot" | "resize" | "migrate" | "os-migrateLive" => {
            act_with_options(call, &vm, action, arguments).await
        }
        _ => {
            arguments.finish()?;
            act_without_options(call, &vm, action).await
        }
    }
}

async fn act_without_options(call: &Call, vm: &Vm, action: &str) -> Reply {
    let (app, intent, id, stop) = (&call.app, &call.intent(), &vm.id.to_string(), &StopVm::default());
    match action {
        "os-start" => drop(call.retry(|| power::start(app, intent, id)).await?),
        "os-stop" => drop(call.retry(|| power::stop(app, intent, id, stop)).await?),
        "pause" | "unpause" => {
            drop(call.retry(|| power::set_paused(app, intent, id, action == "pause")).await?)
        }
        "unrescue" => drop(call.retry(|| reimage::unrescue(app, intent, id)).await?),
        "forceDelete" => drop(call.retry(|| vms::delete(app, intent, id, true)).await?),
        "revertResize" => call.retry(|| confirmation::revert(app, intent, id)).await?,
        _ => return call.retry(|| confirmation::confirm(app, intent, id)).await.and_then(|_| no_content()),
    }
    accepted()
}

async fn act_with_options(call: &Call, vm: &Vm, action: &str, mut options: Fields) -> Reply {
    let (app, intent, id) = (&call.app, &call.intent(), &vm.id.to_string());
    match action {
        "reboot" => {
            let hard = match &*options.need_text("type")?.to_uppercase() {
                "HARD" => true,
                "SOFT" => false,
                _ => return Err(Failure::invalid("type", "must be HARD or SOFT")),
            };
            options.finish()?;
            let body = RebootVm { hard, timeout_s: None };
            // In Nova a hard reboot also starts a server that is off.
            match hard && vm.status == VmStatus::Shutoff {
                true => call.retry(|| power::start(app, intent, id)).await?,
                false => call.retry(|| power::reboot(app, intent, id, &body)).await?,
            };
        }
        "resize" => {
            let flavor =
                options.id("flavorRef")?.ok_or_else(|| Failure::missing("flavorRef", "is required"))?;
            let flavor = flavors::stored_id(&flavor);
            options.finish()?;
            call.retry(|| confirmation::resize(app, intent, id, &flavor)).await?;
        }
        "migrate" => {
            let host = other_host(call, vm, &mut options)?;
            options.finish()?;
            call.retry(|| confirmation::migrate(app, intent, id, host.clone())).await?;
        }
        _ => {
            let body = MigrateVm { node: other_host(call, vm, &mut options)?, ..MigrateVm::default() };
            // Holm decides itself which disks it must copy, and checks their space.
            options.value("block_migration");
            options.flag("disk_over_commit")?;
            options.fixed("force", false, "Holm never bypasses its scheduler")?;
            options.finish()?;
            call.retry(|| vms::migrate::migrate(app, intent, id, &body)).await?;
        }
    }
    accepted()
}

/// Holm treats a migration to the VM's own node as done, but a client would wait for its confirmation.
fn other_host(call: &Call, vm: &Vm, options: &mut Fields) -> Result<Option<String>> {
    let (host, state) = (options.text("host")?, &call.app.raft.state().state);
    match host.as_deref().and_then(|host| state.find_node(host)) {
        Some(node) if vm.claim.as_ref().is_some_and(|claim| claim.node == node.id) => {
            Err(Failure::invalid("host", format!("the server is already on `{}`", node.name)))
        }
        _ => Ok(host),
    }
}

async fn create_image(call: &Call, vm: &Vm, mut options: Fields) -> Reply {
    let body = CreateVmImage { name: options.need_text("name")?, snapshot: None };
    let mut properties: BTreeMap<_, _> = metadata::read(&mut options, "metadata")?.unwrap_or_default();
    options.finish()?;
    let is_public = properties.remove("visibility").is_some_and(|it| it == "public");
    // Otherwise the copy of a kernel in `default` would be public.
    properties.insert(holm_model::image::SHARED.to_owned(), is_public.to_string());
    let (app, intent, id) = (&call.app, &call.intent(), &vm.id.to_string());
    let image = if vm.spec.size.disk_gib == 0 {
        changed_id(&call.retry(|| copy::copy_kernel(app, intent, vm, &body.name, &properties)).await?)?
    } else {
        let begun = call.retry(|| copy::create_image_with(app, intent, id, &body, &properties)).await?;
        image_of_job(&begun.accepted).ok_or_else(|| Failure::unexpected(&begun.accepted))?
    };
    if call.version >= 45 {
        return reply(StatusCode::ACCEPTED, &json!({"image_id": image}));
    }
    Ok(with_header(accepted()?, "location", &call.url(Service::Image, format_args!("/images/{image}"))))
}

fn image_of_job(accepted: &Accepted) -> Option<String> {
    let Outcome::Operation(id) = &accepted.done.outcome else { return None };
    match accepted.published.state.operations.get(id)?.job()? {
        Job::Image(job) => Some(job.image.to_string()),
        _ => None,
    }
}

async fn rebuild(call: &Call, vm: &Vm, mut options: Fields) -> Reply {
    let (body, mut changes) =
        (ImageChoice { image: Some(options.need_text("imageRef")?) }, Changes::read(&mut options)?);
    if let Some(pairs) = metadata::read(&mut options, "metadata")? {
        changes.patch.metadata.extend(metadata::replacement(vm, pairs));
    }
    options.fixed("preserve_ephemeral", false, "a rebuild replaces the root disk")?;
    for key in ["adminPass", "key_name", "user_data", "personality"] {
        options.refuse(key, "a rebuilt server keeps its keys and its user data")?;
    }
    options.finish()?;
    // A rebuild cannot be undone, so a refusal of the other changes must come before it.
    let (intent, id) = (call.intent(), vm.id.to_string());
    reimage::check_rebuild(&call.read().await?.state, &intent, &id, &body)?;
    changes.apply(call, &id).await?;
    call.retry(|| reimage::rebuild(&call.app, &intent, &id, &body)).await?;
    let mut record = servers::updated(call, &id).await?;
    // The record keeps the former image until the rebuild has ended.
    (record["server"]["image"]["id"], record["server"]["adminPass"]) = (json!(body.image), json!(""));
    reply(StatusCode::ACCEPTED, &record)
}

async fn rescue(call: &Call, vm: &Vm, mut options: Fields) -> Reply {
    let (body, intent, id) =
        (ImageChoice { image: options.text("rescue_image_ref")? }, call.intent(), vm.id.to_string());
    options.refuse("adminPass", "the rescue system gets only the server's SSH keys")?;
    options.finish()?;
    call.retry(|| reimage::rescue(&call.app, &intent, &id, &body)).await?;
    reply(StatusCode::OK, &json!({"adminPass": ""}))
}
