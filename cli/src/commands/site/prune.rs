//! The question before a prune that leaves none of a file's VMs, which is more often a wrong or truncated file than intended.

use std::io::{self, IsTerminal, Write};

use holm_api::site::{Action, SitePlan};
use holm_api::text;

use crate::error::Error;

/// The number of VMs that the plan deletes, unless an existing VM of the file stays.
pub fn of_every_vm(plan: &SitePlan) -> Option<usize> {
    let deleted =
        plan.changes.iter().filter(|it| it.action == Action::Delete && it.record.starts_with("vms/"));
    plan.deletes_all_vms.then(|| deleted.count())
}

/// Asks only at a terminal. `place` names the project or the cells.
pub fn confirm(site: &str, vms: usize, place: &str) -> Result<(), Error> {
    let mut stderr = io::stderr();
    if !io::stdin().is_terminal() || !stderr.is_terminal() {
        return Ok(());
    }
    write!(
        stderr,
        "--prune deletes every VM of site file {site} in {place} ({}). Continue? [y/N] ",
        text::count(vms, "VM")
    )?;
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    match line.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(Error::Failed {
            detail: "the file was not applied, because you did not confirm the deletion".to_owned(),
            hint: Some("check the key `vms` of the file. To skip the question, add --yes".to_owned()),
        }),
    }
}
