//! The end of a run: why the VMM exited in words, the record of the exit on disk, and the files that the shim
//! removes.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::setup::note;
use super::{KILL_MARK, cgroup, surroundings};
use crate::durable::FORMAT;
use crate::hypervisor::ExitCause;
use crate::lease::ArmedRecord;
use crate::vm_dir::{ExitRecord, ShimRecord, VmDir};
use crate::volume_links;

/// Most tries to write the record of an exit, a second apart.
const RECORD_TRIES: u32 = 10;

/// Says why a VMM exited that was not told to.
pub fn describe_exit(status: ExitStatus, last_words: &str) -> String {
    let how = match (status.code(), status.signal()) {
        (Some(0), _) => "exit code 0: a vCPU crashed, or another program terminated the process".to_owned(),
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(libc::SIGSYS)) => "signal 31: its seccomp filter blocked a system call".to_owned(),
        (None, Some(libc::SIGKILL)) => {
            "signal 9: killed by a user, another program or the OOM killer".to_owned()
        }
        (None, signal) => format!("signal {}", signal.unwrap_or(0)),
    };
    match last_words {
        "" => format!("Cloud Hypervisor exited unexpectedly ({how})"),
        words => format!("Cloud Hypervisor exited unexpectedly ({how}). Its last output was: {words}"),
    }
}

/// The record of an exit that happens now.
pub fn exit_of(record: &ShimRecord, cause: ExitCause) -> ExitRecord {
    let ended_at_ms = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX));
    ExitRecord {
        version: FORMAT,
        epoch: record.epoch,
        run: record.run,
        boot_id: record.boot_id,
        cause,
        ended_at_ms,
    }
}

/// Writes down how the run ended; false when that is not possible. A full disk must not lose the record, so
/// the shim tries for a while; the VMM is gone by now.
pub fn record_exit(dir: &VmDir, exit: &ExitRecord) -> bool {
    if let Err(e) = volume_links::keep_only(dir, &[]) {
        note(&format!("cannot remove the links to the VM's volumes: {e}"));
    }
    dir.free_reserve();
    for _ in 0..RECORD_TRIES {
        match dir.set_exit(exit) {
            Ok(()) => return true,
            Err(e) => note(&format!("cannot write exit.json: {e}")),
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    false
}

/// Removes sockets and cgroup.
pub fn clean_up(run_dir: &Path, record: &ShimRecord) {
    for socket in [&record.api_socket, &record.control_socket, &record.console_socket] {
        let _ = std::fs::remove_file(socket);
    }
    surroundings::remove(run_dir);
    let _ = ArmedRecord::remove(run_dir);
    let _ = std::fs::remove_file(run_dir.join(KILL_MARK));
    let _ = std::fs::remove_dir(run_dir);
    if let Some(group) = &record.cgroup {
        cgroup::leave(group);
    }
}
