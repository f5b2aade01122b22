//! The differences in one record, and whether each comes from the file or from a local edit.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::NetworkKind;
use holm_api::site::{Action, Effect, SiteChange};
use holm_model::site::Owned;

use crate::format::Role;
use crate::ownership::{CHANGING, digest, has_set_protection, text, unreversed_key};
use crate::write::settings;
use crate::{Live, Record, SiteVm, lists, steps};

const SHOWN_CHARS_MAX: usize = 300;
const UNKNOWN_RULES: &str = "both the file and a local edit have changed the rules, and Holm cannot tell which rules are local. \
                             Apply the previous file once more with --keep-edits, or add --revert-edits";
const NO_GROUP_LEFT: &str = "the file and a local edit together remove all security groups, which would allow every connection. \
                             Add a group to the file, or add --revert-edits";

pub struct Differences {
    /// The file's record, with the local edits of its lists if these are kept.
    pub target: Record,
    /// Without their record and line.
    pub changes: Vec<SiteChange>,
    /// The settings that need steps.
    pub changed: BTreeSet<String>,
    /// The settings of the new ownership.
    pub owned: BTreeMap<String, u64>,
    /// Whether the VM has a protection that the file has never declared.
    pub keeps_protection: bool,
    /// The settings that differ only because an undo could not change them back. They need no steps.
    pub unreversed: Vec<String>,
}

impl Differences {
    pub fn between(wanted: &Record, live: &Live, before: Option<&Owned>, keeps_edits: bool) -> Self {
        let (new, old) = (settings(wanted), settings(&live.record));
        let base = before.filter(|it| it.id.is_some()).map(|it| &it.settings);
        let mut found = Self {
            target: wanted.clone(),
            changes: Vec::new(),
            changed: BTreeSet::new(),
            owned: BTreeMap::new(),
            keeps_protection: false,
            unreversed: Vec::new(),
        };
        let mut single = Vec::new();
        for name in BTreeSet::from_iter(new.keys().chain(old.keys())) {
            let field = new.get(name).or(old.get(name)).expect("the name is from one of them").field;
            let (to, from) = (text(new.get(name)), text(old.get(name)));
            let is_omitted = !new.contains_key(name) && !is_emptied(wanted, name);
            if is_omitted && field.is_open {
                continue;
            }
            if is_omitted && name == "protected" && !has_set_protection(before, live) {
                found.keeps_protection = true;
                continue;
            }
            let in_file = lists::items(wanted, name);
            if to == from {
                found.owned.extend(new.get(name).map(|_| (name.clone(), digest(to))));
                found.mark_items(name, in_file.iter().map(String::as_str), lists::SET);
                continue;
            }
            let left = base.and_then(|base| base.get(name).copied().or((!field.is_open).then(|| digest(""))));
            // This setting protects a volume from restores, so it is a local edit even before the file adopts the volume.
            let left = left.or((name == "no_backup").then(|| digest("")));
            let (action, effect, reason) = classify(name, field.role, wanted, live);
            let change = SiteChange {
                action,
                effect,
                reason,
                setting: Some(name.clone()),
                from: shown(from).filter(|_| !field.is_secret),
                to: shown(to).filter(|_| !field.is_secret),
                is_local_edit: left.is_some_and(|left| left != CHANGING && left != digest(from)),
                ..SiteChange::default()
            };
            if let Some(earlier) = unreversed(before, live, &change, to) {
                found.owned.extend([(name.clone(), digest(from)), (unreversed_key(name), earlier)]);
                found.unreversed.push(name.clone());
                continue;
            }
            let in_cluster = lists::items(&live.record, name);
            let edited = match base {
                _ if in_file.is_empty() && in_cluster.is_empty() => None,
                Some(base) => lists::edited_items(base, name, &in_file, &in_cluster),
                None => Some(BTreeSet::new()),
            };
            match edited {
                Some(edited) => {
                    let change = SiteChange { is_local_edit: !edited.is_empty(), ..change };
                    let kept = if keeps_edits { edited } else { BTreeSet::new() };
                    lists::keep_edits(&mut found.target, &live.record, name, &kept);
                    found.add_list(change, &in_file, &in_cluster, &kept);
                }
                // Keeping all rules could leave a port open that the file closes.
                None if keeps_edits && name == "rules" => {
                    found.owned.extend(left.map(|left| (name.clone(), left)));
                    found.changes.push(refused(change, UNKNOWN_RULES));
                }
                None => single.push((change, left)),
            }
        }
        found.add_single(single, keeps_edits);
        found.changes.sort_by(|a, b| a.setting.cmp(&b.setting));
        found
    }

    /// Adds the changes of settings that are kept or changed as a whole, each with the digest that the file has left.
    fn add_single(&mut self, changes: Vec<(SiteChange, Option<u64>)>, keeps_edits: bool) {
        // One request sets all settings of these records.
        let is_whole = matches!(self.target, Record::Link(_) | Record::BackupSchedule(_))
            || matches!(&self.target, Record::Config(it) if it.is_whole());
        let keeps_all = is_whole && changes.iter().any(|(change, _)| change.is_local_edit);
        for (mut change, left) in changes {
            let name = change.setting.clone().unwrap_or_default();
            if keeps_edits && (change.is_local_edit || keeps_all) {
                (change.action, change.effect, change.reason) = (Action::Keep, Effect::Live, None);
                self.owned.extend(left.map(|left| (name, left)));
            } else {
                self.owned.insert(name.clone(), CHANGING);
                self.changed.insert(name);
            }
            self.changes.push(change);
        }
    }

