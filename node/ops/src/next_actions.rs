//! The places in the web page that do the work of the commands in a message. Pure.
//!
//! A message marks a command with backquotes. The words around it never matter.

use holm_api::Operation;
use holm_api::check::NextAction;

/// Commands for one record, without its name. Each has a label, a tab of the record's page, and a form. A command with any
/// other option has no action, because the form would do something else.
const OF_RECORD: &[(&str, &str, &str, &str)] = &[
    ("backup repository scan", "Scan", "", "scan"),
    ("backup repository set --test-passphrase", "Confirm recovery sheet", "", "confirm-sheet"),
    ("backup repository sheet", "New recovery sheet", "", "new-sheet"),
    ("backup repository take-over", "Take over", "", "take-over"),
    ("backup repository test", "Test from all nodes", "", "test-repository"),
    ("node drain", "Drain", "", "drain"),
    ("node remove", "Remove", "", "remove"),
    ("node replace", "Replace", "", "replace"),
    ("node show", "Summary", "", ""),
    ("node uncordon", "Uncordon", "", "uncordon"),
    ("snapshot list", "Snapshots", "snapshots", ""),
    ("vm accept-loss", "Accept the loss", "", "accept-loss"),
    ("vm console", "Console", "console", ""),
    ("vm copies show", "Disks", "disks", ""),
    ("vm delete", "Delete", "", "delete"),
    ("vm eject", "Eject ISO", "", "eject"),
    ("vm explain", "Placement", "placement", ""),
    ("vm log", "Console", "console", ""),
    ("vm migrate", "Migrate", "", "migrate"),
    ("vm reboot", "Reboot", "", "reboot"),
    ("vm rebuild", "Rebuild", "", "rebuild"),
    ("vm set --any-node", "Failures and restarts", "", "recovery"),
    ("vm set --unprotect", "Edit details", "", "set"),
    ("vm show", "Summary", "", ""),
    ("vm start", "Summary", "", ""),
    ("vm stop", "Stop", "", "stop"),
    ("vm unrescue", "End rescue", "", "unrescue"),
];

/// The first words of other commands, with the label and the path of their section. The first match counts.
const SECTIONS: &[(&[&str], &str, &[&str])] = &[
    (&["alert target"], "Alerts", &["alerts"]),
    (&["backup undelete", "backup list --deleted"], "Expired and deleted backups", &["backups", "deleted"]),
    (&["backup"], "Backups", &["backups"]),
    (&["cell list", "cell show", "cell node", "cell remove"], "Cells", &["cells"]),
    (&["check"], "Health", &[]),
    (&["flavor"], "Flavors", &["flavors"]),
    (&["image"], "Images", &["images"]),
    (&["keypair"], "Access", &["access"]),
    (&["access web", "access sso"], "Sign-on", &["sign-on"]),
    (&["access log-server"], "Audit log", &["audit"]),
    (&["network list"], "Networks", &["networks"]),
    (&["node list", "cluster upgrade", "cluster reboot", "cluster shutdown"], "Nodes", &["nodes"]),
    (&["operation"], "Operations", &["operations"]),
    (&["project", "quota"], "Projects", &["projects"]),
    (&["rollout"], "Rollouts", &["cells", "rollouts"]),
    (&["security-group"], "Security groups", &["security-groups"]),
    (&["trash"], "Trash", &["trash"]),
    (&["vm list", "vm top"], "VMs", &["vms"]),
    (&["volume list"], "Volumes", &["volumes"]),
];

const NOT_IN_PAGE: [&str; 1] = ["backup recover"];
const PLACEHOLDERS: [&str; 4] = ["NAME", "NODE", "REPOSITORY", "VM"];
/// A message about many records can have a command for each.
const ACTIONS_MAX: usize = 5;

/// The actions for the commands in `texts`, one per place.
pub fn of<'a>(texts: impl IntoIterator<Item = &'a String>) -> Vec<NextAction> {
    let marked = texts.into_iter().flat_map(|text| text.split('`').skip(1).step_by(2));
    let mut actions: Vec<NextAction> = Vec::new();
    for next in marked.filter_map(action) {
        if actions.len() < ACTIONS_MAX && actions.iter().all(|known| known.label != next.label) {
            actions.push(next);
        }
    }
    actions
}

