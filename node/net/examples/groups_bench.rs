//! Measures security groups on a node with 200 ports and 2,000 rules, in network namespaces. Prints one line of JSON for
//! each measurement, which `cargo xtask bench` reads. Needs root.

#[allow(dead_code)]
#[path = "../tests/native/guest.rs"]
mod guest;
#[allow(dead_code)]
#[path = "../tests/native/namespace.rs"]
mod namespace;
#[allow(dead_code)]
#[path = "../tests/native/node.rs"]
mod node;

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use holm_model::SecurityGroupId;
use holm_model::security_group::{Direction, Remote, Rule, TCP};
use holm_net::Networks;
use holm_net::desired::DesiredState;
use holm_net::nft::Nftables;
use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::sys::socket::setsockopt;
use nix::sys::socket::sockopt::TcpCongestion;
use nix::unistd::Pid;
use serde_json::json;

use crate::guest::Guest;
use crate::namespace::Namespace;
use crate::node::{Node, nat, port};

const PORTS: u8 = 200;
const RULES: u16 = 2_000;
const SERVER_PORT: u16 = 5201;
const BLOCK_BYTES: usize = 128 << 10;
const PAIRS_PER_CONNECTION: usize = 10;

struct Bench {
    node: Node,
    networks: Networks,
    runtime: tokio::runtime::Runtime,
    guests: Vec<Guest>,
    _site: Namespace,
    _run_dir: tempfile::TempDir,
}

fn group(number: u16) -> SecurityGroupId {
    SecurityGroupId(uuid::Uuid::from_u128(number.into()))
}

/// The node with its rules divided among `groups`, and each port in one of them. The last two rules of a group allow the
/// measured connection, and `variant` changes the first rule of the first group.
fn wanted(groups: u16, variant: u16) -> DesiredState {
    let mut wanted = nat((2..PORTS + 2).map(port).collect());
    for (n, port) in (0..).zip(&mut wanted.networks[0].ports).filter(|_| groups > 0) {
        port.options.groups.insert(group(n % groups));
        let members = wanted.policy.members.entry(group(n % groups)).or_default();
        members.subnets.extend(port.ip.map(|ip| ipnet::IpNet::V4(ip.into())));
    }
    let tcp =
        |port, remote| Rule { protocol: Some(TCP), ports: Some((port, port)), remote, ..Rule::default() };
    for number in 0..groups {
        let subnet = Remote::Subnet("198.51.100.0/24".parse().expect("a subnet"));
        let remotes = [subnet, Remote::Group(group((number + 1) % groups)), Remote::Any].into_iter().cycle();
        let first = 10_000 + if number == 0 { variant } else { 0 };
        let ports = std::iter::once(first).chain(20_000..).take(usize::from(RULES / groups) - 2);
        let mut rules: Vec<Rule> = ports.zip(remotes).map(|(port, remote)| tcp(port, remote)).collect();
        rules.push(tcp(SERVER_PORT, Remote::Subnet("10.86.0.0/16".parse().expect("a subnet"))));
        rules.push(Rule { direction: Direction::Egress, ..tcp(SERVER_PORT, Remote::Any) });
        wanted.policy.rules.insert(group(number), rules);
    }
    wanted
}

impl Bench {
    /// A node without groups, with guests on two of its ports.
    fn new() -> Self {
        let run_dir = tempfile::tempdir().expect("a directory");
        let node = Node::new("192.0.2.1").beside(run_dir.path().to_str().expect("a plain path"));
        // `br_netfilter` would slow both nodes down, and so make the rules look cheaper.
        node.namespace.sh("cd /proc/sys/net; [ ! -d bridge ] || echo 0 > bridge/bridge-nf-call-iptables");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let (networks, site) = (node.networks(run_dir.path()), node.site());
        let mut bench = Self { node, networks, runtime, guests: Vec::new(), _site: site, _run_dir: run_dir };
        bench.follow(wanted(0, 0));
        for n in [2, 3] {
            let guest = on_one_cpu(|| bench.node.guest(&port(n)));
            guest.configure(n);
            guest.namespace.sh("ip link set eth0 mtu 1450");
            bench.guests.push(guest);
        }
        bench
    }

    /// Both ends of a connection between the guests.
    fn connect(&self) -> [TcpStream; 2] {
        let server =
            self.guests[1].namespace.run(|| TcpListener::bind(("0.0.0.0", SERVER_PORT))).expect("a server");
        let client =
            self.guests[0].namespace.run(|| TcpStream::connect(("10.86.0.3", SERVER_PORT))).expect("a call");
        client.set_nodelay(true).expect("Linux includes the cubic algorithm");
        // The default of most guests. BBR limits its rate by its own estimates, which differ between connections.
        setsockopt(&client, TcpCongestion, &"cubic".into()).expect("a socket option");
        [client, server.accept().expect("the call").0]
    }

    /// Returns the milliseconds until the kernel has committed the change, and until the node's whole pass has ended.
    fn follow(&mut self, wanted: DesiredState) -> [f64; 2] {
        let Self { node, networks, runtime, .. } = self;
        node.namespace.run(|| {
            let generation = || Nftables::generation().expect("nftables");
            let (before, begun) = (generation(), Instant::now());
            std::thread::scope(|scope| {
                let pass = scope.spawn(|| {
                    let _runtime = runtime.enter();
                    assert_eq!(networks.follow(1, wanted).problems, [].into());
                    begun.elapsed()
                });
                while generation() == before && !pass.is_finished() {
                    std::thread::sleep(Duration::from_millis(1));
                }
                [begun.elapsed(), pass.join().expect("the pass ends")].map(|time| time.as_secs_f64() * 1e3)
            })
        })
    }
}

