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

use std::io::{self, BufWriter, Read};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use holm_model::SecurityGroupId;
use holm_model::security_group::{Direction, Remote, Rule, TCP};
use holm_net::Networks;
use holm_net::desired::DesiredState;
use holm_net::nft::Nftables;
use serde_json::json;

use crate::guest::Guest;
use crate::namespace::Namespace;
use crate::node::{Node, nat, port};

const PORTS: u8 = 200;
const RULES: u16 = 2_000;
const SERVER_PORT: u16 = 5201;
const TRANSFER_BYTES: u64 = 2 << 20;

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
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let (networks, site) = (node.networks(run_dir.path()), node.site());
        let mut bench = Self { node, networks, runtime, guests: Vec::new(), _site: site, _run_dir: run_dir };
        bench.follow(wanted(0, 0));
        for n in [2, 3] {
            let guest = bench.node.guest(&port(n));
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
        client.set_nodelay(true).expect("a socket option");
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

/// The megabits per second of a short transfer. The guests have no offloads, so the rules see every small frame.
fn throughput([sender, receiver]: &[TcpStream; 2]) -> f64 {
    let begun = Instant::now();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            io::copy(&mut io::repeat(0).take(TRANSFER_BYTES), &mut BufWriter::with_capacity(1 << 16, sender))
                .expect("the data is sent")
        });
        io::copy(&mut receiver.take(TRANSFER_BYTES), &mut io::sink()).expect("the data arrives");
    });
    TRANSFER_BYTES as f64 * 8e-6 / begun.elapsed().as_secs_f64()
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
    if !namespace::is_possible("the benchmark of security groups") {
        return;
    }
    let rounds: u16 = if std::env::args().any(|argument| argument == "--quick") { 5 } else { 21 };
    let (plain, mut filtered) = (Bench::new(), Bench::new());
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
        // Short transfers in turn, so that both nodes meet the machine in the same state.
        let connections = [plain.connect(), filtered.connect()];
        let rates: Vec<[f64; 2]> = (0..rounds * 5).map(|_| connections.each_ref().map(throughput)).collect();
        let without = rates.iter().map(|[without, _]| *without).collect();
        print(
            &format!("TCP without rules, compared with {layout}"),
            "Mbit/s",
            without,
            "two guests on one node, no offloads",
        );
        let ratios = rates.iter().map(|[without, with]| 100.0 * with / without).collect();
        print(&format!("TCP with rules, {layout}"), "%", ratios, "of the rate without rules; target > 90");
    }
}
