//! Sends the requests of the table, and compares the responses with the oracle.
//!
//! No request may change a cluster. Writes have a malformed body, which fails only after the check of rights. The exception is a
//! write to a VM that must be refused: it has an empty object, so a missing check would stop or delete the VM. Other writes never
//! get one, because a missing check could then reboot the host.

use std::cell::RefCell;

use futures::future::join_all;

use super::client::Client;
use super::fleet::{CELL, Fleet, RELAY};
use super::holders::{Holder, PROJECT};
use super::oracle::{Release, Verdict, Way, verdict, verdict_of_grants};
use super::people::Person;
use super::routes::{Route, SERVER};
use super::tally::Tally;
use crate::daemon::HttpResponse;

/// Outside a full run, each route gets one in so many callers. It shares no factor with the numbers of roles and limits.
const SAMPLE: usize = 7;
/// The id of no record.
const ABSENT: &str = "00000000-0000-7000-8000-000000000001";
/// Adding a tag needs no body, so an admitted request gets a malformed tag instead.
const ADD_TAG: (&str, &str) = ("PUT", "/compute/v2.1/servers/{id}/tags/{key}");
const MALFORMED_TAG: &str = "a,b";
/// Reads that never end, begin work or search the LAN. An unknown parameter stops them after the check of rights.
const COSTLY_READS: [&str; 5] =
    ["/v1/events", "/v1/spares", "/v1/spares/adoption", "/v1/support-bundle", "/v1/vms/{vm}/backup"];
/// Writes that succeed with any body, and change no record.
const HARMLESS_WRITES: [&str; 3] = ["/v1/sessions", "/v1/sign-in-links", "/v1/uploads"];

/// One caller on one way.
struct Column {
    way: Way,
    /// Empty without a credential. Only a person has several.
    grants: Vec<Holder>,
    name: String,
    /// The project of the caller's OpenStack session.
    project_id: String,
    vm_id: String,
    client: Client,
}

impl Column {
    async fn new(fleet: &Fleet, way: Way, holder: Option<Holder>) -> Self {
        let client = fleet.client(if way == Way::Cell { &fleet.cell } else { &fleet.top }, holder);
        let name = holder.map_or_else(|| "anonymous".to_owned(), Holder::name);
        Self::of(fleet, way, name, Vec::from_iter(holder), client).await
    }

    async fn of(fleet: &Fleet, way: Way, name: String, grants: Vec<Holder>, mut client: Client) -> Self {
        // The rows of the OpenStack API show whether the login was rightly accepted or refused.
        let login = client.log_in(&name).await.json;
        let project_id = login["token"]["project"]["id"].as_str().unwrap_or(ABSENT).to_owned();
        let site = if way == Way::Top { &fleet.top } else { &fleet.cell };
        Self { way, grants, name, project_id, vm_id: site.vm_id.clone(), client }
    }

    /// None for a request that this caller does not make.
    fn expected(&self, route: Route, release: Release) -> Option<Verdict> {
        match self.grants[..] {
            _ if !self.way.reaches(route) => None,
            [] | [_] => Some(verdict(self.way, release, route, self.grants.first().copied())),
            // It would end the sign-in.
            _ if route.path == "/v1/sessions/current" => None,
            _ => Some(verdict_of_grants(self.way, route, &self.grants)),
        }
    }

    fn path(&self, route: Route, expected: Verdict) -> String {
        // Nova's deletions ignore their body.
        let would_delete =
            expected == Verdict::Admitted && route.method == "DELETE" && route.is_below(&[SERVER]);
        let segments = route.path.split('/').map(|segment| match segment {
            "{vm}" | "{id}" if route.is_about_vm() && !would_delete => self.vm_id.as_str(),
            "{project}" if route.scope == "named-project" => PROJECT,
            "{project}" => self.project_id.as_str(),
            "{user}" => self.name.as_str(),
            "{cell}" => CELL,
            "{key}" if expected == Verdict::Admitted && (route.method, route.path) == ADD_TAG => {
                MALFORMED_TAG
            }
            _ if segment.starts_with('{') => ABSENT,
            _ => segment,
        });
        let prefix = if self.way == Way::Relay { RELAY } else { "" };
        let is_costly = COSTLY_READS.contains(&route.path)
            && !matches!(expected, Verdict::Hidden | Verdict::ForbiddenOrHidden);
        let query = if is_costly { "?unknown=1" } else { "" };
        format!("{prefix}{}{query}", segments.collect::<Vec<_>>().join("/"))
    }

