//! Serves a screen without the daemon, for the tests and for experiments with a bare hypervisor. It is not shipped.
//!
//! `holm-screen-serve DIR ROM [ISO [ISO]]` creates the four sockets in `DIR`, prints each status, and starts the process again
//! if a signal ends it. `holm-screen-serve screen` is that process.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;

use holm_screen::process::{self, Resources};

const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

fn main() -> io::Result<ExitCode> {
    match &Vec::from_iter(std::env::args().skip(1))[..] {
        [mode] if mode == "screen" => return Ok(process::main()),
        [dir, rom, isos @ ..] => supervise(Path::new(dir), &std::fs::read(rom)?, isos)?,
        _ => eprintln!("Usage: holm-screen-serve DIR ROM [ISO [ISO]]"),
    }
    Ok(ExitCode::FAILURE)
}

fn supervise(dir: &Path, rom: &[u8], isos: &[String]) -> io::Result<()> {
    let resources = Resources::new(rom, |name| UnixListener::bind(dir.join(name)))?;
    loop {
        let (mut control, input) = resources.prepare()?;
        for (drive, iso) in isos.iter().enumerate() {
            let file = File::open(iso)?;
            control.insert(drive, file.as_fd(), file.metadata()?.len())?;
        }
        let mut child = Command::new(std::env::current_exe()?).arg("screen").stdin(input).spawn()?;
        println!("started process {}", child.id());
        while let Ok(status) = control.wait(0, YEAR) {
            println!("{status:?}");
        }
        let end = child.wait()?;
        println!("{end}");
        if end.code().is_some() {
            return Ok(());
        }
    }
}
