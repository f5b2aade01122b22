//! Two nodes with real networks on a LAN. The hypervisor is the stand-in, and each guest is a network namespace at its VM's tap.

use std::fs::File;
use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use holm_harness::netns::call;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sched::{CloneFlags, setns, unshare};
use serde_json::Value;

use crate::addresses::lan::{Lan, OPEN, ROUTER};

/// A network namespace.
pub struct Machine(File);

pub struct Guest {
    pub machine: Machine,
    pub addresses: [IpAddr; 2],
    /// Closing it ends the thread that carries the frames.
    _cable: UnixStream,
}

impl Machine {
    pub fn of(lan: &Lan, host: usize) -> Self {
        Self(File::open(lan.namespace(host)).unwrap())
    }

    pub fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let inside = || {
            setns(&self.0, CloneFlags::CLONE_NEWNET).unwrap();
            work()
        };
        std::thread::scope(|scope| scope.spawn(inside).join().unwrap())
    }

    pub fn sh(&self, script: &str) -> Result<String, String> {
        self.run(|| call(Command::new("sh").args(["-ec", script]))).map_err(|error| format!("{error:#}"))
    }

    /// A server for both IP versions. The kernel accepts its connections.
    pub fn listen(&self, port: u16) -> TcpListener {
        self.run(|| TcpListener::bind(("::", port))).unwrap()
    }

    pub fn connect(&self, to: SocketAddr) -> Option<TcpStream> {
        self.run(|| TcpStream::connect_timeout(&to, Duration::from_secs(1))).ok()
    }
}

/// Nodes `n0` and `n1` of `holmd`, at 10.0.0.1 and fd00::1, and at 10.0.0.2 and fd00::2. `n1` also has 10.0.0.22. The file server is
/// at 10.0.0.5 and fd00::5.
pub fn site(test: &str, holmd: Option<&Path>) -> Option<Lan> {
    if holm_testing::skips_without(test, &["ping"]) {
        return None;
    }
    let mut lan = Lan::without_nodes(test, 2)?;
    lan.use_stand_in();
    holmd.inspect(|program| lan.holmd = program.to_path_buf());
    for host in [0, 1, ROUTER] {
        lan.run(host, &format!("ip address add fd00::{}/64 dev eth0 nodad", host + 1));
    }
    lan.run(1, "ip address add 10.0.0.22/24 dev eth0");
    lan.add(0, &format!("init {OPEN}"));
    lan.add(1, "join --seed 10.0.0.1:7461 --insecure");
    lan.run(0, "holmd test-guest guest; holm image import guest; holm project create shop; holm network set default --subnet6 fd00:86::/64");
    Some(lan)
}

/// Creates a VM on the network `default`, and plugs its guest in.
pub fn create(lan: &Lan, host: usize, name: &str, options: &str) -> Guest {
    let node = Machine::of(lan, host);
    let taps = || node.sh("grep -o 'ht[a-z0-9]*' /proc/net/dev || true").unwrap();
    let before = taps();
    let created = lan.run(
        0,
        &format!("holm vm create {name} --image guest --memory 16M --node n{host} -o json {options}"),
    );
    let vm: Value = serde_json::from_str(&created).unwrap();
    let text = |key: &str| vm["ports"][0][key].as_str().unwrap().to_owned();
    let outer = node.run(|| open_tap(taps().lines().find(|tap| !before.contains(tap)).unwrap()));
    let fresh =
        || unshare(CloneFlags::CLONE_NEWNET).map(|()| File::open("/proc/thread-self/ns/net").unwrap());
    let machine = Machine(std::thread::spawn(fresh).join().unwrap().unwrap());
    let inner = machine.run(|| open_tap("eth0"));
    let (cable, far) = UnixStream::pair().unwrap();
    std::thread::spawn(move || carry([&outer, &inner], &far));
    let script = format!(
        "echo 0 > /proc/sys/net/ipv6/conf/eth0/accept_ra
         ip link set eth0 address {} mtu 1370 up; ip address add {}/16 dev eth0; ip address add {}/64 dev eth0 nodad
         ip route add default via 10.86.0.1; ip route add default via fd00:86::1",
        text("mac"),
        text("ip"),
        text("ip6")
    );
    machine.sh(&script).unwrap();
    Guest { machine, addresses: ["ip", "ip6"].map(|key| text(key).parse().unwrap()), _cable: cable }
}

fn open_tap(name: &str) -> File {
    let tap = File::options().read(true).write(true).open("/dev/net/tun").unwrap();
    let ifru_flags = (libc::IFF_TAP | libc::IFF_NO_PI) as libc::c_short;
    let ifr_name =
        std::array::from_fn(|at| name.as_bytes().get(at).map_or(0, |letter| *letter as libc::c_char));
    let mut request = libc::ifreq { ifr_name, ifr_ifru: libc::__c_anonymous_ifr_ifru { ifru_flags } };
    // SAFETY: the descriptor is open, and `request` outlives the call.
    nix::errno::Errno::result(unsafe { libc::ioctl(tap.as_raw_fd(), libc::TUNSETIFF, &raw mut request) })
        .unwrap();
    tap
}

fn carry(mut ends: [&File; 2], cable: &UnixStream) {
    let mut frame = vec![0; 1 << 17];
    loop {
        let mut ready =
            [ends[0].as_fd(), ends[1].as_fd(), cable.as_fd()].map(|end| PollFd::new(end, PollFlags::POLLIN));
        let _ = poll(&mut ready, PollTimeout::NONE);
        let is_ready = ready.map(|end| end.any().unwrap_or(true));
        if is_ready[2] {
            return;
        }
        for from in (0..2).filter(|from| is_ready[*from]) {
            let Ok(length) = ends[from].read(&mut frame) else { return };
            // An interface that is down accepts no frames.
            let _ = ends[1 - from].write(&frame[..length]);
        }
    }
}
