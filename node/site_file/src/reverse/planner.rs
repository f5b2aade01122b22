//! Turns each entry of a journal into the steps that reverse it.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::{Action, Effect, SiteChange, label};
use holm_model::site::Owned;
use holm_model::site_journal::{CreatedRecord, EarlierRecord, Journal, JournalEntry};

use super::merge::{differences, loaded, reverted};
use super::references::{references, with_vm_names};
use super::{FormerDisk, Present, Reversal, Trashed, UndoStep};
use crate::differences::{classify, shown};
use crate::format::{Role, Shape};
use crate::ownership::{RESTORING, being_changed, being_deleted, digest, just_created, text, unreversed_key};
use crate::write::settings;
use crate::{ConfigKind, Live, Record, Step, VmStep, Work, steps};

const POLICY: &str = "policy/policy";

struct Planner<'a> {
    journal: &'a Journal,
    present: &'a Present,
    reversal: Reversal,
    /// The records and the ownership after the undo.
    records: BTreeMap<String, Record>,
    owned: BTreeMap<String, Owned>,
    /// The keys of the VMs whose present root disks the undo removes.
    discarded: Vec<String>,
}

/// `journal` must have no open step.
pub fn reverse(journal: &Journal, present: &Present) -> Reversal {
    let created = journal.entries.iter().filter_map(|(key, entry)| {
        let (created, live) = (entry.created.as_ref()?, present.live.get(key)?);
        let is_earlier = entry.earlier.as_ref().is_some_and(|it| it.id == live.id);
        (live.id == created.id && !is_earlier).then_some((key, (created, live)))
    });
    let created: BTreeMap<&String, (&CreatedRecord, &Live)> = created.collect();
    let staying = present.live.iter().filter(|(key, _)| !created.contains_key(key));
    let mut planner = Planner {
        journal,
        present,
        reversal: Reversal::default(),
        records: staying.map(|(key, live)| (key.clone(), live.record.clone())).collect(),
        owned: journal.owned.clone().into_iter().collect(),
        discarded: Vec::new(),
    };
    for (key, entry) in &journal.entries {
        let live = present.live.get(key).filter(|_| !created.contains_key(key));
        if planner.bring_back(key, entry, live).is_none() {
            planner.refuse(key, "this node cannot read its journal. Install the same release on all nodes");
        }
    }
    let mut used = BTreeSet::new();
    let mut found: Vec<String> = planner.records.values().flat_map(references).collect();
    while let Some(key) = found.pop() {
        if used.insert(key.clone()) {
            found.extend(created.get(&key).into_iter().flat_map(|(_, live)| references(&live.record)));
        }
    }
    for (key, (created, live)) in created {
        planner.remove(key, created, live, used.contains(key));
    }
    planner.finish()
}

/// The ownership of a record that the undo is creating.
fn mark(journal: &Journal, key: &str, id: &str) -> Owned {
    let mut settings = BTreeMap::from([("undo".to_owned(), 0)]);
    if let Some(owned) = journal.owned.get(key).filter(|it| it.id.as_deref() == Some(id)) {
        settings.insert(RESTORING.to_owned(), digest(id));
        settings.extend(owned.settings.get("protected").map(|left| ("protected".to_owned(), *left)));
    }
    Owned { id: None, settings }
}

