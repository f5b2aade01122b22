//! Applies generated files to a table of records. The tests of the CLI repeat this with a real cluster.

mod approving;
mod owning;

use std::collections::BTreeMap;

use holm_api::site::*;
use holm_model::site::Owned;
use holm_site_file::*;
use proptest::prelude::*;

#[derive(Clone, Default)]
struct Cluster {
    live: BTreeMap<String, Live>,
    owned: BTreeMap<String, Owned>,
    steps: usize,
}

impl Cluster {
    fn with(site: &Site) -> Self {
        let mut cluster = Self::default();
        cluster.apply(site, usize::MAX);
        cluster
    }

    /// Changes the existing records by hand.
    fn edit(&mut self, site: Site) {
        for Declared { record, .. } in site.records {
            let live = self.live.get_mut(&record.key()).unwrap();
            live.record = record;
        }
    }

    fn plan(&self, site: &Site, local_edits: LocalEdits) -> Plan {
        plan(site, &self.live, &self.owned, ApplyOptions { local_edits, ..ApplyOptions::default() }, false)
    }

    /// Stops after `limit` steps.
    fn apply(&mut self, site: &Site, limit: usize) {
        let end = self.steps.saturating_add(limit);
        loop {
            // A step that was mistaken for a local edit would be kept, and the result would differ.
            let plan = self.plan(site, LocalEdits::Keep);
            self.owned = plan.owned;
            if plan.steps.is_empty() {
                return;
            }
            for step in plan.steps {
                if self.steps == end {
                    return;
                }
                self.make(step);
            }
        }
    }

    fn make(&mut self, Step { record: key, work }: Step) {
        self.steps += 1;
        assert!(self.steps < 1_000, "the plan does not converge");
        let created = match (work, self.live.get_mut(&key).map(|it| &mut it.record)) {
            (Work::CreateVolume(volume), None) => Record::Volume(volume),
            (Work::CreateGroup(group), None) => Record::SecurityGroup(group),
            (Work::SetRules(new), Some(Record::SecurityGroup(old))) => {
                *old = new;
                return;
            }
            (Work::SetLink(link), _) => Record::Link(link),
            (Work::Vm(VmStep::Create(request)), None) => {
                Record::Vm(Box::new(SiteVm { request: *request, ..SiteVm::default() }))
            }
            (Work::Vm(VmStep::Delete), Some(_)) => return drop(self.live.remove(&key)),
            (Work::Vm(step), Some(Record::Vm(vm))) => return change_vm(vm, step),
            other => panic!("{other:?}"),
        };
        self.live
            .insert(key, Live { id: self.steps.to_string(), record: created, is_on: true, foreign: None });
    }

    fn records(&self) -> Vec<Record> {
        self.live.values().map(|it| it.record.clone()).collect()
    }
}

fn change_vm(vm: &mut SiteVm, step: VmStep) {
    let it = &mut vm.request;
    match step {
        VmStep::Resize(size) => {
            (it.vcpus, it.memory_mib, it.disk_gib) = (size.vcpus, size.memory_mib, size.disk_gib)
        }
        VmStep::Protect(is_protected) => it.protected = is_protected,
        VmStep::Patch(patch) => it.tags = patch.tags.unwrap(),
        VmStep::AttachVolume(name) => it.volumes.push(name),
        VmStep::DetachVolume(name) => it.volumes.retain(|other| *other != name),
        VmStep::AttachInterface(port) => it.networks.as_mut().unwrap().push(port),
        VmStep::DetachInterface(name) => {
            it.networks.as_mut().unwrap().retain(|port| port.network != name);
            it.publish.clear();
        }
        VmStep::Publish { ports, .. } => it.publish.extend(ports),
        VmStep::Unpublish(ports) => it.publish.retain(|port| !ports.contains(port)),
        VmStep::SetSnapshotSchedule(schedule) => vm.snapshot_schedule = schedule,
        VmStep::UpdateImage(image) => it.image = image,
        other => panic!("{other:?}"),
    }
}

fn site(vms: &str) -> Site {
    let text = format!(
        "version: 1\nname: shop\nvolumes: [{{name: a, size: 1G}}, {{name: b, size: 1G}}]\nvms: [{vms}]"
    );
    read(&text, &BTreeMap::new(), &BTreeMap::new()).unwrap()
}

