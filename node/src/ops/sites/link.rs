//! The limits of the site's link.

use holm_api::site::Link;
use holm_model::Command;
use holm_model::access::AccessRole;
use holm_model::backup::Limits;
use holm_model::command::FleetChange;

use crate::app::App;
use crate::ops::backups::calendar;
use crate::ops::{Accepted, Basis, Failure, Intent, Result, perform};

pub async fn set(app: &App, intent: &Intent, link: &Link) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let limits = read(link)?;
    perform(&app.raft, intent, Basis::Local, |_| {
        Ok(Command::ChangeFleet(Box::new(FleetChange::SetLink(limits.clone()))))
    })
    .await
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
    }
}
