//! Refusals and effects of apply. Entries under the rules of an earlier release are judged as they were then, so that a
//! replica that replays its log reaches the state of a replica that restored a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::aggregate::ZONE_KEY;
use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::group::GroupPolicy;
use holm_model::image::ImageKind;
use holm_model::policy::{NPlusOne, SchedulerPolicy};
use holm_model::resources::{InventoryField, InventoryOverride};
use holm_model::scheduling::{Effect, Scheduling, Taint};
use holm_model::version::RULES;
use holm_model::vm::{Availability, DiskLoss, StopMode, VmPolicies, WantPower};
use holm_model::*;
use holm_wording::Worded;
use uuid::Uuid;

/// The rules of the first release.
const FIRST: u32 = 2;

fn tell(state: &mut State, command: Command) -> Result<(), String> {
    tell_under(state, RULES, command)
}

/// Applies `command` as accepted under `rules`; returns the reason if it was refused.
fn tell_under(state: &mut State, rules: u32, command: Command) -> Result<(), String> {
    let actor = Actor { name: "admin".into(), project: "default".into() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let reply = apply(state, &Entry { rules, ..Entry::new(Timestamp(1_000_000), proposal) }).reply;
    invariant::check(state).unwrap();
    match reply {
        Reply::Done(_) => Ok(()),
        Reply::Rejected(reason) => Err(reason.worded()),
        Reply::Duplicate(_) => unreachable!("no keys here"),
    }
}

fn id(n: u128) -> Uuid {
    Uuid::from_u128(n)
}

fn flavor(n: u128, specs: &[(&str, &str)]) -> Command {
    let extra_specs = specs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let size = Size { vcpus: 1, memory_mib: 64, disk_gib: 0 };
    Command::CreateFlavor(CreateFlavor { id: FlavorId(id(n)), name: format!("f{n}"), size, extra_specs })
}

fn vm(n: u128, scheduling: Scheduling) -> Command {
    Command::CreateVm(CreateVm {
        id: VmId(id(n)),
        name: format!("vm{n}"),
        flavor: FlavorId(id(1)),
        image: ImageId(id(1)),
        scheduling,
        ..CreateVm::default()
    })
}

fn in_group(different_host: &[u128]) -> Scheduling {
    Scheduling {
        group: Some(GroupId(id(1))),
        different_host: different_host.iter().map(|n| VmId(id(*n))).collect(),
        ..Scheduling::default()
    }
}

/// A node in a zone, a flavor, an image, and a VM of an affinity group that asks for the zone.
fn cluster() -> State {
    let first_node = AddNode { name: "n1".into(), peer_addr: "h1:1".into(), api_addr: "h1:2".into() };
    let metadata = BTreeMap::from([(ZONE_KEY.to_owned(), "left".to_owned())]);
    let asks = Scheduling { availability_zone: Some("left".into()), ..in_group(&[]) };
    let mut state = State::default();
    for command in [
        Command::InitCluster(InitCluster { cluster: ClusterId(id(1)), name: "c".into(), first_node }),
        flavor(1, &[]),
        Command::CreateImage(CreateImage {
            disk: None,
            id: ImageId(id(1)),
            name: "i".into(),
            kind: ImageKind::Kernel,
            size_bytes: 10,
            sha256: "a".repeat(64),
            holder: NodeId(1),
            properties: BTreeMap::new(),
        }),
        Command::CreateAggregate(CreateAggregate {
            id: AggregateId(id(1)),
            name: "a".into(),
            metadata,
            nodes: BTreeSet::from([NodeId(1)]),
        }),
        Command::CreateGroup(CreateGroup {
            id: GroupId(id(1)),
            name: "g".into(),
            policy: GroupPolicy::Affinity,
            max_server_per_host: None,
        }),
        vm(1, asks),
    ] {
        tell(&mut state, command).unwrap();
    }
    state
}

fn update_node(inventory: &[(&str, Option<InventoryOverride>)]) -> UpdateNode {
    let inventory =
        inventory.iter().map(|(class, change)| (ResourceClass::from((*class).to_owned()), change.clone()));
    UpdateNode {
        node: NodeId(1),
        labels: BTreeMap::new(),
        taints: None,
        traits: None,
        inventory: inventory.collect(),
        expected: None,
    }
}

/// The override of `VCPU` after these changes.
fn overridden(changes: &[Option<InventoryOverride>]) -> Option<InventoryOverride> {
    let mut state = cluster();
    for change in changes {
        tell(&mut state, Command::UpdateNode(update_node(&[("VCPU", change.clone())]))).unwrap();
    }
    state.nodes.get(&NodeId(1)).unwrap().inventory_overrides.get(&ResourceClass::Vcpu).cloned()
}

#[test]
fn an_inventory_override_changes_field_by_field() {
    let none = InventoryOverride::default;
    let total = InventoryOverride { total: Some(10), ..none() };
    let ratio = InventoryOverride { allocation_ratio_thousandths: Some(2000), ..none() };
    let both = InventoryOverride { total: Some(10), ..ratio.clone() };
    let back = |field| InventoryOverride { taken_back: BTreeSet::from([field]), ..none() };
    let [total, ratio] = [Some(total), Some(ratio)];
    assert_eq!(overridden(&[total.clone(), ratio.clone()]), Some(both));
    let taken = [total.clone(), ratio.clone(), Some(back(InventoryField::Total))];
    assert_eq!(overridden(&taken), ratio);
    assert_eq!(overridden(&[total.clone(), Some(back(InventoryField::Total))]), None);
    assert_eq!(overridden(&[total, ratio, None]), None);
}

#[test]
fn an_override_that_contradicts_an_earlier_one_is_refused() {
    let mut state = cluster();
    let least = |n| InventoryOverride { min_unit: Some(n), ..InventoryOverride::default() };
    let most = |n| InventoryOverride { max_unit: Some(n), ..InventoryOverride::default() };
    let vcpus = |change| Command::UpdateNode(update_node(&[("VCPU", Some(change))]));
    tell(&mut state, vcpus(least(4))).unwrap();
    let refused = tell(&mut state, vcpus(most(2))).unwrap_err();
    assert!(refused.contains("min_unit is greater than max_unit"), "{refused}");
}

#[test]
fn dedicated_cpus_can_be_reserved_but_not_counted_by_an_operator() {
    let pcpus = |change| Command::UpdateNode(update_node(&[("PCPU", Some(change))]));
    let total = InventoryOverride { total: Some(4), ..InventoryOverride::default() };
    let refused = tell(&mut cluster(), pcpus(total)).unwrap_err();
    assert!(refused.contains("cannot set the total of PCPU"), "{refused}");
    let reserved = InventoryOverride { reserved: Some(1), ..InventoryOverride::default() };
    let command = Command::UpdateAggregate(UpdateAggregate {
        id: AggregateId(id(1)),
        name: None,
        metadata: BTreeMap::new(),
        inventory: BTreeMap::from([(ResourceClass::Custom("PCPU".into()), Some(reserved))]),
        add_nodes: BTreeSet::new(),
        remove_nodes: BTreeSet::new(),
        expected: None,
    });
    assert_eq!(tell(&mut cluster(), command), Ok(()));
}

#[test]
fn settings_without_an_effect_and_names_in_use_are_refused() {
    let aggregate = |name: Option<&str>, metadata: &[(&str, &str)]| {
        let set = metadata.iter().map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned())));
        Command::UpdateAggregate(UpdateAggregate {
            id: AggregateId(id(1)),
            name: name.map(str::to_owned),
            metadata: set.collect(),
            inventory: BTreeMap::new(),
            add_nodes: BTreeSet::new(),
            remove_nodes: BTreeSet::new(),
            expected: None,
        })
    };
    let node = |traits: &[&str], gpu: &[&str]| {
        let taint =
            |value: &&str| Taint { key: "gpu".into(), value: (*value).into(), effect: Effect::NoSchedule };
        Command::UpdateNode(UpdateNode {
            traits: Some(traits.iter().map(|name| (*name).to_owned()).collect()),
            taints: Some(gpu.iter().map(taint).collect()),
            ..update_node(&[])
        })
    };
    let cases = [
        (flavor(2, &[("hw:numa_nodes", "1")]), "hw:numa_nodes"),
        (flavor(2, &[("resources1:CUSTOM_GPU", "1")]), "request groups"),
        (vm(2, in_group(&[1])), "must share one node"),
        (aggregate(Some("b"), &[]), "in use by n1"),
        (aggregate(None, &[("ram_weight_multiplier", "much")]), "ram_weight_multiplier"),
        (aggregate(None, &[("foo_weight_multiplier", "1")]), "does not belong to a weigher"),
        (aggregate(None, &[("cpu_allocation_ratio", "4")]), "set-inventory AGGREGATE VCPU --ratio"),
        (flavor(2, &[("hw:mem_page_size", "large")]), "Holm does not use this key"),
        (flavor(2, &[("capabilities:numa_nodes", "< 2")]), "`<` is not an operator"),
        (flavor(2, &[("trait:custom_quiet", "required")]), "is not a valid trait"),
        (node(&["FOO"], &[]), "\"FOO\" is not a valid trait"),
        (node(&[], &["yes", "no"]), "has `gpu` twice"),
        (
            Command::UpdateGroup(UpdateGroup {
                id: GroupId(id(1)),
                name: Some("h".into()),
                max_server_per_host: None,
                expected: None,
            }),
            "in use by vm1",
        ),
    ];
    for (command, refusal) in cases {
        let refused = tell(&mut cluster(), command.clone()).unwrap_err();
        assert!(refused.contains(refusal), "{command:?}: {refused}");
    }
}