fn any_site() -> impl Strategy<Value = Site> {
    let choices = [
        ["image: old", "image: new", "image: new"],
        ["memory: 1G", "memory: 2G", "memory: 512M"],
        ["disk: 4G", "disk: 4G", "disk: 8G"],
        ["tags: []", "tags: [x]", "tags: [x, y]"],
        ["volumes: []", "volumes: [a]", "volumes: [b, a]"],
        ["networks: [lan]", "networks: [wan]", "networks: [lan, wan]"],
        ["publish: []", "publish: ['80:80']", "publish: ['80:80', '81:81']"],
        [
            "snapshot_schedule: ~",
            "snapshot_schedule: {every: 1h, keep: 2}",
            "snapshot_schedule: {every: 1d, keep: 2}",
        ],
    ];
    let settings = choices.map(|it| prop::sample::select(it.to_vec()));
    prop::collection::btree_map("[a-d]", settings, 0..4).prop_map(|vms| {
        site(
            &vms.iter().map(|(name, it)| format!("{{name: {name}, {}}},", it.join(", "))).collect::<String>(),
        )
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(64) })]

    #[test]
    fn second_application_changes_nothing_and_an_interruption_at_any_step_gives_the_same_result(
        old in any_site(),
        new in any_site(),
    ) {
        let mut before = Cluster::default();
        before.apply(&old, usize::MAX);
        let mut whole = before.clone();
        whole.apply(&new, usize::MAX);
        let again = whole.plan(&new, LocalEdits::Refuse);
        prop_assert_eq!((again.changes, again.steps, &again.owned), (vec![], vec![], &whole.owned));
        for limit in 0..=whole.steps - before.steps {
            let mut cut = before.clone();
            cut.apply(&new, limit);
            cut.apply(&new, usize::MAX);
            prop_assert_eq!(cut.plan(&new, LocalEdits::Refuse).changes, vec![]);
            let names = |it: &Cluster| it.records().iter().map(Record::key).collect::<Vec<_>>();
            prop_assert_eq!(names(&cut), names(&whole));
        }
    }
}

#[test]
fn record_with_the_name_of_a_deleted_one_is_not_pruned() {
    let mut cluster = Cluster::default();
    cluster.apply(&site("{name: db, image: old}, {name: web, image: old}"), usize::MAX);
    cluster.live.get_mut("vms/db").unwrap().id = "another".into();
    let Plan { changes, warnings, deletes_all_vms, .. } = cluster.plan(&site(""), LocalEdits::Refuse);
    assert!(warnings[0].starts_with("VM db is no longer in the file, but stays"), "{warnings:?}");
    assert!(deletes_all_vms);
    assert!(!cluster.plan(&site("{name: db, image: old}"), LocalEdits::Refuse).deletes_all_vms);
    assert_eq!(
        changes.iter().map(|it| (it.record.as_str(), it.action)).collect::<Vec<_>>(),
        [("vms/web", Action::Delete)]
    );
}

#[test]
fn vm_is_not_replaced_without_the_user_data_that_the_file_omits() {
    let mut cluster = Cluster::default();
    cluster.apply(&site("{name: db, image: old, user_data: secret}"), usize::MAX);
    let effect = |vm: &str| cluster.plan(&site(vm), LocalEdits::Refuse).changes[0].effect;
    assert_eq!(effect("{name: db, image: old, priority: 1}"), Effect::Refused);
    assert_eq!(effect("{name: db, image: old, priority: 1, user_data: secret}"), Effect::DestroysData);
}

#[test]
fn vms_are_created_after_their_references_and_after_fixed_addresses() {
    let file = site(
        "{name: a, image: i, different_host: [b]}, {name: b, image: i, same_host: [c]}, {name: c, image: i, networks: [lan]}, \
         {name: d, image: i, networks: [{network: lan, ip: 10.0.0.2}]}",
    );
    let steps = Cluster::default().plan(&file, LocalEdits::Refuse).steps;
    assert_eq!(Vec::from_iter(steps[2..].iter().map(Step::name)), ["d", "c", "b", "a"]);
}

#[test]
fn volume_is_left_out_of_backups_in_one_step() {
    let cluster = Cluster::with(&site(""));
    let text = "version: 1\nname: shop\nvolumes: [{name: a, no_backup: true}, {name: b, size: 1G}]";
    let wanted = read(text, &BTreeMap::new(), &BTreeMap::new()).unwrap();
    let steps = cluster.plan(&wanted, LocalEdits::Refuse).steps;
    assert_eq!(steps, [Step { record: "volumes/a".into(), work: Work::ExcludeVolume(true) }]);
}
