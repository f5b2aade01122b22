//! The results of this process's attempts to reach its top.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use holm_model::NodeId;
use holm_model::link::{self, ROUND_TRIP_MAX};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// After this time, a new connection tries the direct way first again.
const DETOUR_LIFETIME: Duration = Duration::from_secs(600);
/// A stall can also come from an outage, so small segments are not used permanently.
const STALL_LIFETIME: Duration = Duration::from_secs(24 * 3_600);

static KNOWN: LazyLock<Mutex<Known>> = LazyLock::new(Mutex::default);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Way {
    #[default]
    Direct,
    Proxy,
    Member(NodeId),
}

#[derive(Default)]
struct Known {
    routes: BTreeMap<String, Route>,
    latest: Way,
    round_trip: Duration,
    is_polled: bool,
}

#[derive(Default)]
struct Route {
    /// The way that has worked, and since when it is preferred.
    way: Option<(Way, Instant)>,
    stalled_at: Option<Instant>,
    failure: Option<String>,
}

impl Route {
    fn preferred(&self) -> Option<Way> {
        self.way.filter(|(_, since)| since.elapsed() < DETOUR_LIFETIME).map(|(way, _)| way)
    }
}

/// The state of the link on one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Status {
    pub is_polled: bool,
    /// Whether the link is too slow or too indirect for a quick test.
    pub is_slow: bool,
    /// The node that carries the link instead.
    pub carrier: Option<NodeId>,
    /// The latest error at each address, unless one of them has none.
    pub failure: Option<String>,
    /// The addresses with an error.
    pub unreached: Vec<String>,
}

pub fn status(addresses: &[String]) -> Status {
    let known = KNOWN.lock();
    let failure =
        |address: &String| Some(format!("{address}: {}", known.routes.get(address)?.failure.as_ref()?));
    Status {
        is_polled: known.is_polled,
        is_slow: known.latest != Way::Direct || !link::allowance(known.round_trip).is_zero(),
        carrier: if let Way::Member(node) = known.latest { Some(node) } else { None },
        failure: addresses.iter().map(failure).collect::<Option<Vec<_>>>().map(|all| all.join(". ")),
        unreached: addresses.iter().filter(|it| failure(it).is_some()).cloned().collect(),
    }
}

fn with<T>(address: &str, work: impl FnOnce(&mut Route) -> T) -> T {
    work(KNOWN.lock().routes.entry(address.to_owned()).or_default())
}

/// The ways to try, in their order. Standby addresses usually lead nowhere, so a node with its own link does not try them through others.
pub fn ways(address: &str, has_proxy: bool, members: Vec<NodeId>) -> Vec<Way> {
    let Status { is_polled, carrier, .. } = status(&[]);
    let preferred = with(address, |route| route.preferred());
    let members = members.into_iter().filter(|_| !is_polled || carrier.is_some()).map(Way::Member);
    let others = [Way::Direct].into_iter().chain(has_proxy.then_some(Way::Proxy)).chain(members);
    preferred.into_iter().chain(others.filter(|way| Some(*way) != preferred)).collect()
}

pub fn note_way(address: &str, way: Way) {
    KNOWN.lock().latest = way;
    with(address, |route| {
        if route.way.map_or(Way::Direct, |(before, _)| before) != way {
            tracing::info!(address, ?way, "the way to the top has changed");
        }
        if route.preferred() != Some(way) {
            route.way = Some((way, Instant::now()));
        }
    });
}

pub fn forget_detours() {
    for (way, _) in KNOWN.lock().routes.values_mut().filter_map(|route| route.way.as_mut()) {
        *way = Way::Direct;
    }
}

pub fn has_worked(address: &str) -> bool {
    with(address, |route| route.way.is_some())
}

/// None after the top has accepted this cell at that address.
pub fn note_failure(address: &str, failure: Option<String>) {
    with(address, |route| route.failure = failure);
}

pub fn note_stall(address: &str) {
    with(address, |route| route.stalled_at = Some(Instant::now()));
}

pub fn needs_small_segments(address: &str) -> bool {
    with(address, |route| route.stalled_at.is_some_and(|at| at.elapsed() < STALL_LIFETIME))
}

pub fn note_round_trip(measured: Duration) {
    if measured <= ROUND_TRIP_MAX {
        KNOWN.lock().round_trip = measured;
    }
}

pub fn round_trip() -> Duration {
    KNOWN.lock().round_trip
}

/// The extra time for a request to the top.
pub fn allowance() -> Duration {
    link::allowance(round_trip())
}

pub fn set_polled(is_polled: bool) {
    KNOWN.lock().is_polled = is_polled;
}
