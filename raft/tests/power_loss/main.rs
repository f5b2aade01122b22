//! Power loss under load: everything that the store acknowledged is there afterwards, also after a kill. Two more tests
//! prove that a loss would be noticed: without fsync, or with unsplit values, the test fails.
//!
//! `HOLM_POWER_CUTS=50 cargo test -p holm-raft --test power_loss -- --nocapture` makes more cuts than the 10 of CI.

mod image;
mod loader;

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use holm_raft::{Identity, faults, store};
use holm_testing::{skip, skips_without};
use image::Image;
use loader::VoteTerm;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use openraft::entry::RaftEntry;
use openraft::storage::{RaftLogReader, RaftLogStorage};
use serde::{Deserialize, Serialize};

const DIR: &str = "HOLM_POWER_LOSS_DIR";
const FAULT: &str = "HOLM_POWER_LOSS_FAULT";
const CHECK: &str = "HOLM_POWER_LOSS_CHECK";
const FORMAT: &str = "HOLM_POWER_LOSS_FORMAT";
/// Number of cuts on one store before a new store is used.
const CUTS_A_STORE: usize = 5;

/// The format of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Segments,
    FirstRelease,
    /// The log is being moved from the first release's format to segments when the power fails.
    Takeover,
}

/// Format and planted fault of a loader process.
#[derive(Clone, Copy, Debug)]
struct Load {
    format: Format,
    fault: Option<&'static str>,
}

/// Writes that the loader reported as durable.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Acknowledged {
    entry: Option<u64>,
    entries: u64,
    vote: u64,
    purged: Option<u64>,
}

struct Loader(Child);

impl Drop for Loader {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Not a test by itself: the other tests start it as a process of its own, to load a store or to check it. A check,
/// too, may end the process, as a damaged store must.
#[test]
#[ignore = "the tests beside it start it as a process of its own"]
fn child() {
    let Some(dir) = std::env::var_os(DIR) else { return };
    match std::env::var(FAULT).as_deref() {
        Ok("skip-sync") => faults::skip_sync(),
        Ok("whole-values") => faults::keep_values_whole(),
        _ => {}
    }
    let format = std::env::var(FORMAT).unwrap();
    if format != "Segments" {
        faults::make_clusters_of_the_first_release();
    }
    let runtime = tokio::runtime::Runtime::new().unwrap();
    if let Ok(acknowledged) = std::env::var(CHECK) {
        let acknowledged = serde_json::from_str(&acknowledged).unwrap();
        let checked = runtime.block_on(check(Path::new(&dir), &acknowledged));
        checked.unwrap_or_else(|error| panic!("{error:#}"));
    } else {
        let ended = runtime.block_on(loader::load(Path::new(&dir), format == "Takeover"));
        println!("\nENDED {ended:?}");
    }
}

#[test]
fn nothing_acknowledged_is_lost_when_the_power_fails() {
    expect_no_loss("nothing_acknowledged_is_lost_when_the_power_fails", Format::Segments, 10);
}

#[test]
fn the_first_release_loses_nothing_acknowledged_when_the_power_fails() {
    let name = "the_first_release_loses_nothing_acknowledged_when_the_power_fails";
    expect_no_loss(name, Format::FirstRelease, 5);
}

#[test]
fn nothing_acknowledged_is_lost_when_the_power_fails_during_a_takeover() {
    let name = "nothing_acknowledged_is_lost_when_the_power_fails_during_a_takeover";
    expect_no_loss(name, Format::Takeover, 10);
}

fn expect_no_loss(test: &str, format: Format, cuts: usize) {
    let Some(mut image) = image_or_skip(test) else { return };
    let cuts = std::env::var("HOLM_POWER_CUTS").ok().map_or(cuts, |cuts| cuts.parse().unwrap());
    let mut entries = 0;
    for cut in 0..cuts {
        // A log is moved only once, so each of these cuts needs a new store.
        let number = if format == Format::Takeover { cut * CUTS_A_STORE } else { cut };
        let acknowledged = cut_and_check(&mut image, number, Load { format, fault: None })
            .unwrap_or_else(|error| panic!("cut {cut} of {cuts} lost something: {error:#}"));
        entries += acknowledged.entries;
    }
    eprintln!("{format:?}: {cuts} power cuts, {entries} entries acknowledged, none lost");
}

#[test]
fn nothing_acknowledged_is_lost_when_the_process_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    for round in 0..5 {
        let after = Duration::from_millis(100 + 50 * round);
        let load = Load { format: Format::Segments, fault: None };
        let acknowledged = load_until(|| Ok(()), dir.path(), after, load).unwrap();
        check_apart(dir.path(), &acknowledged, load).unwrap();
    }
}

