//! The digests by which a file recognises the settings that it has left in a record.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::label;
use holm_model::secret::Digest;
use holm_model::site::Owned;
use holm_model::vm::RestartPolicy;

use crate::protection::is_protected;
use crate::write::{Setting, settings};
use crate::{Live, Record, lists};

/// The recorded digest of a setting that is being changed. Its value in the cluster is then never a local edit.
pub const CHANGING: u64 = 0;
/// Holds the digest of the id of a record that Holm is deleting. Its absence from the cluster is then never a local edit.
pub const DELETING: &str = "#deleting";
/// Holds the digest of the id of a record of the file that an undo is restoring.
pub const RESTORING: &str = "#restoring";

const RESTART_POLICY: &str = "restart_policy";

/// The key for the digest of the earlier value of a setting that an undo could not change back.
pub fn unreversed_key(setting: &str) -> String {
    format!("#unreversed:{setting}")
}

pub fn being_deleted(mut owned: Owned, live: &Live) -> Owned {
    owned.settings.insert(DELETING.to_owned(), digest(&live.id));
    owned
}

/// The ownership while the settings `names` get the values of `target`.
pub fn being_changed(mut owned: Owned, names: &BTreeSet<String>, target: &Record, live: &Live) -> Owned {
    for name in names {
        let (new, old) = (lists::items(target, name), lists::items(&live.record, name));
        let items = &lists::set(&new) ^ &lists::set(&old);
        owned.settings.extend(items.into_iter().map(|item| (lists::item_key(name, item), CHANGING)));
        owned.settings.insert(name.clone(), CHANGING);
    }
    owned
}

/// The ownership of a record that has no id yet.
pub fn being_created(wanted: &Record) -> Owned {
    Owned {
        id: None,
        settings: is_protected(wanted).then(|| ("protected".to_owned(), CHANGING)).into_iter().collect(),
    }
}

/// Completes the ownership of the VMs that interrupted work has created or restored. `is_created` needs certain evidence.
pub fn claim_unrecorded(
    owned: &mut BTreeMap<String, Owned>,
    live: &BTreeMap<String, Live>,
    is_created: impl Fn(&Live) -> bool,
) {
    for (key, before) in owned.iter_mut().filter(|(key, it)| it.id.is_none() && key.starts_with("vms/")) {
        let Some(live) = live.get(key).filter(|it| it.foreign.is_none()) else { continue };
        let is_marked = |mark: &str| before.settings.get(mark) == Some(&digest(&live.id));
        if is_marked(RESTORING) || !is_marked(DELETING) && is_created(live) {
            let has_protected = before.settings.get("protected").is_some_and(|left| *left != digest(""));
            *before = just_created(live.id.clone(), &live.record);
            before.settings.retain(|name, _| has_protected || name != "protected");
            before.settings.remove(RESTART_POLICY);
        }
    }
}

/// The ownership of a record whose creation may have further steps.
pub fn just_created(id: String, wanted: &Record) -> Owned {
    Owned { id: Some(id), settings: settings(wanted).into_keys().map(|name| (name, CHANGING)).collect() }
}

/// The settings and records that were changed after a file had set them, such as `VM db: memory`.
pub fn local_edits(live: &BTreeMap<String, Live>, owned: &BTreeMap<String, Owned>) -> Vec<String> {
    let mut edits = Vec::new();
    for (key, before) in owned.iter().filter(|(_, it)| it.id.is_some()) {
        let Some(live) = live.get(key) else {
            // A cell evicts images by itself.
            let is_edit = !key.starts_with("images/") && !before.settings.contains_key(DELETING);
            edits.extend(is_edit.then(|| format!("{} was deleted", label(key))));
            continue;
        };
        let now = settings(&live.record);
        let closed = now.iter().filter(|(name, it)| !it.field.is_open && name.as_str() != "protected");
        let recorded = before.settings.keys().filter(|name| !lists::is_item_key(name));
        for name in BTreeSet::from_iter(closed.map(|(name, _)| name).chain(recorded)) {
            let left = before.settings.get(name).copied().unwrap_or_else(|| digest(""));
            if left != CHANGING && left != digest(text(now.get(name))) {
                edits.push(format!("{}: {name}", label(key)));
            }
        }
    }
    edits
}

/// Whether a VM has another image than the one that the file has given it.
pub fn has_local_image(owned: &Owned, live: &Live) -> bool {
    let now = digest(text(settings(&live.record).get("image")));
    owned.settings.get("image").is_some_and(|left| *left != CHANGING && *left != now)
}

/// Whether the file has protected this VM, and not only an earlier one with its name.
pub fn has_set_protection(before: Option<&Owned>, live: &Live) -> bool {
    let before = before.filter(|it| it.id.as_ref() == Some(&live.id));
    before.and_then(|it| it.settings.get("protected")).is_some_and(|left| *left != digest(""))
}

/// A VM keeps a restart policy that its file has never set. Removing the key from the file gives it the default.
pub fn with_restart_policy(wanted: &Record, before: Option<&Owned>, live: &Live) -> Record {
    let (mut wanted, before) = (wanted.clone(), before.filter(|it| it.id.as_ref() == Some(&live.id)));
    if let Record::Vm(vm) = &mut wanted
        && before.and_then(|it| it.settings.get(RESTART_POLICY)).is_some_and(|left| *left != digest(""))
    {
        vm.request.restart_policy.get_or_insert(RestartPolicy::OF_NEW_VMS);
    }
    wanted
}

pub fn text(setting: Option<&Setting>) -> &str {
    setting.map_or("", |setting| &setting.text)
}

pub fn digest(text: &str) -> u64 {
    let digest = Digest::of(text.as_bytes());
    u64::from_le_bytes(*digest.0.first_chunk().expect("a digest has 32 bytes")).max(CHANGING + 1)
}
