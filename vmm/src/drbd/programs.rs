//! Runs the programs of drbd-utils and `modprobe`, each with a time limit.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::{Error, Unavailable};

/// The exit code of `drbdsetup` when the resource's state does not allow a change, for example because a device is open.
pub const STATE_REFUSED: i32 = 11;

const LIMIT: Duration = Duration::from_secs(30);
/// `drbdsetup-84` is not in the search path. `drbdsetup` would run it, at the cost of another `exec`.
const DIRS: [&str; 7] = [
    "/usr/lib/drbd",
    "/lib/drbd",
    "/usr/local/lib/drbd",
    "/usr/sbin",
    "/sbin",
    "/usr/local/sbin",
    "/usr/bin",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Drbdsetup,
    Drbdmeta,
    Modprobe,
}

impl Program {
    fn name(self) -> &'static str {
        match self {
            Self::Drbdsetup => "drbdsetup-84",
            Self::Drbdmeta => "drbdmeta",
            Self::Modprobe => "modprobe",
        }
    }

    pub fn find(self) -> Result<PathBuf, Unavailable> {
        let found = DIRS.iter().map(|dir| Path::new(dir).join(self.name())).find(|path| path.exists());
        found.ok_or(if self == Self::Modprobe { Unavailable::NoModprobe } else { Unavailable::NoUtilities })
    }

    /// Runs the program, and returns its output.
    ///
    /// The process inherits `lock`. If the caller is killed, the next caller therefore waits until the process has ended.
    pub fn run(self, arguments: &[&str], lock: Option<&File>) -> Result<String, Error> {
        let words = arguments.iter().copied().filter(|word| !word.starts_with("--"));
        let command = [self.name()].into_iter().chain(words).collect::<Vec<_>>().join(" ");
        let (mut child, mut reader) = match spawn(&self.find()?, arguments, lock) {
            Ok(spawned) => spawned,
            Err(source) => return Err(Error::Spawn { command, source }),
        };
        let mut output = Vec::new();
        if reader.read_to_end(&mut output).is_err() {
            // A process that waits in the kernel can outlast the signal.
            let _ = child.kill();
            let _ = std::thread::Builder::new().spawn(move || child.wait());
            return Err(Error::TimedOut { command, limit_s: LIMIT.as_secs() });
        }
        let (status, output) = (child.wait()?, String::from_utf8_lossy(&output));
        if status.success() {
            return Ok(output.into_owned());
        }
        let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
        Err(Error::Failed { command, exit_code: status.code(), output })
    }
}

fn spawn(path: &Path, arguments: &[&str], lock: Option<&File>) -> io::Result<(Child, UnixStream)> {
    // Unlike a pipe, a socket has a time limit for reading.
    let (reader, writer) = UnixStream::pair()?;
    reader.set_read_timeout(Some(LIMIT))?;
    let child = Command::new(path)
        .args(arguments)
        .stdin(lock.map(File::try_clone).transpose()?.map_or_else(Stdio::null, Stdio::from))
        .stdout(OwnedFd::from(writer.try_clone()?))
        .stderr(OwnedFd::from(writer))
        .spawn()?;
    Ok((child, reader))
}
