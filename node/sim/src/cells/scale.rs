//! A top with many large cells: every cell is a real state machine with simulated hosts, whose VMs the product's scheduler places, and
//! tells the top of them as a daemon does. What it measures is printed; the states are written as backups, from which
//! `cargo xtask bench --only cells` starts daemons.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime};

use holm_backup::Backup;
use holm_model::cell_vm::Demands;
use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::image::ImageKind;
use holm_model::secret::Digest;
use holm_model::vm::ObservedState;
use holm_model::*;
use holm_node_cells::updates::{self, UpdateTracker};
use holm_sched::{Controller, Facts, controllers};
use uuid::Uuid;

use super::cell::{BOOT, report};

/// After the year in which clocks are believed.
const NOW: Timestamp = Timestamp(1_800_000_000_000);
const IMAGE: ImageId = ImageId(Uuid::from_u128(5));
const TOKEN: JoinTokenId = JoinTokenId(Uuid::from_u128(9));
const SIZE: Size = Size { vcpus: 1, memory_mib: 256, disk_gib: 0 };
const BATCH: u64 = 1_000;
/// VMs that wait for one decision.
const QUEUE: u64 = 500;
const ROUNDS: usize = 9;
const PASSPHRASE: &str = "a passphrase";

/// How large everything is, and where the backups go.
#[derive(Clone, Debug, clap::Args)]
pub struct Scale {
    #[arg(long, default_value_t = 50)]
    pub cells: u64,
    /// Hosts in each cell.
    #[arg(long, default_value_t = 100)]
    pub hosts: u64,
    /// VMs in each cell.
    #[arg(long, default_value_t = 10_000)]
    pub vms: u64,
    /// Where `top.holm` and `cell.holm` are written, with the passphrase `a passphrase`.
    #[arg(long)]
    pub folder: PathBuf,
}

