//! `holm volume create`

use holm_api::{CreateVolume, Volume, VolumeLock};
use hyper::Method;

use crate::args::volume::{Create, Lock};
use crate::commands::Context;
use crate::error::Error;
use crate::output::text;

pub async fn run(cx: &Context, typed: Create) -> Result<(), Error> {
    let lock = match typed.lock {
        Lock::None => VolumeLock::None,
        Lock::PersistentReservation => VolumeLock::PersistentReservation,
    };
    let body = CreateVolume {
        name: typed.name,
        size_gib: typed.size_gib,
        image: typed.image,
        path: typed.path,
        read_only: typed.read_only,
        lock,
        no_backup: typed.no_backup,
    };
    let look = format!("holm volume show {}", body.name);
    let volume: Volume = cx.client.write(Method::POST, "/v1/volumes", &body, &look).await?;
    let name = &volume.name;
    let details = match volume.size_gib {
        Some(gib) => format!("{}. To use it, run `holm vm attach VM {name}`", text::exact_bytes(gib << 30)),
        None => format!("{}, lock {}", volume.path, volume.lock),
    };
    let backup = if volume.no_backup { ", and left out of backups" } else { "" };
    cx.output.done(&volume, &format!("volume {name} created{backup}: {details}"))
}
