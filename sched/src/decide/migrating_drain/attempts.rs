//! The migrations that a drain has tried without success. They are read from the finished operations, which the state keeps
//! until the drain ends or is requested again.

use std::collections::BTreeMap;

use holm_model::node::Node;
use holm_model::operation::{Operation, OperationResult};
use holm_model::{Message, NodeId, Revision, State, VmId, codes};

use super::HindranceKind;

/// Most migrations of one VM for one request of a drain.
pub const ATTEMPTS_MAX: usize = 2;

/// The unsuccessful migrations of each VM, oldest first.
pub struct Attempts(BTreeMap<VmId, Vec<Operation>>);

impl Attempts {
    /// The attempts that ended after the drain of `node` was requested at `round`.
    pub fn of(state: &State, node: &Node, round: Revision) -> Self {
        let is_attempt = |operation: &&Operation| {
            operation.revision > round && state.drain_that_attempted(operation) == Some(node.id)
        };
        let mut attempts: Vec<&Operation> = state.operations.values().filter(is_attempt).collect();
        attempts.sort_by_key(|operation| operation.began);
        let mut by_vm: BTreeMap<VmId, Vec<Operation>> = BTreeMap::new();
        for (vm, operation) in attempts.into_iter().filter_map(|operation| Some((operation.vm()?, operation)))
        {
            by_vm.entry(vm).or_default().push(operation.clone());
        }
        Self(by_vm)
    }

    /// Whether the next attempt for `vm` is its last.
    pub fn is_last(&self, vm: VmId) -> bool {
        self.0.get(&vm).is_some_and(|attempts| attempts.len() + 1 >= ATTEMPTS_MAX)
    }

    /// Whether the disks of `vm` could not be copied, for example to a full node. Stopping the guest does not help then.
    pub fn has_failed_on_disks(&self, vm: VmId) -> bool {
        self.0.get(&vm).into_iter().flatten().filter_map(|it| it.end.as_ref()).any(|end| match &end.result {
            OperationResult::MigrationFailed { reason } => {
                reason.as_coded().is_some_and(|it| it.code() == "transfer_of_disks_failed")
            }
            _ => false,
        })
    }

    /// The destinations of the attempts for `vm`.
    pub fn nodes(&self, vm: VmId) -> Vec<NodeId> {
        self.0.get(&vm).into_iter().flatten().filter_map(|it| it.migration()?.to).collect()
    }

    /// Why `vm` gets no further attempt. None if it gets one.
    pub fn exhausted(&self, vm: VmId) -> Option<(HindranceKind, Message)> {
        let attempts = self.0.get(&vm)?;
        let last = attempts.last()?;
        let reason = match &last.end.as_ref()?.result {
            OperationResult::Cancelled { by } => {
                return Some((HindranceKind::Cancelled, codes::drain_migration_cancelled(by)));
            }
            OperationResult::MigrationFailed { reason } => reason.clone(),
            _ => codes::drain_see_operation(&last.id),
        };
        let failed = || (HindranceKind::Failed, codes::drain_migrations_failed(&attempts.len(), &reason));
        (attempts.len() >= ATTEMPTS_MAX).then(failed)
    }
}
