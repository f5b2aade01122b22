//! The expected result of each request. This module must not use any code of the daemon.

use super::holders::Holder;
use super::routes::{Route, VM};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// To the top, about its own VM.
    Top,
    /// To the cell, with the top's token.
    Cell,
    /// To the top, about the cell's VM.
    VmRoute,
    /// To the cell, through `/v1/cells/CELL/api` of the top.
    Relay,
}

impl Way {
    pub fn reaches(self, route: Route) -> bool {
        match self {
            Self::Top | Self::Cell => true,
            Self::VmRoute => route.is_below(&[VM]),
            Self::Relay => route.path != "/",
        }
    }
}

/// The release that serves the route in the cell.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Release {
    Current,
    Old,
    OldWithoutRoute,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The handler gets the request.
    Admitted,
    Unauthenticated,
    Forbidden,
    /// The record appears not to exist.
    Hidden,
    /// One of a person's grants is forbidden, and another does not see the record.
    ForbiddenOrHidden,
    /// Any client error, because the route is only for daemons or the cell lacks it.
    Unusable,
}

/// `holder` is `None` for a caller without a token.
pub fn verdict(way: Way, release: Release, route: Route, holder: Option<Holder>) -> Verdict {
    match (way, holder) {
        (Way::Top, _) => in_cluster(route, holder),
        (Way::Cell, _) => {
            in_cell(release, route, holder.filter(|it| it.is_copied(release != Release::Current)))
        }
        (_, None) => Verdict::Unauthenticated,
        (_, Some(holder)) => through_top(way, release, route, holder),
    }
}

/// A person gets the best result of any one grant. Their requests name the project of the VMs.
pub fn verdict_of_grants(way: Way, route: Route, grants: &[Holder]) -> Verdict {
    let usable = grants.iter().filter(|it| it.has_project());
    let all: Vec<_> = usable
        .map(|it| match verdict(way, Release::Current, route, Some(*it)) {
            // For one grant, a cell outside its limit looks like the absent node in the path.
            Verdict::Admitted
                if way == Way::Top && route.is_below(&["/v1/cells/{cell}"]) && !it.has_cell() =>
            {
                Verdict::Hidden
            }
            verdict => verdict,
        })
        .collect();
    match [Verdict::Admitted, Verdict::Unusable].into_iter().find(|best| all.contains(best)) {
        Some(best) => best,
        None if all.iter().all(|it| *it == all[0]) => all[0],
        None => Verdict::ForbiddenOrHidden,
    }
}

fn through_top(way: Way, release: Release, route: Route, holder: Holder) -> Verdict {
    let is_relayed = holder.has_cell() && route.is_relayed();
    if !has_rights(route, holder) || (way == Way::Relay && !is_relayed) {
        return Verdict::Forbidden;
    }
    if way == Way::VmRoute && !(holder.has_cell() && holder.has_project()) {
        return Verdict::Hidden;
    }
    // An old cell would not limit the number of snapshots.
    let takes_snapshot = (route.method, route.path) == ("POST", "/v1/vms/{vm}/snapshots");
    if release != Release::Current && holder.role == "support" && takes_snapshot {
        return Verdict::Forbidden;
    }
    in_cell(release, route, Some(holder))
}

/// A cell limit has no effect within a cell that meets it.
fn in_cell(release: Release, route: Route, holder: Option<Holder>) -> Verdict {
    let holder = holder.map(|it| Holder { region: None, ..it });
    match release {
        Release::Current => in_cluster(route, holder),
        Release::Old => in_cluster(route.as_released(), holder),
        Release::OldWithoutRoute => Verdict::Unusable,
    }
}

fn in_cluster(route: Route, holder: Option<Holder>) -> Verdict {
    if route.scope == "public" {
        return Verdict::Admitted;
    }
    let Some(holder) = holder else { return Verdict::Unauthenticated };
    let is_limited = holder.region.is_some();
    let hides_vm = route.is_about_vm() && (is_limited || !holder.has_project());
    let hides_cell = route.path == "/v1/cells/{cell}" && !holder.has_cell();
    let is_for_daemons = route.is_below(&["/v1/from-top", "/v1/from-cells"])
        || (route.is_below(&["/v1/from-nodes"]) && !route.is_read());
    if !has_rights(route, holder) || (is_limited && !route.respects_cell_limit) {
        Verdict::Forbidden
    } else if hides_vm || hides_cell {
        Verdict::Hidden
    } else if is_for_daemons {
        Verdict::Unusable
    } else {
        Verdict::Admitted
    }
}

fn has_rights(route: Route, holder: Holder) -> bool {
    holder.has_role(route.role)
        && match route.scope {
            "public" | "project" => true,
            "named-project" => holder.has_project(),
            "cluster" => holder.project.is_none(),
            other => panic!("the scope `{other}` needs a rule"),
        }
}
