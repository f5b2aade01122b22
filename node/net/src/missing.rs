//! Finds the networks to which this host cannot connect a guest, whether or not it has one on them.

use std::collections::BTreeSet;

use crate::desired::{DesiredState, Kind, Network};
use crate::host::{Error, HostPlan};
use crate::lan;
use crate::names::Scope;
use crate::plan::Change;
use crate::problems::{self, Problem};

/// The numbers of these networks. `now` describes the host after a pass that had `errors`.
pub fn networks(scope: Scope, wanted: &DesiredState, now: &HostPlan, errors: &[Error]) -> BTreeSet<u16> {
    let has_none = errors.iter().any(|error| matches!(error, Error::Tables(_)))
        || problems::of_errors(errors).contains(&Problem::NoPermission);
    // The step remains if the kernel has refused to make the bridge or one of its ports, or to join them.
    let lacks_port = |bridge: String| {
        let (join, mut left) =
            (Change::PutInto { bridge }, now.steps.iter().chain(now.moves.iter().flatten()));
        !errors.is_empty() && left.any(|step| step.change == join)
    };
    let is_missing = |network: &Network| match &network.kind {
        Kind::Nat { .. } => {
            problems::overlap(scope, network, &now.observed).is_some()
                || lacks_port(scope.bridge(network.number))
        }
        Kind::Lan(lan) => {
            lan::obstacle(scope, lan, &now.observed).is_some()
                || now.lans.get(lan).is_some_and(|place| lacks_port(place.bridge.clone()))
        }
    };
    let all = wanted.networks.iter().chain(&wanted.unused);
    all.filter(|network| has_none || is_missing(network)).map(|network| network.number).collect()
}
