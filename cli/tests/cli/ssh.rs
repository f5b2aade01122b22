//! `holm vm ssh` and `port-forward` with the system's ssh and a real ssh server in place of the guest. A small server
//! stands in for the API and connects each tunnel with it.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread;

use holm_testing::skip;
use serde_json::{Value, json};
use tempfile::TempDir;

/// Why an ssh server cannot run here; none if it can.
fn lacking() -> Option<&'static str> {
    let there = |program: &str| Command::new(program).arg("-V").stderr(Stdio::null()).status().is_ok();
    match () {
        () if !there("/usr/sbin/sshd") => Some("sshd is not installed"),
        () if !there("ssh") => Some("ssh is not installed"),
        // The ssh server needs a directory that only root can make; the test makes it in a mount namespace.
        () if !nix::unistd::geteuid().is_root() => Some("only root can start an ssh server of its own"),
        () => None,
    }
}

/// Keys, settings and known hosts of one test.
struct Site {
    dir: TempDir,
}

impl Site {
    fn new() -> Self {
        let site = Self { dir: TempDir::new().expect("a directory can be made") };
        site.make_key("user");
        std::fs::copy(site.path("user.pub"), site.path("authorized_keys")).expect("the key can be copied");
        // The ssh on this test's PATH ignores the settings and known hosts of the user who runs it.
        let (known, ssh) = (site.path("known_hosts"), site.path("ssh"));
        std::fs::write(site.path("config"), format!("UserKnownHostsFile {}\n", known.display()))
            .expect("settings can be written");
        let wrapper = format!("#!/bin/sh\nexec /usr/bin/ssh -F {} \"$@\"\n", site.path("config").display());
        std::fs::write(site.path("wrapper"), wrapper).expect("a script can be written");
        run(Command::new("install").args(["-m", "755"]).arg(site.path("wrapper")).arg(ssh));
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn make_key(&self, name: &str) {
        run(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(self.path(name)));
    }

    /// A guest with a host key of its own, behind an API that knows it as VM `web` with this id.
    fn guest(&self, id: &str) -> SocketAddr {
        self.make_key(id);
        let config = format!(
            "HostKey {}\nAuthorizedKeysFile {}\nPermitRootLogin yes\nStrictModes no\nUsePAM no\nLogLevel QUIET\n",
            self.path(id).display(),
            self.path("authorized_keys").display()
        );
        let config_path = self.path(&format!("{id}.config"));
        std::fs::write(&config_path, config).expect("settings can be written");
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback is there");
        let address = listener.local_addr().expect("it is bound");
        let id = id.to_owned();
        thread::spawn(move || {
            for stream in listener.incoming() {
                let (id, config_path) = (id.clone(), config_path.clone());
                thread::spawn(move || answer(stream.expect("holm connects"), &id, &config_path));
            }
        });
        address
    }

    fn holm(&self, api: SocketAddr, arguments: &[&str]) -> Command {
        let path = format!("{}:/usr/bin:/bin", self.dir.path().display());
        let mut command = Command::new(env!("CARGO_BIN_EXE_holm"));
        command.args(arguments).args(["--endpoint", &api.to_string()]).env_clear().env("PATH", path);
        command.stdin(Stdio::null());
        command
    }

    /// Runs a command in the guest.
    fn ssh(&self, api: SocketAddr, script: &str) -> Output {
        let key = self.path("user").display().to_string();
        let mut command = self.holm(api, &["vm", "ssh", "web", "--identity", &key]);
        command.args(["--", script]).output().expect("holm can be started")
    }
}

fn run(command: &mut Command) {
    let status = command.status().expect("it can be started");
    assert!(status.success(), "{command:?}");
}

/// Answers one request; connects a tunnel with an ssh server.
fn answer(mut stream: TcpStream, id: &str, config: &Path) {
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") {
        if stream.read_exact(&mut byte).is_err() {
            return;
        }
        head.push(byte[0]);
    }
    let head = String::from_utf8(head).expect("a head is text");
    let target = head.split(' ').nth(1).expect("a request has a target");
    if target == format!("/v1/vms/{id}/tunnel?port=22") || target == "/v1/vms/web/tunnel?port=22" {
        assert!(head.to_lowercase().contains("upgrade: holm-tunnel\r\n"), "{head}");
        let answer =
            "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: holm-tunnel\r\n\r\n";
        stream.write_all(answer.as_bytes()).expect("holm reads");
        return serve_ssh(stream, config);
    }
    let body = match target {
        "/v1/vms/web" => vm(id),
        "/v1/images/00000000-0000-0000-0000-000000000003" => image(),
        other => panic!("nobody should ask for {other}"),
    };
    let body = body.to_string();
    let answer = format!(
        "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(answer.as_bytes()).expect("holm reads");
}

fn serve_ssh(stream: TcpStream, config: &Path) {
    let script = "mount -t tmpfs none /run && mkdir -m 755 /run/sshd && exec /usr/sbin/sshd -i -f \"$0\"";
    let output = stream.try_clone().expect("it can be shared");
    let server = Command::new("unshare")
        .args(["--mount", "sh", "-c", script])
        .arg(config)
        .stdin(OwnedFd::from(stream))
        .stdout(OwnedFd::from(output))
        .stderr(Stdio::null())
        .spawn();
    server.expect("an ssh server can be started").wait().expect("it ends");
}

fn vm(id: &str) -> Value {
    json!({
        "id": id, "name": "web", "project": "default", "status": "ACTIVE", "task_state": null, "node": "n1",
        "node_id": 1, "node_up": true, "hypervisor": null, "epoch": 41,
        "flavor": {
            "id": "00000000-0000-0000-0000-000000000002", "name": "small", "vcpus": 1, "memory_mib": 64,
            "disk_gib": 0,
        },
        "image": {"id": "00000000-0000-0000-0000-000000000003", "name": "debian"},
        "kernel": null, "cmdline": null, "requested_node": null, "on_no_host": "queue",
        "availability": "pinned", "power": "on", "run": 1, "fault": null, "observed": null, "excluded": [],
        "refusals": [], "waiting_since": null, "build_deadline": null,
        "created_at": "2026-11-30T12:00:00.000Z", "updated_at": "2026-11-30T12:00:00.000Z", "revision": 40,
    })
}

/// An image whose login name is root, the only user that an ssh server run by root surely accepts.
fn image() -> Value {
    json!({
        "id": "00000000-0000-0000-0000-000000000003", "name": "debian", "project": "default", "kind": "raw-disk",
        "size_bytes": 1, "sha256": "00", "properties": {"os_admin_user": "root"}, "holders": [],
        "created_at": "2026-11-30T12:00:00.000Z", "revision": 3,
    })
}

#[test]
fn ssh_runs_a_command_and_accepts_a_new_vm_of_the_same_name() {
    if let Some(reason) = lacking() {
        return skip("ssh into a guest", reason);
    }
    let site = Site::new();
    for id in ["00000000-0000-0000-0000-000000000017", "00000000-0000-0000-0000-000000000018"] {
        let output = site.ssh(site.guest(id), "echo \"hello from $USER\"; exit 7");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(7), "{errors}");
        assert_eq!(String::from_utf8_lossy(&output.stdout), "hello from root\n");
        let known = std::fs::read_to_string(site.path("known_hosts")).expect("ssh keeps the host key");
        assert!(known.contains(&format!("holm-{id}-41 ssh-ed25519 ")), "{known}");
    }
}

#[test]
fn a_forwarded_port_leads_to_the_guest() {
    if let Some(reason) = lacking() {
        return skip("a forwarded port", reason);
    }
    let site = Site::new();
    let api = site.guest("00000000-0000-0000-0000-000000000017");
    let mut command = site.holm(api, &["vm", "port-forward", "web", "0:22"]);
    let mut child = command.stderr(Stdio::piped()).spawn().expect("holm can be started");
    let mut said = String::new();
    let mut stderr = child.stderr.take().expect("it is piped");
    while !said.ends_with('\n') {
        let mut byte = [0];
        stderr.read_exact(&mut byte).expect("holm says where it listens");
        said.push(char::from(byte[0]));
    }
    let address = said.split(' ').next().expect("the address comes first");
    for _ in 0..2 {
        let mut greeting = [0; 8];
        let mut guest = TcpStream::connect(address).expect("it listens");
        guest.read_exact(&mut greeting).expect("the guest greets");
        assert_eq!(&greeting, b"SSH-2.0-");
    }
    child.kill().expect("it runs");
    child.wait().expect("it ends");
}
