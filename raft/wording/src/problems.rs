//! The headline and the next action of each kind of problem.

use holm_model::alert::{AlertKind, Subject};
use holm_model::names::qualified_name;

/// The command of `holm` that leads on from a problem. It changes nothing.
enum Action {
    /// Shows the subject.
    Show,
    /// These words, followed by the subject's name.
    OnSubject(&'static str),
    /// These words for the cluster. Any other subject is shown.
    OnCluster(&'static str),
    Run(&'static str),
}

/// The present and the past form of the headline, and the action.
fn describe(kind: AlertKind) -> (&'static str, &'static str, Action) {
    use Action::{OnCluster, OnSubject, Run, Show};
    match kind {
        AlertKind::NoQuorum => ("has no quorum", "had no quorum", Run("cluster status")),
        AlertKind::WritesStalled => ("cannot record changes", "could not record changes", Run("check")),
        AlertKind::CellNodeFault => {
            ("has a node that needs a repair", "had a node that needed a repair", OnSubject("cell node list"))
        }
        AlertKind::VmLanMismatch => {
            ("may be cut off from its LAN", "may have been cut off from its LAN", Run("check"))
        }
        AlertKind::VmUsbUnavailable => {
            ("has a problem with a USB device", "had a problem with a USB device", Run("usb list"))
        }
        AlertKind::VmLongPause => {
            ("pauses long for backups or snapshots", "paused long for backups or snapshots", Run("check"))
        }
        AlertKind::LvmUnfiltered => ("needs an LVM filter", "needed an LVM filter", Run("check")),
        AlertKind::NetworkNotIsolated => {
            ("has a network without isolation", "had a network without isolation", Run("check"))
        }
        AlertKind::NetworkUnencrypted => {
            ("has an unencrypted network", "had an unencrypted network", Run("check"))
        }
        AlertKind::VmHypervisorFaulty => (
            "runs on a hypervisor that can lose data",
            "ran on a hypervisor that can lose data",
            Run("check"),
        ),
        AlertKind::HypervisorOutdated => {
            ("has an outdated hypervisor", "had an outdated hypervisor", Run("check"))
        }
        AlertKind::ReleaseIncomplete => {
            ("lacks a part of its release", "lacked a part of its release", Run("check"))
        }
        AlertKind::ClusterOpen => ("is open", "was open", Run("access show")),
        AlertKind::SignInsFailing => {
            ("cannot sign people in", "could not sign people in", Run("access sso show"))
        }
        AlertKind::AuditExportFailing => {
            ("cannot export its audit log", "could not export its audit log", Run("access log-server show"))
        }
        AlertKind::NodeDown => ("is down", "was down", Show),
        AlertKind::NodeUnusable => ("has a fault", "had a fault", Show),
        AlertKind::CellDown => ("is unreachable", "was unreachable", Show),
        AlertKind::DiskFilling => {
            ("is low on disk space", "was low on disk space", Run("vm top --sort disk"))
        }
        AlertKind::VmFailed => ("has failed", "had failed", Show),
        AlertKind::VmFailedOver => ("is failing over", "failed over", Show),
        AlertKind::VmUnprotected => {
            ("has lost its second copy", "had lost its second copy", OnSubject("vm copies show"))
        }
        AlertKind::BackupTooOld => ("needs a backup", "needed a backup", OnSubject("risk show")),
        AlertKind::DiskMissing => ("is missing a disk", "was missing a disk", Show),
        AlertKind::VmNotReady => ("is not ready", "was not ready", OnSubject("vm log")),
        AlertKind::SnapshotsFailing => ("gets no snapshots", "got no snapshots", Show),
        AlertKind::BackupFailed => {
            ("has a failed backup", "had a failed backup", Run("backup status --all-projects"))
        }
        AlertKind::BackupCheckFailed => ("has failed its check", "had failed its check", Show),
        AlertKind::DrillFailed => (
            "has failed its restore drill",
            "had failed its restore drill",
            Run("backup status --all-projects"),
        ),
        AlertKind::OnBattery => ("has lost mains power", "had lost mains power", Show),
        AlertKind::NodeDegraded => ("needs attention", "needed attention", Show),
        AlertKind::DiskFailing => ("has a failing disk", "had a failing disk", Show),
        AlertKind::TaskFailing => ("has a failing background task", "had a failing background task", Show),
        AlertKind::DiskWorn => ("has a worn disk", "had a worn disk", Show),
        AlertKind::DiskUnrecorded => {
            ("has disks that differ from their records", "had disks that differed from their records", Show)
        }
        AlertKind::UpsUnreadable => ("cannot read its UPS", "could not read its UPS", Show),
        AlertKind::UpsBatteryWorn => ("needs a new UPS battery", "needed a new UPS battery", Show),
        AlertKind::PowerAtRisk => (
            "is not prepared for a power failure",
            "was not prepared for a power failure",
            Run("cluster shutdown --dry-run"),
        ),
        AlertKind::VmImpaired => {
            ("has lost its storage or a network", "had lost its storage or a network", Show)
        }
        AlertKind::VmStuck => ("is stuck", "was stuck", Show),
        AlertKind::FailoverImpaired => ("cannot fail over", "could not fail over", OnSubject("risk show")),
        AlertKind::CellUnhealthy => ("reports problems", "reported problems", Show),
        AlertKind::CellWarning => ("reports warnings", "reported warnings", Show),
        AlertKind::RolloutFailed => ("has a failed rollout", "had a failed rollout", Run("rollout list")),
        AlertKind::RolloutDiskLost => {
            ("has deleted disks of a rollout", "had deleted disks of a rollout", Run("trash list"))
        }
        AlertKind::TrashEvicted => {
            ("has lost items of its trash", "had lost items of its trash", Run("events"))
        }
        AlertKind::CellAhead => ("is ahead of its top", "was ahead of its top", Show),
        AlertKind::CellIgnoresTokens => {
            ("ignores the tokens of its top", "ignored the tokens of its top", Show)
        }
        AlertKind::CertificateExpiring => (
            "has a web certificate that expires soon",
            "had an expiring web certificate",
            OnCluster("access web show"),
        ),
        AlertKind::CertificateExpired => {
            ("has an expired web certificate", "had an expired web certificate", OnCluster("access web show"))
        }
        AlertKind::WebUnavailable => ("cannot serve the web page", "could not serve the web page", Show),
        AlertKind::UpgradeFailed => {
            ("has a failed upgrade", "had a failed upgrade", Run("cluster upgrade --status"))
        }
        AlertKind::HostUpdateFailed => ("has a failed update", "had a failed update", Run("node updates")),
        AlertKind::SecurityUpdatesDue => {
            ("needs security updates", "needed security updates", Run("node updates"))
        }
        AlertKind::UpdatesUnknown => ("may need updates", "may have needed updates", Run("node updates")),
        AlertKind::AlertsFailing => {
            ("cannot deliver alerts", "could not deliver alerts", Run("alert target list"))
        }
    }
}

/// Shortens the subject within the cause of a problem. A cause names it, because it is also shown alone.
pub fn with_subject_once(text: String) -> String {
    let mut words = text.split(' ');
    let (Some(noun @ ("VM" | "node")), Some(name)) = (words.next(), words.next()) else { return text };
    // Only some causes include the project in the name.
    [name, name.rsplit('/').next().unwrap_or(name)].iter().fold(text.clone(), |text, name| {
        let subject = format!("{noun} `{name}`");
        text.replace(&format!(". {subject}"), &format!(". The {noun}"))
            .replace(&subject, &format!("the {noun}"))
    })
}

/// A problem and the name of its subject.
pub struct Topic<'a> {
    pub kind: AlertKind,
    pub subject: Subject,
    pub name: &'a str,
    /// The project of a VM.
    pub project: Option<&'a str>,
}

impl Topic<'_> {
    /// A few words that contain no free text, and so are safe in the header of an email.
    pub fn headline(&self) -> String {
        self.sentence(describe(self.kind).0)
    }

    pub fn resolved_headline(&self) -> String {
        self.sentence(describe(self.kind).1) + " (resolved)"
    }

    /// The words of the command to run next.
    pub fn command(&self) -> Vec<String> {
        let (words, takes_name) = match describe(self.kind).2 {
            Action::OnCluster(words) if self.subject == Subject::Cluster => (words, false),
            Action::Show | Action::OnCluster(_) => {
                (self.noun_and_command().1, self.subject != Subject::Cluster)
            }
            Action::OnSubject(words) => (words, true),
            Action::Run(words) => (words, false),
        };
        let project = self.project.into_iter().flat_map(|project| ["--project", project]);
        let subject = [self.name].into_iter().chain(project).filter(|_| takes_name);
        ["holm"].into_iter().chain(words.split(' ')).chain(subject).map(str::to_owned).collect()
    }

    fn sentence(&self, predicate: &str) -> String {
        let name = self.project.map_or_else(|| self.name.to_owned(), |it| qualified_name(it, self.name));
        format!("{} {name} {predicate}", self.noun_and_command().0)
    }

    fn noun_and_command(&self) -> (&'static str, &'static str) {
        match self.subject {
            Subject::Node(_) => ("node", "node show"),
            Subject::Cell(_) => ("cell", "cell show"),
            Subject::Vm(_) => ("VM", "vm show"),
            Subject::Repository(_) => ("repository", "backup repository show"),
            Subject::Cluster => ("cluster", "cluster status"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_file_leads_to_its_node() {
        for kind in [AlertKind::CertificateExpiring, AlertKind::CertificateExpired] {
            let command = |subject| Topic { kind, subject, name: "n1", project: None }.command().join(" ");
            assert_eq!(command(Subject::Node(holm_model::NodeId(1))), "holm node show n1");
            assert_eq!(command(Subject::Cluster), "holm access web show");
        }
    }
}
