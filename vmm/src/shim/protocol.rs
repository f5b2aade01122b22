//! The protocol between daemon and shim over `shim.sock`: one JSON object a line. A request is answered by
//! one status line, a watch by one at once and one for each change; the end of the stream means that the shim
//! is gone. The protocol stays readable for ever, because shims outlive upgrades of the daemon: operations
//! and fields are added, never changed, and unknown fields are ignored.

use std::path::PathBuf;

use holm_model::Epoch;
use serde::{Deserialize, Serialize};

use crate::hypervisor::ScreenStatus;
use crate::lease::LeaseId;
use crate::usb::{UsbStatus, WantedDevice};
use crate::vm_state::Phase;
pub use crate::vmm_process::client::Endpoint;

/// Version of the protocol.
pub const VERSION: u32 = 1;

/// The tag at the start of [`Status::error`] for a request that the shim cannot parse. It must not change.
pub const TAG_NOT_UNDERSTOOD: &str = "request not understood";
/// The tag at the start of [`Status::error`] for a pause that was attempted and failed. It must not change.
const TAG_PAUSE_FAILED: &str = "vm.pause";

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub v: u32,
    #[serde(flatten)]
    pub op: Op,
}

/// The operation that a request asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
pub enum Op {
    /// Asks for the status; the shim asks the VMM first if it has not done so within the last second.
    Status,
    /// Answers when the guest runs, or the run has ended.
    AwaitStart,
    /// Power button, then power off after `timeout_s`. Answers once begun.
    Stop { timeout_s: u32 },
    /// Power off. Answers once begun.
    Kill,
    /// A status now and after every change.
    Watch,
    /// Binds the run to this lease of the node's lease file. Answers once that is in force; the status has an
    /// error if it is not. A shim that does not know this operation answers with an error too.
    Arm { file: PathBuf, lease: LeaseId },
    /// Frees the run from its lease.
    Disarm,
    /// Pauses the guest until this connection is closed, or for `limit_ms` at most; then a second status says that it runs
    /// on. Answers once the guest is paused. An error that begins with `vm.pause` means that the pause was tried and failed.
    Pause { limit_ms: u64 },
    /// Begins or ends a user's pause, which does not depend on a connection. Responds at once, and then like a watch.
    SetPaused { paused: bool },
    /// Calls the VMM with `body` as JSON. Responds with [`Status::reply`] when the VMM has responded.
    Forward { endpoint: Endpoint, body: String },
    /// Keeps an incomplete receiver alive until this connection is closed.
    HoldReceiver,
    /// Reports that the whole guest has arrived, and when its source paused it, on this host's `CLOCK_BOOTTIME`.
    KeepIncoming { paused_at_ns: Option<u64> },
    /// Lets a guest that has arrived run, or turns its pause into a user's pause. Responds like a watch.
    ResumeIncoming { paused: bool },
    /// Comes with the migration socket of a stopped source. The shim keeps it open, and a stop kills the VMM at once.
    HoldSource,
    /// Undoes [`Op::HoldSource`].
    ReleaseSource,
    /// Has the guest's agent freeze the file systems until this connection is closed, or for `limit_ms` at most. Responds with
    /// [`Status::reply`] once they are frozen, and with an error when the thaw begins.
    Freeze { limit_ms: u64 },
    /// Responds with the agent's list of network interfaces in [`Status::reply`].
    GuestInterfaces,
    /// Has the screen's process replaced if it hangs. Responds at once.
    PingScreen,
    /// Changes a CD, and comes with the open file. Responds with [`Status::reply`] when the screen's process has confirmed it.
    SetCd { drive: usize, iso: Option<Iso> },
    /// Replaces the list of the guest's USB devices. Responds at once with [`Status::reply`].
    SetUsb { devices: Vec<WantedDevice> },
    /// Unplugs the USB controller until this connection is closed. Responds with [`Status::reply`] when the guest has released it.
    ReleaseUsb,
    /// Comes with an empty file in memory, which gets the state of the display. Responds with [`Status::reply`].
    SaveDisplay,
    /// The counterpart of [`Op::SaveDisplay`].
    LoadDisplay,
}

/// The file of a CD. The shim must not ask a disk for its size.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Iso {
    pub path: PathBuf,
    pub size_bytes: u64,
}

/// The state of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub v: u32,
    pub epoch: Epoch,
    pub run: u64,
    pub phase: Phase,
    pub vmm_pid: u32,
    /// How often the guest reset itself in this run.
    pub resets: u64,
    /// The call that the VMM has not answered yet, if that takes longer than it should.
    pub unanswered: Option<PendingCall>,
    /// The lease the run ends with.
    #[serde(default)]
    pub armed: Option<LeaseId>,
    /// Whether this shim makes the guest run again after a failed pause. Shims of earlier releases leave it frozen.
    #[serde(default)]
    pub recovers_pause: bool,
    /// The failed `vm.pause` or `vm.resume` that the shim is repeating. The guest does not run meanwhile.
    #[serde(default)]
    pub pause_failure: Option<String>,
    /// Whether a user has paused the guest.
    #[serde(default)]
    pub paused_by_user: bool,
    /// Whether the guest's file systems may be frozen.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_thaw: bool,
    #[serde(default)]
    pub migration: MigrationTimes,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub screen: Option<ScreenStatus>,
    /// Absent if the run has no USB controller, and from the shims of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usb: Option<UsbStatus>,
    /// The outcome of [`Op::Forward`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<Reply>,
    /// Why the request was not understood or refused; the other fields are true all the same.
    #[serde(default)]
    pub error: Option<String>,
}