    /// Returns the response, and whether it is as expected.
    async fn attempt(&mut self, route: Route, expected: Verdict) -> (HttpResponse, bool) {
        let body = match expected {
            _ if route.is_read() => "",
            Verdict::Unauthenticated | Verdict::Forbidden | Verdict::Hidden | Verdict::ForbiddenOrHidden
                if route.is_about_vm() =>
            {
                "{}"
            }
            _ => "{",
        };
        let path = self.path(route, expected);
        let response = self.client.send(route.method, &path, body).await;
        let status = response.status.as_u16();
        let is_right = match expected {
            Verdict::Unauthenticated => status == 401,
            Verdict::Forbidden => status == 403,
            Verdict::ForbiddenOrHidden if status == 403 => true,
            Verdict::Unusable => response.status.is_client_error(),
            // A handler may validate the request before it looks for the VM.
            Verdict::Hidden | Verdict::ForbiddenOrHidden if route.is_about_vm() && status != 404 => {
                let other = self.client.send(route.method, &path.replace(&self.vm_id, ABSENT), body).await;
                response.status.is_client_error() && is_admitted(&response) && other.status == response.status
            }
            Verdict::Hidden | Verdict::ForbiddenOrHidden => status == 404 && !lacks_route(&response),
            Verdict::Admitted => {
                let is_own_cell = self.way == Way::Top && route.path == "/v1/cells/{cell}";
                let exists = (route.is_about_vm() || is_own_cell) && !path.contains(ABSENT);
                let may_succeed = route.is_read() || route.is_below(&HARMLESS_WRITES);
                is_admitted(&response) && (status != 404 || !exists) && (may_succeed || status >= 400)
            }
        };
        (response, is_right)
    }
}

fn lacks_route(response: &HttpResponse) -> bool {
    matches!(response.json["code"].as_str(), Some("no_such_route" | "method_not_allowed"))
}

fn is_admitted(response: &HttpResponse) -> bool {
    !(matches!(response.status.as_u16(), 401 | 403)
        || response.status.is_server_error()
        || lacks_route(response))
}

/// All routes. An old cell shows its administrator which of them it has.
async fn rows(fleet: &Fleet) -> Vec<(Route, Release)> {
    if !fleet.is_old {
        return Route::all().into_iter().map(|route| (route, Release::Current)).collect();
    }
    let mut administrator = Column::new(fleet, Way::Cell, Some(Holder::UNLIMITED)).await;
    let mut rows = Vec::new();
    for route in Route::all() {
        let (response, _) = administrator.attempt(route, Verdict::Admitted).await;
        rows.push((route, if lacks_route(&response) { Release::OldWithoutRoute } else { Release::Old }));
    }
    rows
}

pub async fn run(fleet: &Fleet, ways: &[Way]) {
    let mut columns = Vec::new();
    for way in ways {
        for holder in Holder::all().into_iter().map(Some).chain([None]) {
            columns.push(Column::new(fleet, *way, holder).await);
        }
    }
    sweep(fleet, columns).await;
}

/// A sign-in is valid only on the top.
pub async fn run_for_people(fleet: &Fleet, people: &[Person]) {
    let mut columns = Vec::new();
    for way in [Way::Top, Way::VmRoute, Way::Relay] {
        for person in people {
            let mut client = person.client(fleet);
            client.project = Some(PROJECT);
            columns.push(Column::of(fleet, way, person.name.clone(), person.grants.to_vec(), client).await);
        }
    }
    sweep(fleet, columns).await;
}

async fn sweep(fleet: &Fleet, mut columns: Vec<Column>) {
    // The logins have created the default security groups.
    let before = fleet.contents().await;
    let (rows, tally) = (&rows(fleet).await, &RefCell::new(Tally::default()));
    let stride = if holm_testing::is_full_run() { 1 } else { SAMPLE };
    // Only a few run at once, because the top has few connections to its cell.
    for batch in columns.chunks_mut(SAMPLE) {
        join_all(batch.iter_mut().enumerate().map(|(index, column)| async move {
            for &(route, release) in rows.iter().skip(index % stride).step_by(stride) {
                if let Some(expected) = column.expected(route, release) {
                    let (mut response, mut is_right) = column.attempt(route, expected).await;
                    // A step of the host's clock ends all OpenStack sessions, and clients then log in again.
                    let site = if column.way == Way::Cell { &fleet.cell } else { &fleet.top };
                    if !is_right && response.status == 401 && site.has_corrected_clock().await {
                        column.client.log_in(&column.name).await;
                        (response, is_right) = column.attempt(route, expected).await;
                    }
                    let class = format!("{:?} {expected:?}", column.way);
                    let request = format!("{} {}", route.method, route.path);
                    tally.borrow_mut().add(class, &request, &column.name, &response, is_right);
                }
            }
        }))
        .await;
    }
    let after = fleet.contents().await;
    println!("{} routes, each with 1 in {stride} callers", rows.len());
    tally.take().finish(&before.symmetric_difference(&after).collect::<Vec<_>>());
}
