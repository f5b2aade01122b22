//! Writes the entry of a record before and after each step of a rollout.

use std::collections::BTreeSet;

use holm_api::site::Action;
use holm_model::site_journal::{CreatedRecord, EarlierDisk, EarlierRecord, JournalEntry, OpenStep};

use super::merge::{differences, field_of, loaded, reverted, stored, with_fields};
use crate::write::settings;
use crate::{ConfigStep, Live, Plan, Record, Site, Step, VmStep, Work};

/// A change of the first field can also change the second one.
const SIDE_EFFECTS: [(&str, &str); 7] = [
    ("networks", "publish"),
    ("vcpus", "flavor"),
    ("memory_mib", "flavor"),
    ("disk_gib", "flavor"),
    ("copies", "availability"),
    ("ipv6", "subnet6"),
    ("range", "subnet"),
];
/// A new record gets these settings in later steps or from a default, and its readiness check only from cluster version 9.
const LATER_SETTINGS: [&str; 4] = ["rules", "snapshot_schedule", "readiness", "restart_policy"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepResult {
    Made,
    Refused,
    /// The leader was lost, or the application ended.
    Unknown,
}

/// The entry to store before `step`. `disk` is the VM's root disk, if it has data.
pub fn open_step(
    mut entry: JournalEntry,
    live: Option<&Live>,
    disk: Option<EarlierDisk>,
    file: &Site,
    plan: &Plan,
    step: &Step,
) -> JournalEntry {
    let Some(live) = live else {
        let mut records = file.records.iter().map(|it| &it.record);
        let wanted = records.find(|it| it.name() == step.name() && it.key() == step.record);
        entry.open = wanted.map(|it| OpenStep::Create(stored(it)));
        return entry;
    };
    let is_created = entry.created.as_ref().is_some_and(|it| it.id == live.id);
    // The way back to a deleted record matters more than the settings of another one with its name.
    let is_other = entry.earlier.as_ref().is_some_and(|it| it.is_deleted && it.id != live.id);
    if is_created || is_other {
        return entry;
    }
    let known = entry.earlier.take().filter(|it| it.id == live.id);
    // The local edits since the previous step become part of both versions, so an undo keeps them.
    let before =
        known.as_ref().and_then(|it| reverted(&loaded(&it.before)?, &loaded(&it.after)?, &live.record));
    let mut earlier = EarlierRecord {
        id: live.id.clone(),
        before: stored(before.as_ref().unwrap_or(&live.record)),
        after: stored(&live.record),
        was_on: known.as_ref().map_or(live.is_on, |it| it.was_on),
        is_deleted: false,
        disk: known.and_then(|it| it.disk),
    };
    entry.open = match (&step.work, &live.record) {
        // The VM's node can finish this step after the end of the application, so its result is stored in advance.
        (Work::Vm(VmStep::UpdateImage(image)), Record::Vm(vm)) => {
            let mut rebuilt = vm.clone();
            rebuilt.request.image.clone_from(image);
            (earlier.after, earlier.disk) = (stored(&Record::Vm(rebuilt)), disk);
            None
        }
        (work, _) if deletes(work) => {
            (earlier.disk, earlier.was_on) = (disk, live.is_on);
            Some(OpenStep::Delete)
        }
        _ => Some(OpenStep::Update(changing_fields(&live.record, plan, step))),
    };
    JournalEntry { earlier: Some(earlier), ..entry }
}

/// The entry with the observed result of its open step.
pub fn close_step(mut entry: JournalEntry, live: Option<&Live>, result: StepResult) -> JournalEntry {
    let open = entry.open.take().filter(|_| result != StepResult::Refused);
    match (open, &mut entry.earlier, live) {
        (Some(OpenStep::Create(wanted)), _, Some(live)) => {
            let is_own = |wanted: &Record| result == StepResult::Made || is_made_from(&live.record, wanted);
            if let Some(wanted) = loaded(&wanted).filter(is_own) {
                let is_protected = matches!(wanted, Record::Vm(vm) if vm.request.protected);
                entry.created = Some(CreatedRecord { id: live.id.clone(), is_protected });
            }
        }
        (Some(OpenStep::Update(fields)), Some(earlier), Some(live)) if live.id == earlier.id => {
            if let Some(after) = loaded(&earlier.after).and_then(|it| with_fields(&it, &live.record, &fields))
            {
                earlier.after = stored(&after);
            }
        }
        (Some(OpenStep::Delete), Some(earlier), live) => {
            earlier.is_deleted = live.is_none_or(|live| live.id != earlier.id)
        }
        _ => {}
    }
    entry
}

/// Whether the record that now has the entry's name is no longer as the rollout has left it, in a respect that the rollout changed.
pub fn is_overridden(entry: &JournalEntry, live: &Live) -> bool {
    match (&entry.created, &entry.earlier) {
        (Some(created), _) => created.id != live.id,
        (None, Some(earlier)) if earlier.is_deleted => true,
        (None, Some(earlier)) => {
            loaded(&earlier.before).zip(loaded(&earlier.after)).is_none_or(|(before, after)| {
                !differences(&before, &after).is_disjoint(&differences(&after, &live.record))
            })
        }
        (None, None) => false,
    }
}

/// A user may have created another record with the name while the cluster changed its leader.
fn is_made_from(live: &Record, wanted: &Record) -> bool {
    let given = settings(wanted);
    differences(live, wanted)
        .iter()
        .all(|name| !given.contains_key(name) || LATER_SETTINGS.contains(&name.as_str()))
}

fn deletes(work: &Work) -> bool {
    match work {
        Work::Config(ConfigStep::Remove(config)) => !config.kind.is_policy(),
        Work::Vm(step) => *step == VmStep::Delete,
        _ => {
            matches!(work, Work::DeleteSchedule | Work::DeleteGroup | Work::DeleteNetwork | Work::DeleteImage)
        }
    }
}

fn changing_fields(live: &Record, plan: &Plan, step: &Step) -> BTreeSet<String> {
    let changes = plan.changes.iter().filter(|it| it.record == step.record && it.action != Action::Keep);
    let mut fields = BTreeSet::new();
    for change in changes {
        match (&change.setting, change.action) {
            (Some(setting), Action::Update) => fields.extend(field_of(live, setting)),
            (_, Action::Rebuild) => {}
            // The step resets the record, or prepares its deletion.
            _ => fields.extend(settings(live).keys().filter_map(|name| field_of(live, name))),
        }
    }
    for (cause, effect) in SIDE_EFFECTS {
        if fields.contains(cause) {
            fields.insert(effect.to_owned());
        }
    }
    fields
}