/// The measurements of a migration's pause. Shims of earlier releases make none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrationTimes {
    /// When the latest outgoing migration paused the guest, on `CLOCK_BOOTTIME`.
    pub paused_at_ns: Option<u64>,
    /// The whole pause of the migration with which this run began.
    pub pause_us: Option<u64>,
}

/// The outcome of a forwarded call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    /// The body of the VMM's response.
    Done(String),
    /// The VMM's reason for refusing the call.
    Refused(String),
    /// The call was not made, because the guest is paused, starting or stopping.
    NotRunning,
    /// The connection to the VMM broke, so the call may have taken effect.
    Lost,
    /// The guest's agent is serving another request, or memory cannot be added while a device of the screen is dead.
    Busy,
}

/// The kind of a [`Status::error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The shim is too old for the request.
    NotUnderstood,
    /// The pause was attempted and failed.
    PauseFailed,
    /// Any other refusal.
    Refused,
}

impl Status {
    /// Decodes the tag of the error. Running shims of earlier releases report the kind in no other way.
    pub fn error_kind(&self) -> Option<ErrorKind> {
        Some(match self.error.as_deref()? {
            error if error.starts_with(TAG_NOT_UNDERSTOOD) => ErrorKind::NotUnderstood,
            error if error.starts_with(TAG_PAUSE_FAILED) => ErrorKind::PauseFailed,
            _ => ErrorKind::Refused,
        })
    }
}

/// A call that has not received a response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingCall {
    pub call: String,
    pub for_ms: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hypervisor::ExitCause;

    #[test]
    fn lines_of_the_first_version_stay_readable() {
        let cases = [
            (r#"{"v":1,"op":"status"}"#, Op::Status),
            (r#"{"v":1,"op":"await-start"}"#, Op::AwaitStart),
            (r#"{"v":1,"op":"stop","timeout_s":60}"#, Op::Stop { timeout_s: 60 }),
            (r#"{"v":1,"op":"kill"}"#, Op::Kill),
            (r#"{"v":1,"op":"watch","later":true}"#, Op::Watch),
            (
                r#"{"v":1,"op":"arm","file":"/run/holm/lease","lease":7}"#,
                Op::Arm { file: "/run/holm/lease".into(), lease: LeaseId(7) },
            ),
            (r#"{"v":1,"op":"disarm"}"#, Op::Disarm),
            (r#"{"v":1,"op":"pause","limit_ms":5000}"#, Op::Pause { limit_ms: 5000 }),
            (r#"{"v":1,"op":"set-paused","paused":true}"#, Op::SetPaused { paused: true }),
            (
                r#"{"v":1,"op":"forward","endpoint":"add-disk","body":"{}"}"#,
                Op::Forward { endpoint: Endpoint::AddDisk, body: "{}".into() },
            ),
            (
                r#"{"v":1,"op":"forward","endpoint":"add-net","body":"{}"}"#,
                Op::Forward { endpoint: Endpoint::AddNet, body: "{}".into() },
            ),
            (r#"{"v":1,"op":"hold-receiver"}"#, Op::HoldReceiver),
            (r#"{"v":1,"op":"keep-incoming","paused_at_ns":7}"#, Op::KeepIncoming { paused_at_ns: Some(7) }),
            (r#"{"v":1,"op":"resume-incoming","paused":false}"#, Op::ResumeIncoming { paused: false }),
            (r#"{"v":1,"op":"hold-source"}"#, Op::HoldSource),
            (r#"{"v":1,"op":"release-source"}"#, Op::ReleaseSource),
            (r#"{"v":1,"op":"ping-screen"}"#, Op::PingScreen),
            (r#"{"v":1,"op":"set-usb","devices":[]}"#, Op::SetUsb { devices: Vec::new() }),
            (r#"{"v":1,"op":"release-usb"}"#, Op::ReleaseUsb),
            (r#"{"v":1,"op":"save-display"}"#, Op::SaveDisplay),
            (r#"{"v":1,"op":"load-display"}"#, Op::LoadDisplay),
            (
                r#"{"v":1,"op":"set-cd","drive":1,"iso":{"path":"/a","size_bytes":2048}}"#,
                Op::SetCd { drive: 1, iso: Some(Iso { path: "/a".into(), size_bytes: 2048 }) },
            ),
        ];
        for (line, op) in cases {
            assert_eq!(serde_json::from_str::<Request>(line).expect(line), Request { v: 1, op });
        }
        let status: Status = serde_json::from_str(
            r#"{"v":1,"epoch":7,"run":2,"phase":{"ending":"guest-off"},"vmm_pid":3,"resets":0,"unanswered":null}"#,
        )
        .expect("status");
        assert_eq!(status.phase, Phase::Ending(ExitCause::GuestOff));
        assert_eq!(status.armed, None, "an older shim says nothing of leases");
        assert_eq!((status.recovers_pause, status.pause_failure), (false, None));
        let failed = ExitCause::Failed { reason: "why".into() };
        let phases = [
            (r#""starting""#, Phase::Starting),
            (r#""receiving""#, Phase::Receiving),
            (r#""incoming""#, Phase::Incoming),
            (r#"{"ended":"guest-reset"}"#, Phase::Ended(ExitCause::GuestReset)),
            (r#""running""#, Phase::Running),
            (r#""paused""#, Phase::Paused),
            (r#"{"ending":"lease-ended"}"#, Phase::Ending(ExitCause::LeaseEnded)),
            (r#"{"stopping":"requested"}"#, Phase::Stopping(ExitCause::Requested)),
            (r#"{"ending":"host-lost"}"#, Phase::Ending(ExitCause::HostLost)),
            (r#"{"ended":{"failed":{"reason":"why"}}}"#, Phase::Ended(failed)),
        ];
        for (text, phase) in phases {
            assert_eq!(serde_json::from_str::<Phase>(text).expect(text), phase);
        }
    }
}
