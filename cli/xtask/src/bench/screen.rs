//! Costs of `holmd screen` with a still picture. The benchmark acts as its shim and as a viewer, so it needs no KVM.

use std::fs::File;
use std::io::{BufReader, ErrorKind, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use holm_screen::display::{Mode, registers_for};
use holm_screen::process::{INSPECTION_PERIOD, Resources, VIEWER_SOCKET};
use procfs::process::{MMPermissions, Process};

use super::load;
use super::report::{Measurement, Report};
use crate::workspace::{self, Programs};

const INSTALLER: &str = "docs/images/screen-installer.png";
/// The exit code of a release that has no screens.
const UNKNOWN_COMMAND: i32 = 2;
const START_LIMIT: Duration = Duration::from_secs(30);
/// A process that has sent no data for this long has completed its response.
const QUIET: Duration = Duration::from_secs(2);
/// The handshake, and ZRLE as the only encoding.
const GREETING: &[u8] = b"RFB 003.008\n\x01\x01\x02\0\0\x01\0\0\0\x10";

/// Observes the process for `time` with a viewer, and as long without one.
///
/// # Errors
/// When the picture cannot be read, or the process ends.
pub fn measure(
    programs: &Programs,
    picture: Option<&Path>,
    time: Duration,
    report: &mut Report,
) -> anyhow::Result<()> {
    let path = picture.map_or_else(|| workspace::root().join(INSTALLER), Path::to_owned);
    let (width, height, pixels) = read_picture(&path)
        .with_context(|| format!("cannot read {}. Pass a PNG file with --picture", path.display()))?;
    let dir = tempfile::tempdir()?;
    let resources = Resources::new(&[], |name| UnixListener::bind(dir.path().join(name)))?;
    resources.show(width, height, &pixels)?;
    let (mut control, input) = resources.prepare()?;
    let mut child = Command::new(&programs.holmd).arg("screen").arg(dir.path()).stdin(input).spawn()?;
    let observed = control
        .wait(0, START_LIMIT)
        .context("it did not start")
        .and_then(|_| observe(&Process::new(child.id().try_into()?)?, dir.path(), [width, height], time));
    // An ended process has no wake-ups either.
    let responded = control.ping().and_then(|request| control.wait(request, START_LIMIT));
    child.kill()?;
    let status = child.wait()?;
    if status.code() == Some(UNKNOWN_COMMAND) {
        report.note("the screen is not measured, because this holmd has no screens".to_owned());
        return Ok(());
    }
    let failure = || format!("cannot measure `holmd screen` ({status})");
    let measurements = observed.with_context(failure)?;
    responded.with_context(failure)?;
    report.add(measurements);
    Ok(())
}

fn observe(
    process: &Process,
    dir: &Path,
    size: [u16; 2],
    time: Duration,
) -> anyhow::Result<Vec<Measurement>> {
    let request = |is_incremental: bool| {
        [[3, u8::from(is_incremental)], [0, 0], [0, 0], size[0].to_be_bytes(), size[1].to_be_bytes()].concat()
    };
    let mut viewer = UnixStream::connect(dir.join(VIEWER_SOCKET))?;
    response_bytes(&mut viewer, GREETING, QUIET)?;
    let full_bytes = response_bytes(&mut viewer, &request(false), QUIET)?;
    ensure!(full_bytes > 0, "the viewer received no picture");

    let (cpu_s, start) = (load::cpu_s(process.pid)?, Instant::now());
    let still_bytes = response_bytes(&mut viewer, &request(true), time)?;
    let share = (load::cpu_s(process.pid)? - cpu_s) / start.elapsed().as_secs_f64();
    let private_kib = process.status()?.rssanon.context("the kernel does not report private memory")?;
    let relocated = relocated_bytes(process).map(|bytes| {
        let (mib, note) =
            (bytes as f64 / f64::from(1 << 20), "part of its memory; much larger in a debug build");
        Measurement::number("screen: relocated data of holmd", "MiB private", mib, note)
    });

    drop(viewer);
    thread::sleep(QUIET);
    let before = context_switches(process)?;
    thread::sleep(time);
    let wake_ups = (context_switches(process)? - before) as f64 * 60.0 / time.as_secs_f64();
    let picture = format!("target ≤ 100; {} × {}", size[0], size[1]);
    let mut measurements = vec![
        Measurement::number(
            "screen: wake-ups without a viewer",
            "/min",
            wake_ups,
            "target 0; its process, without a guest",
        ),
        Measurement::number(
            "screen: added wake-ups of the shim",
            "/min",
            60.0 / INSPECTION_PERIOD.as_secs_f64(),
            "calculated, not measured; checks for a frozen process",
        ),
        Measurement::number(
            "screen: memory with a viewer",
            "MiB private",
            private_kib as f64 / 1024.0,
            "target ≤ 5, without the pixels",
        ),
        Measurement::number("screen: updates of a still picture", "bytes", still_bytes as f64, "target 0"),
        Measurement::number(
            "screen: processor for a still picture",
            "% of a core",
            share * 100.0,
            "target ≤ 2",
        ),
        Measurement::number("screen: full picture", "kB", full_bytes as f64 / 1e3, &picture),
    ];
    measurements.extend(relocated);
    Ok(measurements)
}

/// The pages that the loader has changed and then made read-only. Only root may read the mappings of this process.
fn relocated_bytes(process: &Process) -> Option<u64> {
    let maps = process.smaps().ok()?.0;
    let constant = maps.iter().filter(|map| map.inode != 0 && !map.perms.contains(MMPermissions::WRITE));
    Some(constant.filter_map(|map| map.extension.map.get("Anonymous")).sum())
}

/// Counts the bytes that arrive before a pause of `quiet`.
fn response_bytes(viewer: &mut UnixStream, request: &[u8], quiet: Duration) -> anyhow::Result<usize> {
    viewer.set_read_timeout(Some(quiet))?;
    viewer.write_all(request)?;
    let mut response = Vec::new();
    match viewer.read_to_end(&mut response) {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(response.len()),
        other => bail!("the screen disconnected its viewer: {other:?}"),
    }
}

fn context_switches(process: &Process) -> anyhow::Result<u64> {
    let mut sum = 0;
    for thread in process.tasks()? {
        let status = thread?.status()?;
        for count in [status.voluntary_ctxt_switches, status.nonvoluntary_ctxt_switches] {
            sum += count.context("the kernel does not count context switches")?;
        }
    }
    Ok(sum)
}

/// The width, the height and the pixels as BGRX.
fn read_picture(path: &Path) -> anyhow::Result<(u16, u16, Vec<u8>)> {
    let mut decoder = png::Decoder::new(BufReader::new(File::open(path)?));
    decoder.set_transformations(png::Transformations::normalize_to_color8());
    let mut reader = decoder.read_info()?;
    let mut bytes = vec![0; reader.output_buffer_size().context("the picture is too large")?];
    let frame = reader.next_frame(&mut bytes)?;
    let samples = frame.color_type.samples();
    ensure!(samples >= 3, "the picture has no colours");
    let (width, height) = (u16::try_from(frame.width)?, u16::try_from(frame.height)?);
    ensure!(Mode::parse(&registers_for(width, height)).is_some(), "the display has no mode of this size");
    Ok((width, height, bytes.chunks_exact(samples).flat_map(|rgb| [rgb[2], rgb[1], rgb[0], 0]).collect()))
}