#[test]
fn without_fsync_the_test_fails() {
    let Some(mut image) = image_or_skip("without_fsync_the_test_fails") else { return };
    expect_loss(&mut image, Load { format: Format::Segments, fault: Some("skip-sync") });
}

#[test]
fn with_unsplit_values_the_test_fails() {
    let Some(mut image) = image_or_skip("with_unsplit_values_the_test_fails") else { return };
    expect_loss(&mut image, Load { format: Format::FirstRelease, fault: Some("whole-values") });
}

fn expect_loss(image: &mut Image, load: Load) {
    const CUTS: usize = 20;
    for cut in 0..CUTS {
        // Each cut gets a new store: damage by one cut must not count for the next.
        if let Err(error) = cut_and_check(image, cut * CUTS_A_STORE, load) {
            eprintln!("{load:?}: cut {cut} was noticed: {error:#}");
            return;
        }
    }
    panic!("{CUTS} power cuts with {load:?} went unnoticed: this test proves nothing");
}

fn image_or_skip(test: &str) -> Option<Image> {
    if skips_without(test, &["mkfs.ext4", "losetup"]) {
        return None;
    }
    // One cut is tried first, so that a kernel without it skips the test instead of failing.
    let usable = Image::new().and_then(|mut image| {
        image.cut_power()?;
        image.unmount()?;
        image.mount()?;
        Ok(image)
    });
    usable.inspect_err(|error| skip(test, format!("{error:#}"))).ok()
}

/// Loads a store, cuts the power, and checks what is left.
fn cut_and_check(image: &mut Image, cut: usize, load: Load) -> Result<Acknowledged> {
    let data_dir = image.mount_point().join(format!("store-{}", cut / CUTS_A_STORE));
    if cut.is_multiple_of(CUTS_A_STORE) {
        for old in std::fs::read_dir(image.mount_point())?.flatten() {
            if old.file_name().to_string_lossy().starts_with("store-") {
                std::fs::remove_dir_all(old.path())?;
            }
        }
    }
    let after = match load.format {
        Format::Takeover => Duration::from_millis(7 * (cut as u64 % 11)),
        _ => Duration::from_millis(150 + 67 * (cut as u64 % 9)),
    };
    let acknowledged = load_until(|| image.cut_power(), &data_dir, after, load)?;
    image.unmount()?;
    image.mount()?;
    check_apart(&data_dir, &acknowledged, load)?;
    Ok(acknowledged)
}

/// Checks the store in a process of its own, since a damaged store may end it.
fn check_apart(data_dir: &Path, acknowledged: &Acknowledged, load: Load) -> Result<()> {
    let checked = child_process(data_dir, load)?.env(CHECK, serde_json::to_string(acknowledged)?).output()?;
    let said = String::from_utf8_lossy(&checked.stderr);
    let why = said
        .lines()
        .filter(|line| !line.trim_start().starts_with("at "))
        .take(6)
        .collect::<Vec<_>>()
        .join(" ");
    ensure!(checked.status.success(), "{acknowledged:?}: {}: {why}", checked.status);
    Ok(())
}

fn child_process(data_dir: &Path, load: Load) -> Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command
        .args(["--ignored", "--exact", "child", "--nocapture", "--test-threads=1"])
        .env(DIR, data_dir)
        .env(FORMAT, format!("{:?}", load.format))
        .env_remove("RUST_BACKTRACE")
        .stdin(Stdio::null());
    if let Some(fault) = load.fault {
        command.env(FAULT, fault);
    }
    Ok(command)
}

