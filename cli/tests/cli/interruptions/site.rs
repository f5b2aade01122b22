//! A cluster in which three different voters do the work, serve the client and lead.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use serde_json::Value;

use crate::cluster::Cluster;

/// The index of `n1`, which has the VMs. The first node also does the work on a repository.
pub const WORKER: usize = 0;

const SITE_FILE: &str = "version: 1
name: shop
images: [{name: shop, source: debian.raw}]
vms: [{name: till, image: shop, memory: 64M, disk: 1G}]
";

/// A process that ends with its run.
pub struct Process(Child);

impl Process {
    pub fn start(command: &mut Command) -> Self {
        Self(command.stdin(Stdio::null()).stdout(Stdio::null()).spawn().unwrap())
    }

    pub fn assert_running(&mut self) {
        let status = self.0.try_wait().unwrap();
        assert_eq!(status, None, "{:?}", self.0.stderr.take().map(std::io::read_to_string));
    }

    pub fn assert_success(&mut self) {
        let status = holm_testing::until_some("the client has ended", || self.0.try_wait().unwrap());
        assert!(status.success(), "{:?}", self.0.stderr.take().map(std::io::read_to_string));
    }

    pub fn kill(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

pub struct Site {
    /// The daemons that `holm dev up` has not started.
    restarted: BTreeMap<usize, Process>,
    pub cluster: Cluster,
    pub cells: Vec<Cluster>,
    /// A web server that does not respond yet.
    pub server: TcpListener,
}

/// Starts a cluster in which only the node `host` accepts VMs.
fn start_cluster(nodes: u8, host: u8) -> Cluster {
    let cluster = Cluster::down().unwrap();
    cluster.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    for node in (1..=nodes).filter(|node| *node != host) {
        cluster.good(&format!("node cordon n{node}"));
    }
    cluster
}

impl Site {
    pub fn new(nodes: u8) -> Self {
        let (cluster, server) = (start_cluster(nodes, 1), TcpListener::bind("127.0.0.1:0").unwrap());
        fs::write(cluster.path("debian.raw"), [b"image".as_slice(), &[7; 4091]].concat()).unwrap();
        fs::write(cluster.path("site.yaml"), SITE_FILE).unwrap();
        fs::write(cluster.path("passphrase"), "the passphrase of the sheet").unwrap();
        fs::create_dir(cluster.path("nas")).unwrap();
        let mut site = Self { restarted: BTreeMap::new(), cluster, cells: Vec::new(), server };
        site.connect(WORKER);
        site.demote_worker();
        site.run(&["image import @/debian.raw"]);
        site
    }

    /// Adds a cell whose VMs run on its second node, which does not vote.
    pub fn add_cell(&mut self, name: &str) {
        let cell = start_cluster(2, 2);
        cell.good(&format!("cell join {} --name {name}", self.cluster.good("cell token create").trim()));
        self.cells.push(cell);
        self.until_up(&format!("cell show {name}"), true);
    }

    pub fn run(&self, lines: &[&str]) {
        for line in lines {
            self.cluster.good(line);
        }
    }

    /// The output of a command, unless it fails, as it may during an election.
    pub fn read(&self, line: &str) -> Option<Value> {
        let output = self.cluster.run(&format!("{line} -o json"));
        output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap())
    }

    pub fn until_up(&self, show: &str, is_up: bool) {
        until_some(show, || self.read(show).filter(|record| record["up"] == is_up));
    }

    /// Writes to the disk of the VM `db`, as its guest would.
    pub fn write(&self, word: &str) {
        let disk = self.cells.first().unwrap_or(&self.cluster).disk("db");
        File::options().write(true).open(disk).unwrap().write_all_at(word.as_bytes(), 0).unwrap();
    }

    pub fn path_of(&self, node: usize, name: &str) -> PathBuf {
        self.cluster.dev.nodes()[node][name].as_str().unwrap().into()
    }

    /// Sends further commands to `node` alone. Its socket also works in a closed cluster.
    pub fn connect(&mut self, node: usize) {
        self.cluster.variables = vec![
            ("HOME", self.cluster.dir.path().display().to_string()),
            ("HOLM_ENDPOINTS", String::new()),
            ("HOLM_SOCKET", self.path_of(node, "run_dir").join("api.sock").display().to_string()),
        ];
    }

    pub fn leader(&self) -> usize {
        until_some("there is a leader", || {
            let status = self.read("cluster status")?;
            self.cluster.dev.nodes().iter().position(|node| node["name"] == status["leader"]["name"])
        })
    }

    /// Makes sure that another node leads.
    pub fn demote_worker(&mut self) {
        while self.leader() == WORKER {
            send_signal(self.pid(WORKER), Signal::SIGSTOP);
            self.connect(1);
            until_some("another node leads", || (self.leader() != WORKER).then_some(()));
            send_signal(self.pid(WORKER), Signal::SIGCONT);
            self.connect(WORKER);
            self.until_up("node show n1", true);
        }
    }

    pub fn pid(&self, node: usize) -> Pid {
        let restarted = self.restarted.get(&node).map(|daemon| Pid::from_raw(daemon.0.id().cast_signed()));
        restarted.unwrap_or_else(|| self.cluster.dev.pid(node))
    }

    pub fn kill(&self, node: usize) {
        send_signal(self.pid(node), Signal::SIGKILL);
    }

    pub fn holmd(&self) -> PathBuf {
        self.cluster.dev.holm.with_file_name("holmd")
    }

    pub fn start(&mut self, node: usize) {
        self.start_as(node, Command::new(self.holmd()));
    }

    /// Starts a killed node with `command`, which ends with the daemon's path. Unlike `holm dev up`, this allows `[reboot]`.
    pub fn start_as(&mut self, node: usize, mut command: Command) {
        command.args(["run", "--hypervisor", "simulated"]);
        command.arg("--data-dir").arg(self.path_of(node, "data_dir"));
        command.arg("--run-dir").arg(self.path_of(node, "run_dir"));
        command.env_clear().env("HOLMD_NETWORKS", "false").env("HOLMD_SIMULATE_DISKS", "true");
        command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.stderr(File::options().append(true).open(self.path_of(node, "log")).unwrap());
        self.restarted.insert(node, Process::start(&mut command));
    }
}
