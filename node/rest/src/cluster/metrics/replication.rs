//! The metrics about replicated VMs. Every node reports all of them, because a failed node cannot report its own.

use std::fmt::Display;

use holm_api::replication::copy_state;
use holm_model::State;
use holm_node_ops::replication::status;

use super::text::Text;

pub fn render(text: &mut Text, state: &State) {
    let mut vms = Vec::new();
    for vm in state.vms.values() {
        let Some(replication) = status::of_vm(state, vm) else { continue };
        let labels: [(&str, &dyn Display); 3] = [("vm", &vm.name), ("project", &vm.project), ("id", &vm.id)];
        vms.push((labels, replication));
    }
    if vms.is_empty() {
        return;
    }
    text.family(
        "holm_vm_survives_failure",
        "gauge",
        "1 if a replicated VM would survive the failure of any node now.",
    );
    for (labels, replication) in &vms {
        text.sample("holm_vm_survives_failure", labels, u8::from(replication.survives_failure));
    }
    text.family(
        "holm_vm_copy_state",
        "gauge",
        "1 for the state of the copy on a node, and 0 for the other states.",
    );
    for (labels, replication) in &vms {
        for copy in &replication.copies {
            for name in copy_state::ALL {
                let more: [(&str, &dyn Display); 2] = [("node", &copy.node), ("state", &name)];
                text.sample(
                    "holm_vm_copy_state",
                    &[&labels[..], &more].concat(),
                    u8::from(copy.state == name),
                );
            }
        }
    }
    text.family(
        "holm_vm_copies_differing_bytes",
        "gauge",
        "The differences that the latest verification found.",
    );
    for (labels, replication) in &vms {
        if let Some(last) = &replication.verification {
            text.sample("holm_vm_copies_differing_bytes", labels, last.differing_bytes);
        }
    }
}

#[cfg(test)]
#[path = "../../../../ops/src/replication/test_states.rs"]
mod test_states;

#[cfg(test)]
mod tests {
    use holm_model::mirror::record::CopyState;

    use super::test_states::with_copies;
    use super::*;

    #[test]
    fn each_copy_has_one_state() {
        let mut text = Text(String::new());
        render(&mut text, &with_copies([CopyState::Verified, CopyState::Dropped]));
        let short = text.0.replace(r#",project="default",id="00000000-0000-0000-0000-00000000000a""#, "");
        assert!(short.contains("holm_vm_survives_failure{vm=\"db\"} 0\n"), "{short}");
        assert_eq!(
            short.lines().filter(|line| line.ends_with("} 1")).collect::<Vec<_>>(),
            [
                r#"holm_vm_copy_state{vm="db",node="n1",state="current"} 1"#,
                r#"holm_vm_copy_state{vm="db",node="n2",state="outdated"} 1"#,
            ]
        );
    }
}
