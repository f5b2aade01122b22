//! Finds and runs `smartctl`.

use std::ffi::OsStr;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use super::reading::Reading;

const SBIN: [&str; 3] = ["/usr/local/sbin", "/usr/sbin", "/sbin"];
const OUTPUT_BYTES_MAX: u64 = 1 << 20;

/// Looks for the program in `search_path`, and then in the sbin directories.
pub fn find(search_path: &OsStr) -> Option<PathBuf> {
    let dirs = std::env::split_paths(search_path).filter(|dir| dir.is_absolute());
    dirs.chain(SBIN.map(PathBuf::from)).map(|dir| dir.join("smartctl")).find(|file| file.is_file())
}

/// Reads one disk, or returns the reason why it has no data. The exit code is ignored, because a failing disk sets it too.
pub fn read(mut program: Command, device: &str, limit: Duration) -> Result<Reading, String> {
    program.args(["--json", "--info", "--health", "--attributes", device]);
    match output(program, limit) {
        Ok(json) => Reading::parse(&json),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
            Err("smartctl did not finish in time. Look for disk errors with `journalctl -k`".to_owned())
        }
        Err(error) => Err(format!("cannot run smartctl: {error}")),
    }
}

fn output(mut program: Command, limit: Duration) -> io::Result<Vec<u8>> {
    // Unlike a pipe, a socket has a time limit for reading.
    let (reader, writer) = UnixStream::pair()?;
    reader.set_read_timeout(Some(limit))?;
    let mut child =
        program.stdin(Stdio::null()).stdout(OwnedFd::from(writer)).stderr(Stdio::null()).spawn()?;
    // The command holds the writing end open.
    drop(program);
    let mut bytes = Vec::new();
    let ended = reader.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes);
    // A process that waits for a disk can outlast the signal, and must not delay the other disks.
    let _ = child.kill();
    let _ = std::thread::Builder::new().spawn(move || child.wait());
    ended.map(|_| bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_path_comes_before_sbin() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("smartctl"), "").unwrap();
        assert_eq!(find(dir.path().as_os_str()), Some(dir.path().join("smartctl")));
    }

    #[test]
    fn hanging_program_gives_no_data() {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", "exec sleep 600", "smartctl"]);
        assert_eq!(
            read(shell, "/dev/simulated", Duration::from_millis(50)).unwrap_err(),
            "smartctl did not finish in time. Look for disk errors with `journalctl -k`"
        );
    }
}
