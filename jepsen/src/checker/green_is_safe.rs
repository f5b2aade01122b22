//! When the faults have settled and the check is green, every VM that should run has one live VMM on its node, and that process
//! has the VM's disks open. A simulated VM has no VMM. The evidence comes from the kernel, and the VM's status is ignored.

use serde::{Deserialize, Serialize};

use super::Verdict;

const NAME: &str = "green-is-safe";

/// The result of the check, and the state of the hosts at that time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Inspection {
    /// The findings that fail the check. It is green without any.
    pub problems: Vec<String>,
    /// The VMs that should run.
    pub guests: Vec<Guest>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Guest {
    pub name: String,
    /// The node in the VM's record.
    pub node: Option<String>,
    /// The node of each VMM of this VM that is alive and not stopped.
    pub vmms: Vec<String>,
    pub disks: Vec<(String, DiskFile)>,
}

/// The file that snapshots, backups and migrations use for a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskFile {
    InUse,
    Missing,
    TooShort,
    NotOpen,
}

impl Inspection {
    pub fn is_green(&self) -> bool {
        self.problems.is_empty()
    }

    pub fn defects(&self) -> Vec<String> {
        let mut found = Vec::new();
        for Guest { name, node, vmms, disks } in &self.guests {
            if vmms.len() != 1 || vmms.first() != node.as_ref() {
                let node = node.as_deref().unwrap_or("a node");
                found.push(format!("{name} should run on {node}, and has VMMs on [{}]", vmms.join(", ")));
            }
            for (disk, file) in disks {
                let defect = match file {
                    DiskFile::InUse => continue,
                    DiskFile::Missing => "has no file",
                    DiskFile::TooShort => "is too short",
                    DiskFile::NotOpen => "is not open in its VMM",
                };
                found.push(format!("the disk {disk} of {name} {defect}"));
            }
        }
        found
    }
}

/// A run in which no green check covered a VM proves nothing.
pub fn check(inspections: &[Inspection]) -> Verdict {
    let green: Vec<_> = inspections.iter().filter(|it| it.is_green() && !it.guests.is_empty()).collect();
    if green.is_empty() {
        let last = inspections.last().map(|it| it.problems.join("; ")).unwrap_or_default();
        return Verdict::unknown(
            NAME,
            format!("the check was never green with a VM that should run: {last}"),
        );
    }
    let defects = green.iter().flat_map(|it| it.defects());
    let violations = defects.map(|defect| format!("the check is green, but {defect}")).collect();
    let vms: usize = green.iter().map(|it| it.guests.len()).sum();
    let disks: usize = green.iter().flat_map(|it| &it.guests).map(|guest| guest.disks.len()).sum();
    let (count, all) = (green.len(), inspections.len());
    Verdict::of(
        NAME,
        violations,
        format!("{count} of {all} checks were green, for {vms} VMs and {disks} disks"),
    )
}

#[cfg(test)]
mod tests {
    use super::super::CheckResult;
    use super::*;

    fn green(vmms: &[&str], file: DiskFile) -> Inspection {
        let vmms = vmms.iter().map(|node| (*node).to_owned()).collect();
        let guest =
            Guest { name: "db".into(), node: Some("n1".into()), vmms, disks: vec![("data".into(), file)] };
        Inspection { problems: Vec::new(), guests: vec![guest] }
    }

    fn red() -> Inspection {
        Inspection { problems: vec!["db is in ERROR".into()], ..green(&[], DiskFile::Missing) }
    }

    #[test]
    fn defect_under_a_green_check_is_invalid() {
        for (inspection, defect) in [
            (green(&[], DiskFile::InUse), "db should run on n1, and has VMMs on []"),
            (green(&["n2"], DiskFile::InUse), "db should run on n1, and has VMMs on [n2]"),
            (green(&["n1", "n2"], DiskFile::InUse), "db should run on n1, and has VMMs on [n1, n2]"),
            (green(&["n1"], DiskFile::Missing), "the disk data of db has no file"),
            (green(&["n1"], DiskFile::TooShort), "the disk data of db is too short"),
            (green(&["n1"], DiskFile::NotOpen), "the disk data of db is not open in its VMM"),
        ] {
            let expected = CheckResult::Invalid(vec![format!("the check is green, but {defect}")]);
            assert_eq!(check(&[inspection]).finding, expected);
        }
    }

    #[test]
    fn reported_defect_is_valid() {
        assert!(check(&[red(), green(&["n1"], DiskFile::InUse)]).is_valid());
    }

    #[test]
    fn run_without_a_green_check_of_a_vm_is_inconclusive() {
        let empty = Inspection { problems: Vec::new(), guests: Vec::new() };
        assert!(matches!(check(&[red(), empty]).finding, CheckResult::Unknown(_)));
    }
}
