//! Installs Holm on three machines with networks of their own, by the commands of the manual, and uses the cluster from a
//! fourth. Whoever records all packets between them can read neither a VM's name, nor an image, nor a token.

mod manual;
mod spy;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use holm_harness::machine::Machine;
use holm_harness::netns::Network;
use holm_harness::wire::{Recording, Traffic};
use holm_harness::{Scratch, binary, leftovers};
use serde_json::Value;

use self::manual::Place;

/// The network of the manual's hosts. The fourth machine has neither a daemon nor a part in the cluster.
const SUBNET: [u8; 3] = [10, 0, 0];
const OWN_MACHINE: usize = 3;
/// What nobody else should read.
const VM: &str = "payroll-of-the-plant";
const TEXT: &str = "the recipe of the secret sauce; ";
const IMAGE_BYTES: usize = 256 << 10;
const PATIENCE: Duration = Duration::from_secs(60);

/// Four machines, on which nothing is installed. Fields are dropped in this order.
struct Site {
    machines: Vec<Machine>,
    recording: Option<Recording>,
    network: Network,
    scratch: Scratch,
}

impl Site {
    fn new(test: &str) -> Option<Self> {
        if let Some(why) = Network::missing().or_else(Machine::missing) {
            // Writes past the test harness, which hides the output of tests that pass.
            drop(std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("SKIPPED: {test}: {why}\n")));
            return None;
        }
        leftovers::remove();
        let network = Network::on(SUBNET, OWN_MACHINE).expect("root makes networks");
        let recording = network.record().expect("root records packets");
        let scratch = Scratch::new().expect("there is a temporary folder");
        build(&scratch.path().join("source"));
        let machine =
            |at: usize| Machine::start(&network.path(at), &scratch.path().join(format!("host{at}")));
        let machines = (0..=OWN_MACHINE).map(|at| machine(at).expect("a machine starts")).collect();
        Some(Self { machines, recording: Some(recording), network, scratch })
    }

    /// The folder in which everything is typed.
    fn source(&self) -> PathBuf {
        self.scratch.path().join("source")
    }

    fn type_in(&self, at: usize, line: &str, input: &str) -> String {
        let begun = Instant::now();
        let mut printed = self.machines[at].type_in(&self.source(), line, input);
        // On a busy machine a node may answer late, which `holm check` reports as a fault.
        while line == "holm check" && printed.is_err() && begun.elapsed() < PATIENCE {
            printed = self.machines[at].type_in(&self.source(), line, input);
        }
        let printed =
            printed.unwrap_or_else(|error| panic!("on machine {}: {error:#}\n{}", at + 1, self.logs()));
        println!("{}$ {line}\n{printed}", self.network.address(at));
        printed
    }

    fn logs(&self) -> String {
        self.machines.iter().map(|machine| machine.log("holmd")).collect()
    }

    /// Puts programs and units on all machines.
    fn install(&self, block: &[Place]) {
        for line in block.iter().flat_map(|place| &place.lines) {
            // They are built already, by `cargo test`.
            for at in (0..=OWN_MACHINE).filter(|_| !line.command.starts_with("cargo ")) {
                self.type_in(at, &line.command, "");
            }
        }
    }

    /// Types each command where the manual says. Returns the tokens that were printed.
    fn make_cluster(&self, block: &[Place]) -> Vec<String> {
        let mut printed: Vec<String> = Vec::new();
        for place in block {
            let hosts = match place.name.split([',', ';', ' ']).next() {
                Some("first") => vec![0],
                Some("second") => vec![1, 2],
                Some("any") => vec![1],
                Some("your") => vec![OWN_MACHINE],
                _ => panic!("nobody knows where {:?} is", place.name),
            };
            for at in hosts {
                for line in &place.lines {
                    // What the second host types, "the third likewise".
                    let command =
                        if at == 2 { line.command.replace("node2", "node3") } else { line.command.clone() };
                    let pasted = printed.last().filter(|_| line.asks).cloned().unwrap_or_default();
                    let output = self.type_in(at, &command, &pasted);
                    printed.extend(Some(output).filter(|output| output.starts_with("holm-")));
                }
            }
        }
        printed
    }

    /// Creates a VM on each node, from an image that each node brings to itself. `holm` is how the command begins.
    fn use_cluster(&self, holm: &str) {
        std::fs::write(self.source().join("secret.img"), TEXT.repeat(IMAGE_BYTES / TEXT.len()))
            .expect("it can be written");
        self.type_in(OWN_MACHINE, &format!("{holm} image import secret.img"), "");
        for node in 1..=3 {
            let create =
                format!("{holm} vm create {VM}-{node} --image secret --memory 64M --node node{node}");
            self.type_in(OWN_MACHINE, &create, "");
        }
        let show = format!("{holm} image show secret -o json");
        self.wait("each node to have the image", &show, |image| {
            image["holders"].as_array().map(Vec::len) == Some(3)
        });
    }

    /// Types `line` on the fourth machine until it shows what is waited for.
    fn wait(&self, what: &str, line: &str, met: impl Fn(&Value) -> bool) {
        let begun = Instant::now();
        loop {
            let shown = self.type_in(OWN_MACHINE, line, "");
            if met(&serde_json::from_str(&shown).expect("it is JSON")) {
                return;
            }
            assert!(begun.elapsed() < PATIENCE, "waited in vain for {what}: {shown}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Everything that the machines have sent each other.
    fn traffic(&mut self) -> Traffic {
        let recording = self.recording.take().expect("it is recorded once");
        recording.end().expect("every packet is recorded")
    }
}

/// What `cargo build --release` leaves in a checkout, from the programs under test.
fn build(source: &Path) {
    let release = source.join("target/release");
    std::fs::create_dir_all(&release).expect("a folder can be made");
    let holmd = binary::holmd().expect("holmd can be built");
    for program in [Path::new(env!("CARGO_BIN_EXE_holm")), &holmd] {
        let copy = release.join(program.file_name().expect("a program has a name"));
        // Four machines install these, and nobody needs their symbols.
        let is_stripped = Command::new("strip").arg("-o").arg(&copy).arg(program).status();
        if !is_stripped.is_ok_and(|status| status.success()) {
            binary::copy(program, &copy).expect("it can be copied");
        }
    }
    let node = Path::new(env!("CARGO_MANIFEST_DIR")).join("../node");
    std::os::unix::fs::symlink(node, source.join("node")).expect("a link can be made");
}

/// The secret in a token or login: both are JSON in base64 behind a prefix.
fn secret(token: &str) -> String {
    use base64::Engine;
    let encoded = token.trim().rsplit('.').next().expect("it has a prefix");
    let decoded = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(encoded).expect("it is base64");
    let fields: Value = serde_json::from_slice(&decoded).expect("it is JSON");
    fields["s"].as_str().or(fields["t"].as_str()).expect("it has a secret").to_owned()
}

#[test]
fn packets_between_hosts_that_the_manual_installed_show_no_name_image_or_token() {
    let name = "packets_between_hosts_that_the_manual_installed_show_no_name_image_or_token";
    let Some(mut site) = Site::new(name) else { return };
    let blocks = manual::read("installation.md", "Install on three hosts");
    site.install(&blocks[0]);
    let tokens = site.make_cluster(&blocks[1]);
    assert_eq!(tokens.len(), 2, "a join token and a login");
    site.use_cluster("holm");
    site.machines[2].power_off();
    site.wait("the cluster to see that node3 is down", "holm node show node3 -o json", |node| {
        node["up"] == false
    });
    let after_theft = manual::read("access.md", "After a machine is stolen");
    for line in after_theft[0].iter().flat_map(|place| &place.lines) {
        site.type_in(OWN_MACHINE, &line.command, "");
    }
    let nodes = site.type_in(OWN_MACHINE, "holm node list -o name", "");
    assert_eq!(nodes, "node1\nnode2\n", "the login goes on");

    let traffic = site.traffic();
    assert!(traffic.size() > 2 * IMAGE_BYTES, "{} bytes are not an image for two nodes", traffic.size());
    let mut secrets = vec![VM.to_owned(), TEXT.to_owned()];
    secrets.extend(tokens.iter().flat_map(|token| [token.trim().to_owned(), secret(token)]));
    for text in secrets {
        assert_eq!(spy::readable(&traffic, &text), <[&str; 0]>::default(), "{text}");
    }
}

/// The recorder and the search work: without TLS they find what is said.
#[test]
fn packets_of_an_open_cluster_show_names_and_images() {
    let Some(mut site) = Site::new("packets_of_an_open_cluster_show_names_and_images") else { return };
    site.install(&manual::read("installation.md", "Install on three hosts")[0]);
    let first = site.network.address(0);
    for at in 0..OWN_MACHINE {
        let words = if at == 0 { "init".to_owned() } else { format!("join --seed {first}:7461") };
        let (name, here) = (at + 1, site.network.address(at));
        let listen = format!("--peer-listen {here}:7461 --api-listen {here}:7460 --insecure");
        site.type_in(at, &format!("holmd {words} --name node{name} {listen}"), "");
        site.type_in(at, "systemctl enable --now holmd holm-guests", "");
    }
    let holm = format!("HOLM_ENDPOINTS={first}:7460 holm");
    site.use_cluster(&holm);
    let traffic = site.traffic();
    for text in [VM, TEXT] {
        assert_eq!(spy::readable(&traffic, text).first(), Some(&"plain text"), "{text}");
    }
}
