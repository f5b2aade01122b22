//! Compares three things: the file, the cluster, and the settings that the file left in the cluster last time.
//!
//! The plan depends only on these, so an interrupted application continues by planning again.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::{Action, ApplyOptions, Effect, LocalEdits, SiteChange, label};
use holm_model::secret::Digest;
use holm_model::site::Owned;

use crate::format::Role;
use crate::steps::{self, Step};
use crate::write::{Setting, settings};
use crate::{Declared, Record, Site, SiteVm};

/// The recorded digest of a setting that is being changed. Its value in the cluster is then never a local edit.
const CHANGING: u64 = 0;
const SHOWN_CHARS_MAX: usize = 300;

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
            Some(live) => plan.update(&key, wanted, live, owned.get(&key), keeps_edits),
            None => plan.create(&key, wanted, owned.get(&key), keeps_edits),
        }
        declared.insert(key);
    }
    for (key, before) in owned.iter().filter(|(key, _)| !declared.contains(*key)) {
        if let Some(live) =
            live.get(key).filter(|live| Some(&live.id) == before.id.as_ref() && live.foreign.is_none())
        {
            plan.prune(key, live, before, keeps_images);
        } else if before.id.is_none() && live.contains_key(key) {
            plan.warnings.push(format!(
                "{} stays, although an interrupted application may have created it",
                label(key)
            ));
        }
    }
    plan.steps.sort_by_key(Step::rank);
    plan
}

/// The ownership of a record whose creation may have further steps.
pub fn just_created(id: String, wanted: &Record) -> Owned {
    Owned { id: Some(id), settings: settings(wanted).into_keys().map(|name| (name, CHANGING)).collect() }
}

impl Plan {
    fn create(&mut self, key: &str, wanted: &Declared, before: Option<&Owned>, keeps_edits: bool) {
        // A cell evicts images by itself.
        let deleted = before.filter(|it| it.id.is_some() && !matches!(wanted.record, Record::Image(_)));
        let kept = deleted.filter(|_| keeps_edits);
        let action = if kept.is_some() { Action::Keep } else { Action::Create };
        self.changes.push(SiteChange {
            action,
            is_local_edit: deleted.is_some(),
            ..change(key, Some(wanted.line))
        });
        self.owned.insert(key.to_owned(), kept.cloned().unwrap_or_default());
        if kept.is_none() {
            self.steps.extend(steps::create(&wanted.record));
        }
    }

    fn update(
        &mut self,
        key: &str,
        wanted: &Declared,
        live: &Live,
        before: Option<&Owned>,
        keeps_edits: bool,
    ) {
        let (new, old) = (settings(&wanted.record), settings(&live.record));
        let base = before.filter(|it| it.id.is_some()).map(|it| &it.settings);
        let mut owned = Owned { id: Some(live.id.clone()), settings: BTreeMap::new() };
        let mut changes = Vec::new();
        for name in BTreeSet::from_iter(new.keys().chain(old.keys())) {
            let (to, from) = (new.get(name), old.get(name));
            let field = to.or(from).expect("the name is from one of them").field;
            if to.is_none() && field.is_open {
                continue;
            }
            if text(to) == text(from) {
                owned.settings.extend(to.map(|_| (name.clone(), digest(to))));
                continue;
            }
            let left =
                base.and_then(|base| base.get(name).copied().or((!field.is_open).then(|| digest(None))));
            let is_local_edit = left.is_some_and(|left| left != CHANGING && left != digest(from));
            let shown = |it: Option<&Setting>| {
                it.filter(|it| name != "user_data" && name != "password_hash" && !it.text.is_empty())
                    .map(|it| shortened(&it.text))
            };
            let (action, effect, reason) = classify(name, field.role, &wanted.record, live);
            let setting = Some(name.clone());
            let change = SiteChange {
                action,
                effect,
                reason,
                setting,
                from: shown(from),
                to: shown(to),
                is_local_edit,
                ..change(key, Some(wanted.line))
            };
            changes.push((change, left));
        }
        // One request sets all settings of these records.
        let is_whole = matches!(wanted.record, Record::Link(_) | Record::BackupSchedule(_));
        let keeps_all = is_whole && changes.iter().any(|(change, _)| change.is_local_edit);
        let mut changed = BTreeSet::new();
        for (change, left) in &mut changes {
            let name = change.setting.clone().unwrap_or_default();
            if keeps_edits && (change.is_local_edit || keeps_all) {
                (change.action, change.effect, change.reason) = (Action::Keep, Effect::Live, None);
                owned.settings.extend(left.map(|left| (name, left)));
            } else {
                owned.settings.insert(name.clone(), CHANGING);
                changed.insert(name);
            }
        }
        let mut changes: Vec<SiteChange> = changes.into_iter().map(|(change, _)| change).collect();
        if let Some(why) = &live.foreign {
            changes
                .iter_mut()
                .for_each(|change| (change.effect, change.reason) = (Effect::Refused, Some(why.clone())));
            return self.changes.extend(changes);
        }
        self.expect_side_effects(&wanted.record, &changed, &changes, &mut owned);
        if is_protected(&live.record) && !changed.contains("protected") {
            changes
                .iter_mut()
                .filter(|it| matches!(it.action, Action::Replace | Action::Rebuild))
                .for_each(refuse_as_protected);
        }
        if changes.iter().any(|change| change.action == Action::Replace) {
            // The new VM comes from the file alone.
            let omitted = ["user_data", "ssh_keys", "password_hash"]
                .into_iter()
                .find(|it| old.contains_key(*it) && !new.contains_key(*it));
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
            self.steps.extend(steps::replace(&wanted.record, &live.record));
            owned = Owned::default();
        } else {
            let restarts = changes.iter().any(|change| change.effect == Effect::Restart);
            self.steps.extend(steps::update(&wanted.record, &live.record, &changed, restarts));
        }
        self.adopted.extend(before.is_none().then(|| key.to_owned()));
        self.owned.insert(key.to_owned(), owned);
        self.changes.extend(changes);
    }

