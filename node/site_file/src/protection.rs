//! A protected VM keeps its disks, unless an earlier rollout that the cell has missed would have removed the protection.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::{Action, Effect, SiteChange};
use serde::{Deserialize, Serialize};

use crate::approvals::{ApprovalKind, values_of};
use crate::ownership::CHANGING;
use crate::{Plan, Record, Step, VmStep, Work, ordering};

/// The deletion of the VM counts as a change of this setting.
const DELETED: &str = "";

/// Follows a VM through the files after one that declared it without protection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Unprotected {
    pub(crate) record: String,
    /// The digests in the latest file of the settings whose change destroys data.
    values: BTreeMap<String, u64>,
    /// The settings that got these values while the VM was unprotected.
    changed: BTreeSet<String>,
    is_protected_again: bool,
}

impl Unprotected {
    pub(crate) fn of(vm: &Record) -> Option<Self> {
        (!is_protected(vm)).then(|| Self {
            record: vm.key(),
            values: destructive_values(vm),
            changed: BTreeSet::new(),
            is_protected_again: false,
        })
    }

    /// `vm` is the record of the next file, if that has one.
    pub(crate) fn followed_by(&self, vm: Option<&Record>) -> Self {
        let values = vm.map_or_else(|| BTreeMap::from([(DELETED.to_owned(), 1)]), destructive_values);
        let names = values.keys().chain(self.values.keys());
        let differing: BTreeSet<String> =
            names.filter(|name| values.get(*name) != self.values.get(*name)).cloned().collect();
        Self {
            record: self.record.clone(),
            values,
            changed: if self.is_protected_again {
                &self.changed - &differing
            } else {
                &self.changed | &differing
            },
            is_protected_again: self.is_protected_again || vm.is_some_and(is_protected),
        }
    }
}

impl Plan {
    /// Withdraws the refusals that a cell would not have met if it had taken each rollout. The changes still need their options.
    pub(crate) fn lift_protections(&mut self, missed: &[Unprotected]) {
        let mut lifted: BTreeMap<String, Action> = BTreeMap::new();
        for change in &mut self.changes {
            let setting = change.setting.as_deref().unwrap_or(DELETED);
            if self.own_protections.contains(&change.record)
                && !change.is_local_edit
                && change.reason == Some(refusal(&change.record))
                && missed.iter().any(|it| it.record == change.record && it.changed.contains(setting))
            {
                (change.effect, change.reason) = (Effect::DestroysData, None);
                lifted.insert(change.record.clone(), change.action);
            }
        }
        if lifted.is_empty() {
            return;
        }
        for (record, action) in lifted {
            let protect =
                |is_on: bool| Step { record: record.clone(), work: Work::Vm(VmStep::Protect(is_on)) };
            if self.steps.contains(&protect(false)) {
                continue;
            }
            self.steps.push(protect(false));
            if action == Action::Rebuild {
                self.steps.push(protect(true));
                self.owned.entry(record).or_default().settings.insert("protected".to_owned(), CHANGING);
            }
        }
        ordering::sort(&mut self.steps);
    }
}

pub fn is_protected(record: &Record) -> bool {
    matches!(record, Record::Vm(vm) if vm.request.protected)
}

pub fn refuse_as_protected(change: &mut SiteChange) {
    (change.effect, change.reason) = (Effect::Refused, Some(refusal(&change.record)));
}

fn refusal(record: &str) -> String {
    let name = record.trim_start_matches("vms/");
    format!(
        "the VM is protected. Remove its protection in a separate step first, for example with `holm vm set {name} --unprotect`"
    )
}

fn destructive_values(vm: &Record) -> BTreeMap<String, u64> {
    values_of(vm, ApprovalKind::Rebuild).into_iter().chain(values_of(vm, ApprovalKind::Replace)).collect()
}
