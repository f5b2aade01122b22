//! `holm node remove`

use holm_api::replication::state;
use holm_api::volume::status;
use holm_api::{Deleted, Node, ProjectListQuery, RemoveNodeQuery, Vm, VmListQuery, Volume};
use hyper::Method;

use crate::args::node::Remove;
use crate::client::path;
use crate::commands::{Context, addresses};
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::warn;

pub async fn run(cx: &Context, typed: &Remove) -> Result<(), Error> {
    let query = RemoveNodeQuery { confirm_node_off: typed.confirm_node_off };
    let target = path::with_query(&path::of("nodes", &typed.node, "")?, &query, &[]);
    let look = format!("holm node show {}", typed.node);
    let query = VmListQuery { node: Some(typed.node.clone()), all_projects: true, ..VmListQuery::default() };
    let vms: Vec<Vm> =
        if typed.confirm_node_off { cx.client.list("/v1/vms", &query).await? } else { Vec::new() };
    let volumes = if typed.confirm_node_off { volumes_on(cx, &typed.node).await? } else { Vec::new() };
    let deleted: Deleted = cx.client.write(Method::DELETE, &target, &(), &look).await?;
    warn(&deleted.warnings);
    addresses::refresh(cx).await;
    // The cluster's warnings describe the replicated VMs and their volumes.
    let lost = vms.iter().filter(|vm| !has_copy_elsewhere(vm));
    let lost: Vec<_> = lost.map(|vm| name_among_all(&vm.project, &vm.name)).collect();
    let lost = match lost.as_slice() {
        [] => String::new(),
        names => format!(
            ". These VMs lost their disks: {}. Restore them before you start them. `holm backup restore --all` uses \
             the repositories, and `holm vm show NAME` names the backup of one VM",
            names.join(", ")
        ),
    };
    let lost_volumes = match volumes.as_slice() {
        [] => String::new(),
        names => format!(
            ". These volumes are lost: {}. `holm backup restore --all` brings back those that have a backup. Otherwise, detach them and \
             delete them with `holm volume delete NAME --delete-data`",
            names.join(", ")
        ),
    };
    cx.output.done(&deleted, &format!("node {} removed{lost}{lost_volumes}", typed.node))?;
    if deleted.remaining.is_empty() {
        return Ok(());
    }
    Err(Error::Failed {
        detail: format!("node {} was removed, but its machine must stay on", typed.node),
        hint: Some("follow the advice in the warnings".into()),
    })
}

fn has_copy_elsewhere(vm: &Vm) -> bool {
    let established = vm.replication.iter().filter(|of| of.state != state::RESTART_NEEDED);
    established.flat_map(|of| &of.copies).any(|copy| !copy.is_primary)
}

/// The names of the local volumes on a node that is given by name or id.
async fn volumes_on(cx: &Context, node: &str) -> Result<Vec<String>, Error> {
    let query = ProjectListQuery { all_projects: true, ..ProjectListQuery::default() };
    let mut volumes: Vec<Volume> = cx.client.list("/v1/volumes", &query).await?;
    volumes.retain(|volume| {
        volume.node.is_some() && volume.status != status::DELETING && volume.copies.len() < 2
    });
    if !volumes.is_empty() {
        let node: Node = cx.client.get(&path::of("nodes", node, "")?).await?;
        volumes.retain(|volume| volume.node.as_ref() == Some(&node.name));
    }
    Ok(volumes.iter().map(|volume| name_among_all(&volume.project, &volume.name)).collect())
}
