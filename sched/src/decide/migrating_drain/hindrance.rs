//! Why a drain cannot migrate a VM, and the commands that the operator can choose from.

use holm_model::names::qualified_name;
use holm_model::switch_off::may_run;
use holm_model::vm::Vm;
use holm_model::{Message, State, VmId};

/// Why a drain does not migrate a VM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hindrance {
    pub kind: HindranceKind,
    pub reason: Message,
    /// Whether the VM is running, and a cold migration would find a destination.
    pub can_migrate_cold: bool,
}

/// The subject of a hindrance, which decides the operator's choices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HindranceKind {
    /// The state of the VM allows no migration.
    Vm,
    /// The VM was created with `--node`.
    FixedNode,
    NoDestination,
    /// All attempts have failed.
    Failed,
    Cancelled,
    /// The VM does not finish stopping, leaving or being deleted.
    StuckStep,
    /// The node that has the VM is down.
    NodeDown,
}

/// A VM that keeps a drain from finishing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocker {
    pub vm: VmId,
    /// The name of the VM, with its project unless that is the default one.
    pub name: String,
    /// Whether the guest may be running, so that switching the host off would interrupt it.
    pub may_run: bool,
    pub reason: Message,
    /// One sentence for each choice, with its command.
    pub choices: Vec<String>,
}

impl Hindrance {
    pub(super) fn new(kind: HindranceKind, reason: Message) -> Self {
        Self { kind, reason, can_migrate_cold: false }
    }

    /// One sentence for each choice that the operator has for `vm`, with its command.
    pub fn choices(&self, state: &State, vm: &Vm) -> Vec<String> {
        let name = qualified_name(&vm.project, &vm.name);
        let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
        let moves_all = node.and_then(|node| node.drain).is_none_or(|drain| drain.migration.is_some());
        let node = node.map_or("NODE", |node| node.name.as_str());
        let drain = format!("holm node drain {node} --migrate");
        let mut choices = vec![match self.kind {
            HindranceKind::NodeDown => {
                return vec![format!("Start the node, and then run `holm node show {node}`")];
            }
            HindranceKind::StuckStep => {
                return vec![format!("To see what the node is waiting for, run `holm vm show {name}`")];
            }
            HindranceKind::Vm => format!("To see the state of the VM, run `holm vm show {name}`"),
            HindranceKind::FixedNode => format!("To choose a node, run `holm vm migrate {name} --node NODE`"),
            HindranceKind::NoDestination => {
                format!("To see the obstacle on each node, run `holm vm migrate {name} --dry-run`")
            }
            HindranceKind::Failed | HindranceKind::Cancelled if moves_all => {
                format!("To try again, run `{drain}`")
            }
            HindranceKind::Failed | HindranceKind::Cancelled => {
                format!("To try again, run `holm node drain {node}`")
            }
        }];
        // The other choices would also migrate the pinned VMs.
        if !moves_all {
            choices.push(format!("To leave it on the node with its disks, run `holm vm stop {name}`"));
            return choices;
        }
        if self.can_migrate_cold {
            choices.push(format!(
                "To stop the VM and start it on another node, run `holm vm migrate {name} --cold`"
            ));
            choices.push(format!("To allow that for all VMs of the node, run `{drain} --allow-cold`"));
        }
        if may_run(vm) {
            choices.push(format!("To stop it until the node is uncordoned, run `{drain} --pinned stop`"));
        }
        choices.push(format!("To leave it on the node, run `{drain} --pinned keep`"));
        choices
    }
}

impl Blocker {
    pub(super) fn new(state: &State, vm: &Vm, hindrance: &Hindrance) -> Self {
        Self {
            vm: vm.id,
            name: qualified_name(&vm.project, &vm.name),
            may_run: may_run(vm),
            reason: hindrance.reason.clone(),
            choices: hindrance.choices(state, vm),
        }
    }
}