#[test]
fn a_clock_that_is_set_changes_times_of_the_past_in_entries_of_the_first_release_only() {
    for (rules, time) in [(FIRST, 1_060_000), (RULES, 1_000_000)] {
        let mut state = cluster();
        let leads = BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation(id(1)) };
        tell_under(&mut state, rules, Command::BeginLeadership(leads)).unwrap();
        let leadership = state.revision;
        tell_under(&mut state, rules, Command::SetClock(SetClock { leadership, by_ms: 60_000 })).unwrap();
        let vm = &state.vms[&VmId(id(1))];
        assert_eq!((vm.created_at, vm.updated_at), (Timestamp(time), Timestamp(time)), "{rules}");
    }
}

#[test]
fn a_clock_that_is_set_moves_the_waits_for_cells_from_version_10() {
    for (rules, time) in [(version::rules_of(9), 1_000_000), (RULES, 1_060_000)] {
        let mut state = cluster();
        let leads = BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation(id(1)) };
        tell_under(&mut state, rules, Command::BeginLeadership(leads)).unwrap();
        let size = Size { vcpus: 1, memory_mib: 256, disk_gib: 1 };
        let quota = cell_vm::ReservedQuota { project: "default".into(), size, at: Timestamp(1_000_000) };
        state.cells.reserved.insert(VmId(id(9)), quota);
        let leadership = state.revision;
        tell_under(&mut state, rules, Command::SetClock(SetClock { leadership, by_ms: 60_000 })).unwrap();
        assert_eq!(state.cells.reserved[&VmId(id(9))].at, Timestamp(time), "{rules}");
    }
}