    /// Marks the settings that other steps may disturb, so that the next plan repairs them.
    fn expect_side_effects(
        &self,
        wanted: &Record,
        changed: &BTreeSet<String>,
        changes: &[SiteChange],
        owned: &mut Owned,
    ) {
        let disturbed = match wanted {
            Record::Vm(_) if changed.contains("networks") => "publish",
            Record::BackupSchedule(it)
                if it
                    .vms
                    .iter()
                    .any(|vm| self.owned.get(&format!("vms/{vm}")).is_some_and(|it| it.id.is_none())) =>
            {
                "vms"
            }
            _ => return,
        };
        if !changes
            .iter()
            .any(|change| change.action == Action::Keep && change.setting.as_deref() == Some(disturbed))
        {
            owned.settings.insert(disturbed.to_owned(), CHANGING);
        }
    }

    fn prune(&mut self, key: &str, live: &Live, before: &Owned, keeps_images: bool) {
        let effect = match &live.record {
            Record::Volume(_) => {
                return self
                    .warnings
                    .push(format!("{} is no longer in the file, and stays with its data", label(key)));
            }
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
        self.owned.insert(key.to_owned(), before.clone());
    }
}

fn change(key: &str, line: Option<usize>) -> SiteChange {
    SiteChange { record: key.to_owned(), line, ..SiteChange::default() }
}

fn is_protected(record: &Record) -> bool {
    matches!(record, Record::Vm(vm) if vm.request.protected)
}

fn refuse_as_protected(change: &mut SiteChange) {
    (change.effect, change.reason) =
        (Effect::Refused, Some("the VM is protected. Remove `protected` from it first".to_owned()));
}

fn classify(setting: &str, role: Role, wanted: &Record, live: &Live) -> (Action, Effect, Option<String>) {
    let refused = |why: &str| (Action::Update, Effect::Refused, Some(why.to_owned()));
    match (wanted, &live.record) {
        (Record::Vm(new), Record::Vm(old)) => match setting {
            _ if role == Role::Fixed => (Action::Replace, Effect::DestroysData, None),
            "disk" if new.request.disk_gib < old.request.disk_gib => {
                (Action::Replace, Effect::DestroysData, None)
            }
            "image" => (Action::Rebuild, Effect::DestroysData, None),
            _ if live.is_on && needs_restart(setting, new, old) => (Action::Update, Effect::Restart, None),
            _ => (Action::Update, Effect::Live, None),
        },
        (Record::Image(_), _) if role == Role::Fixed => {
            refused("an image never changes its data. Give the new one another name")
        }
        _ if role == Role::Fixed => {
            refused("this cannot change in an existing record. Declare a new one with another name")
        }
        (Record::Volume(new), Record::Volume(old)) if new.size_gib < old.size_gib => {
            refused("a volume can only grow")
        }
        _ => (Action::Update, Effect::Live, None),
    }
}

/// Only the VM's node has the exact headroom of a guest. These are its bounds for a guest that started at the present size.
fn needs_restart(setting: &str, new: &SiteVm, old: &SiteVm) -> bool {
    let (new, old) = (&new.request, &old.request);
    match setting {
        "vcpus" => {
            new.vcpus.zip(old.vcpus).is_some_and(|(new, old)| new < old || new > old.saturating_mul(4).max(8))
        }
        "memory" => new.memory_mib.zip(old.memory_mib).is_some_and(|(new, old)| {
            new < old || new > old.saturating_mul(8).max(16 << 10) || !(new - old).is_multiple_of(128)
        }),
        "copies" => new.copies > old.copies,
        _ => old.networks.iter().flatten().any(|port| steps::is_address_of(setting, &port.network)),
    }
}

fn text(setting: Option<&Setting>) -> &str {
    setting.map_or("", |setting| &setting.text)
}

fn digest(setting: Option<&Setting>) -> u64 {
    let digest = Digest::of(text(setting).as_bytes());
    u64::from_le_bytes(*digest.0.first_chunk().expect("a digest has 32 bytes")).max(CHANGING + 1)
}

fn shortened(text: &str) -> String {
    text.char_indices()
        .nth(SHOWN_CHARS_MAX)
        .map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}
