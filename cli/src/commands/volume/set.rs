//! `holm volume set`

use holm_api::{PatchVolume, ProjectListQuery, Volume};
use hyper::Method;

use crate::args::volume::{Backup, Set};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

pub async fn run(cx: &Context, typed: &Set) -> Result<(), Error> {
    let (target, look) =
        (path::of("volumes", &typed.volume, "")?, format!("holm volume show {}", typed.volume));
    let body = PatchVolume { no_backup: typed.backup == Backup::Off };
    let volume: Volume = cx.client.write(Method::PATCH, &target, &body, &look).await?;
    if volume.vms.is_empty() {
        output::warn(&stand_ins(cx, &volume).await?);
    }
    let result = if volume.no_backup {
        "is left out of backups. Its last backup, if it has one, does not expire while backups are off"
    } else {
        "is included in the next backup of its VM. Its earlier backups then expire as usual, so restore any that you need first"
    };
    cx.output.done(&volume, &format!("volume {} {result}", volume.name))
}

/// The warnings about volumes that a restore has created in place of `volume`, and that have the other setting.
async fn stand_ins(cx: &Context, volume: &Volume) -> Result<Vec<String>, Error> {
    let all: Vec<Volume> = cx.client.list("/v1/volumes", &ProjectListQuery::default()).await?;
    let others = all.iter().filter(|it| it.serial == volume.serial && it.no_backup != volume.no_backup);
    let setting = if volume.no_backup { "off" } else { "on" };
    let warning = |other: &Volume| {
        Some(format!(
            "no VM has volume {}, but VM {} has its restored copy {2}. To change that too, run `holm volume set {2} --backup {setting}`",
            volume.name,
            other.vms.first()?,
            other.name
        ))
    };
    Ok(others.filter_map(warning).collect())
}
