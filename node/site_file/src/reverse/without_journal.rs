//! Derives a journal for a rollout that began before cluster version 8, and has left only a file with the earlier records.
//!
//! A change counts as the rollout's only if the file's ownership proves it. That is never assumed for `protected`.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::{Action, label};
use holm_model::site::Owned;
use holm_model::site_journal::{CreatedRecord, EarlierDisk, EarlierRecord, Journal, JournalEntry};

use super::merge::{differences, field_of, stored, with_fields};
use crate::differences::classify;
use crate::ownership::{CHANGING, digest, text};
use crate::write::settings;
use crate::{Live, Record, Site};

/// A VM whose root disk went to the trash during the rollout.
#[derive(Clone, Debug)]
pub struct FormerVm {
    pub id: String,
    pub disk: EarlierDisk,
}

/// Returns the journal with warnings, or why the rollout's changes are unknown. `former` has keys such as `vms/db`.
pub fn journal_of_file(
    before: &Site,
    live: &BTreeMap<String, Live>,
    owned: &BTreeMap<String, Owned>,
    former: &BTreeMap<String, FormerVm>,
) -> Result<(Journal, Vec<String>), String> {
    let (mut journal, mut warnings) = (Journal::default(), Vec::new());
    if let Some((key, _)) = owned.iter().find(|(key, it)| it.id.is_none() && live.contains_key(*key)) {
        return Err(format!("it is unknown whether the rollout created {}", label(key)));
    }
    let created = |key: &String| Some(CreatedRecord { id: owned.get(key)?.id.clone()?, is_protected: false });
    for record in before.records.iter().map(|it| &it.record) {
        let key = record.key();
        let (former, left) = (former.get(&key), owned.get(&key).filter(|it| it.id.is_some()));
        let now = live.get(&key).filter(|now| left.is_some_and(|it| it.id.as_ref() == Some(&now.id)));
        let mut earlier = EarlierRecord {
            id: former.map(|it| it.id.clone()).unwrap_or_default(),
            before: stored(record),
            after: stored(record),
            was_on: matches!(record, Record::Vm(vm) if !vm.request.off),
            is_deleted: true,
            disk: former.map(|it| it.disk),
        };
        let is_pruned = !live.contains_key(&key) && (left.is_none() || former.is_some());
        let (mut ownership, loses_disk) = match now.zip(left) {
            Some((now, left)) if former.is_none_or(|it| it.id == now.id) && !is_replaced(record, now) => {
                let (target, ownership) = proven_part(record, &now.record, left, &mut warnings);
                (earlier.id, earlier.is_deleted) = (now.id.clone(), false);
                (earlier.before, earlier.after) = (stored(&target), stored(&now.record));
                (ownership, differences(&target, &now.record).contains("image"))
            }
            // A rollout never deletes these.
            None if !is_pruned || matches!(record, Record::Image(_) | Record::Volume(_)) => {
                journal.owned.extend(left.map(|it| (key.clone(), it.clone())));
                continue;
            }
            _ => {
                let digests = settings(record).into_iter().map(|(name, it)| (name, digest(&it.text)));
                (Owned { id: Some(earlier.id.clone()), settings: digests.collect() }, true)
            }
        };
        if loses_disk && former.is_none() && matches!(record, Record::Vm(vm) if vm.request.disk_gib > Some(0))
        {
            return Err(format!(
                "no item of the trash is certainly the earlier root disk of {}",
                label(&key)
            ));
        }
        ownership.settings.remove("protected");
        let created = created(&key).filter(|it| it.id != earlier.id);
        journal.owned.insert(key.clone(), ownership);
        journal.entries.insert(key, JournalEntry { earlier: Some(earlier), created, open: None });
    }
    // The file has every record of the rollout that existed before it.
    let existed: BTreeSet<String> = before.records.iter().map(|it| it.record.key()).collect();
    for key in owned.keys().filter(|key| !existed.contains(*key)) {
        journal
            .entries
            .insert(key.clone(), JournalEntry { created: created(key), ..JournalEntry::default() });
    }
    Ok((journal, warnings))
}

/// Whether only a new VM can have changed like this.
fn is_replaced(before: &Record, now: &Live) -> bool {
    let (old, new) = (settings(before), settings(&now.record));
    let earlier = Live { record: before.clone(), ..now.clone() };
    differences(before, &now.record).iter().any(|name| {
        let role = old.get(name).or(new.get(name)).map(|it| it.field.role);
        role.is_some_and(|role| classify(name, role, &now.record, &earlier).0 == Action::Replace)
    })
}

/// `now` with the earlier values of the fields that still are as the file left them, and the ownership of that record.
fn proven_part(before: &Record, now: &Record, left: &Owned, warnings: &mut Vec<String>) -> (Record, Owned) {
    let (old, new) = (settings(before), settings(now));
    let (mut proven, mut doubtful) = (BTreeSet::new(), BTreeSet::new());
    for name in differences(before, now) {
        let is_proven = match (left.settings.get(&name), new.get(&name)) {
            (_, Some(_)) if name == "protected" => false,
            (Some(left), value) => *left == CHANGING || *left == digest(text(value)),
            // Holm assigns such values, for example the address of a new interface.
            (None, Some(value)) if value.field.is_open && !old.contains_key(&name) => continue,
            (None, value) => value.is_none(),
        };
        let fields = if is_proven { &mut proven } else { &mut doubtful };
        fields.extend(field_of(now, &name));
    }
    let target = with_fields(now, before, &(&proven - &doubtful)).unwrap_or_else(|| now.clone());
    let kept = |name: &String| {
        format!("{} keeps its present `{name}`, which may be a local edit", label(&now.key()))
    };
    warnings.extend(differences(before, &target).iter().map(kept));
    let mut ownership = left.clone();
    // The next application takes the earlier values for the file's own.
    for name in differences(&target, now) {
        ownership.settings.retain(|key, _| !key.starts_with(&format!("#{name}#")));
        ownership.settings.insert(name.clone(), digest(text(old.get(&name))));
    }
    (target, ownership)
}
