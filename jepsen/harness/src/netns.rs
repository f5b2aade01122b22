//! A network of its own for each node: one namespace a node, one for clients, one for the switch between them, and
//! nothing on the host. Faults are nftables rules in the namespace of the receiving node; datagrams sent over each link
//! verify that a fault took hold and was healed.

use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use nix::sched::{CloneFlags, setns};

use crate::leftovers;
use crate::wire::{self, Recording};

/// Prefix of the names of all our namespaces; the owner follows.
pub const PREFIX: &str = "holmj-";
/// The network of nodes whose test does not care about their addresses.
const SUBNET: [u8; 3] = [10, 177, 0];
/// An address of the clients' namespace that nodes reach through their default route.
const BEYOND_ROUTER: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 1);
/// Time limit for a datagram on an idle bridge.
const ARRIVES: Duration = Duration::from_millis(300);
const TABLE: &str = "holmfault";
/// The device that connects an emulated host.
pub(crate) const TAP: &str = "tap0";

/// The namespaces of one cluster; removed when dropped.
#[derive(Debug)]
pub struct Network {
    id: String,
    subnet: [u8; 3],
    nodes: usize,
}

impl Network {
    /// Why namespaces cannot be made here; none if they can.
    pub fn missing() -> Option<String> {
        if !nix::unistd::geteuid().is_root() {
            return Some("needs root for network namespaces".to_owned());
        }
        for (program, word) in
            [("ip", "-V"), ("nft", "-v"), ("tc", "-V"), ("nsenter", "-V"), ("unshare", "-V")]
        {
            if Command::new(program).arg(word).stdout(Stdio::null()).stderr(Stdio::null()).status().is_err() {
                return Some(format!("{program} is not installed"));
            }
        }
        None
    }

    /// Makes a network for `nodes` nodes, without faults.
    ///
    /// # Errors
    /// When a step fails; no namespace is then left behind.
    pub fn new(nodes: usize) -> Result<Self> {
        Self::on(SUBNET, nodes)
    }

