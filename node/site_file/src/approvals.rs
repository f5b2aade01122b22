//! The options of a rollout that a cell has missed, bound to the values that the rollout's file had.
//!
//! Files are compared as they were read, because only the cell can fill in their defaults.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::{Action, ApplyOptions, Effect};
use serde::{Deserialize, Serialize};

use crate::format::Role;
use crate::ownership::digest;
use crate::write::settings;
use crate::{Plan, Record, Site, Unprotected};

/// Marks a setting to which a later file has given another value. No text has this digest.
const WITHDRAWN: u64 = 0;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Approval {
    /// Covers the change of a VM to the values with these digests. The other settings were at their defaults.
    Change { record: String, kind: ApprovalKind, values: BTreeMap<String, u64> },
    /// Covers the deletion of the records that neither the approved file nor a later one has declared.
    Prune { except: BTreeSet<String> },
    /// Covers the removal of the file's own protection for the changes of later files.
    Unprotect(Unprotected),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ApprovalKind {
    Restart,
    Rebuild,
    Replace,
}

impl Approval {
    pub fn can_destroy_disks(&self) -> bool {
        match self {
            Self::Change { kind, .. } => *kind != ApprovalKind::Restart,
            Self::Prune { .. } => true,
            Self::Unprotect(_) => false,
        }
    }
}

pub fn can_destroy_disks(options: ApplyOptions) -> bool {
    options.prune || options.allow_rebuild || options.allow_replace
}

/// The approvals that `options` give to `file`. The removal of a protection needs no option.
pub fn approvals(file: &Site, options: ApplyOptions) -> Vec<Approval> {
    let kinds = [
        options.allow_restart.then_some(ApprovalKind::Restart),
        options.allow_rebuild.then_some(ApprovalKind::Rebuild),
        options.allow_replace.then_some(ApprovalKind::Replace),
    ];
    let records = || file.records.iter().map(|it| &it.record);
    let mut given = Vec::new();
    for vm in records().filter(|it| matches!(it, Record::Vm(_))) {
        given.extend(Unprotected::of(vm).map(Approval::Unprotect));
        for kind in kinds.into_iter().flatten() {
            given.push(Approval::Change { record: vm.key(), kind, values: values_of(vm, kind) });
        }
    }
    given.extend(options.prune.then(|| Approval::Prune { except: records().map(Record::key).collect() }));
    given
}

/// The part of `earlier` that the later `file` leaves in force. A withdrawn approval never returns.
pub fn still_wanted(earlier: &[Approval], file: &Site) -> Vec<Approval> {
    let declared: BTreeMap<String, &Record> =
        file.records.iter().map(|it| (it.record.key(), &it.record)).collect();
    let narrowed = |approval: &Approval| match approval {
        Approval::Unprotect(it) => {
            Some(Approval::Unprotect(it.followed_by(declared.get(&it.record).copied())))
        }
        Approval::Prune { except } => {
            Some(Approval::Prune { except: except.iter().chain(declared.keys()).cloned().collect() })
        }
        Approval::Change { record, kind, values } => {
            let (now, mut kept) = (values_of(declared.get(record)?, *kind), values.clone());
            for name in values.keys().chain(now.keys()).filter(|name| values.get(*name) != now.get(*name)) {
                kept.insert(name.clone(), WITHDRAWN);
            }
            Some(Approval::Change { record: record.clone(), kind: *kind, values: kept })
        }
    };
    Vec::from_iter(BTreeSet::from_iter(earlier.iter().filter_map(narrowed)))
}

/// The keys of the VMs that both files declare, and whose disks no difference between the files replaces.
pub fn with_same_disks(one: &Site, other: &Site) -> BTreeSet<String> {
    let disks = |file: &Site| -> BTreeSet<_> {
        let vms = file.records.iter().map(|it| &it.record).filter(|it| matches!(it, Record::Vm(_)));
        vms.map(|vm| {
            let mut fixed = values_of(vm, ApprovalKind::Replace);
            // A disk grows in place.
            fixed.remove("disk");
            (vm.key(), values_of(vm, ApprovalKind::Rebuild), fixed)
        })
        .collect()
    };
    disks(one).intersection(&disks(other)).map(|(key, ..)| key.clone()).collect()
}

/// Whether `vm` may restart if its guest refuses a live change.
pub fn approves_restart(missed: &[Approval], file: &Site, vm: &str) -> bool {
    still_wanted(missed, file).iter().any(|approval| match approval {
        Approval::Change { record, kind: ApprovalKind::Restart, values } => {
            record.strip_prefix("vms/") == Some(vm) && values.values().all(|value| *value != WITHDRAWN)
        }
        Approval::Change { .. } | Approval::Prune { .. } | Approval::Unprotect(_) => false,
    })
}

impl Plan {
    /// Marks the changes that the `missed` rollouts have approved. These never include the reversal of a local edit.
    pub fn approve(&mut self, missed: &[Approval], file: &Site) {
        let mut of_vms: BTreeMap<(String, ApprovalKind), Vec<BTreeMap<String, u64>>> = BTreeMap::new();
        let mut prunes: Vec<BTreeSet<String>> = Vec::new();
        let mut unprotected = Vec::new();
        for approval in still_wanted(missed, file) {
            match approval {
                Approval::Change { record, kind, values } => {
                    of_vms.entry((record, kind)).or_default().push(values)
                }
                Approval::Prune { except } => prunes.push(except),
                Approval::Unprotect(it) => unprotected.push(it),
            }
        }
        self.lift_protections(&unprotected);
        for change in self.changes.iter_mut().filter(|change| !change.is_local_edit) {
            let setting = change.setting.as_deref().unwrap_or_default();
            let covers = |kind: ApprovalKind| {
                let given = of_vms.get(&(change.record.clone(), kind));
                given.into_iter().flatten().any(|values| values.get(setting) != Some(&WITHDRAWN))
            };
            change.is_approved = match change.action {
                Action::Delete => prunes.iter().any(|except| !except.contains(&change.record)),
                Action::Replace => covers(ApprovalKind::Replace),
                Action::Rebuild => covers(ApprovalKind::Rebuild),
                Action::Update => change.effect == Effect::Restart && covers(ApprovalKind::Restart),
                Action::Create | Action::Keep => false,
            };
        }
    }
}

/// The digests of the settings whose change can need an approval of this kind.
pub fn values_of(record: &Record, kind: ApprovalKind) -> BTreeMap<String, u64> {
    let Record::Vm(vm) = record else { return BTreeMap::new() };
    let mut texts: BTreeMap<String, (Role, String)> =
        settings(record).into_iter().map(|(name, it)| (name, (it.field.role, it.text))).collect();
    // The cell derives these settings from other keys.
    for size in ["vcpus", "memory", "disk"] {
        texts.entry(size.to_owned()).or_insert((Role::Live, format!("flavor {}", vm.request.flavor)));
    }
    let keys = texts.entry("ssh_keys".to_owned()).or_insert((Role::Fixed, String::new()));
    keys.1 = format!("{}\n{}\n{}", keys.1, vm.request.keypairs.join(","), vm.has_no_keys);
    texts.retain(|name, (role, _)| match kind {
        ApprovalKind::Rebuild => name == "image",
        ApprovalKind::Replace => *role == Role::Fixed || name == "disk",
        ApprovalKind::Restart => {
            matches!(
                name.as_str(),
                "vcpus" | "memory" | "disk" | "copies" | "volumes" | "networks" | "screen" | "usb"
            ) || name.starts_with("networks.") && (name.ends_with(".ip") || name.ends_with(".mac"))
        }
    });
    texts.into_iter().map(|(name, (_, text))| (name, digest(&text))).collect()
}
