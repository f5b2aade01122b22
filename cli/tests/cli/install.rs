//! Installs Holm on three machines with networks of their own, by the commands of the manual, and uses the cluster from a
//! fourth. Whoever records all packets between them can read neither a VM's name, nor an image, nor a token.

mod manual;
mod screen_rom;
mod spy;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use holm_harness::machine::Machine;
use holm_harness::netns::Network;
use holm_harness::wire::{Recording, Traffic};
use holm_harness::{Scratch, binary, leftovers};
use holm_testing::{DaemonSlot, Wait, skip};
use serde_json::Value;

use self::manual::{Line, Place};

/// The network of the manual's hosts. The fourth machine has neither a daemon nor a part in the cluster.
const SUBNET: [u8; 3] = [10, 0, 0];
const OWN_MACHINE: usize = 3;
/// What nobody else should read.
const VM: &str = "payroll-of-the-plant";
const TEXT: &str = "the recipe of the secret sauce; ";
const IMAGE_BYTES: usize = 256 << 10;
const PATIENCE: Duration = Duration::from_secs(60);
/// The checksums of the files that `curl.sh` serves in place of the real ones.
const CHECKSUMS: &str = "HOLMD_FIRMWARE_SHA256=$(echo _FVH | sha256sum | cut -c-64) \
    HOLMD_HYPERVISOR_SHA256=$(printf '#!/bin/sh\\necho cloud-hypervisor v55.0\\n' | sha256sum | cut -c-64)";

/// Four machines, on which nothing is installed. Fields are dropped in this order.
struct Site {
    machines: Vec<Machine>,
    recording: Option<Recording>,
    network: Network,
    scratch: Scratch,
    _slot: DaemonSlot,
}