    /// The same, whose addresses begin with these three numbers. No address of this host is in the way, whichever it has.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn on(subnet: [u8; 3], nodes: usize) -> Result<Self> {
        static NEXT: AtomicU16 = AtomicU16::new(0);
        let id = format!("{PREFIX}{}-{:04x}", leftovers::owner()?, NEXT.fetch_add(1, Relaxed));
        let network = Self { id, subnet, nodes };
        let switch = network.switch();
        ip(&["netns", "add", &switch])?;
        ip(&["-n", &switch, "link", "add", "br0", "type", "bridge"])?;
        ip(&["-n", &switch, "link", "set", "br0", "up"])?;
        for node in 0..=network.clients() {
            let (name, port) = (network.namespace(node), format!("p{node}"));
            let address = format!("{}/24", network.address(node));
            ip(&["netns", "add", &name])?;
            ip(&[
                "-n", &switch, "link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &name,
            ])?;
            ip(&["-n", &switch, "link", "set", &port, "master", "br0", "up"])?;
            ip(&["-n", &name, "addr", "add", &address, "dev", "eth0"])?;
            ip(&["-n", &name, "link", "set", "eth0", "up"])?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
        }
        Ok(network)
    }

    /// Passes a node's address on to an emulated host behind the device [`TAP`]. The namespace then routes for that host,
    /// so [`drop_at`](Self::drop_at) also applies to it.
    ///
    /// # Errors
    /// If the kernel has no tap devices.
    pub fn add_tap(&self, node: usize) -> Result<()> {
        let ([a, b, c], address) = (self.subnet, self.address(node));
        let script = format!(
            "ip address flush dev eth0; ip address add 169.254.0.{number}/32 dev eth0
             ip tuntap add {TAP} mode tap vnet_hdr; ip link set {TAP} up
             ip route add {a}.{b}.{c}.0/24 dev eth0; ip route add {address} dev {TAP}
             cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 1 >conf/all/proxy_arp
             echo 0 >neigh/eth0/proxy_delay; echo 0 >neigh/{TAP}/proxy_delay",
            number = node + 1
        );
        self.shell(node, &script)
    }

    /// Replaces all addresses by those of `subnet`, and makes the clients' namespace the nodes' default gateway.
    ///
    /// # Errors
    /// If the kernel refuses an address or a route.
    pub fn install_router(&mut self, subnet: [u8; 3]) -> Result<()> {
        self.subnet = subnet;
        (0..=self.clients()).try_for_each(|node| {
            let route = match node == self.clients() {
                true => format!("ip address replace {BEYOND_ROUTER}/32 dev lo"),
                false => format!("ip route replace default via {}", self.address(self.clients())),
            };
            let address = format!("ip address add {}/24 broadcast + dev eth0", self.address(node));
            self.shell(node, &format!("ip -4 address flush dev eth0; {address}; {route}"))
        })
    }

    /// Listens at an address that stays the same with every [router](Self::install_router).
    ///
    /// # Errors
    /// If there is no router.
    pub fn listen_beyond_router(&self) -> Result<TcpListener> {
        in_namespace(self.path(self.clients()), || Ok(TcpListener::bind((BEYOND_ROUTER, 0))?))
    }

    /// Runs a script in the namespace of a node.
    ///
    /// # Errors
    /// If it fails.
    pub fn shell(&self, node: usize, script: &str) -> Result<()> {
        call(self.command(node, "sh").args(["-ec", script])).map(drop)
    }

    /// Prepares `program` for a start in a node's namespace.
    pub fn command(&self, node: usize, program: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", self.path(node).display())).args(["--", program]);
        command
    }

    /// Name of a node's namespace, or of the clients'.
    pub fn namespace(&self, node: usize) -> String {
        if node == self.clients() { format!("{}-c", self.id) } else { format!("{}-n{}", self.id, node + 1) }
    }

    /// Number of the namespace of clients, which comes after those of the nodes.
    pub fn clients(&self) -> usize {
        self.nodes
    }

    fn switch(&self) -> String {
        format!("{}-sw", self.id)
    }

    /// Records what nodes and clients send each other from now on.
    ///
    /// # Errors
    /// When the kernel refuses it.
    pub fn record(&self) -> Result<Recording> {
        let socket = in_namespace(Path::new("/run/netns").join(self.switch()), wire::socket)?;
        Ok(Recording::new(socket))
    }

    /// Address of a node. The same in every run, since the namespaces of runs are separate.
    pub fn address(&self, node: usize) -> Ipv4Addr {
        let [a, b, c] = self.subnet;
        Ipv4Addr::new(a, b, c, u8::try_from(node + 1).expect("a handful of nodes"))
    }

    /// Makes `to` lose `percent` of the packets from each of `from`; replaces earlier rules there.
    ///
    /// # Errors
    /// When the kernel refuses the rules.
    pub fn drop_at(&self, to: usize, from: &[usize], percent: u8) -> Result<()> {
        let mut rules = format!(
            "table inet {TABLE} {{}}\ndelete table inet {TABLE}\ntable inet {TABLE} {{\n\
             chain arriving {{ type filter hook prerouting priority 0; policy accept;\n"
        );
        for from in from {
            let address = self.address(*from);
            let chance =
                if percent < 100 { format!("numgen random mod 100 < {percent} ") } else { String::new() };
            writeln!(rules, "ip saddr {address} {chance}drop")?;
        }
        rules.push_str("}\n}\n");
        self.nft(to, &rules)
    }

    /// Drops packets to this TCP port of `node`; its own requests still work.
    ///
    /// # Errors
    /// When the kernel refuses the rules.
    pub fn close_port(&self, node: usize, port: u16) -> Result<()> {
        let rules = format!(
            "table inet {TABLE} {{}}\ndelete table inet {TABLE}\ntable inet {TABLE} {{\n\
             chain arriving {{ type filter hook prerouting priority 0; policy accept;\n\
             tcp dport {port} drop\n}}\n}}\n"
        );
        self.nft(node, &rules)
    }

    /// Limits what `node` sends to `kbit` a second, after a queue that delays it.
    ///
    /// # Errors
    /// When the queue cannot be made.
    pub fn slow_down(&self, node: usize, kbit: u32) -> Result<()> {
        self.slow_down_with_queue(node, kbit, Duration::from_millis(300))
    }

    /// As [`slow_down`](Self::slow_down), with a queue in which a packet can wait for as long as `longest_wait`.
    ///
    /// # Errors
    /// When the queue cannot be made.
    pub fn slow_down_with_queue(&self, node: usize, kbit: u32, longest_wait: Duration) -> Result<()> {
        let (rate, latency) = (format!("{kbit}kbit"), format!("{}ms", longest_wait.as_millis()));
        let mut command = Command::new("tc");
        command.args(["-n", &self.namespace(node), "qdisc", "replace", "dev", "eth0", "root"]);
        call(command.args(["tbf", "rate", &rate, "burst", "16kb", "latency", &latency])).map(drop)
    }

    /// Ends every fault.
    ///
    /// # Errors
    /// When a rule cannot be removed.
    pub fn heal(&self) -> Result<()> {
        for node in 0..=self.clients() {
            // A queue exists only if the node was slowed down.
            let mut command = Command::new("tc");
            let _ = call(command.args(["-n", &self.namespace(node), "qdisc", "del", "dev", "eth0", "root"]));
        }
        let rules = format!("table inet {TABLE} {{}}\ndelete table inet {TABLE}\n");
        (0..=self.clients()).try_for_each(|node| self.nft(node, &rules))
    }

    fn nft(&self, node: usize, rules: &str) -> Result<()> {
        let mut child = self
            .command(node, "nft")
            .args(["-f", "-"])
            .stdin(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        child.stdin.take().context("a piped stdin")?.write_all(rules.as_bytes())?;
        let output = child.wait_with_output()?;
        ensure!(output.status.success(), "nft: {}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(())
    }

    /// Number of datagrams that arrive, of `count` with `bytes` each.
    ///
    /// # Errors
    /// When no datagram can be sent.
    pub fn delivered(&self, from: usize, to: usize, count: usize, bytes: usize) -> Result<usize> {
        let (sender, receiver) = (self.socket(from)?, self.socket(to)?);
        receiver.set_read_timeout(Some(ARRIVES))?;
        let address = receiver.local_addr()?;
        for _ in 0..count {
            // A full queue refuses the datagram, which then counts as lost.
            let _ = sender.send_to(&vec![0; bytes], address);
        }
        let mut arrived = 0;
        while arrived < count && receiver.recv(&mut [0; 2048]).is_ok() {
            arrived += 1;
        }
        Ok(arrived)
    }

    /// Whether every link between nodes and clients is cut exactly if `cut` says so.
    ///
    /// # Errors
    /// When a link cannot be tested.
    pub fn is_as(&self, cut: impl Fn(usize, usize) -> bool) -> Result<bool> {
        for from in 0..=self.clients() {
            for to in (0..=self.clients()).filter(|to| *to != from) {
                let arrived = self.delivered(from, to, 3, 1)?;
                if (arrived == 0) != cut(from, to) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// The file that names the namespace.
    pub fn path(&self, node: usize) -> PathBuf {
        PathBuf::from("/run/netns").join(self.namespace(node))
    }

    /// Makes a socket in a node's namespace; it stays there, whichever thread uses it.
    fn socket(&self, node: usize) -> Result<UdpSocket> {
        let address = SocketAddr::from((self.address(node), 0));
        in_namespace(self.path(node), move || Ok(UdpSocket::bind(address)?))
    }
}

/// Makes something in the network namespace `path`, by a thread that ends there.
pub fn in_namespace<T: Send + 'static>(
    path: PathBuf,
    make: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let made = std::thread::spawn(move || {
        setns(File::open(path)?, CloneFlags::CLONE_NEWNET)?;
        make()
    });
    made.join().map_err(|_| anyhow::anyhow!("the thread in the namespace panicked"))?
}

impl Drop for Network {
    fn drop(&mut self) {
        for name in (0..=self.clients()).map(|node| self.namespace(node)).chain([self.switch()]) {
            if PathBuf::from("/run/netns").join(&name).exists() {
                let _ = Command::new("ip").args(["netns", "del", &name]).status();
            }
        }
    }
}

fn ip(words: &[&str]) -> Result<()> {
    call(Command::new("ip").args(words)).map(drop)
}

/// Runs a command that must succeed, and returns its output.
///
/// # Errors
/// When the command fails; with its error message.
pub fn call(command: &mut Command) -> Result<String> {
    let output = command.stdin(Stdio::null()).output().with_context(|| format!("cannot run {command:?}"))?;
    if !output.status.success() {
        bail!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(String::from_utf8(output.stdout)?)
}
