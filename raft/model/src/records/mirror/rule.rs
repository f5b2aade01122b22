//! The rules for replicated disks as switches, with their numbers in `node/FENCING.md`.

use std::str::FromStr;

macro_rules! numbered {
    ($($number:literal $name:ident $text:literal)*) => {
        /// A rule that the model can leave out.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Rule { $(#[doc = $text] $name,)* }

        /// Every rule with its number.
        const NUMBERS: &[(Rule, &str)] = &[$((Rule::$name, $number),)*];
    };
}

numbered! {
    "26" SynchronousFiles "The raw files are written synchronously."
    "27a" GenerationChecked "Apply refuses a command for another generation."
    "27b" CatchUpFirst "A new process uses the record only after a linearizable read."
    "28a" DisconnectBeforeDrop "A node disconnects before it proposes to drop its peer."
    "28b" DropBeforeResume "Held I/O resumes only after the peer is dropped."
    "28c" DropBeforeStart "A guest starts only if the peer is connected or dropped."
    "28d" DropFailedDisk "A primary drops a copy whose disk has failed."
    "28e" SelfDropNeedsPeer "Only a primary that is connected to an UpToDate peer drops its own copy."
    "28f" DropEndsMigration "A drop cancels a migration."
    "28g" OwnerNeedsLease "An owner without a lease does not connect."
    "29a" PrimaryAdmits "Only a primary admits a copy."
    "29b" AdmitBeforeConnect "A copy is admitted before it is connected."
    "29c" OwnAdmission "Each connection by a primary needs its own admission."
    "29d" JoinerDiscards "A joining copy connects with `--discard-my-data`."
    "29e" FencingRestored "Fencing is restored before a primary connects."
    "29f" ConfirmWhenEqual "The primary confirms the copies only when both are UpToDate."
    "30a" SameAttachment "A copy is verified only while it has its recorded attachment."
    "30b" VerifiedIsUpToDate "A copy is verified only while it is UpToDate."
    "30c" VerifiedGoesFirst "An unverified copy does not connect while its peer is verified."
    "30d" DestinationIsProven "The destination of a migration is promoted only if it may also run alone."
    "31a" CompareFirst "An unverified copy starts only after DRBD has compared the copies."
    "31b" CompareNeedsBothDisks "UpToDate counts as a result only if the peer's disk took part."
    "32a" StopWhenEqual "A clean stop is recorded only when both copies are connected and UpToDate."
    "32b" CleanStartsAlone "After a clean stop, either copy may start alone."
    "32c" StartClearsClean "The clean stop is removed from the record before a promotion."
    "33a" KillBeforeResume "A node that steps down kills the VMM first."
    "33b" ResumeToStepDown "A node that steps down resumes I/O without a commit."
    "33c" StepDownFirst "A primary without the claim steps down before it reports its attachment."
    "34" ReplaceOnlyDropped "Only a dropped copy is replaced."
    "35" RecoveryWaits "After a recovery from an older state, the disk waits for an operator."
}

impl Rule {
    /// Every rule, in the order of `node/FENCING.md`.
    pub fn all() -> impl Iterator<Item = Rule> {
        NUMBERS.iter().map(|(rule, _)| *rule)
    }

    /// The rule's number in `node/FENCING.md`.
    pub fn number(self) -> &'static str {
        NUMBERS[self as usize].1
    }
}

impl FromStr for Rule {
    type Err = String;

    fn from_str(number: &str) -> Result<Self, String> {
        Self::all().find(|rule| rule.number() == number).ok_or_else(|| {
            let numbers: Vec<_> = Self::all().map(Self::number).collect();
            format!("{number} is not a rule for replicated disks. Use one of: {}", numbers.join(" "))
        })
    }
}

/// The rules that are in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The rule that is left out, if any.
    pub without: Option<Rule>,
}

impl Rules {
    /// Every rule is in force.
    pub const ALL: Self = Self { without: None };

    /// Whether `rule` is in force.
    pub fn on(self, rule: Rule) -> bool {
        self.without != Some(rule)
    }
}
