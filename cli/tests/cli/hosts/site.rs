//! A cluster of supervised hosts. Commands are typed as one line, by root on the first node.

use std::fmt::Debug;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use holm_harness::address::{self, Addresses};
use holm_harness::{Scratch, leftovers};
use holm_testing::{PATIENCE, Wait, until_some};
use serde_json::Value;

use super::host::Host;
use super::publisher::Publisher;
use crate::cluster::succeeded;

const HOSTS_MAX: usize = 5;

/// The hosts stop first. The directory then ends the processes that are left, such as the guard of a trial.
pub struct Site {
    pub hosts: Vec<Host>,
    addresses: Vec<Addresses>,
    /// The directory of the publisher.
    files: PathBuf,
    scratch: Scratch,
}

impl Site {
    /// An open cluster with the nodes `n1`, `n2` and so on.
    pub fn new(publisher: &Publisher, nodes: usize) -> Self {
        let mut site = Self::of_one_node(publisher, None);
        (1..nodes).for_each(|_| site.add_node(""));
        if nodes >= 3 {
            site.until_three_voters();
        }
        site
    }

    pub fn until_three_voters(&self) {
        until_some("three nodes vote", || {
            let nodes = self.items("node list")?;
            let voters = nodes.iter().filter(|it| it["role"] == "leader" || it["role"] == "voter");
            (voters.count() == 3).then_some(())
        });
    }

    pub fn of_one_node(publisher: &Publisher, namespace: Option<File>) -> Self {
        leftovers::remove();
        let (addresses, scratch) = (address::pick(HOSTS_MAX).unwrap(), Scratch::new().unwrap());
        let mut site = Self { hosts: Vec::new(), addresses, files: publisher.dir().to_owned(), scratch };
        let host = site.add_host();
        host.namespace = namespace;
        host.shell(&format!("holmd init --insecure --name n1 --address {}", host.addresses.peer.ip()));
        host.start();
        site.until_node("n1", true);
        site
    }

    /// Adds a host that trusts the publisher, but has no node yet.
    pub fn add_host(&mut self) -> &mut Host {
        let at = self.hosts.len();
        let host = Host::new(self.scratch.path().join(format!("host{}", at + 1)), self.addresses[at]);
        fs::copy(self.files.join("owner.pub"), host.key_file()).unwrap();
        self.hosts.push(host);
        &mut self.hosts[at]
    }

    /// Adds a node to the open cluster, with further `options` of `holmd join`.
    pub fn add_node(&mut self, options: &str) {
        let (name, seed) = (format!("n{}", self.hosts.len() + 1), self.hosts[0].addresses.peer);
        let host = self.add_host();
        let address = host.addresses.peer.ip();
        host.shell(&format!(
            "holmd join --insecure --seed {seed} --name {name} --address {address} --timeout 2m {options}"
        ));
        host.start();
        self.until_node(&name, true);
    }

    /// Makes this cluster a cell of `top`.
    pub fn join(&self, top: &Self, name: &str) {
        self.good(&format!("cell join {} --name {name}", top.good("cell token create").trim()));
        top.until_cell(name, true);
    }

    /// `@` stands for the directory of the publisher.
    pub fn run(&self, line: &str) -> Output {
        let line = line.replace("@/", &format!("{}/", self.files.display()));
        let mut command = Command::new(env!("CARGO_BIN_EXE_holm"));
        command.args(line.split(' ')).stdin(Stdio::null()).env_clear().env("HOME", self.scratch.path());
        command.env("HOLM_SOCKET", self.hosts[0].path("run/holm/api.sock")).output().unwrap()
    }

    pub fn good(&self, line: &str) -> String {
        succeeded(line, self.run(line))
    }

    /// Requires the exit code 1, which means that the outcome is known.
    #[track_caller]
    pub fn bad(&self, line: &str, expected: &[&str]) {
        let output = self.run(line);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(1) && expected.iter().all(|part| errors.contains(part)),
            "{line}: {}: {errors}",
            output.status
        );
    }

    pub fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.good(&format!("{line} -o json"))).unwrap()
    }

    /// The output of a command, unless it fails, as it may during a restart or an election.
    pub fn read(&self, line: &str) -> Option<Value> {
        let output = self.run(&format!("{line} -o json"));
        output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap())
    }

    /// As [`Self::read`], for a list.
    pub fn items(&self, line: &str) -> Option<Vec<Value>> {
        let list = self.read(line)?;
        Some(list.as_array().or(list["items"].as_array()).unwrap().clone())
    }

    /// Waits for a node that has made its first report, and returns it.
    pub fn until_node(&self, name: &str, is_up: bool) -> Value {
        until_some(&format!("whether node {name} is up is {is_up}"), || {
            self.read(&format!("node show {name}"))
                .filter(|it| it["up"] == is_up && !it["hypervisor"].is_null())
        })
    }

    pub fn until_cell(&self, name: &str, is_up: bool) {
        until_some(&format!("whether cell {name} is up is {is_up}"), || {
            self.read(&format!("cell show {name}")).filter(|cell| cell["up"] == is_up)
        });
    }

    /// Waits until every node reports the release, and its host has selected it and keeps no other but its fallback.
    #[track_caller]
    pub fn until_release(&self, release: &str) {
        let expected = vec![release.to_owned(), format!("good -> {release}")];
        for host in &self.hosts {
            until_equal(&expected, || {
                let earlier = fs::read_to_string(host.path("opt/holm/good/earlier-release")).ok();
                host.installed().into_iter().filter(|name| Some(name) != earlier.as_ref()).collect()
            });
        }
        let releases = || self.read("cluster status").map(|status| status["hosts"]["releases"].clone());
        until_equal(&Some(Value::from(vec![release])), releases);
    }

    fn installed(&self) -> Vec<Vec<String>> {
        self.hosts.iter().map(Host::installed).collect()
    }

    /// Runs a command that must fail, and must leave the images, the releases and the links as they were.
    #[track_caller]
    pub fn refuses(&self, line: &str, expected: &[&str]) {
        let traces = || (self.good("image list -o name"), self.installed());
        let before = traces();
        self.bad(line, expected);
        until_equal(&before, traces);
    }
}

/// The command that installs an archive of the publisher without long pauses.
pub fn upgrade_to(name: &str) -> String {
    format!("cluster upgrade --to @/{name}.tar.zst --settle 0s --soak 1s")
}

#[track_caller]
pub fn until_equal<T: PartialEq + Debug>(expected: &T, look: impl Fn() -> T) {
    let mut wait = Wait::up_to(PATIENCE);
    loop {
        let found = look();
        if found == *expected {
            return;
        }
        assert!(wait.pause(), "expected {expected:?}, but found {found:?}");
    }
}