fn tell(state: &mut State, command: Command) -> Reply {
    let actor = Actor { name: "bench".to_owned(), project: "default".to_owned() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let entry = Entry::accepted(state, NOW, proposal);
    apply(state, &entry).reply
}

fn done(state: &mut State, command: Command) {
    let name = command.name();
    let reply = tell(state, command);
    assert!(matches!(reply, Reply::Done(_)), "{name}: {reply:?}");
}

fn leadership(state: &State) -> Revision {
    state.leadership.map(|leadership| leadership.revision).unwrap_or_default()
}

fn add_node(cluster: u64, n: u64) -> AddNode {
    let addr = format!("10.{cluster}.{n}.1");
    AddNode { name: format!("n{n}"), peer_addr: format!("{addr}:7461"), api_addr: format!("{addr}:7460") }
}

/// A cluster of `hosts` hosts, which have room for 120 VMs each.
fn cluster(number: u64, name: String, hosts: u64) -> State {
    let mut state = State::default();
    let cluster = ClusterId(Uuid::from_u128(u128::from(number) + 100));
    done(&mut state, Command::InitCluster(InitCluster { cluster, name, first_node: add_node(number, 1) }));
    let incarnation = Incarnation(Uuid::from_u128(1));
    done(&mut state, Command::BeginLeadership(BeginLeadership { node: NodeId(1), term: 1, incarnation }));
    let memory = 120 * (SIZE.memory_mib + 32);
    let totals =
        [(ResourceClass::Vcpu, 64), (ResourceClass::MemoryMb, memory), (ResourceClass::DiskGb, 1_000)];
    for n in 1..=hosts {
        let node = add_node(number, n);
        if n > 1 {
            done(&mut state, Command::AddNode(node.clone()));
        }
        let mut inventory: BTreeMap<_, _> =
            totals.iter().map(|(class, total)| (class.clone(), Inventory::of(*total))).collect();
        if let Some(cpus) = inventory.get_mut(&ResourceClass::Vcpu) {
            cpus.allocation_ratio_thousandths = 4_000;
        }
        let (peer_addr, api_addr) = (node.peer_addr, node.api_addr);
        let report = report(inventory);
        let report = ReportNode { node: NodeId(n), sequence: 1, peer_addr, api_addr, report };
        done(&mut state, Command::ReportNode(report));
        let leadership = leadership(&state);
        done(&mut state, Command::SetNodeUp(SetNodeUp { leadership, node: NodeId(n), up: true }));
    }
    let image = CreateImage {
        id: IMAGE,
        name: "guest".into(),
        kind: ImageKind::Kernel,
        size_bytes: 1,
        sha256: "ab".repeat(32),
        holder: NodeId(1),
        properties: BTreeMap::new(),
        disk: None,
    };
    done(&mut state, Command::CreateImage(image));
    state
}

fn create(cell: u64, n: u64) -> CreateVm {
    let id = VmId(Uuid::from_u128((u128::from(cell) << 64) + u128::from(n)));
    CreateVm { from_top: false, ..super::messages::create(id, &format!("vm-{cell}-{n}"), SIZE) }
}

fn facts(state: &State) -> Facts {
    let silent_ms = state.nodes.keys().map(|node| (*node, 0)).collect();
    Facts { now: NOW, silent_ms, ..Facts::default() }
}

/// Lets the leader place all VMs that wait, and the hosts run them.
fn run_all(state: &mut State) {
    let facts = facts(state);
    while !state.waiting.is_empty() {
        let decided = controllers::Placement.decide(state, &facts);
        assert!(!decided.is_empty(), "{} VMs have no host", state.waiting.len());
        decided.into_iter().for_each(|command| drop(tell(state, command)));
    }
    for node in state.nodes.keys().copied().collect::<Vec<_>>() {
        let report = |vm: &vm::Vm| {
            let epoch = vm.claim.as_ref()?.epoch;
            let (run, state) = (vm.power.run, ObservedState::Running);
            Some(VmReport { vm: vm.id, epoch, run, state, armed_for: None, note: None })
        };
        let reports = state.vms_on(node).filter_map(report).collect();
        let sequence = state.revision.0;
        done(state, Command::ReportVms(ReportVms { node, boot_id: BOOT, sequence, reports }));
    }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// The time that `decide` needs for each VM of a queue, in microseconds.
fn per_vm(decide: impl Fn() -> usize) -> f64 {
    let round = || {
        let start = Instant::now();
        let decided = decide();
        start.elapsed().as_secs_f64() * 1e6 / decided as f64
    };
    median((0..ROUNDS).map(|_| round()).collect())
}

fn print(name: &str, unit: &str, value: f64, note: &str) {
    println!("{{\"name\":\"{name}\",\"unit\":\"{unit}\",\"value\":{value:.3},\"note\":\"{note}\"}}");
}

fn save(state: &State, folder: &Path, name: &str) -> anyhow::Result<()> {
    let (sealed, _) = Backup::seal(&snapshot::encode(state), SystemTime::now(), PASSPHRASE)?;
    #[allow(clippy::disallowed_methods, reason = "a file for a benchmark")]
    std::fs::write(folder.join(name), sealed)?;
    Ok(())
}

/// Builds the cells one after another, and the top from what they report.
///
/// # Errors
/// When a file cannot be written.
pub fn run(scale: &Scale) -> anyhow::Result<()> {
    let mut top = cluster(0, "top".to_owned(), 1);
    let uses = u32::try_from(scale.cells)?;
    let token = CreateJoinToken {
        id: TOKEN,
        secret: Digest([1; 32]),
        ttl_ms: 3_600_000,
        uses,
        replaces: None,
        for_cells: true,
    };
    done(&mut top, Command::CreateJoinToken(token));
    let mut reported = 0.0;
    for number in 1..=scale.cells {
        let mut state = cluster(number, format!("cell{number}"), scale.hosts);
        for first in (0..scale.vms).step_by(BATCH as usize) {
            let items = (first..(first + BATCH).min(scale.vms)).map(|n| create(number, n)).collect();
            done(&mut state, Command::CreateVms(CreateVms { items, atomic: false }));
            run_all(&mut state);
        }
        let cell = state.cluster.as_ref().map(|cluster| cluster.id).unwrap_or_default();
        let add = AddCell { token: TOKEN, cell, name: format!("cell{number}"), secret: digest(number) };
        done(&mut top, Command::AddCell(add));
        let start = Instant::now();
        let mut listener = UpdateTracker::new(&top, cell);
        loop {
            let news = updates::make(&state, &listener.query());
            if let Some(report) = listener.report(&top, &news) {
                done(&mut top, Command::ReportCell(report));
            }
            listener.advance(&top, &news, NOW);
            if !news.has_more {
                break;
            }
        }
        reported += start.elapsed().as_secs_f64();
        if number == scale.cells {
            save(&state, &scale.folder, "cell.holm")?;
            let items = (0..QUEUE).map(|n| create(number, scale.vms + n)).collect();
            done(&mut state, Command::CreateVms(CreateVms { items, atomic: false }));
            let facts = facts(&state);
            let placed = per_vm(|| {
                controllers::Placement.decide(&state, &facts);
                QUEUE as usize
            });
            print(
                &format!("choice of a host, {} hosts", scale.hosts),
                "µs",
                placed,
                "one cell alone, a VM of a queue",
            );
        }
    }
    let all = top.cells.vms().len();
    assert_eq!(all as u64, scale.cells * scale.vms, "the top knows all VMs");
    print(
        "adopting a cell",
        "s",
        reported / scale.cells as f64,
        &format!("news of {} VMs, told and recorded", scale.vms),
    );
    save(&top, &scale.folder, "top.holm")?;

    let request = |n: u64| NewCellVm {
        id: VmId(Uuid::from_u128((1 << 100) + u128::from(n))),
        name: format!("new-{n}"),
        size: SIZE,
        flavor: String::new(),
        image: "guest".to_owned(),
        body: "{}".to_owned(),
        demands: Demands::default(),
        metadata: Default::default(),
        is_name_per_cell: false,
    };
    done(&mut top, Command::CreateCellVms(CreateCellVms { vms: (0..QUEUE).map(request).collect() }));
    let chosen = per_vm(|| holm_sched::cells::choose(&top, NOW).map_or(1, |choice| choice.chosen.len()));
    let note = format!("{all} VMs, a VM of a queue");
    print(&format!("choice of a cell, {} cells", scale.cells), "µs", chosen, &note);
    Ok(())
}

fn digest(number: u64) -> Digest {
    Digest::of(&number.to_be_bytes())
}
