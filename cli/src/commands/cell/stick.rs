//! `holm cell stick`: fills the partition for settings in a copy of the installer image. It has no file system, so this needs no root.

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::path::Path;

use holm_api::cell_adoption::FleetSettings;
use hyper::Uri;
use serde::Serialize;

use crate::args::Format;
use crate::args::cell_adoption::Stick;
use crate::commands::{Context, ssh_keys};
use crate::error::Error;
use crate::output;
use crate::progress::Progress;

const HEAD: &[u8] = b"HOLM-SETTINGS 1\n";
const OFFSET_BYTES: u64 = 1 << 20;
const SIZE_BYTES: usize = 1 << 20;
const SECTOR_BYTES: u64 = 512;
/// The field of the GPT header with the number of the last sector.
const LAST_SECTOR_AT: u64 = SECTOR_BYTES + 32;

#[derive(Serialize)]
struct Settings<'a> {
    #[serde(flatten)]
    fleet: FleetSettings,
    proxy: Option<&'a str>,
    ssh_keys: Vec<String>,
}

pub async fn run(cx: &Context, typed: &Stick) -> Result<(), Error> {
    let (out, proxy) = (typed.out.display(), typed.proxy.as_deref());
    if typed.out.symlink_metadata().is_ok() {
        return Err(Error::usage(
            format!("{out} already exists"),
            "give --out the name of a new file, and then copy that to the stick with `dd`",
        ));
    }
    proxy.map(check_proxy).transpose()?;
    let ssh_keys = typed.ssh_key.iter().map(|file| ssh_keys::read(file)).collect::<Result<_, _>>()?;
    let image = open(&typed.image)?;
    let settings = Settings { fleet: cx.client.get("/v1/cell-spares/settings").await?, proxy, ssh_keys };
    let json = serde_json::to_string(&settings).expect("the settings are plain data") + "\n";
    let mut bytes = [HEAD, json.as_bytes()].concat();
    if bytes.len() > SIZE_BYTES {
        return Err(Error::usage("the settings are larger than 1 MiB", "name fewer SSH keys"));
    }
    bytes.resize(SIZE_BYTES, 0);
    let progress = Progress::new();
    progress.step("copying the image");
    write(image, &bytes, &typed.out)
        .map_err(|error| Error::failed(format!("cannot write {out}: {error}")))?;
    drop(progress);
    output::warn(&warnings(&settings));
    output::print(&match cx.output.format {
        Format::Table => {
            format!(
                "wrote {out}. Its machines dial {}\nCopy it to a stick with `dd if=FILE of=/dev/STICK bs=4M conv=fsync`\n",
                settings.fleet.top.addresses.join(", ")
            )
        }
        Format::Name => format!("{out}\n"),
        _ => json,
    })
}

fn check_proxy(text: &str) -> Result<(), Error> {
    let is_plain = text.chars().all(|it| it.is_ascii_alphanumeric() || "-._~:/@%[]".contains(it));
    match text.parse::<Uri>().is_ok_and(|it| matches!(it.scheme_str(), Some("http" | "https"))) && is_plain {
        true => Ok(()),
        false => Err(Error::usage(
            "--proxy is not a valid URL",
            "use the form http://HOST:PORT, and percent-encode a password",
        )),
    }
}

fn open(path: &Path) -> Result<File, Error> {
    let file = File::open(path)
        .map_err(|error| Error::failed(format!("cannot read {}: {error}", path.display())))?;
    let (mut head, mut last) = ([0; HEAD.len()], [0; 8]);
    let read = file
        .read_exact_at(&mut head, OFFSET_BYTES)
        .and_then(|()| file.read_exact_at(&mut last, LAST_SECTOR_AT));
    if read.is_err() || head != HEAD {
        return Err(Error::usage(
            format!("{} is not an installer image of Holm", path.display()),
            "name the unpacked file holm-VERSION.img",
        ));
    }
    if file.metadata()?.len() / SECTOR_BYTES <= u64::from_le_bytes(last) {
        return Err(Error::usage(
            format!("{} is incomplete", path.display()),
            "copy it again, and compare it with SHA256SUMS",
        ));
    }
    Ok(file)
}

/// The file gets its name only when it is complete.
fn write(mut image: File, settings: &[u8], out: &Path) -> io::Result<()> {
    let partial = out.with_added_extension("partial");
    let written = File::create(&partial).and_then(|mut copy| {
        io::copy(&mut image, &mut copy)?;
        copy.write_all_at(settings, OFFSET_BYTES)?;
        copy.sync_all()?;
        std::fs::rename(&partial, out)
    });
    written.inspect_err(|_| drop(std::fs::remove_file(&partial)))
}

fn warnings(Settings { fleet, proxy, .. }: &Settings<'_>) -> Vec<String> {
    let all = [
        (
            fleet.top.addresses.iter().all(|it| it.parse::<SocketAddr>().is_ok()),
            "the stick has only IP addresses of the top. To use it behind NAT or after a move, first run `holm cell standby NAME:PORT`",
        ),
        (
            fleet.top.fingerprint.is_none(),
            "the top is open, so its cells will not encrypt their links. First run `holm access close`",
        ),
        (
            fleet.release_keys.is_empty(),
            "the top has no key in /etc/holm/release-keys, so the machines cannot be upgraded without a shell",
        ),
        (
            proxy.is_some_and(|it| it.contains('@')),
            "anyone who has the stick can read the password of the proxy",
        ),
    ];
    all.into_iter().filter(|(holds, _)| *holds).map(|(_, text)| text.to_owned()).collect()
}