/// The actions for the result, the warnings and the next step of `operation`.
pub fn of_operation(operation: &Operation) -> Vec<NextAction> {
    let result = operation.result.iter().map(|result| &result.message);
    of(result.chain(&operation.warnings).chain(&operation.next_step))
}

fn action(line: &str) -> Option<NextAction> {
    // With the shell's quotes, spaces do not separate the words.
    let words: Vec<&str> =
        line.strip_prefix("holm ").filter(|rest| !rest.contains(['\'', '"']))?.split(' ').collect();
    let place = for_record(&words).or_else(|| section(&words))?;
    Some(NextAction { command: line.split(' ').map(str::to_owned).collect(), ..place })
}

fn for_record(words: &[&str]) -> Option<NextAction> {
    let mut words = words.to_vec();
    let option = words.iter().position(|word| *word == "--project").filter(|at| at + 1 < words.len());
    let project = option.and_then(|at| words.drain(at..at + 2).nth(1));
    let name_at = words.iter().rposition(|word| !word.starts_with('-'))?;
    let name = Some(words.remove(name_at)).filter(|name| !PLACEHOLDERS.contains(name))?;
    let command = words.join(" ");
    let &(_, label, tab, form) = OF_RECORD.iter().find(|row| row.0 == command)?;
    let name = project.map_or_else(|| name.to_owned(), |project| format!("{project}/{name}"));
    let (page, target) = match words[0] {
        "backup" => (vec!["backups"], Some(name.clone())),
        "node" => (vec!["nodes", name.as_str()], None),
        _ => (vec!["vms", name.as_str(), tab], None),
    };
    Some(NextAction {
        command: Vec::new(),
        page: page.into_iter().filter(|part| !part.is_empty()).map(str::to_owned).collect(),
        label: Some(format!("{name} › {label}")),
        form: (!form.is_empty()).then(|| form.to_owned()),
        target,
    })
}

fn section(words: &[&str]) -> Option<NextAction> {
    let is_one_of =
        |commands: &[&str]| commands.iter().any(|it| words.starts_with(&it.split(' ').collect::<Vec<_>>()));
    let &(_, label, page) =
        SECTIONS.iter().find(|row| is_one_of(row.0)).filter(|_| !is_one_of(&NOT_IN_PAGE))?;
    let page = page.iter().map(|part| (*part).to_owned()).collect();
    Some(NextAction { page, label: Some(label.to_owned()), ..NextAction::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(text: &str) -> Vec<String> {
        let place = |it: NextAction| {
            let parts = [it.label, Some(it.page.join(" ")), it.form, it.target];
            parts.into_iter().flatten().collect::<Vec<_>>().join("|")
        };
        of([&text.to_owned()]).into_iter().map(place).collect()
    }

    #[test]
    fn command_leads_to_its_page_or_form() {
        for (text, place) in [
            ("see `holm vm explain till`", "till › Placement|vms till placement"),
            ("`holm vm set till --project shop --unprotect`", "shop/till › Edit details|vms shop/till|set"),
            ("`n2` is lost. Run `holm node replace n2`", "n2 › Replace|nodes n2|replace"),
            ("`holm backup repository scan nas`", "nas › Scan|backups|scan|nas"),
            ("`holm backup repository scan NAME` or `holm backup list`", "Backups|backups"),
        ] {
            assert_eq!(places(text), [place]);
        }
    }

    #[test]
    fn other_text_has_no_action() {
        for text in [
            "holm vm delete till",
            "`holm vm delete VM`",
            "`holm vm rebuild till --image old`",
            "`holm node remove n1 --force`",
            "`holm backup recover`",
            "`holm backup restore 'a b'`",
            "`holm --project`",
            "`holm `",
            "`holmd recover`",
        ] {
            assert!(places(text).is_empty(), "{text}");
        }
    }
}
