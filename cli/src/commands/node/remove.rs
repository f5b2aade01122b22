//! `holm node remove`

use holm_api::{Deleted, RemoveNodeQuery, Vm, VmListQuery};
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
    let deleted: Deleted = cx.client.write(Method::DELETE, &target, &(), &look).await?;
    warn(&deleted.warnings);
    addresses::refresh(cx).await;
    let lost: Vec<_> = vms.iter().map(|vm| name_among_all(&vm.project, &vm.name)).collect();
    let lost = match lost.as_slice() {
        [] => String::new(),
        names => format!(
            ". These VMs lost their disks: {}. Use `holm vm start` to rebuild a VM from its image, or `holm \
             vm restore` to restore a backup",
            names.join(", ")
        ),
    };
    cx.output.done(&deleted, &format!("node {} removed{lost}", typed.node))
}