/// All nodes were off for an hour, or the clock was ahead by an hour and is set right.
#[test]
fn a_vm_keeps_the_time_of_its_creation_unless_that_lies_ahead() {
    const HOUR: i64 = 3_600_000;
    for (by_ms, created_at) in [(HOUR, 10_000_000), (-1_000, 9_999_500), (-HOUR, 6_400_500)] {
        let mut state = cluster();
        let leads = BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation(id(1)) };
        tell(&mut state, Command::BeginLeadership(leads)).unwrap();
        state.vms.get_mut(&VmId(id(1))).unwrap().created_at = Timestamp(10_000_000);
        let freeze = SetFreeze { for_ms: Some(600_000), reason: None };
        let at = |state: &mut State, command| {
            let actor = Actor { name: "admin".into(), project: "default".into() };
            let proposal = Proposal { key: None, seen: state.revision, actor, command };
            apply(state, &Entry::new(Timestamp(10_000_500), proposal));
        };
        at(&mut state, Command::SetFreeze(freeze));
        let leadership = state.leadership.unwrap().revision;
        at(&mut state, Command::SetClock(SetClock { leadership, by_ms }));
        assert_eq!(state.vms[&VmId(id(1))].created_at, Timestamp(created_at));
        let since = Timestamp(10_000_500_u64.saturating_add_signed(by_ms));
        assert_eq!(state.freeze.unwrap().since, since, "a freeze lasts as long as was said");
    }
}

fn isolating(images: &[String], nodes: &[&str]) -> Command {
    let policy = SchedulerPolicy {
        isolated_images: images.to_vec(),
        isolated_nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
        ..SchedulerPolicy::default()
    };
    Command::SetSchedulerPolicy(SetSchedulerPolicy { policy: Some(policy), expected: None })
}

#[test]
fn isolated_images_and_nodes_must_exist() {
    let gone = id(9).to_string();
    for policy in [isolating(&[], &["7"]), isolating(std::slice::from_ref(&gone), &[])] {
        assert!(tell(&mut cluster(), policy).unwrap_err().contains("which does not exist"));
    }
}

