//! The rules of one update of a host, without I/O.
//!
//! ```text
//!   prepared ─► installing ─► installed ─► rebooting ─► passed
//!                   └─────────────┴───────────┼─► returning ─► failed
//!                                             └──────────────► failed
//! ```
//!
//! Each transition is a list of [`Effect`]s in an order that tolerates a power cut after any of them.

#[cfg(test)]
mod model;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Attempt {
    /// The id of the cluster's update. A host makes one attempt for each.
    pub id: String,
    pub phase: Phase,
    pub old_kernel: String,
    pub new_kernel: Option<String>,
    /// Whether Holm chooses the kernel that boots.
    pub has_rollback: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Phase {
    Prepared,
    Installing,
    Installed,
    /// This boot is to end, and the next one must pass.
    Rebooting {
        boot: String,
    },
    /// This boot has failed the trial, and is to end.
    Returning {
        boot: String,
        failure: Failure,
    },
    Passed,
    Failed(Failure),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Failure {
    pub reason: String,
    pub cause: Cause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Cause {
    /// The new kernel is not tried again without a request.
    Kernel,
    Host,
    /// The cluster has ended the update, and the host has no fault.
    Cluster,
}

/// The present boot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Boot {
    pub id: String,
    pub kernel: String,
    /// The attempt that the kernel's command line names.
    pub trial: Option<String>,
    pub default_kernel: Option<String>,
    /// Whether a request for a trial is unused.
    pub is_armed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    Record(Phase),
    Pin(String),
    Install,
    Arm(String),
    Disarm,
    EndGuard,
}

/// The host's next task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Wait until the guests have left or stopped.
    AwaitTurn,
    /// These effects need no permission from the cluster.
    Apply(Vec<Effect>),
    Reboot,
    Prove {
        is_on_trial: bool,
    },
    /// Reboot with the old kernel.
    Return(Failure),
    Report(Option<Failure>),
}

impl Attempt {
    pub fn next(&self, now: &Boot) -> Task {
        match &self.phase {
            Phase::Prepared => Task::AwaitTurn,
            Phase::Installing => Task::Apply(vec![Effect::Install, Effect::Record(Phase::Installed)]),
            Phase::Installed => Task::Reboot,
            Phase::Rebooting { boot } if *boot == now.id => Task::Reboot,
            Phase::Rebooting { .. } => self.after_reboot(now),
            Phase::Returning { boot, failure } if *boot == now.id => Task::Return(failure.clone()),
            Phase::Returning { failure, .. } => Task::Apply(self.fail(now, failure.cause, &failure.reason)),
            Phase::Passed => Task::Report(None),
            Phase::Failed(failure) => Task::Report(Some(failure.clone())),
        }
    }

    fn after_reboot(&self, now: &Boot) -> Task {
        let Some(new) = &self.new_kernel else { return Task::Prove { is_on_trial: false } };
        let fail = |cause, reason: String| Task::Apply(self.fail(now, cause, &reason));
        match (self.has_rollback, now.kernel == *new) {
            (false, true) => Task::Prove { is_on_trial: false },
            (false, false) => fail(Cause::Host, format!("the boot loader has not started kernel {new}")),
            (true, _) if now.default_kernel.as_ref() == Some(new) => Task::Apply(self.pass()),
            (true, true) if self.is_on_trial(now) => Task::Prove { is_on_trial: true },
            (true, _) if now.is_armed => fail(
                Cause::Host,
                format!(
                    "the boot loader has ignored the request to try kernel {new}. Check that the firmware starts this host's GRUB"
                ),
            ),
            (true, _) => fail(
                Cause::Kernel,
                format!("kernel {new} has panicked or hung, or the host was reset during its trial"),
            ),
        }
    }

    pub fn is_on_trial(&self, now: &Boot) -> bool {
        now.trial.as_ref() == Some(&self.id) && now.default_kernel != self.new_kernel
    }

    /// Whether the host is between its installation and its result.
    pub fn is_under_way(&self) -> bool {
        !matches!(self.phase, Phase::Prepared | Phase::Passed | Phase::Failed(_))
    }

    fn kernel_to_try(&self) -> Option<String> {
        self.new_kernel.clone().filter(|_| self.has_rollback)
    }

    fn pin_old(&self) -> impl Iterator<Item = Effect> {
        self.has_rollback.then(|| Effect::Pin(self.old_kernel.clone())).into_iter()
    }

    /// Without the pin, the installation would make the new kernel the default.
    pub fn begin(&self) -> Vec<Effect> {
        self.pin_old().chain([Effect::Record(Phase::Installing)]).collect()
    }

    /// The installation may have changed the menu. The record precedes the trial, so that a kernel that panics gets only one.
    pub fn before_reboot(&self, now: &Boot) -> Vec<Effect> {
        let record = Effect::Record(Phase::Rebooting { boot: now.id.clone() });
        self.pin_old().chain([record]).chain(self.kernel_to_try().map(Effect::Arm)).collect()
    }

    /// Only the pin makes a kernel permanent.
    pub fn pass(&self) -> Vec<Effect> {
        let commit = self.kernel_to_try().into_iter().flat_map(|new| [Effect::Pin(new), Effect::EndGuard]);
        commit.chain([Effect::Record(Phase::Passed)]).collect()
    }

    pub fn fail(&self, now: &Boot, cause: Cause, reason: &str) -> Vec<Effect> {
        let reason = reason.trim_end_matches('.');
        if self.is_on_trial(now) {
            return vec![Effect::Record(Phase::Returning {
                boot: now.id.clone(),
                failure: Failure { reason: reason.into(), cause },
            })];
        }
        let kernel = &now.kernel;
        let reason = match self.phase {
            Phase::Prepared | Phase::Installing => reason.to_owned(),
            Phase::Installed => {
                format!("{reason}. The updates are installed, and the next update will check them")
            }
            _ if self.kernel_to_try().is_some() && *kernel == self.old_kernel => {
                format!(
                    "{reason}. The host returned to kernel {kernel}. Only the kernel is rolled back, and the other updates stay"
                )
            }
            _ if *kernel != self.old_kernel => format!(
                "{reason}. No update was rolled back. To leave kernel {kernel}, boot an earlier one from the menu, and remove the package of the failed one"
            ),
            _ => format!("{reason}. The host booted kernel {kernel}, and no update was rolled back"),
        };
        vec![Effect::Disarm, Effect::Record(Phase::Failed(Failure { reason, cause }))]
    }
}