    /// Splits the change of a list into the file's part and the `kept` local items.
    fn add_list(&mut self, change: SiteChange, new: &[String], old: &[String], kept: &BTreeSet<String>) {
        let name = change.setting.clone().unwrap_or_default();
        let (new, old) = (lists::set(new), lists::set(old));
        let kept: BTreeSet<&str> = kept.iter().map(String::as_str).collect();
        let merged = &new ^ &kept;
        let result = shown(&lists::joined(&merged));
        self.mark_items(&name, new.iter().copied(), lists::SET);
        self.mark_items(&name, merged.symmetric_difference(&old).copied(), CHANGING);
        if merged == old {
            self.owned.insert(name, digest(&lists::joined(&new)));
        } else {
            let is_local_edit = change.is_local_edit && kept.is_empty();
            let made = SiteChange { to: result.clone(), is_local_edit, ..change.clone() };
            let opens_all = name.ends_with(".security_groups") && merged.is_empty() && !new.is_empty();
            self.changes.push(if opens_all { refused(made, NO_GROUP_LEFT) } else { made });
            self.owned.insert(name.clone(), CHANGING);
            self.changed.insert(name);
        }
        if !kept.is_empty() {
            self.changes.push(SiteChange { action: Action::Keep, from: result, ..change });
        }
    }

    fn mark_items<'a>(&mut self, list: &str, items: impl Iterator<Item = &'a str>, mark: u64) {
        self.owned.extend(items.map(|item| (lists::item_key(list, item), mark)));
    }

    /// Marks a setting that other steps may disturb, so that the next plan repairs it.
    pub fn expect_side_effect(&mut self, name: &str) {
        for item in lists::items(&self.target, name) {
            self.owned.entry(lists::item_key(name, &item)).and_modify(|mark| *mark = CHANGING);
        }
        if !self.changes.iter().any(|it| it.action == Action::Keep && it.setting.as_deref() == Some(name)) {
            self.owned.insert(name.to_owned(), CHANGING);
        }
    }
}

/// Whether the file gives an empty value to a setting that would keep its value if the file omitted it.
pub fn is_emptied(wanted: &Record, setting: &str) -> bool {
    setting == "ssh_keys" && matches!(wanted, Record::Vm(vm) if vm.has_no_keys)
}

/// The mark of the undo that has left this difference. Without the undone rollout, the value `to` would need no new record.
fn unreversed(before: Option<&Owned>, live: &Live, change: &SiteChange, to: &str) -> Option<u64> {
    let name = change.setting.as_deref()?;
    let before = before.filter(|it| it.id.as_ref() == Some(&live.id))?;
    let earlier = *before.settings.get(&unreversed_key(name))?;
    let needs_new_record = change.action == Action::Replace || change.effect == Effect::Refused;
    let is_covered = matches!(name, "disk" | "size") || earlier == digest(to);
    (needs_new_record && is_covered && !change.is_local_edit).then_some(earlier)
}

fn refused(change: SiteChange, why: &str) -> SiteChange {
    SiteChange { effect: Effect::Refused, reason: Some(why.to_owned()), ..change }
}

pub fn shown(text: &str) -> Option<String> {
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => Some(format!("{}…", &text[..end])),
        None => (!text.is_empty()).then(|| text.to_owned()),
    }
}

pub fn classify(setting: &str, role: Role, wanted: &Record, live: &Live) -> (Action, Effect, Option<String>) {
    let refused = |why: &str| (Action::Update, Effect::Refused, Some(why.to_owned()));
    match (wanted, &live.record) {
        (Record::Vm(new), Record::Vm(old)) => match setting {
            _ if role == Role::Fixed => (Action::Replace, Effect::DestroysData, None),
            "disk" if new.request.disk_gib < old.request.disk_gib => {
                (Action::Replace, Effect::DestroysData, None)
            }
            "image" => (Action::Rebuild, Effect::DestroysData, None),
            "smbios" | "limits" if live.is_on => {
                (Action::Update, Effect::Live, Some("it applies from the VM's next start".to_owned()))
            }
            "networks" if inserts_network(new, old) => (
                Action::Update,
                Effect::Live,
                Some("a new interface comes after the present ones".to_owned()),
            ),
            _ if live.is_on && needs_restart(setting, new, old) => (Action::Update, Effect::Restart, None),
            _ => (Action::Update, Effect::Live, None),
        },
        (Record::Image(_), _) if role == Role::Fixed => {
            refused("an image never changes its data. Give the new one another name")
        }
        (_, Record::Network(old)) if matches!(setting, "subnet" | "range" | "gateway") => match old.kind {
            NetworkKind::Nat => {
                refused("a `nat` network keeps its subnet. Declare a new one with another name")
            }
            NetworkKind::Bridge => {
                (Action::Update, Effect::Live, Some("restart its running VMs afterwards".to_owned()))
            }
        },
        _ if role == Role::Fixed => {
            refused("this cannot change in an existing record. Declare a new one with another name")
        }
        (Record::Volume(new), Record::Volume(old)) if setting == "size" && new.size_gib < old.size_gib => {
            refused("a volume can only grow")
        }
        (Record::Volume(new), _) if setting == "no_backup" && !new.no_backup => {
            (Action::Update, Effect::Live, Some("restores then overwrite the volume".to_owned()))
        }
        _ => (Action::Update, Effect::Live, None),
    }
}

/// Whether the file lists a new network before one that the VM has.
fn inserts_network(new: &SiteVm, old: &SiteVm) -> bool {
    let is_present = |name: &String| old.request.networks.iter().flatten().any(|it| it.network == *name);
    !new.request.networks.iter().flatten().map(|it| !is_present(&it.network)).is_sorted()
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
        "screen" => true,
        "usb" => old.usb.is_empty() && !old.screen && !new.usb.is_empty(),
        _ => old.networks.iter().flatten().any(|port| steps::is_address_of(setting, &port.network)),
    }
}
