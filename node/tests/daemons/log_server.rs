//! The export of the audit log, to a real rsyslog.

use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

use holm_testing::skips_without;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cells::join;
use crate::daemon::Daemon;

const PATH: &str = "/v1/log-server";

/// It requires the client's certificate, and writes each message as `HOST PROGRAM JSON`.
struct Rsyslog {
    dir: TempDir,
    address: SocketAddr,
    process: Option<Child>,
}

impl Rsyslog {
    fn new() -> Self {
        let (dir, address) = (tempfile::tempdir().unwrap(), holm_harness::address::pick(1).unwrap()[0].api);
        let (folder, ip, port) = (dir.path().display(), address.ip(), address.port());
        for name in ["server", "client"] {
            let words = format!(
                "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -addext subjectAltName=IP:{ip} \
                 -out {name}.pem -keyout {name}.key"
            );
            let made = Command::new("openssl").args(words.split(' ')).current_dir(&dir).output().unwrap();
            assert!(made.status.success(), "{made:?}");
        }
        let config = format!(
            r#"global(DefaultNetstreamDriver="gtls" DefaultNetstreamDriverCAFile="{folder}/client.pem"
                DefaultNetstreamDriverCertFile="{folder}/server.pem" DefaultNetstreamDriverKeyFile="{folder}/server.key")
            module(load="imtcp" StreamDriver.Mode="1" StreamDriver.AuthMode="x509/certvalid")
            template(name="line" type="string" string="%hostname% %app-name% %msg%\n")
            ruleset(name="remote") {{ action(type="omfile" file="{folder}/received" template="line") }}
            input(type="imtcp" address="{ip}" port="{port}" ruleset="remote")"#
        );
        std::fs::write(dir.path().join("rsyslog.conf"), config).unwrap();
        let mut server = Self { dir, address, process: None };
        server.start();
        server
    }

    fn start(&mut self) {
        let mut command = Command::new(holm_testing::find_program("rsyslogd").unwrap());
        command.args(["-n", "-iNONE", "-f"]).arg(self.dir.path().join("rsyslog.conf"));
        self.process = Some(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        holm_testing::until_some("rsyslog listens", || std::net::TcpStream::connect(self.address).ok());
    }

    fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }

    fn file(&self, name: &str) -> String {
        std::fs::read_to_string(self.dir.path().join(name)).unwrap_or_default()
    }

    fn settings(&self) -> Value {
        let [authority, certificate, key] =
            ["server.pem", "client.pem", "client.key"].map(|name| self.file(name));
        json!({"server": self.address, "ca_certificate": authority, "certificate": certificate, "key": key})
    }

    /// The host of each message whose summary begins with this text.
    fn hosts_of(&self, summary: &str) -> Vec<String> {
        let text = self.file("received");
        let messages = text.split_inclusive('\n').filter(|line| line.ends_with('\n')).filter_map(|line| {
            let (host, json) = line.split_once(" holm-audit ").unwrap();
            let message: Value = serde_json::from_str(json).unwrap();
            message["summary"].as_str().is_some_and(|it| it.starts_with(summary)).then(|| host.to_owned())
        });
        messages.collect()
    }

    async fn until_received(&self, node: &Daemon, summary: &str) {
        node.until(summary, async |_| (!self.hosts_of(summary).is_empty()).then_some(())).await;
    }
}

impl Drop for Rsyslog {
    fn drop(&mut self) {
        self.stop();
    }
}

async fn act(node: &Daemon, name: &str) -> String {
    node.post("/v1/access-tokens", json!({"name": name, "role": "reader"})).await.expect(201);
    format!("Create access token {name}")
}

async fn until_warning(node: &Daemon, is_raised: bool) {
    node.until("the warning has changed", async |node| {
        (node.get("/v1/problems").await.json.to_string().contains("audit-export-failing") == is_raised)
            .then_some(())
    })
    .await;
}

#[tokio::test]
async fn records_of_all_cells_arrive_despite_an_outage() {
    if skips_without("the export of the audit log", &["rsyslogd", "openssl"]) {
        return;
    }
    let (mut server, mut top, cell) = (Rsyslog::new(), Daemon::first().await, Daemon::first().await);
    join(&cell, &top, "berlin").await;
    let earlier = act(&top, "earlier").await;
    for (field, words) in [("ca_certificate", "TLS handshake"), ("certificate", "client certificate")] {
        let mut settings = server.settings();
        settings
            .as_object_mut()
            .unwrap()
            .retain(|name, _| name != field && (field != "certificate" || name != "key"));
        let refusal = top.put(PATH, settings).await.expect(409).json.to_string();
        assert!(refusal.contains(words), "{refusal}");
    }
    top.put(PATH, server.settings()).await.expect(200);
    server.until_received(&top, &earlier).await;
    let in_cell = act(&cell, "local").await;
    server.until_received(&top, &in_cell).await;
    assert_eq!(server.hosts_of(&in_cell), ["n1.berlin"]);

    server.stop();
    let meanwhile = act(&top, "meanwhile").await;
    until_warning(&top, true).await;
    top.stop();
    server.start();
    top.restart().await;
    server.until_received(&top, &meanwhile).await;
    until_warning(&top, false).await;
    assert_eq!(server.hosts_of(&earlier), ["n1"], "recorded progress is not repeated");
    top.delete(PATH).await.expect(200);
    server.until_received(&top, "End the export of the audit log").await;
}
