//! Turns the responses of all nodes into findings, without I/O.

use holm_api::check::{Finding, Level, TOP_CHECK};

use crate::cluster::{access, clocks, leader, membership, quorum, states, versions};
use crate::nodes::{conditions, endpoints, hypervisors, limits, nodes, without_smart_data};
use crate::observations::Observations;
use crate::vms::vms;
use crate::{failover, recovery};

/// The checks that depend on where they are made.
const PROBES: &[&str] =
    &["endpoints", "nodes", "membership", "quorum", "leader", "versions", "states", "clocks", TOP_CHECK];

/// Evaluates every check.
pub fn all(observed: &Observations) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(endpoints(observed));
    findings.extend(nodes(observed));
    findings.extend(membership(observed));
    findings.push(quorum(observed));
    findings.push(leader(observed));
    findings.push(versions(observed));
    findings.push(states(observed));
    findings.push(clocks(observed));
    findings.extend(hypervisors(observed));
    findings.extend(conditions(observed));
    let shutdown = observed.cluster.as_ref().and_then(|cluster| cluster.shutdown.clone());
    findings.extend(shutdown.map(|progress| Finding::new("shutdown", Level::Note, progress)));
    findings.extend(limits(observed));
    findings.extend(crate::host_setup::all(observed));
    findings.extend(crate::screens::all(observed));
    findings.extend(without_smart_data(observed));
    findings.extend(failover::all(observed));
    findings.extend(recovery::all(observed));
    findings.extend(crate::replication::all(observed));
    findings.extend(vms(observed));
    findings.extend(crate::restores::unfinished(observed));
    findings
        .extend(observed.time_zone_problems.iter().map(|text| Finding::new("backups", Level::Wrong, text)));
    findings.extend(observed.backup_warnings.iter().map(|text| Finding::new("backups", Level::Note, text)));
    findings.extend(access(observed));
    findings.extend(crate::cells::all(observed));
    findings.extend(
        observed.warnings.iter().map(|warning| Finding::new("scheduler", Level::Note, warning.clone())),
    );
    crate::problems::add(&mut findings, observed);
    if let Some(served) = &observed.served {
        let is_probe = |it: &Finding| PROBES.contains(&it.check.as_str());
        findings.retain(is_probe);
        findings.extend(served.iter().filter(|it| !is_probe(it)).cloned());
    }
    for overlooked in crate::older::overlooked(observed) {
        findings.retain(|it| it.check != overlooked.check || it.level != Level::Ok);
        findings.push(overlooked);
    }
    for (check, cause) in &observed.unread {
        findings.retain(|it| it.check != *check || it.level != Level::Ok);
        findings.push(Finding::unknown(
            check,
            Level::Wrong,
            format!("could not find out: {cause}. Repeat the check"),
        ));
    }
    findings
}
