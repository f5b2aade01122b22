//! The observations that come from this node's own copy of the state, in the form in which REST shows them.

use std::ops::Bound::Unbounded;

use holm_api::text::{Now, name_among_all};
use holm_api::{ListQuery, Vm, VmListQuery};
use holm_check::Observations;
use holm_model::State;
use holm_node_base::app::App;
use holm_node_ops::backups::render::{all_warnings, unknown_zones};
use holm_node_ops::{Project, Result, node_name};

use crate::access::status;
use crate::cluster::policy;
use crate::record::{Listed, View};

/// Converts every VM, so it must run on a thread that may block. The caller adds the observations that need I/O.
pub fn observe(app: &App, state: &State) -> Result<Observations> {
    let view = View { state, raft: &app.raft, lines: &app.lines, project: &Project::default() };
    let mut vms: Vec<Vm> = all(&view, &VmListQuery { all_projects: true, ..VmListQuery::default() })?;
    for vm in &mut vms {
        vm.name = name_among_all(&vm.project, &vm.name);
    }
    Ok(Observations {
        observer: node_name(state, app.raft.node_id()),
        observer_version: holm_release::launch::own_version(),
        nodes: all(&view, &ListQuery::default())?,
        cells: all(&view, &ListQuery::default())?,
        time_zone_problems: state
            .vault
            .repositories
            .values()
            .flat_map(|it| unknown_zones(state, it))
            .collect(),
        backup_warnings: all_warnings(state),
        vms,
        policy: Some(policy::shown(state)),
        access: Some(status::shown(state)),
        now: Now::read(),
        endpoints: Vec::new(),
        contacted: Vec::new(),
        problems: None,
        served: None,
        unread: Vec::new(),
        quorum: Ok(()),
        cluster: None,
        responses: Vec::new(),
        checkpoints: Vec::new(),
        warnings: Vec::new(),
    })
}

fn all<'a, T: Listed>(view: &'a View<'a>, query: &'a T::Query) -> Result<Vec<T>> {
    Ok(T::list(view, query, (Unbounded, Unbounded))?.map(|(_, record)| record).collect())
}
