//! Compares three things: the file, the cluster, and the settings that the file left in the cluster last time.
//!
//! The plan depends only on these, so an interrupted application continues by planning again.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::{Action, ApplyOptions, Effect, Link, LocalEdits, SiteChange, label};
use holm_model::site::Owned;

use crate::differences::{Differences, is_emptied};
use crate::ownership::{
    DELETING, being_created, being_deleted, digest, has_set_protection, with_restart_policy,
};
use crate::protection::{is_protected, refuse_as_protected};
use crate::steps::{self, Step};
use crate::write::settings;
use crate::{Declared, Record, Removal, Site, initial, ordering};

/// A record of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Live {
    pub id: String,
    pub record: Record,
    /// Whether a VM is meant to run.
    pub is_on: bool,
    /// Why this file can use the record, but cannot own or change it.
    pub foreign: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub changes: Vec<SiteChange>,
    /// In order. They make all changes, whether or not the options allow them.
    pub steps: Vec<Step>,
    /// The ownership to record before the first step.
    pub owned: BTreeMap<String, Owned>,
    /// The existing records that the file does not own yet.
    pub adopted: Vec<String>,
    /// The VMs whose protection the file has set.
    pub own_protections: BTreeSet<String>,
    /// Whether VMs are pruned, and none of the existing VMs of the file stays.
    pub deletes_all_vms: bool,
    pub warnings: Vec<String>,
}

/// `site` and `live` must spell equal values in the same way. With `keeps_images`, images are never pruned.
pub fn plan(
    site: &Site,
    live: &BTreeMap<String, Live>,
    owned: &BTreeMap<String, Owned>,
    options: ApplyOptions,
    keeps_images: bool,
) -> Plan {
    let mut plan = Plan::default();
    let keeps_edits = options.local_edits == LocalEdits::Keep;
    let mut declared = BTreeSet::new();
    for wanted in &site.records {
        let key = wanted.record.key();
        match live.get(&key) {
            Some(live) => plan.update(&wanted.record, Some(wanted.line), live, owned.get(&key), keeps_edits),
            None => plan.create(&key, wanted, owned.get(&key), keeps_edits),
        }
        declared.insert(key);
    }
    for (key, before) in owned.iter().filter(|(key, _)| !declared.contains(*key)) {
        let Some(live) = live.get(key) else { continue };
        // An interrupted replacement has already given up the id.
        let is_marked = before.settings.get(DELETING) == Some(&digest(&live.id));
        let why = match (before.id.as_ref().or(is_marked.then_some(&live.id)), &live.foreign) {
            (None, _) => "although an interrupted application may have created it".to_owned(),
            (_, Some(why)) => format!("because {why}"),
            (Some(id), None) if *id != live.id => {
                "because it only has the name of a record that the file owned. Delete it by hand if you do not need it".to_owned()
            }
            (Some(_), None) => {
                match &live.record {
                    // The link always exists, so a file without it asks for its defaults.
                    Record::Link(link) if *link != Link::default() => {
                        plan.update(&Record::Link(Link::default()), None, live, Some(before), keeps_edits)
                    }
                    _ => plan.prune(site, key, live, before, keeps_images),
                }
                continue;
            }
        };
        plan.warnings.push(format!("{} is no longer in the file, but stays, {why}", label(key)));
    }
    let protected = live.iter().filter(|(key, it)| has_set_protection(owned.get(*key), it));
    plan.own_protections = protected.map(|(key, _)| key.clone()).collect();
    plan.deletes_all_vms =
        plan.changes.iter().any(|it| it.action == Action::Delete && it.record.starts_with("vms/"))
            && !declared.iter().any(|key| key.starts_with("vms/") && live.contains_key(key));
    ordering::sort(&mut plan.steps);
    plan
}

impl Plan {
    /// Why the plan cannot be carried out with `options` and its approvals.
    pub fn obstacles(&self, options: ApplyOptions) -> Vec<String> {
        self.changes.iter().filter_map(|change| change.obstacle(options)).collect()
    }

    fn create(&mut self, key: &str, wanted: &Declared, before: Option<&Owned>, keeps_edits: bool) {
        // A cell evicts images by itself.
        let deleted = before.filter(|it| it.id.is_some() && !matches!(wanted.record, Record::Image(_)));
        let deleted = deleted.filter(|it| !it.settings.contains_key(DELETING));
        let kept = deleted.filter(|_| keeps_edits);
        let action = if kept.is_some() { Action::Keep } else { Action::Create };
        self.changes.push(SiteChange {
            action,
            is_local_edit: deleted.is_some(),
            ..change(key, Some(wanted.line))
        });
        self.owned.insert(key.to_owned(), kept.cloned().unwrap_or_else(|| being_created(&wanted.record)));
        if kept.is_none() {
            self.steps.extend(steps::create(&wanted.record));
        }
    }

