//! Chooses the role and the project with which a person who has several grants makes a request.

use axum::extract::Request;
use axum::http::{HeaderValue, Uri};
use holm_api::header as holm;
use holm_model::State;
use holm_model::access::AccessRole;
use holm_model::project::DEFAULT;
use holm_node_base::app::App;
use holm_node_ops::cells::vms::look_up;
use holm_node_ops::{Caller, Project, READ_TIMEOUT};
use percent_encoding::percent_decode_str;

/// The record that a path names, as far as it belongs to a cell or a project.
enum Target {
    Cell(String),
    Vm(String),
    /// A move also concerns its destination, which is in the body.
    MovingVm(String),
    /// A list, or a record that the handler looks up within the caller's limits.
    Any,
}

impl Target {
    fn of(uri: &Uri) -> Self {
        let decoded = |name: &str| percent_decode_str(name).decode_utf8_lossy().into_owned();
        match uri.path().split('/').collect::<Vec<_>>()[..] {
            ["", "v1", "cells", cell, ..] => Self::Cell(decoded(cell)),
            ["", "v1", "vms", vm, "move"] => Self::MovingVm(decoded(vm)),
            ["", "v1", "vms", vm, ..] => Self::Vm(decoded(vm)),
            _ => Self::Any,
        }
    }

    fn is_seen_by(&self, state: &State, caller: &Caller, project: &str) -> bool {
        let Ok(project) = Project::new(caller, Some(project.to_owned())) else { return false };
        match self {
            Self::Cell(name) => project.find_cell(state, name).is_some(),
            // An ambiguous name is the handler's to refuse.
            Self::Vm(name) | Self::MovingVm(name) => match look_up(state, &project, name) {
                Ok(None) => false,
                Ok(Some(None)) => project.find_vm(state, name).is_ok(),
                Ok(Some(Some(_))) | Err(_) => true,
            },
            Self::Any => true,
        }
    }
}

/// The caller for `request`. `may` checks a choice against the route. If none fits, the result is the one with the most useful
/// refusal.
///
/// For one VM, that is the highest role there. A list gets the sufficient role that reaches the most cells and projects.
pub async fn choose(
    app: &App,
    caller: Caller,
    request: &mut Request,
    may: &(dyn Fn(&Caller) -> bool + Sync),
) -> Caller {
    let target = Target::of(request.uri());
    let named = request.headers().get(holm::PROJECT).and_then(|it| it.to_str().ok()).map(str::to_owned);
    let uri = request.uri().clone();
    let own = named.or_else(|| caller.project.clone()).unwrap_or_else(|| DEFAULT.to_owned());
    let is_read = request.method().is_safe();
    let is_download = is_read && ["/data", "/file"].iter().any(|end| uri.path().ends_with(end));
    let best = |state: &State| {
        let implied = project_in_path(state, &uri);
        let project = implied.filter(|it| !caller.choices(it).is_empty()).unwrap_or_else(|| own.clone());
        let ranked = caller.choices(&project).into_iter().map(|choice| {
            let reach = || {
                let cells = state.cells.cells.keys().filter(|cell| choice.covers(state, Some(**cell)));
                (choice.cells.is_empty(), cells.count())
            };
            let is_seen = target.is_seen_by(state, &choice, &project);
            let is_allowed = may(&choice);
            // A reader can download only public images, and a limit to cells hides the others of the top.
            let gets_private_image = is_download
                && choice.role >= AccessRole::Operator
                && (choice.cells.is_empty() || matches!(target, Target::Cell(_)));
            let is_wide = is_allowed && !matches!(target, Target::Vm(_));
            let reach = (is_wide && matches!(target, Target::Any | Target::MovingVm(_))).then(reach);
            let sees_all_projects = is_wide && is_read && choice.project.is_none();
            let widest = (reach, sees_all_projects, choice.role, choice.project.is_none());
            ((is_seen, is_allowed, gets_private_image, widest), choice)
        });
        ranked.max_by_key(|(rank, _)| *rank).map(|((is_seen, ..), choice)| (is_seen, choice))
    };
    let mut found = best(&app.raft.state().state);
    // The record may have been created a moment ago, through another node.
    if found.as_ref().is_some_and(|(is_seen, _)| !is_seen)
        && let Ok(published) = app.raft.read(READ_TIMEOUT).await
    {
        found = best(&published.state);
    }
    let Some((_, chosen)) = found else { return caller };
    // Without this, the project of a request would depend on the chosen grant.
    if let Ok(project) = HeaderValue::from_str(chosen.project.as_ref().unwrap_or(&own)) {
        let is_replaced = chosen.project.as_ref().is_some_and(|it| *it != own);
        if is_replaced || !request.headers().contains_key(holm::PROJECT) {
            request.headers_mut().insert(holm::PROJECT, project);
        }
    }
    chosen
}

/// The project that a path of this cluster or of a cell implies.
fn project_in_path(state: &State, uri: &Uri) -> Option<String> {
    let path = holm_api::remote::split(uri.path()).map_or(uri.path(), |(_, path)| path);
    let vm = match path.split('/').collect::<Vec<_>>()[..] {
        ["", "v1", "projects" | "quotas", project, ..] => return Some(project.to_owned()),
        ["", "v1", "vms", vm, ..] => percent_decode_str(vm).decode_utf8_lossy(),
        _ => return None,
    };
    let Ok(id) = vm.parse() else { return Some(vm.split_once('/')?.0.to_owned()) };
    let in_cell = || state.cells.vms().get(&id).map(|vm| vm.project().to_owned());
    state.vms.get(&id).map(|vm| vm.project.clone()).or_else(in_cell)
}