impl Planner<'_> {
    /// `live` is not a record that the rollout has created. None means that the entry is unreadable.
    fn bring_back(&mut self, key: &str, entry: &JournalEntry, live: Option<&Live>) -> Option<()> {
        let Some(earlier) = &entry.earlier else {
            if live.is_some() {
                self.warn(key, "stays, because the rollout has no record of creating it");
            }
            return Some(());
        };
        let (journal, present) = (self.journal, self.present);
        let mut before = with_vm_names(loaded(&earlier.before)?, journal);
        let after = with_vm_names(loaded(&earlier.after)?, journal);
        if let (Record::Vm(old), Record::Vm(left)) = (&mut before, &after) {
            let is_gone = |name: &mut String| {
                (earlier.is_deleted || !left.request.volumes.contains(name))
                    && !present.live.contains_key(&format!("volumes/{name}"))
            };
            let loss = |name: String| {
                format!("volume {name} was deleted in the cluster, so {} does not get it back", label(key))
            };
            self.reversal.losses.extend(old.request.volumes.extract_if(.., is_gone).map(loss));
        }
        let Some(live) = live else {
            match earlier.is_deleted {
                true => self.create(key, earlier, before),
                false => self.warn(key, "was deleted or renamed in the cluster, and is not changed"),
            }
            return Some(());
        };
        let is_marked = present.owned.get(key) == Some(&mark(journal, key, &earlier.id));
        let is_owned = present.owned.get(key).is_some_and(|it| it.id.as_ref() == Some(&live.id));
        let is_successor = earlier.is_deleted && (is_marked || is_owned) && !present.disks.contains_key(key);
        if live.id != earlier.id && !is_successor {
            match earlier.is_deleted {
                true => self.refuse(key, "another record has its name now. Rename or delete that one"),
                false => self.warn(key, "was replaced in the cluster, and is not changed"),
            }
            return Some(());
        }
        if let Some(owned) = self.owned.get_mut(key).filter(|_| earlier.is_deleted) {
            owned.id = Some(live.id.clone());
        }
        let target = match is_marked {
            true => before.clone(),
            false => reverted(&before, &after, &with_vm_names(live.record.clone(), journal))?,
        };
        for name in differences(&before, &after).intersection(&differences(&before, &target)) {
            self.warn(key, &format!("keeps its local edit of `{name}`"));
        }
        if let Some(FormerDisk::Trashed(Trashed { item, .. })) = present.disks.get(key)
            && differences(&before, &after).contains("image")
            && !differences(&target, &live.record).contains("image")
        {
            let text = format!(
                "keeps its present root disk. The disk from before the rollout expires in the trash, unless you run \
                 `holm trash restore {item} --replace-disk`"
            );
            self.warn(key, &text);
        }
        if earlier.was_on && (is_marked || present.halted.iter().any(|it| it == key)) {
            self.reversal.starts.push(live.record.name().to_owned());
        } else if earlier.was_on && !live.is_on {
            self.warn(key, "ran before the rollout, but was stopped since and stays off");
        }
        self.update(key, earlier, target, live);
        Some(())
    }

    fn create(&mut self, key: &str, earlier: &EarlierRecord, mut before: Record) {
        if let Record::Vm(vm) = &mut before {
            (vm.request.off, vm.request.allow_reserved_ports) = (!earlier.was_on, true);
            // These VMs may return only later.
            (vm.request.same_host, vm.request.different_host) = (Vec::new(), Vec::new());
        }
        let (trashed, mut steps) = (self.former_disk(key, earlier), steps::create(&before).into_iter());
        let mark = Some(mark(self.journal, key, &earlier.id));
        self.reversal.steps.extend(steps.next().map(|step| UndoStep { step, trashed, mark }));
        self.add(steps.filter(|_| trashed.is_none()).collect(), None, None);
        self.reversal.changes.push(change(key, Action::Create, Effect::Live));
        self.records.insert(key.to_owned(), before);
    }

    fn update(&mut self, key: &str, earlier: &EarlierRecord, mut target: Record, live: &Live) {
        let (new, old) = (settings(&target), settings(&live.record));
        let (mut changed, is_config) = (BTreeSet::new(), matches!(target, Record::Config(_)));
        for name in differences(&target, &live.record) {
            let (to, from) = (new.get(&name), old.get(&name));
            let Some(field) = to.or(from).map(|it| it.field) else { continue };
            // No request unsets such a value.
            if to.is_none() && field.is_open && !is_config && !matches!(field.shape, Shape::Pairs) {
                continue;
            }
            let (action, effect, _) = classify(&name, field.role, &target, live);
            if field.role == Role::Fixed || action == Action::Replace || effect == Effect::Refused {
                self.warn(key, &format!("keeps its present `{name}`, which cannot be changed back"));
                if let Some(owned) = self.owned.get_mut(key) {
                    owned.settings.insert(unreversed_key(&name), digest(text(to)));
                    owned.settings.entry(name).and_modify(|left| *left = digest(text(from)));
                }
                continue;
            }
            let [from, to] = [from, to].map(|it| shown(text(it)).filter(|_| !field.is_secret));
            let setting = Some(name.clone());
            self.reversal.changes.push(SiteChange { setting, from, to, ..change(key, action, effect) });
            changed.insert(name);
        }
        if let Some(why) = live.foreign.as_ref().filter(|_| !changed.is_empty()) {
            self.refuse(key, why);
        }
        let mut trashed = None;
        if let (Record::Vm(new), Record::Vm(old)) = (&mut target, &live.record) {
            new.request.allow_reserved_ports = true;
            if changed.contains("image") {
                if old.request.protected && new.request.protected {
                    self.refuse_as_protected(key);
                }
                trashed = self.former_disk(key, earlier);
                self.discarded.extend((old.request.disk_gib > Some(0)).then(|| key.to_owned()));
            }
        }
        let mark = self.ownership(key, live).map(|it| being_changed(it, &changed, &target, live));
        self.add(steps::update(&target, &live.record, &changed, true), trashed, mark);
        self.records.insert(key.to_owned(), target);
    }

    fn remove(&mut self, key: &str, created: &CreatedRecord, live: &Live, is_used: bool) {
        if let Some(why) = &live.foreign {
            return self.refuse(key, why);
        }
        let (mut effect, mut trashed) = (Effect::Live, None);
        let mark = self
            .ownership(key, live)
            .map(|_| being_deleted(just_created(live.id.clone(), &live.record), live));
        match &live.record {
            // A cell evicts images by itself.
            Record::Image(_) => return,
            Record::Volume(_) => return self.warn(key, "stays with its data"),
            Record::Config(it) if it.kind == ConfigKind::Repository => {
                return self.warn(key, "stays with its backups");
            }
            Record::Vm(vm) => {
                if vm.request.protected && !created.is_protected {
                    self.refuse_as_protected(key);
                } else if vm.request.protected {
                    let step = Step { record: key.to_owned(), work: Work::Vm(VmStep::Protect(false)) };
                    self.add(vec![step], None, mark.clone());
                }
                if let Some(FormerDisk::Trashed(it)) = self.present.disks.get(key) {
                    trashed = (!vm.request.volumes.is_empty()).then_some(*it);
                }
                self.discarded.extend((vm.request.disk_gib > Some(0)).then(|| key.to_owned()));
                effect = Effect::DestroysData;
            }
            _ if is_used => return self.warn(key, "stays, because other records use it now"),
            _ => {}
        }
        self.reversal.changes.push(change(key, Action::Delete, effect));
        self.add(steps::delete(&live.record), trashed, mark);
    }

    fn former_disk(&mut self, key: &str, earlier: &EarlierRecord) -> Option<Trashed> {
        match self.present.disks.get(key).cloned() {
            Some(FormerDisk::Trashed(trashed)) => return Some(trashed),
            Some(FormerDisk::Blocked(why)) => self.refuse(key, &why),
            None if earlier.disk.is_some() => self.reversal.losses.push(format!(
                "the earlier root disk of {} is no longer in the trash, so the VM gets a blank one from its image",
                label(key)
            )),
            None => {}
        }
        None
    }

    fn finish(mut self) -> Reversal {
        let present = self.present;
        let turns_trash_off = matches!(self.records.get(POLICY), Some(Record::Config(it))
            if it.values.get("trash_ms").and_then(serde_json::Value::as_u64) == Some(0));
        if turns_trash_off || !present.has_trash {
            let why =
                if present.has_trash { "it also turns the trash off again" } else { "the trash is off" };
            let loss = |key: &String| {
                format!("the undo deletes the root disk of {} permanently, because {why}", label(key))
            };
            self.reversal.losses.extend(self.discarded.iter().map(loss));
        }
        for key in self.discarded.iter().filter(|key| present.of_missed_rollout.contains(*key)) {
            self.reversal.losses.push(format!(
                "the disk of {} stems from an earlier rollout that the cell had missed, which would then give the VM a blank \
                 one. To keep the disk, roll out the earlier file instead",
                label(key)
            ));
        }
        // A shorter time for the trash could delete the disks that the other steps need.
        self.reversal.steps.sort_by_key(|it| (it.step.record == POLICY, it.step.rank()));
        self.owned.retain(|key, _| present.live.get(key).is_none_or(|live| live.foreign.is_none()));
        let keys: BTreeSet<&String> = self.owned.keys().chain(present.owned.keys()).collect();
        let changed = keys.into_iter().filter(|key| self.owned.get(*key) != present.owned.get(*key));
        self.reversal.owned = changed.map(|key| (key.clone(), self.owned.get(key).cloned())).collect();
        self.reversal
    }

    fn ownership(&self, key: &str, live: &Live) -> Option<Owned> {
        self.present.owned.get(key).filter(|it| it.id.as_ref() == Some(&live.id)).cloned()
    }

    fn add(&mut self, steps: Vec<Step>, trashed: Option<Trashed>, mark: Option<Owned>) {
        for step in steps {
            let trashed =
                trashed.filter(|_| matches!(step.work, Work::Vm(VmStep::Delete | VmStep::UpdateImage(_))));
            self.reversal.steps.push(UndoStep { step, trashed, mark: mark.clone() });
        }
    }

    fn warn(&mut self, key: &str, text: &str) {
        self.reversal.warnings.push(format!("{} {text}", label(key)));
    }

    fn refuse(&mut self, key: &str, why: &str) {
        self.reversal.obstacles.push(format!("the change of {} cannot be undone: {why}", label(key)));
    }

    fn refuse_as_protected(&mut self, key: &str) {
        self.refuse(key, "the VM is protected, and the rollout has no record of protecting it. Remove the protection in the cell first");
    }
}

fn change(key: &str, action: Action, effect: Effect) -> SiteChange {
    SiteChange { record: key.to_owned(), action, effect, ..SiteChange::default() }
}
