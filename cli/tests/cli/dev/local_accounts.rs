//! Other accounts of a host control neither its node nor the sessions of a user.

use std::fs::{self, File, Permissions};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Output, Stdio};

use holm_harness::{Scratch, address};
use holm_testing::{PATIENCE, skip, until_some};
use nix::unistd::{Uid, geteuid, setfsuid};

use crate::cluster::{Cluster, succeeded};
use crate::hosts::host::Host;

const NOBODY: u32 = 65_534;

fn connect(address: &str) -> TcpStream {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream
}

/// A socket belongs to the file system user of the thread that creates it.
fn connect_as_nobody(address: &str) -> TcpStream {
    let as_nobody = || {
        setfsuid(Uid::from_raw(NOBODY));
        connect(address)
    };
    std::thread::scope(|scope| scope.spawn(as_nobody).join().unwrap())
}

fn get(mut stream: TcpStream, path: &str, host: &str) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

fn dev_cluster() -> Option<(Cluster, String)> {
    let site = Cluster::down()?;
    site.good("dev up --nodes 1 --hypervisor simulated");
    let api = site.dev.nodes()[0]["api"].as_str().unwrap().to_owned();
    Some((site, api))
}

fn is_not_root(test: &str) -> bool {
    let is_not_root = !geteuid().is_root();
    if is_not_root {
        skip(test, "only root can connect as another user");
    }
    is_not_root
}

/// A node on loopback.
struct Node {
    host: Host,
    _scratch: Scratch,
}

impl Node {
    /// `script` follows `holmd init` and its required options.
    fn start(script: &str) -> Self {
        let scratch = Scratch::new().unwrap();
        let mut host = Host::new(scratch.path().join("host"), address::pick(1).unwrap()[0]);
        host.shell(&format!("holmd init --name n1 --address {} {script}", host.addresses.peer.ip()));
        host.start();
        let node = Self { host, _scratch: scratch };
        until_some("the node is up", || {
            String::from_utf8_lossy(&node.run("node show n1 -o json").stdout)
                .contains("\"up\": true")
                .then_some(())
        });
        node
    }

    fn run(&self, line: &str) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holm"));
        command.args(line.split(' ')).env_clear().env("HOME", self.host.path("."));
        command.env("HOLM_SOCKET", self.host.path("run/holm/api.sock")).output().unwrap()
    }

    fn api(&self) -> String {
        format!("{}:7460", self.host.addresses.peer.ip())
    }

    fn access_line(&self) -> String {
        let report = String::from_utf8(self.run("check").stdout).unwrap();
        report.lines().find(|line| line.starts_with("access")).unwrap_or_default().to_owned()
    }
}

#[test]
fn plain_init_closes_a_cluster_on_loopback() {
    let node = Node::start("");
    let response = get(connect(&node.api()), "/v1/vms", "localhost");
    assert!(response.starts_with("HTTP/1.1 426"), "{response}");
    succeeded("root", node.run("vm list"));
    assert_eq!(fs::metadata(node.host.path("data/images")).unwrap().permissions().mode() & 0o007, 0);
}

#[test]
fn cluster_that_is_open_by_default_is_a_problem_until_it_is_closed() {
    // These are the settings that release 0.7.0 wrote for a plain `holmd init`.
    let node = Node::start("--insecure && sed -i 's/insecure = true/insecure = false/' data/holmd.toml");
    let line = until_some("the check fails", || Some(node.access_line()).filter(|it| it.contains("WRONG")));
    assert!(line.contains("holm access close"), "{line}");
    succeeded("closing", node.run("access close"));
    assert!(node.access_line().contains("need a token"), "{}", node.access_line());
}

