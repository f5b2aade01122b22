//! `holm volume set`

use holm_api::{PatchVolume, Volume};
use hyper::Method;

use crate::args::volume::{Backup, Set};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &Set) -> Result<(), Error> {
    let (target, look) =
        (path::of("volumes", &typed.volume, "")?, format!("holm volume show {}", typed.volume));
    let body = PatchVolume { no_backup: typed.backup == Backup::Off };
    let volume: Volume = cx.client.write(Method::PATCH, &target, &body, &look).await?;
    let result = if volume.no_backup {
        "is left out of backups. Its last backup, if it has one, does not expire while backups are off"
    } else {
        "is included in the next backup of its VM. Its earlier backups then expire as usual, so restore any that you need first"
    };
    cx.output.done(&volume, &format!("volume {} {result}", volume.name))
}