impl Site {
    fn new(test: &str) -> Option<Self> {
        if let Some(why) = Network::missing().or_else(Machine::missing) {
            skip(test, why);
            return None;
        }
        let slot = DaemonSlot::take();
        slot.grow_to(OWN_MACHINE);
        leftovers::remove();
        let network = Network::on(SUBNET, OWN_MACHINE).expect("root makes networks");
        let recording = network.record().expect("root records packets");
        let scratch = Scratch::new().expect("there is a temporary folder");
        build(&scratch.path().join("source"));
        let machine =
            |at: usize| Machine::start(&network.path(at), &scratch.path().join(format!("host{at}")));
        let machines = (0..=OWN_MACHINE).map(|at| machine(at).expect("a machine starts")).collect();
        Some(Self { machines, recording: Some(recording), network, scratch, _slot: slot })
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

    /// Puts programs and units on a machine. The package would be installed in `/usr`, which the machines share with the host.
    fn install(&self, at: usize) {
        let blocks = manual::read("reference/hosts.md", "Install without the package");
        // The programs are built already, by `cargo test`.
        for line in
            blocks[0].iter().flat_map(|place| &place.lines).filter(|line| !line.command.starts_with("cargo "))
        {
            self.type_in(at, &line.command, "");
        }
        self.type_in(at, "install -m 755 curl.sh /usr/local/bin/curl", "");
        self.type_in(at, "ln -sf /bin/false /usr/local/bin/apt-get", "");
    }

    /// Types each command where the manual says. Returns the tokens that were printed.
    fn follow(&self, block: &[Place]) -> Vec<String> {
        let mut printed: Vec<String> = Vec::new();
        for (at, line) in typed(block) {
            if line.command.starts_with("apt install ./holm_") {
                self.install(at);
                continue;
            }
            let word = |word| match word {
                "node2" if at == 2 => "node3",
                url if str::starts_with(url, "https://") => "debian.img",
                word => word,
            };
            let command = line.command.split(' ').map(word).collect::<Vec<_>>().join(" ");
            // Unlike the package, a build from source has no hypervisor.
            let command = if command.contains(" --start") && !command.contains("--witness") {
                format!("{CHECKSUMS} {}", command.replace(" --start", " --install-hypervisor --start"))
            } else {
                command
            };
            let pasted = printed.last().filter(|_| line.asks).cloned().unwrap_or_default();
            let output = self.type_in(at, &command, &pasted);
            printed.extend(Some(output).filter(|output| output.starts_with("holm-")));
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
        let mut wait = Wait::up_to(PATIENCE);
        loop {
            let shown = self.type_in(OWN_MACHINE, line, "");
            if met(&serde_json::from_str(&shown).expect("it is JSON")) {
                return;
            }
            assert!(wait.pause(), "waited in vain for {what}: {shown}");
        }
    }

    /// Everything that the machines have sent each other.
    fn traffic(&mut self) -> Traffic {
        let recording = self.recording.take().expect("it is recorded once");
        recording.end().expect("every packet is recorded")
    }
}

/// Each command of a block with its machine, once for every machine on which it is typed.
fn typed(block: &[Place]) -> Vec<(usize, &Line)> {
    let mut typed = Vec::new();
    for place in block {
        let machines: &[usize] = match place.name.split([',', ';', ' ']).next() {
            Some("every") => &[0, 1, 2],
            Some("first") => &[0],
            Some("second") => &[1, 2],
            Some("any") => &[1],
            Some("your") => &[OWN_MACHINE],
            _ => panic!("unknown place {:?}", place.name),
        };
        typed.extend(machines.iter().flat_map(|at| place.lines.iter().map(|line| (*at, line))));
    }
    typed
}

/// What `cargo build --release` leaves in a checkout, from the programs under test.
fn build(source: &Path) {
    let release = source.join("target/release");
    std::fs::create_dir_all(&release).expect("a folder can be made");
    let holmd = binary::holmd().expect("holmd can be built");
    for program in [Path::new(env!("CARGO_BIN_EXE_holm")), &holmd, &holmd.with_file_name("holmd-shim")] {
        let copy = release.join(program.file_name().expect("a program has a name"));
        // Four machines install these, and nobody needs their symbols.
        let is_stripped = Command::new("strip").arg("-o").arg(&copy).arg(program).status();
        if !is_stripped.is_ok_and(|status| status.success()) {
            binary::copy(program, &copy).expect("it can be copied");
        }
    }
    let node = Path::new(env!("CARGO_MANIFEST_DIR")).join("../node");
    std::os::unix::fs::symlink(node, source.join("node")).expect("a link can be made");
    for (name, text) in [("curl.sh", include_str!("install/curl.sh")), ("debian.img", &"disk".repeat(1024))] {
        std::fs::write(source.join(name), text).expect("it can be written");
    }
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
fn manual_reaches_a_vm_on_three_hosts_in_nine_commands() {
    let blocks = manual::read("installation.md", "Install on three hosts");
    let commands: Vec<&str> = typed(&blocks[0]).into_iter().map(|(_, line)| line.command.as_str()).collect();
    assert_eq!(commands.len(), 9, "the README and the manual state this number: {commands:#?}");
    assert!(
        commands[0].starts_with("apt install ") && commands[8].starts_with("holm vm create "),
        "{commands:#?}"
    );
    assert!(!commands.iter().any(|command| command.contains([';', '&', '|'])), "each line is one command");
}

#[test]
fn failed_installation_step_creates_no_node_and_names_the_fix() {
    let Some(site) = Site::new("failed_installation_step_creates_no_node_and_names_the_fix") else { return };
    site.install(0);
    let fails = |line: &str, expected: &str| {
        let error = site.machines[0].type_in(&site.source(), line, "").expect_err(line).to_string();
        assert!(error.contains(expected), "{error}");
        assert_eq!(site.type_in(0, "find /var/lib/holm /usr/local/share -type f", ""), "");
    };
    fails("holmd init --start --data-dir /var/lib/holm/other", "--start cannot be combined with --data-dir");
    fails("holmd init --address 0.0.0.0", "--address results in the address 0.0.0.0:7461");
    fails("holmd init --address 10.0.0.99", "--address is 10.0.0.99, which is not an address of this host");
    fails("holmd init --name a/b", "--name is \"a/b\", which is not a valid name");
    fails("rm /etc/systemd/system/holmd.service; holmd init --start", "which are not installed");
    fails("rmdir /run/systemd/system; holmd init --start", "--start needs systemd");
    // Hides a firmware that the host's distribution has installed.
    site.type_in(0, "mount -t tmpfs share /usr/share", "");
    fails("holmd init --install-hypervisor", "instead of 9fb511fc0dd423d9");
    fails(
        "printf '#!/bin/sh\\nexit 6' >/usr/local/bin/curl; holmd init --install-hypervisor",
        "install-hypervisor --from DIR",
    );
    fails("holmd install-hypervisor --from nope", "--from nope is not a directory");
    fails("holmd install-hypervisor --from .", "--from . has no file CLOUDHV.fd");
    fails("echo text >CLOUDHV.fd; holmd install-hypervisor --from .", "not a UEFI firmware");
}

#[test]
fn packets_between_hosts_that_the_manual_installed_show_no_name_image_or_token() {
    let name = "packets_between_hosts_that_the_manual_installed_show_no_name_image_or_token";
    let Some(mut site) = Site::new(name) else { return };
    let blocks = manual::read("installation.md", "Install on three hosts");
    let mut tokens = site.follow(&blocks[0]);
    for at in 0..OWN_MACHINE {
        let printed = site.type_in(at, "holmd install-hypervisor", "");
        let required = printed.lines().filter(|line| !line.contains("option ROM"));
        assert_eq!(required.filter(|line| line.contains("is already installed")).count(), 2, "{printed}");
    }
    site.install(OWN_MACHINE);
    tokens.extend(site.follow(&blocks[1]));
    site.wait("the manual's VM to run", "holm vm show web -o json", |vm| vm["status"] == "ACTIVE");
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
    (0..=OWN_MACHINE).for_each(|at| site.install(at));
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
