//! The limits of the site's link.

use holm_api::site::Link;
use holm_model::access::AccessRole;
use holm_model::backup::Limits;
use holm_model::command::FleetChange;
use holm_model::link::{DEFAULT_INTERVAL_S, INTERVAL_S};
use holm_model::version::Feature;
use holm_model::{Command, State};
use holm_node_base::app::App;

use crate::backups::calendar;
use crate::{Accepted, Basis, Failure, Intent, Result, perform};

pub async fn set(app: &App, intent: &Intent, link: &Link) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let limits = read(link)?;
    check_interval("interval_s", link.interval_s)?;
    // A request that keeps the default must not raise the cluster's version.
    let is_supported = app.raft.state().state.supports(Feature::LinkInterval);
    let change = match link.interval_s.filter(|it| is_supported || *it != DEFAULT_INTERVAL_S) {
        Some(interval_s) => FleetChange::SetLinkWithInterval { limits, interval_s },
        None => FleetChange::SetLink(limits),
    };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::ChangeFleet(Box::new(change.clone())))).await
}

/// As [`set`], for a site file, where a missing interval stands for the default.
pub async fn replace(app: &App, intent: &Intent, link: &Link) -> Result<Accepted> {
    set(app, intent, &Link { interval_s: link.interval_s.or(Some(DEFAULT_INTERVAL_S)), ..link.clone() }).await
}

/// The settings in the form of a site file.
pub fn live(state: &State) -> Link {
    Link { interval_s: state.fleet.link_interval_s, ..shown(&state.fleet.link) }
}

/// Spells the settings of a site file as [`live`] does.
pub fn canonical(state: &State, link: &Link) -> Result<Link> {
    let interval_s = link.interval_s.filter(|it| *it != DEFAULT_INTERVAL_S);
    check_interval("interval", interval_s)?;
    // A rollout must not finish the upgrade of a cell.
    if interval_s.is_some() && !state.supports(Feature::LinkInterval) {
        return Err(Failure::invalid("interval", "is not available until the cluster is upgraded")
            .hint("run `holm cluster upgrade`"));
    }
    Ok(Link { interval_s, ..shown(&read(link)?) })
}

fn check_interval(field: &str, interval_s: Option<u32>) -> Result<()> {
    if interval_s.is_some_and(|it| !INTERVAL_S.contains(&it)) {
        return Err(Failure::invalid(field, "must be between 5 seconds and 1 hour"));
    }
    Ok(())
}

pub fn read(link: &Link) -> Result<Limits> {
    if link.window.is_none() && link.time_zone.is_some() {
        return Err(Failure::invalid("time_zone", "applies only to a window"));
    }
    let zone = calendar::checked_zone(link.time_zone.as_deref())?;
    let window = link.window.as_deref().map(|text| calendar::parse_window(text, zone)).transpose()?;
    Ok(Limits { bytes_per_s: link.bandwidth_bytes_per_s.filter(|rate| *rate > 0), window })
}

pub fn shown(limits: &Limits) -> Link {
    Link {
        bandwidth_bytes_per_s: limits.bytes_per_s,
        window: limits.window.as_ref().map(calendar::show_window),
        time_zone: limits.window.as_ref().map(|window| window.time_zone.clone()),
        interval_s: None,
    }
}
