//! `/v1/disks`: the root disks and local volumes that the cluster stores.

use holm_api::{Disk, List, ProjectListQuery};
use holm_macros::documented;
use holm_model::disk::{self, DiskOwner};
use holm_model::{DiskId, VmId};
use holm_node_ops::Result;
use holm_node_server::{Answer, Keys, ProjectHeader, Route, route};

use super::convert;
use crate::record::{Items, ListRequest, Listed, View};

pub fn routes() -> Vec<Route> {
    vec![route!(list, Reader, Project, AllCells, Relayed)]
}

/// List root disks and local volumes, with the nodes that hold them.
///
/// The list does not include the disks in cells.
#[documented(get, path = "/v1/disks", tag = "disks", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Disk>)))]
async fn list(request: ListRequest<Disk>) -> Result<Answer<List<Disk>>> {
    request.answer().await
}

impl Listed for Disk {
    type Key = DiskId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<DiskId>,
    ) -> Result<impl Items<'a, Self>> {
        let state = view.state;
        let project = view.project.known(state)?;
        // A cluster before version 6 has only root disks, and no records of them.
        let vm_keys = (keys.0.map(|id| VmId(id.0)), keys.1.map(|id| VmId(id.0)));
        let unrecorded = state.disks.is_empty().then(|| state.vms.range(vm_keys)).into_iter().flatten();
        let unrecorded = unrecorded.filter_map(|(_, vm)| disk::Disk::root_of(vm));
        let disks = state.disks.range(keys).map(|(_, disk)| disk.clone()).chain(unrecorded);
        Ok(disks.filter(move |disk| query.all_projects || disk.project == project).map(move |disk| {
            let vm = match disk.owner {
                DiskOwner::Vm(id) => state.vms.get(&id),
                DiskOwner::Volume(id) => state.users_of_volume(id).next(),
            };
            (disk.id, convert::disk(state, &disk, vm))
        }))
    }
}
