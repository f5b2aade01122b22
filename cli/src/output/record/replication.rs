//! The output for the copies of a replicated VM.

use holm_api::replication::{state, transport};
use holm_api::sentences::{state_in_words, unprotected_reason};
use holm_api::{DiskCopy, NodeReplication, Operation, Replication, Verification, Vm};
use serde::Serialize;

use super::operation::{progress, short_id};
use super::{Record, field, optional};
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

/// The result of `holm vm copies show`.
#[derive(Serialize)]
pub struct Report {
    pub vm: String,
    #[serde(flatten)]
    pub replication: Replication,
    /// The running resynchronisation or verification.
    pub work: Option<Operation>,
}

impl Record for Report {
    const COLUMNS: &'static [&'static str] = &["VM", "STATE", "NODES"];

    fn name(&self) -> String {
        self.vm.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.vm.clone(), self.replication.state.clone(), copy_nodes(&self.replication)]
    }

    fn detail(&self, now: Now) -> String {
        let of = &self.replication;
        let work = |work: &Operation| {
            format!("{}: {} (operation {})", work.description, progress(work), short_id(work))
        };
        let fields = table::fields(&[
            field("VM", &self.vm),
            field("State", state_in_words(of)),
            field("Survives a failure", if of.survives_failure { "yes" } else { "no" }),
            optional("Reason", of.reason.as_ref()),
            optional("Progress", self.work.as_ref().map(work)),
            field("Transport", transport_in_words(&of.transport)),
            optional("TCP port", of.port),
            field(
                "Verified",
                of.verification.as_ref().map_or("never".to_owned(), |last| verified(last, now)),
            ),
        ]);
        if of.copies.is_empty() {
            return fields;
        }
        let mut copies = Table::new(&["NODE", "ROLE", "STATE", "BEHIND FOR", "PROBLEM"]);
        for copy in &of.copies {
            copies.row(vec![
                node(copy),
                if copy.is_primary { "primary" } else { "secondary" }.to_owned(),
                copy.state.clone(),
                copy.behind_since.as_ref().map(|since| now.age(since)).unwrap_or_default(),
                copy.problem.clone().unwrap_or_default(),
            ]);
        }
        format!("{fields}\n{}", copies.render())
    }
}

fn verified(last: &Verification, now: Now) -> String {
    let result = match (last.differing_bytes, last.needs_repair) {
        (0, _) => "the copies were equal".to_owned(),
        (bytes, true) => format!("{} differed, and the repair has not finished", text::bytes(bytes)),
        (bytes, false) => format!("{} differed, and Holm has repaired that", text::bytes(bytes)),
    };
    format!("{} ago: {result}", now.age(&last.at))
}

fn node(copy: &DiskCopy) -> String {
    format!("{}{}", copy.node, if copy.node_up { "" } else { " (down)" })
}

/// A transport, and whether it is encrypted.
pub fn transport_in_words(name: &str) -> &str {
    match name {
        transport::WIREGUARD => "WireGuard, encrypted",
        transport::TRUSTED_LINK => "the trusted link, in plain text",
        transport::PLAIN => "the peer addresses, in plain text",
        other => other,
    }
}

/// The nodes of the copies: `n1 and n2`.
pub fn copy_nodes(replication: &Replication) -> String {
    replication.copies.iter().map(|copy| copy.node.as_str()).collect::<Vec<_>>().join(" and ")
}

/// Copies in one line: `current on n1, outdated on n2 (down)`.
pub fn brief(copies: &[DiskCopy]) -> String {
    copies.iter().map(|copy| format!("{} on {}", copy.state, node(copy))).collect::<Vec<_>>().join(", ")
}

/// The lines about the copies in `holm vm show`.
pub fn summary(replication: &Replication) -> String {
    let verdict = match replication.survives_failure {
        true => "would survive the failure of a node".to_owned(),
        false => format!("would not survive the failure of a node: {}", unprotected_reason(replication)),
    };
    let mut lines = vec![
        format!("{}. The VM {verdict}", state_in_words(replication)),
        brief(&replication.copies),
        format!("replication uses {}", transport_in_words(&replication.transport)),
    ];
    lines.retain(|line| !line.is_empty());
    lines.join("\n")
}

/// The lines about replication in `holm node show`.
pub fn of_node(node: &NodeReplication) -> String {
    let drbd = node.no_drbd.clone().unwrap_or_else(|| "DRBD is available".to_owned());
    let address = node.trusted_address.as_ref().map(|address| format!("{address} on the trusted link"));
    [Some(drbd), node.no_wireguard.clone(), address].into_iter().flatten().collect::<Vec<_>>().join("\n")
}

/// The result of `holm vm set --copies 2`.
pub fn with_two_copies(vm: &Vm) -> String {
    let name = vm.full_name();
    match vm.replication.as_deref() {
        Some(of) if of.survives_failure => format!("VM {name} is protected by copies on {}", copy_nodes(of)),
        Some(of) if of.state == state::RESTART_NEEDED => format!(
            "VM {name} needs one restart to get its second copy, and is not protected until that copy is complete. Run `holm vm \
             reboot {name}`"
        ),
        _ => format!(
            "VM {name} is getting a second copy, and is not protected until that copy is complete. `holm vm copies show {name}` \
             shows the progress"
        ),
    }
}

/// The result of `holm vm set --copies 1`.
pub fn with_one_copy(vm: &Vm) -> String {
    match vm.availability {
        holm_api::Availability::Pinned => {
            format!(
                "VM {} has one copy and is now pinned. If its node fails, the VM waits for that node",
                vm.full_name()
            )
        }
        holm_api::Availability::Failover => {
            format!(
                "VM {} has one copy. If its node fails, the VM restarts without the data of its root disk",
                vm.full_name()
            )
        }
    }
}

/// Names the copies that a VM had `before` and loses, because it now has only one.
pub fn deleted_copies(before: &Vm, now: &Vm) -> Vec<String> {
    let copies = before.replication.iter().flat_map(|of| &of.copies);
    let deleted = copies.filter(|copy| now.node.as_ref().is_some_and(|kept| *kept != copy.node));
    deleted.map(|copy| format!("The copy on node {} is deleted", copy.node)).collect()
}