/// Runs the loader, calls `cut` some time after the first acknowledgement, or after the takeover has begun, and then
/// kills the loader.
fn load_until(
    cut: impl Fn() -> Result<()>,
    data_dir: &Path,
    after: Duration,
    load: Load,
) -> Result<Acknowledged> {
    let mut loader =
        Loader(child_process(data_dir, load)?.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?);
    let output = loader.0.stdout.take().context("no output")?;
    let (said, lines) = mpsc::channel();
    std::thread::spawn(move || {
        BufReader::new(output).lines().map_while(Result::ok).all(|line| said.send(line).is_ok())
    });

    let mut acknowledged = Acknowledged::default();
    let mut cut_at: Option<Instant> = None;
    let mut is_cut = false;
    loop {
        let patience = Duration::from_secs(30);
        let wait = cut_at.map_or(patience, |at| at.saturating_duration_since(Instant::now()));
        match lines.recv_timeout(if is_cut { patience } else { wait }) {
            // The loader may end without its disk.
            Ok(line) if is_cut && line.starts_with("ENDED") => {}
            Ok(line) => {
                // The time counts from the first acknowledgement, so that there always is something to lose.
                let is_acknowledged = note(&mut acknowledged, &line)?;
                let is_due =
                    if load.format == Format::Takeover { line == "TAKEOVER" } else { is_acknowledged };
                if is_due && cut_at.is_none() {
                    cut_at = Some(Instant::now() + after);
                }
            }
            Err(mpsc::RecvTimeoutError::Timeout) if cut_at.is_some() && !is_cut => {
                silence(&loader.0)?;
                cut()?;
                is_cut = true;
                loader.0.kill()?;
            }
            Err(mpsc::RecvTimeoutError::Timeout) => bail!("the loader says nothing"),
            Err(mpsc::RecvTimeoutError::Disconnected) if is_cut => break,
            Err(mpsc::RecvTimeoutError::Disconnected) => bail!("the loader ended by itself"),
        }
    }
    loader.0.wait()?;
    Ok(acknowledged)
}

/// Stops the loader's threads where they are. A host without power reports nothing more; here the kernel lives on, and
/// reports a sync that is under way at the cut as a success if the end of the journal comes first. Such a sync returns
/// to a stopped thread.
fn silence(loader: &Child) -> Result<()> {
    kill(Pid::from_raw(i32::try_from(loader.id())?), Signal::SIGSTOP)?;
    loop {
        let threads = std::fs::read_dir(format!("/proc/{}/task", loader.id()))?.flatten();
        let runs =
            |stat: String| stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with(['R', 'S']));
        let mut states =
            threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok());
        if !states.any(runs) {
            return Ok(());
        }
    }
}

/// Notes an acknowledgement of the loader; true if the line acknowledges an entry.
fn note(acknowledged: &mut Acknowledged, line: &str) -> Result<bool> {
    let Some((word, value)) = line.split_once(' ') else { return Ok(false) };
    match word {
        "ENTRY" => {
            acknowledged.entry = Some(value.parse()?);
            acknowledged.entries += 1;
        }
        "VOTE" => acknowledged.vote = value.parse()?,
        "PURGED" => acknowledged.purged = Some(value.parse()?),
        "ENDED" => bail!("the loader ended by itself: {value}"),
        _ => {}
    }
    Ok(word == "ENTRY")
}

async fn check(data_dir: &Path, acknowledged: &Acknowledged) -> Result<()> {
    let mut log = store::open(data_dir, &Identity::load(data_dir)?)?;
    let state = log.get_log_state().await?;
    let last = state.last_log_id.map(|log_id| log_id.index);
    ensure!(last >= acknowledged.entry, "the log ends at {last:?}");
    let purged = state.last_purged_log_id.map(|log_id| log_id.index);
    ensure!(purged >= acknowledged.purged, "purged up to {purged:?} only");
    let vote = log.read_vote_term().await?;
    ensure!(vote >= acknowledged.vote, "the vote is of term {vote}");
    let first = purged.map_or(0, |purged| purged + 1);
    for index in first..last.map_or(0, |last| last + 1) {
        let read = log.try_get_log_entries(index..=index).await?;
        ensure!(read.first().is_some_and(|entry| entry.index() == index), "no entry {index}");
        ensure!(read[0] == loader::entry(index), "entry {index} is not what was written");
    }
    log.close().await;
    Ok(())
}