#[test]
fn backup_of_an_open_cluster_is_restored_only_with_insecure() {
    let node = Node::start("--insecure");
    assert!(node.access_line().contains(" note "), "{}", node.access_line());
    let agent: ureq::Agent = ureq::Agent::config_builder().proxy(None).build().into();
    let mut backup = agent.get(format!("http://{}/v1/cluster/backup", node.api())).call().unwrap();
    fs::write(node.host.path("state"), backup.body_mut().read_to_vec().unwrap()).unwrap();
    let restore = "holmd init --restore state --name new --data-dir new";
    node.host
        .shell(&format!("{restore} 2>&1 | grep -F 'add --insecure' && [ ! -e new ] && {restore} --insecure"));
}

#[test]
fn development_cluster_refuses_other_users_on_every_port() {
    if is_not_root("other users of a development cluster") {
        return;
    }
    let Some((site, api)) = dev_cluster() else { return };
    site.good("openstack enable");
    for path in ["/v1/vms", "/ui/", "/identity", "/metrics"] {
        let response = get(connect_as_nobody(&api), path, &api);
        assert!(response.starts_with("HTTP/1.1 403") && response.contains("only its owner"), "{response}");
    }
    assert_eq!(fs::metadata(site.dev.path().join("n1")).unwrap().permissions().mode() & 0o777, 0o700);
    let mut peer = connect_as_nobody(site.dev.nodes()[0]["peer"].as_str().unwrap());
    assert_eq!(peer.read(&mut [0]).unwrap(), 0);
    until_some("the audit log has the refusal of the peer port", || {
        site.good("access audit --refused -o json").contains("this node serves only its owner").then_some(())
    });
}

#[test]
fn development_cluster_refuses_a_foreign_host() {
    let Some((_site, api)) = dev_cluster() else { return };
    for host in ["rebound.example", "localhost.example:80", "192.0.2.1"] {
        for path in ["/v1/vms", "/ui/"] {
            let response = get(connect(&api), path, host);
            assert!(response.starts_with("HTTP/1.1 403") && response.contains("`Host`"), "{response}");
        }
    }
    // A tunnel has another port.
    for host in [api.as_str(), "localhost:8080", "[::1]:8080"] {
        assert!(get(connect(&api), "/v1/vms", host).starts_with("HTTP/1.1 200"), "{host}");
    }
}

#[test]
fn existing_clouds_yaml_becomes_private() {
    let Some((site, _)) = dev_cluster() else { return };
    site.good("openstack enable");
    let file = File::create(site.path("clouds.yaml")).unwrap();
    file.set_permissions(Permissions::from_mode(0o664)).unwrap();
    succeeded("config", site.command("openstack config").stdout(file.try_clone().unwrap()).output().unwrap());
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert!(fs::read_to_string(site.path("clouds.yaml")).unwrap().contains("application_credential_secret"));
}

/// A command that listens until the test ends.
struct Listener(Child);

impl Listener {
    fn start(site: &Cluster, line: &str) -> Self {
        Self(site.command(line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn screen_and_forwarded_port_refuse_other_users() {
    if is_not_root("other users of a screen") {
        return;
    }
    let Some((site, _)) = dev_cluster() else { return };
    fs::write(site.path("disk"), [1; 4096]).unwrap();
    site.good("image import @/disk");
    site.good("vm create till --image disk --memory 64M --screen");

    let mut screen = Listener::start(&site, "vm screen till --listen 0");
    let address = BufReader::new(screen.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let address = address.strip_prefix("vnc://").unwrap();
    assert_eq!(connect_as_nobody(address).read(&mut [0]).unwrap(), 0);
    assert_eq!(connect(address).read(&mut [0]).unwrap(), 1);

    for (option, is_refused) in [("", true), (" --any-user", false)] {
        let mut forward = Listener::start(&site, &format!("vm port-forward till 0:80{option}"));
        let mut notes = BufReader::new(forward.0.stderr.take().unwrap()).lines().map(Result::unwrap);
        let _client = connect_as_nobody(notes.next().unwrap().split(' ').next().unwrap());
        // A simulated guest has no port, so an accepted connection fails too.
        let note = notes.next().unwrap();
        assert_eq!(note.contains("only you and root"), is_refused, "{note}");
    }
}