/// Runs `work`, and the threads that it starts, on one CPU and before other programs. The time that the rules take then
/// always delays the transfer, and cannot hide on an idle CPU.
fn on_one_cpu<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let pinned = || {
        let this_thread = Pid::from_raw(0);
        let allowed = sched_getaffinity(this_thread).expect("a thread may read its own affinity");
        let mut one = CpuSet::new();
        let last = (0..CpuSet::count())
            .rfind(|cpu| allowed.is_set(*cpu) == Ok(true))
            .expect("a running thread has at least one CPU");
        one.set(last)
            .and_then(|()| sched_setaffinity(this_thread, &one))
            .expect("the CPU is one that this thread may use");
        // SAFETY: the call takes plain numbers. If it is refused, the results only vary more.
        unsafe { nix::libc::setpriority(nix::libc::PRIO_PROCESS, 0, -20) };
        work()
    };
    std::thread::scope(|scope| scope.spawn(pinned).join().expect("the measurement does not panic"))
}

/// The seconds that a transfer takes.
fn transfer([sender, receiver]: &[TcpStream; 2], blocks: usize) -> f64 {
    let (mut sender, mut receiver) = (sender, receiver);
    let (data, mut buffer) = (vec![1; BLOCK_BYTES], vec![1; BLOCK_BYTES]);
    let begun = Instant::now();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            (0..blocks).for_each(|_| sender.write_all(&data).expect("the receiver reads until the end"))
        });
        (0..blocks).for_each(|_| receiver.read_exact(&mut buffer).expect("the sender writes as many blocks"));
    });
    begun.elapsed().as_secs_f64()
}

/// The seconds of many pairs of transfers, one on each node. The two of a pair meet the machine in the same state, and
/// the nodes take turns to begin.
fn pairs(nodes: [&Bench; 2], connections: u16, blocks: usize) -> Vec<[f64; 2]> {
    let of_one_connection = |_| {
        let connections = nodes.map(Bench::connect);
        let pair = |number: usize| {
            let mut seconds = [0.0; 2];
            for node in [number % 2, 1 - number % 2] {
                seconds[node] = transfer(&connections[node], blocks);
            }
            seconds
        };
        // TCP needs the first transfer to reach its speed.
        pair(0);
        (0..PAIRS_PER_CONNECTION).map(pair).collect::<Vec<_>>()
    };
    on_one_cpu(|| (0..connections).flat_map(of_one_connection).collect())
}

/// Prints the throughput on the second node as a share of that on the first, which has no rules.
fn compare(nodes: [&Bench; 2], connections: u16, layout: &str, target: &str) {
    // Both sizes take some tens of milliseconds.
    for (has_offloads, blocks) in [(true, 256), (false, 32)] {
        nodes.iter().flat_map(|node| &node.guests).for_each(|guest| guest.set_offloads(has_offloads));
        let pairs = pairs(nodes, connections, blocks);
        // Unlike the median, the sums include the rare packets that renew the cache.
        let [without, with] = [0, 1].map(|node| pairs.iter().map(|seconds| seconds[node]).sum::<f64>());
        let mbit_s = (pairs.len() * blocks * BLOCK_BYTES) as f64 * 8e-6 / without;
        print(
            &format!("TCP {} offloads, {layout}", if has_offloads { "with" } else { "without" }),
            "%",
            pairs.iter().map(|[without, with]| 100.0 * without / with).collect(),
            &format!(
                "of {mbit_s:.0} Mbit/s without rules; {:.1} % in total; {target}",
                100.0 * without / with
            ),
        );
    }
}

fn print(name: &str, unit: &str, mut values: Vec<f64>, note: &str) {
    values.sort_by(f64::total_cmp);
    let [p50, p99, max] =
        [0.5, 0.99, 1.0].map(|share| values[(values.len() as f64 * share).ceil() as usize - 1]);
    println!(
        "{}",
        json!({"name": name, "unit": unit, "value": p50, "p50": p50, "p99": p99, "max": max, "note": note})
    );
}

fn main() {
    if !namespace::is_possible("the benchmark of security groups", &[]) {
        return;
    }
    let rounds: u16 = if std::env::args().any(|argument| argument == "--quick") { 5 } else { 21 };
    let (plain, mut filtered) = (Bench::new(), Bench::new());
    compare([&plain, &filtered], rounds, "no rules on either node", "shows the method's error");
    for groups in [PORTS.into(), 1] {
        let layout = format!(
            "{PORTS} ports, {RULES} rules in {}",
            if groups == 1 { "1 group".to_owned() } else { format!("{groups} groups") }
        );
        filtered.follow(wanted(0, 0));
        print(
            &format!("first load of all rules, {layout}"),
            "ms",
            vec![filtered.follow(wanted(groups, 0))[0]],
            "",
        );
        let changes: Vec<[f64; 2]> =
            (1..=rounds).map(|variant| filtered.follow(wanted(groups, variant))).collect();
        let column = |index: usize| changes.iter().map(|times| times[index]).collect();
        print(&format!("rule change in force, {layout}"), "ms", column(0), "target < 100");
        print(
            &format!("rule change, whole pass, {layout}"),
            "ms",
            column(1),
            "with the check of all devices",
        );
        compare([&plain, &filtered], rounds, &layout, "target > 90");
    }
}