#[test]
fn an_isolated_image_cannot_be_deleted() {
    let mut state = cluster();
    let image = CreateImage {
        disk: None,
        id: ImageId(id(2)),
        name: "j".into(),
        kind: ImageKind::Kernel,
        size_bytes: 10,
        sha256: "b".repeat(64),
        holder: NodeId(1),
        properties: BTreeMap::new(),
    };
    tell(&mut state, Command::CreateImage(image)).unwrap();
    tell(&mut state, isolating(&[ImageId(id(2)).to_string()], &["1"])).unwrap();
    let deleted = tell(&mut state, Command::DeleteImage(DeleteImage { id: ImageId(id(2)), expected: None }));
    assert!(deleted.is_err_and(|why| why.contains("isolated images")));
}

#[test]
fn an_entry_names_its_rules_unless_they_are_zero() {
    let actor = Actor { name: "admin".into(), project: "default".into() };
    let proposal = Proposal { key: None, seen: Revision(1), actor, command: flavor(1, &[]) };
    for rules in [0, RULES] {
        let entry = Entry { rules, ..Entry::new(Timestamp(1), proposal.clone()) };
        let bytes = entry.encode();
        assert_eq!(Entry::decode(&bytes).unwrap(), entry);
        assert_eq!(bytes.windows(5).any(|window| window == b"rules"), rules > 0);
    }
}

/// One name of the batch is taken, and one of its flavors does not exist.
#[test]
fn a_batch_is_refused_for_its_first_reason_only_if_it_is_atomic() {
    let batch = |atomic| {
        let [Command::CreateVm(taken), Command::CreateVm(unknown)] =
            [1, 2].map(|n| vm(n, Scheduling::default()))
        else {
            unreachable!()
        };
        let taken = CreateVm { id: VmId(id(7)), ..taken };
        Command::CreateVms(CreateVms {
            items: vec![taken, CreateVm { flavor: FlavorId(id(9)), ..unknown }],
            atomic,
        })
    };
    assert_eq!(tell(&mut cluster(), batch(true)), Err("the VM name `vm1` is taken".to_owned()));
    let mut state = cluster();
    assert_eq!(tell(&mut state, batch(false)), Ok(()), "each VM has a refusal of its own");
    assert_eq!(state.vms.len(), 1);
}

/// The first VM of the batch was judged not to break N+1, the second was not judged.
#[test]
fn a_batch_creates_its_admitted_vms_without_the_others() {
    let mut state = cluster();
    for n in [2, 3] {
        let (peer_addr, api_addr) = (format!("h{n}:1"), format!("h{n}:2"));
        tell(&mut state, Command::AddNode(AddNode { name: format!("n{n}"), peer_addr, api_addr })).unwrap();
    }
    let policy = SchedulerPolicy { n_plus_one: NPlusOne::Refuse, ..(*state.scheduler).clone() };
    let set = Command::SetSchedulerPolicy(SetSchedulerPolicy { policy: Some(policy), expected: None });
    tell(&mut state, set).unwrap();
    let judged = [(2, state.revision), (3, Revision(0))].map(|(n, at)| match vm(n, Scheduling::default()) {
        Command::CreateVm(vm) => CreateVm {
            availability: Availability::Failover,
            policies: VmPolicies { disk_loss: DiskLoss::Recreate, ..VmPolicies::default() },
            admitted: Some(at),
            ..vm
        },
        _ => unreachable!(),
    });
    tell(&mut state, Command::CreateVms(CreateVms { items: judged.into(), atomic: false })).unwrap();
    assert_eq!(state.vms.len(), 2);
}

#[test]
fn vm_that_was_created_to_stay_off_can_be_started_while_it_waits_for_a_host() {
    let mut state = cluster();
    let Command::CreateVm(mut create) = vm(50, Scheduling::default()) else { unreachable!() };
    create.guest.off = true;
    tell(&mut state, Command::CreateVm(create)).unwrap();
    let start = || {
        Command::SetVmPower(SetVmPower {
            vm: VmId(id(50)),
            want: WantPower::On,
            reboot: false,
            stop: StopMode::Force,
            admitted: None,
            expected: None,
        })
    };
    tell(&mut state, start()).unwrap();
    let power = state.vms[&VmId(id(50))].power;
    assert_eq!((power.want, power.run), (WantPower::On, 1), "its first run is still to come");
    let refused = tell(&mut state, start()).unwrap_err();
    assert!(refused.contains("is already being built"), "{refused}");
}
