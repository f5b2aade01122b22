//! The table of actions in the manual is generated from the table in the model.

use holm_model::actions::{Condition, Requirement, Row, TABLE, VmPhase};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/vms.md");
const HEADER: &str = "| Action | Allowed in these states | Allowed during | Also needs |\n";

fn condition(condition: Condition) -> &'static str {
    match condition {
        Condition::On => "if it is on",
        Condition::Off => "if it is off",
        Condition::OffOrLost => "if it is off or lost",
        Condition::OffOrStranded => "if it is off or waits for a hypervisor",
        Condition::Booted => "while the guest runs",
        Condition::CanRetry => "if it is off or failed to build",
        Condition::InError => "if it is in `ERROR`",
        Condition::StartsAfterJob => "if an operation would start it again",
        Condition::StartsAfterMigration => "if the migration would start it again",
        Condition::AwaitsRetry => "if Holm would retry its start",
        Condition::StartsAfterDrain => "if the end of a drain or a shutdown would start it again",
    }
}

fn requirement(requirement: &Requirement) -> &'static str {
    match requirement {
        Requirement::Unprotected => "The VM is not protected.",
        Requirement::VolumesFilled => "Volumes from images have their data.",
        Requirement::UnprotectedOrEmpty => "The VM is not protected, or has lost its disks.",
        Requirement::DiskUnprotected => "The VM has no protected disk.",
        Requirement::NodeDown => "The VM's node is down.",
        Requirement::NoUnfinishedClone => "The VM is not being cloned.",
        Requirement::DisksPresent => "No disk is missing.",
        Requirement::NotHeld => "The VM is not lost, incomplete or a copy with the identity of another.",
        Requirement::DisksMatch => "All disks match their records.",
        Requirement::StorageRecognised => "The node recognises its storage.",
        Requirement::InCell => "The VM is in a cell.",
        Requirement::NoIso => "The VM has no ISO.",
        Requirement::NoIsoDisk => "The VM has no ISO, except as a CD.",
        Requirement::InRescue => "The VM is in rescue mode.",
    }
}

fn cell(row: &Row, phases: &[VmPhase]) -> String {
    if phases.iter().all(|phase| row.phases.contains(phase)) {
        return "All".to_owned();
    }
    let entry = |phase: &VmPhase| {
        let conditions: Vec<_> =
            row.conditional.iter().filter(|(of, _)| of == phase).map(|(_, only)| condition(*only)).collect();
        match conditions.is_empty() {
            false => Some(format!("`{}` ({})", phase.as_str(), conditions.join(", or "))),
            true => row.phases.contains(phase).then(|| format!("`{}`", phase.as_str())),
        }
    };
    let entries: Vec<_> = phases.iter().filter_map(entry).collect();
    if entries.is_empty() { "None".to_owned() } else { entries.join(", ") }
}

fn table() -> String {
    let line = |row: &Row| {
        let needs: Vec<_> = row.requires.iter().map(requirement).collect();
        let (basic, additional) = (cell(row, &VmPhase::BASIC), cell(row, &VmPhase::ADDITIONAL));
        format!("| `{}` | {basic} | {additional} | {} |\n", row.name, needs.join(" "))
    };
    format!("{HEADER}| --- | --- | --- | --- |\n") + &TABLE.iter().map(line).collect::<String>()
}

#[test]
fn manual_has_the_generated_table_of_actions() {
    let page = std::fs::read_to_string(PAGE).expect("the manual has this page");
    let (before, rest) = page.split_once(HEADER).expect("the page has the table's header");
    let after = rest.find("\n\n").map_or("", |end| &rest[end + 1..]);
    let generated = format!("{before}{}{after}", table());
    if std::env::var_os("HOLM_WRITE_MANUAL").is_some() {
        return std::fs::write(PAGE, generated).expect("the page can be written");
    }
    assert!(
        page == generated,
        "the table of actions is outdated. Run this test with HOLM_WRITE_MANUAL=1 to write:\n{}",
        table()
    );
    for phase in VmPhase::BASIC.iter().chain(&VmPhase::ADDITIONAL) {
        assert!(
            before.contains(&format!("\n| `{}` | ", phase.as_str())),
            "the page does not explain {phase:?}"
        );
    }
}
