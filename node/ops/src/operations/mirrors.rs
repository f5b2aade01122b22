//! The wording of resynchronisations and verifications.

use holm_model::State;
use holm_model::mirror::MirrorWork;

use crate::node_name;

pub fn description(state: &State, work: MirrorWork, vm: &str) -> String {
    match work {
        MirrorWork::Resync(node) => {
            format!("Resynchronise the copy of VM {vm} on {}", node_name(state, node))
        }
        MirrorWork::Verify => format!("Compare the copies of VM {vm}"),
    }
}

pub fn details(state: &State, work: MirrorWork) -> Vec<(&'static str, Option<String>)> {
    match work {
        MirrorWork::Resync(node) => vec![("to", Some(node_name(state, node)))],
        MirrorWork::Verify => Vec::new(),
    }
}

/// The name and the description of the step in which DRBD is working.
pub fn step(work: MirrorWork) -> (&'static str, &'static str) {
    match work {
        MirrorWork::Resync(_) => ("resynchronising", "sending the missed writes"),
        MirrorWork::Verify => ("comparing", "comparing the copies"),
    }
}

/// The words that follow the VM's name if the work succeeded, and if it did not.
pub fn outcomes(work: MirrorWork) -> (&'static str, &'static str) {
    match work {
        MirrorWork::Resync(_) => ("has two current copies", "has only one current copy"),
        MirrorWork::Verify => (
            "was verified. `holm vm copies show` shows whether its copies were equal",
            "was not verified completely",
        ),
    }
}
