//! `/v1/quotas`: limits and usage of projects.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use holm_api::{LendQuota, List, ListQuery, Quota, QuotaClass, ReadQuery, SetQuota};
use holm_macros::documented;
use holm_model::cell::Loan;
use holm_model::{ClusterId, ResourceClass, Resources, State as Model, quota};
use holm_node_base::app::Shared;
use holm_node_ops::projects::find;
use holm_node_ops::{self as ops, Result, Snapshot};
use holm_node_server::{Answer, Change, Keys, Named, Query, Route, WriteHeaders, route};

use crate::record::{Items, ListRequest, Listed, View};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Cluster, AllCells, Relayed),
        route!(show, Reader, NamedProject, AllCells, Relayed),
        route!(set, Administrator, NamedProject, AllCells, Relayed => "Change the quota of {project}", AtOnce),
        route!(lend, Administrator, NamedProject, AllCells, Relayed => "Lend quota of {project} to {cell}", AtOnce),
    ]
}

/// List the quotas of all projects.
#[documented(get, path = "/v1/quotas", tag = "quotas", params(ListQuery),
    responses((status = 200, body = List<Quota>)))]
async fn list(request: ListRequest<Quota>) -> Result<Answer<List<Quota>>> {
    request.answer().await
}

/// Show a project's limits and usage.
#[documented(get, path = "/v1/quotas/{project}", tag = "quotas",
    params(("project" = String, Path, description = "Name or id of the project"), ReadQuery),
    responses((status = 200, body = Quota)))]
async fn show(
    State(app): State<Shared>,
    Named(project): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Quota>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let project = find(snapshot.state(), &project)?.name;
    let quota = shown(snapshot.state(), &project);
    Ok(Answer::read(&snapshot, quota))
}

/// Change the limits of a project.
///
/// A limit below the current usage prevents new records, but does not remove existing ones.
#[documented(put, path = "/v1/quotas/{project}", tag = "quotas",
    params(("project" = String, Path, description = "Name or id of the project"), WriteHeaders),
    request_body = SetQuota,
    responses((status = 200, body = Quota)))]
async fn set(
    State(app): State<Shared>,
    Named(project): Named,
    change: Change<SetQuota>,
) -> Result<Answer<Quota>> {
    let Change { body, intent } = change;
    let accepted = ops::quotas::set(&app, &intent, &project, &body).await?;
    let state = &accepted.published.state;
    let quota = shown(state, &find(state, &project)?.name);
    Ok(Answer::accepted(StatusCode::OK, &accepted, quota))
}

/// Change a cell's share of a project's quota.
///
/// VMs that are created directly in the cell use this share, so the cell can create VMs while it is disconnected.
/// VMs that are created through this cluster do not use it.
#[documented(put, path = "/v1/quotas/{project}/cells/{cell}", tag = "quotas",
    params(("project" = String, Path, description = "Name or id of the project"),
        ("cell" = String, Path, description = "Name or id of the cell"), WriteHeaders),
    request_body = LendQuota,
    responses((status = 200, body = Quota)))]
async fn lend(
    State(app): State<Shared>,
    Path((project, cell)): Path<(String, String)>,
    change: Change<LendQuota>,
) -> Result<Answer<Quota>> {
    let Change { body, intent } = change;
    let accepted = ops::quotas::lend(&app, &intent, &project, &cell, &body).await?;
    let state = &accepted.published.state;
    let quota = shown(state, &find(state, &project)?.name);
    Ok(Answer::accepted(StatusCode::OK, &accepted, quota))
}

/// Shares of the project's quota that cells have, by the names of the cells.
fn lent(state: &Model, project: &str) -> BTreeMap<String, BTreeMap<String, u64>> {
    let name = |cell: &ClusterId| {
        state.cells.cells.get(cell).map_or_else(|| cell.to_string(), |cell| cell.name.clone())
    };
    let amounts = |loan: &Loan| {
        loan.in_force.0.iter().map(|(class, amount)| (class.name().to_owned(), *amount)).collect()
    };
    state.cells.loans_of(project).map(|((_, cell), loan)| (name(cell), amounts(loan))).collect()
}

/// In a cell: use and share of the top's quota.
fn borrowed(state: &Model, project: &str) -> BTreeMap<String, QuotaClass> {
    let lent = state.top.as_ref().and_then(|top| top.common.lent.get(project));
    let of = |usage: Option<&Resources>, class: &ResourceClass| usage.map_or(0, |usage| usage.get(class));
    let one = |(class, limit): (&ResourceClass, &u64)| {
        let used = of(state.usage.get(project), class) - of(state.usage_from_top.get(project), class);
        (class.name().to_owned(), QuotaClass { used, limit: Some(*limit) })
    };
    lent.into_iter().flat_map(|lent| lent.0.iter().map(one)).collect()
}

fn shown(state: &Model, project: &str) -> Quota {
    let (limits, usage) = (state.quotas.get(project), state.usage.get(project));
    let of = |class: &ResourceClass| QuotaClass {
        used: usage.map_or(0, |usage| usage.get(class)),
        limit: limits.and_then(|limits| limits.0.get(class).copied()),
    };
    let always = [ResourceClass::Vcpu, ResourceClass::MemoryMb, ResourceClass::DiskGb];
    let vms = ResourceClass::from(quota::VMS.to_owned());
    let named = limits.into_iter().chain(usage).flat_map(|amounts| amounts.0.keys().cloned());
    let classes = always.into_iter().chain([vms]).chain(named);
    Quota {
        project: project.to_owned(),
        classes: classes.map(|class| (class.name().to_owned(), of(&class))).collect(),
        lent: lent(state, project),
        borrowed: borrowed(state, project),
    }
}

impl Listed for Quota {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let names: BTreeSet<String> =
            view.state.all_projects().into_iter().map(|project| project.name).collect();
        let names = names.into_iter().filter(move |name| keys.contains(name));
        Ok(names.map(|name| (name.clone(), shown(view.state, &name))))
    }
}
