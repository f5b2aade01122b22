//! Recovers from a failed pause on behalf of a shim of an earlier release, which would leave its guest frozen.
//!
//! Before such a shim is asked for a pause, a marker file is created in the VM's run directory. It is removed when a pause
//! has succeeded, because the shim then resumes the guest by itself. Whenever a VM with a marker is observed and no
//! request is in progress, the pause is repeated. So a restarted daemon continues the recovery.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use holm_model::VmId;
use parking_lot::Mutex;
use tokio::sync::mpsc;

use super::pause::request;
use crate::hypervisor::Error;
use crate::shim::pause_state::RETRY_PERIOD;
use crate::shim::protocol::ErrorKind;
use crate::vm_files::io_error;
use crate::vm_state::Phase;

const MARKER: &str = "pause-pending";
/// Time limit of a repeated pause, which is released as soon as it has succeeded.
const LIMIT: Duration = Duration::from_secs(3600);

/// The pauses that this daemon is requesting from shims of an earlier release.
#[derive(Clone)]
pub struct PauseRecovery {
    active: Arc<Mutex<HashMap<VmId, Purpose>>>,
    changes: mpsc::UnboundedSender<VmId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Client,
    Recovery,
}

/// A request in progress. If it is dropped with its marker in place, the next observation starts the recovery.
pub struct Attempt {
    owner: PauseRecovery,
    vm: VmId,
    marker: PathBuf,
}

impl PauseRecovery {
    /// Sends the ids of VMs that must be observed again to `changes`.
    pub fn new(changes: mpsc::UnboundedSender<VmId>) -> Self {
        Self { active: Arc::default(), changes }
    }

    /// Records that a pause is about to be requested for a client.
    pub fn attempt(&self, vm: VmId, run_dir: &Path) -> Result<Attempt, Error> {
        let mut active = self.active.lock();
        let marker = run_dir.join(MARKER);
        if active.contains_key(&vm) || marker.exists() {
            let why = "an earlier pause of the guest has not ended yet. Try again";
            return Err(Error::Refused(why.to_owned()));
        }
        std::fs::write(&marker, "").map_err(io_error("cannot write", &marker))?;
        active.insert(vm, Purpose::Client);
        Ok(Attempt { owner: self.clone(), vm, marker })
    }

    /// Starts the recovery if a pause was left unfinished. Returns whether the guest is being recovered.
    pub fn continue_if_needed(&self, vm: VmId, run_dir: &Path, socket: &Path) -> bool {
        let mut active = self.active.lock();
        if let Some(purpose) = active.get(&vm) {
            return *purpose == Purpose::Recovery;
        }
        let marker = run_dir.join(MARKER);
        if !marker.exists() {
            return false;
        }
        active.insert(vm, Purpose::Recovery);
        drop(active);
        crate::task::spawn(recover(Attempt { owner: self.clone(), vm, marker }, socket.to_owned()));
        true
    }
}

impl Attempt {
    /// Records that the guest is not frozen, or that its shim will resume it.
    pub fn needs_no_recovery(self) {
        // A marker that stays causes only another short pause.
        let _ = std::fs::remove_file(&self.marker);
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.owner.active.lock().remove(&self.vm);
        let _ = self.owner.changes.send(self.vm);
    }
}

/// Repeats the pause until it succeeds or the run ends. The shim resumes the guest when the connection is closed.
async fn recover(attempt: Attempt, socket: PathBuf) {
    use io::ErrorKind::{ConnectionRefused, NotFound};
    loop {
        match request(&socket, LIMIT).await {
            // The phase is `Paused` only after a pause has succeeded. In the other phases the run is ending.
            Ok((_, Some(status))) if status.phase != Phase::Running => break,
            Ok((_, Some(status))) if status.error_kind() == Some(ErrorKind::NotUnderstood) => break,
            Err(error) if matches!(error.kind(), NotFound | ConnectionRefused) => break,
            _ => tokio::time::sleep(RETRY_PERIOD).await,
        }
    }
    attempt.needs_no_recovery();
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::UnixListener;

    use super::*;

    /// Responses of a shim of the release before `recovers_pause`.
    const FAILED: &str = r#"{"v":1,"epoch":7,"run":1,"phase":"running","vmm_pid":3,"resets":0,"unanswered":null,"armed":null,"error":"vm.pause: timed out draining block requests"}"#;
    const PAUSED: &str = r#"{"v":1,"epoch":7,"run":1,"phase":"paused","vmm_pid":3,"resets":0,"unanswered":null,"armed":null,"error":null}"#;

    #[tokio::test]
    async fn next_daemon_repeats_the_pause_of_an_old_shim_until_it_succeeds() {
        let dir = tempfile::tempdir_in(holm_testing::short_temp_dir()).expect("directory");
        let (vm, socket) = (VmId(uuid::Uuid::from_u128(1)), dir.path().join("shim.sock"));
        let shim = UnixListener::bind(&socket).expect("socket");

        let killed = PauseRecovery::new(mpsc::unbounded_channel().0);
        killed.attempt(vm, dir.path()).expect("no pause is pending").needs_no_recovery();
        assert!(!killed.continue_if_needed(vm, dir.path(), &socket), "that pause succeeded");
        let attempt = killed.attempt(vm, dir.path()).expect("no pause is pending");
        assert!(!killed.continue_if_needed(vm, dir.path(), &socket), "the client still waits");
        drop(attempt);

        let (changes, mut changed) = mpsc::unbounded_channel();
        let next = PauseRecovery::new(changes);
        for response in [FAILED, PAUSED] {
            assert!(matches!(next.attempt(vm, dir.path()), Err(Error::Refused(_))));
            assert!(next.continue_if_needed(vm, dir.path(), &socket));
            let (reader, mut writer) = shim.accept().await.expect("a request").0.into_split();
            let mut lines = BufReader::new(reader).lines();
            let line = lines.next_line().await.expect("read").expect("a line");
            assert_eq!(line, r#"{"v":1,"op":"pause","limit_ms":3600000}"#);
            writer.write_all(format!("{response}\n").as_bytes()).await.expect("written");
            assert_eq!(lines.next_line().await.expect("read"), None, "the connection is closed");
        }
        assert_eq!(changed.recv().await, Some(vm));
        assert!(!next.continue_if_needed(vm, dir.path(), &socket));
    }
}
