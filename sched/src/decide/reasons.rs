//! Why a VM fits nowhere, as it is recorded: how many hosts each filter refuses, and the messages of some
//! hosts.

use std::collections::BTreeMap;

use holm_model::command::BatchFit;
use holm_model::feasible::{no_batch_fits, no_node_fits};
use holm_model::replication::waiting_reason;
use holm_model::version::{Feature, rules_of};
use holm_model::vm::{HostReason, Vm};
use holm_model::{Message, State, legacy};

/// Most hosts whose messages are recorded; `explain` has the messages of all.
pub const REASONS_MAX: usize = 32;

/// Why a VM fits nowhere.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reasons {
    /// Number of hosts that each filter refuses.
    pub counts: BTreeMap<String, u32>,
    /// Messages by host, [`REASONS_MAX`] at most.
    pub refusals: Vec<HostReason>,
    /// For a VM that waits with its batch: how many VMs of the batch fit. The other fields are about the
    /// first VM that does not.
    pub batch: Option<BatchFit>,
}

impl Reasons {
    /// The summary that becomes the fault of the VM.
    pub fn message(&self) -> Message {
        match self.batch {
            Some(fit) => no_batch_fits(fit, &self.counts),
            None => no_node_fits(&self.counts),
        }
    }

    /// The reasons in a form that all members of the cluster can read.
    pub(crate) fn for_cluster(mut self, state: &State) -> Self {
        for refusal in &mut self.refusals {
            refusal.message = holm_wording::for_cluster(state, std::mem::take(&mut refusal.message));
        }
        self
    }

    /// Whether the record of `vm` has other reasons, or other counts of hosts. Numbers within a message are not compared,
    /// because free amounts change with every placement. `explain` has the current numbers.
    pub(crate) fn differ_from_record(&self, state: &State, vm: &Vm) -> bool {
        let rules = rules_of(state.version());
        // Before version 6 the record holds sentences, and each release words them differently.
        let has_sentences = !state.supports(Feature::CodedMessages);
        let is_same = |(a, b): (&HostReason, &HostReason)| {
            (a.node, &a.by) == (b.node, &b.by)
                && (has_sentences || a.message.equals_except_numbers(&b.message))
        };
        // Apply prefers the cause for which a replicated VM waits.
        let cause = || waiting_reason(state, vm).filter(|_| self.batch.is_none());
        let summary = || legacy::stored(cause().unwrap_or_else(|| self.message()), rules);
        self.refusals.len() != vm.refusals.len()
            || !self.refusals.iter().zip(&vm.refusals).all(is_same)
            || vm.fault.as_ref().is_none_or(|fault| fault.message != summary())
    }
}
