//! Runs the host's programs. Their output goes to files, so that they can survive the end of the daemon.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use crate::error::{Error, failed};

/// The time limit of a program that only reads.
const QUERY_LIMIT: Duration = Duration::from_secs(300);

/// Returns true when the work is no longer wanted.
pub type Interrupt<'a> = &'a dyn Fn() -> bool;

/// Runs a program that changes nothing, and returns its output. It ends with the daemon, because apt can compute for many seconds.
pub fn query(command: &mut Command) -> Result<String, Error> {
    // SAFETY: the closure makes one system call, and allocates nothing.
    unsafe { command.pre_exec(|| Ok(nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?)) };
    let began = Instant::now();
    match run(command, &|| began.elapsed() > QUERY_LIMIT) {
        Err(Error::Interrupted) => {
            Err(failure(command, format!("no response for {} s", QUERY_LIMIT.as_secs())))
        }
        result => result,
    }
}

/// Runs a program that can be killed at any time, and returns its output.
pub fn run(command: &mut Command, interrupt: Interrupt<'_>) -> Result<String, Error> {
    let mut work = || -> io::Result<_> {
        let buffer = || memfd_create(c"output", MFdFlags::MFD_CLOEXEC).map(File::from);
        let (output, errors) = (buffer()?, buffer()?);
        let mut child =
            command.process_group(0).stdout(output.try_clone()?).stderr(errors.try_clone()?).spawn()?;
        let mut pause = Duration::from_millis(2);
        loop {
            if let Some(status) = child.try_wait()? {
                return Ok(Some((status, read_from(output)?, read_from(errors)?)));
            }
            if interrupt() {
                killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL)?;
                return child.wait().map(|_| None);
            }
            std::thread::sleep(pause);
            pause = (pause * 2).min(Duration::from_millis(200));
        }
    };
    let (status, output, errors) =
        work().map_err(|error| failure(command, error.to_string()))?.ok_or(Error::Interrupted)?;
    if status.success() { Ok(output) } else { Err(failure(command, cause(status, &errors))) }
}

/// Runs a program that must never be killed, and appends its output to `log`. The error quotes none of that output, which can
/// contain the passwords of a command.
pub fn run_logged(command: &mut Command, log: &Path) -> Result<(), Error> {
    let open =
        || File::options().create(true).append(true).mode(0o600).open(log).map_err(failed("open", log));
    match command.process_group(0).stdout(open()?).stderr(open()?).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(failure(command, format!("{status}. See {} on the host", log.display()))),
        Err(error) => Err(failure(command, error.to_string())),
    }
}

fn read_from(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The first error of apt names the cause, and its last one is general.
fn cause(status: ExitStatus, errors: &str) -> String {
    let first = errors.lines().find_map(|line| line.strip_prefix("E: "));
    first.or(errors.trim().lines().last()).map_or_else(|| status.to_string(), str::to_owned)
}

fn failure(command: &Command, cause: String) -> Error {
    // A command that was written as one string has its arguments here.
    let program = command.get_program().to_string_lossy().split(' ').take(1).collect();
    Error::Program { program, cause }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_query_ends_with_the_daemon() {
        let is_tied = |dump: Result<String, Error>| dump.unwrap().contains("Parent death signal: KILL");
        assert!(is_tied(query(Command::new("setpriv").arg("--dump"))));
        assert!(!is_tied(run(Command::new("setpriv").arg("--dump"), &|| false)));
    }
}