    fn update(
        &mut self,
        wanted: &Record,
        line: Option<usize>,
        live: &Live,
        before: Option<&Owned>,
        keeps_edits: bool,
    ) {
        let key = wanted.key();
        let mut found =
            Differences::between(&with_restart_policy(wanted, before, live), live, before, keeps_edits);
        self.warnings.extend(initial::compare(wanted, live, before, &mut found));
        if let Some(setting) = self.disturbed_setting(wanted, &found.changed) {
            found.expect_side_effect(setting);
        }
        let Differences { target, mut changes, changed, owned, keeps_protection, unreversed } = found;
        let mut owned = Owned { id: Some(live.id.clone()), settings: owned };
        changes.iter_mut().for_each(|change| (change.record, change.line) = (key.clone(), line));
        if let Some(why) = &live.foreign {
            changes
                .iter_mut()
                .for_each(|change| (change.effect, change.reason) = (Effect::Refused, Some(why.clone())));
            return self.changes.extend(changes);
        }
        if keeps_protection {
            self.warnings.push(format!(
                "{} stays protected, because this file has not set its protection",
                label(&key)
            ));
        }
        if is_protected(&live.record) {
            changes
                .iter_mut()
                .filter(|it| matches!(it.action, Action::Replace | Action::Rebuild))
                .for_each(refuse_as_protected);
        }
        if changes.iter().any(|change| change.action == Action::Replace) {
            // The new VM comes from the file alone.
            let (new, old) = (settings(wanted), settings(&live.record));
            let omitted = ["user_data", "ssh_keys", "password_hash"]
                .into_iter()
                .find(|it| old.contains_key(*it) && !new.contains_key(*it) && !is_emptied(wanted, it));
            let kept = changes.iter().find(|it| it.action == Action::Keep).and_then(|it| it.setting.clone());
            if let Some(lost) = omitted.map(str::to_owned).or(kept) {
                let why = format!(
                    "the new VM would lose its `{lost}`. Put it into the file, or delete the VM first"
                );
                for change in changes.iter_mut().filter(|it| it.action == Action::Replace) {
                    (change.effect, change.reason) = (Effect::Refused, Some(why.clone()));
                }
            }
            changes.retain(|change| change.action == Action::Replace || change.is_local_edit);
            self.steps.extend([steps::delete(&live.record), steps::create(wanted)].concat());
            owned = being_deleted(being_created(wanted), live);
        } else {
            self.warnings.extend(unreversed.iter().map(|name| {
                format!(
                    "{} keeps its present `{name}`, which the undo of a rollout could not change back",
                    label(&key)
                )
            }));
            let restarts = changes.iter().any(|change| change.effect == Effect::Restart);
            self.steps.extend(steps::update(&target, &live.record, &changed, restarts));
        }
        self.adopted.extend(before.is_none().then(|| key.clone()));
        self.owned.insert(key, owned);
        self.changes.extend(changes);
    }

    /// The setting that the steps for other settings or records may change.
    fn disturbed_setting(&self, wanted: &Record, changed: &BTreeSet<String>) -> Option<&'static str> {
        let is_new = |vm: &String| self.owned.get(&format!("vms/{vm}")).is_some_and(|it| it.id.is_none());
        match wanted {
            Record::Vm(_) if changed.contains("networks") => Some("publish"),
            Record::BackupSchedule(it) if it.vms.iter().any(is_new) => Some("vms"),
            _ => None,
        }
    }

    fn prune(&mut self, site: &Site, key: &str, live: &Live, before: &Owned, keeps_images: bool) {
        let effect = match &live.record {
            Record::Volume(_) => {
                return self
                    .warnings
                    .push(format!("{} is no longer in the file, and stays with its data", label(key)));
            }
            Record::Config(it) => match it.removal(site) {
                Removal::Needed => Effect::Live,
                Removal::Unneeded => return,
                Removal::Stays(warning) => return self.warnings.push(warning),
            },
            Record::Link(_) => return,
            Record::Image(_) if keeps_images => return,
            // VMs get this network without naming it.
            Record::Network(network) if network.name == holm_model::network::DEFAULT_NETWORK => return,
            Record::Vm(_) | Record::Image(_) => Effect::DestroysData,
            Record::Network(_) | Record::SecurityGroup(_) | Record::BackupSchedule(_) => Effect::Live,
        };
        let mut change = SiteChange { action: Action::Delete, effect, ..change(key, None) };
        if is_protected(&live.record) {
            refuse_as_protected(&mut change);
        }
        self.changes.push(change);
        self.steps.extend(steps::delete(&live.record));
        self.owned.insert(key.to_owned(), being_deleted(before.clone(), live));
    }
}

fn change(key: &str, line: Option<usize>) -> SiteChange {
    SiteChange { record: key.to_owned(), line, ..SiteChange::default() }
}
