//! Carries out the [effects](crate::attempt::Effect) of an attempt, and keeps its record.

use std::collections::BTreeSet;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::apt::{self, Change};
use crate::attempt::{Attempt, Boot, Cause, Effect, Phase};
use crate::boot;
use crate::error::{Error, failed};
use crate::host::Host;

/// It is outside the data directory, because it belongs to the operating system, also if the node moves or is restored.
const FILE: &str = "var/lib/holm-updates/record.json";
/// The number of failed kernels that a host remembers.
const FAILED_KERNELS_MAX: usize = 8;
/// The time after a trial's limit in which the daemon can still move or stop the guests.
pub const RETURN_S: u64 = 300;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    pub attempt: Option<Attempt>,
    pub changes: Vec<Change>,
    /// The time limit of the proof.
    pub timeout_s: u64,
    pub before: Baseline,
    /// Whether the host has changed since its last success.
    pub is_unproved: bool,
    /// The failure of that change, unless its kernel was rolled back.
    pub failure: Option<String>,
    /// The latest change of the packages before the last success.
    pub proved_change: Option<SystemTime>,
    /// Each with its reason, the latest first.
    pub failed_kernels: Vec<(String, String)>,
}

/// The abilities that the host must still have after its update. They last until a success, so that a second attempt does
/// not accept the damage of the first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Baseline {
    pub runs_guests: bool,
    pub needs_drbd: bool,
    pub needs_wireguard: bool,
    pub cards: BTreeSet<String>,
    pub has_default_route: bool,
    pub has_top: bool,
    /// The ids of the VMs that ran and were ready.
    pub guests: BTreeSet<String>,
    /// The conditions that the node already had.
    pub conditions: BTreeSet<String>,
}

impl Boot {
    pub fn read(host: &Host, id: String) -> Result<Self, Error> {
        Ok(Self {
            id,
            kernel: host.running_kernel()?,
            trial: host.boot_parameter(boot::TRIAL_PARAMETER)?,
            default_kernel: boot::default_kernel(host)?,
            is_armed: boot::is_armed(host)?,
        })
    }
}

impl Record {
    pub fn read(host: &Host) -> Result<Self, Error> {
        match host.read(FILE)?.as_str() {
            "" => Ok(Self::default()),
            text => {
                serde_json::from_str(text).map_err(|error| failed("read", &host.path(FILE))(error.into()))
            }
        }
    }

    pub fn has_failed(&self, kernel: &str) -> bool {
        self.failed_kernels.iter().any(|(it, _)| it == kernel)
    }

    pub fn write(&self, host: &Host) -> Result<(), Error> {
        host.write(FILE, &serde_json::to_string(self).expect("the record is plain data"), 0o644)
    }

    /// `command` installs the updates in place of apt, unless it is empty.
    pub fn apply(&mut self, host: &Host, effect: Effect, command: &[String]) -> Result<(), Error> {
        let attempt = self.attempt.as_mut().expect("only an attempt has effects");
        match effect {
            Effect::Record(phase) => {
                match (&phase, &attempt.new_kernel) {
                    (Phase::Installing, _) => self.is_unproved = true,
                    (Phase::Passed, new) => {
                        self.failed_kernels
                            .retain(|(it, _)| it != new.as_ref().unwrap_or(&attempt.old_kernel));
                        self.proved_change = apt::changed_at(host);
                        (self.is_unproved, self.failure) = (false, None);
                    }
                    (Phase::Failed(failure), Some(new)) if failure.cause == Cause::Kernel => {
                        self.failed_kernels.retain(|(it, _)| it != new);
                        self.failed_kernels.insert(0, (new.clone(), failure.reason.clone()));
                        self.failed_kernels.truncate(FAILED_KERNELS_MAX);
                        self.failure = (!attempt.has_rollback).then(|| failure.reason.clone());
                    }
                    (Phase::Failed(failure), _) if failure.cause != Cause::Cluster && self.is_unproved => {
                        self.failure = Some(failure.reason.clone())
                    }
                    _ => {}
                }
                let is_installed = matches!(phase, Phase::Installed | Phase::Passed);
                attempt.phase = phase;
                self.write(host)?;
                // Leftovers only take space until the next update.
                _ = is_installed.then(|| apt::discard(host));
                Ok(())
            }
            Effect::Pin(kernel) => boot::pin(host, &kernel),
            Effect::Install => match command {
                [] if self.changes.is_empty() => apt::install(host, &[]),
                [] => {
                    apt::install(host, &self.changes)?;
                    apt::renew_initramfs(host, attempt.new_kernel.as_ref().unwrap_or(&attempt.old_kernel))
                }
                [program, arguments @ ..] => {
                    host.run_logged(host.command(program).args(arguments)).and_then(|()| host.sync())
                }
            },
            Effect::Arm(kernel) => boot::arm(host, &kernel, &attempt.id, self.timeout_s + RETURN_S),
            Effect::Disarm => boot::disarm(host),
            Effect::EndGuard => boot::end_guard(host),
        }
    }
}
