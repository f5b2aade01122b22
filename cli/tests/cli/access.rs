//! Logins, tokens and closing a cluster, against servers that speak TLS as the nodes of a closed cluster do.

use std::io::Write;
use std::path::Path;
use std::process::{Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;

use crate::console::Terminal;
use crate::program::test_authority::Authority;
use crate::program::test_server::{Act, Got, TestServer};
use crate::program::{code, holm, stderr, stdout};

/// A closed cluster of one node, whose name is `plant`.
struct Closed {
    authority: Authority,
    node: TestServer,
}

fn access(mode: &str, fingerprint: Option<&str>, has_key: bool) -> Act {
    let nodes = [json!({"name": "n1", "has_key": has_key})];
    Act::json(200, &json!({"mode": mode, "fingerprint": fingerprint, "nodes": nodes, "revision": 7}))
}

fn cluster(api_addr: &str) -> Act {
    let node = json!({"id": 1, "name": "n1"});
    let member = json!({
        "id": 1, "name": "n1", "role": "leader", "up": true, "peer_addr": "", "api_addr": api_addr, "silent_ms": null,
        "matched_index": null,
    });
    Act::json(
        200,
        &json!({
            "id": "00000000-0000-0000-0000-000000000001", "name": "plant", "created_at": "2026-11-30T12:00:00.000Z",
            "version": 3, "leader": node, "term": 1, "members": [member], "node": node, "applied_index": 1,
            "last_log_index": 1, "snapshot_index": 0, "revision": 7,
        }),
    )
}

fn token(got: &Got, secret: Option<&str>) -> Act {
    let body: Value = serde_json::from_slice(&got.body).expect("it is JSON");
    Act::json(
        201,
        &json!({
            "id": body["name"], "name": body["name"], "role": body["role"], "project": body["project"],
            "created_at": "2026-11-30T12:00:00.000Z", "expires_at": null, "token": secret, "revision": 8,
        }),
    )
}

impl Closed {
    async fn start() -> Self {
        let authority = Authority::new();
        let fingerprint = authority.fingerprint();
        let node = TestServer::start_with(Some(authority.node()), move |_, got| {
            let host = got.header("host").unwrap_or_default();
            let caller = got.header("authorization");
            match (got.method.as_str(), got.target.split('?').next().unwrap_or_default()) {
                (_, "/health") => Act::health(7),
                (_, "/v1/whoami") if caller == Some("Bearer holm_bob") => {
                    Act::json(200, &json!({"name": "bob", "role": "operator", "project": null}))
                }
                (_, "/v1/cluster") if caller == Some("Bearer holm_bob") => cluster(host),
                _ if caller != Some("Bearer holm_anna") => {
                    Act::problem(401, "unauthenticated", "this token is not valid any more")
                }
                (_, "/v1/whoami") => {
                    Act::json(200, &json!({"name": "anna", "role": "administrator", "project": null}))
                }
                (_, "/v1/cluster") => cluster(host),
                (_, "/v1/access") => access("closed", Some(&fingerprint), true),
                ("POST", "/v1/access-tokens") => token(got, Some("holm_new")),
                _ => Act::problem(404, "no_such_route", "there is no such path"),
            }
        });
        Self { authority, node: node.await }
    }

    /// The string that `holm access token create` would print.
    fn login(&self, secret: &str) -> String {
        let endpoint = format!("https://{}", self.node.address);
        login(&json!({"a": [endpoint], "f": self.authority.fingerprint(), "t": secret}))
    }
}

fn login(fields: &Value) -> String {
    use base64::Engine;
    let encoded = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(fields.to_string());
    format!("holm-login-1.{encoded}")
}

fn fields(login: &str) -> Value {
    use base64::Engine;
    let encoded = login.trim().strip_prefix("holm-login-1.").expect("it is a login");
    let decoded = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(encoded).expect("it is base64");
    serde_json::from_slice(&decoded).expect("it is JSON")
}

async fn at_home(home: &Path, args: &[&str]) -> Output {
    holm(args).env("HOME", home).output().await.expect("holm can be started")
}

async fn good(home: &Path, args: &[&str]) -> String {
    let output = at_home(home, args).await;
    assert_eq!(code(&output), 0, "{args:?}: {}", stderr(&output));
    stdout(&output)
}

async fn with_input(home: &Path, args: &[&str], input: &str) -> Output {
    let mut command = holm(args);
    command.env("HOME", home).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("holm can be started");
    let mut stdin = child.stdin.take().expect("it is piped");
    stdin.write_all(input.as_bytes()).await.expect("holm reads it");
    drop(stdin);
    child.wait_with_output().await.expect("holm ends")
}

#[tokio::test]
async fn a_login_is_kept_and_used_until_it_is_forgotten() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    let output = with_input(home.path(), &["login"], &(cluster.login("holm_anna") + "\n")).await;
    let said = "logged in to cluster plant as anna (administrator). The current context is `plant`\n";
    assert_eq!((code(&output), stdout(&output), stderr(&output)), (0, said.into(), String::new()));
    assert!(good(home.path(), &["whoami"]).await.contains("anna"));
    assert_eq!(good(home.path(), &["context", "list", "-o", "name"]).await, "plant\n");
    let listed = good(home.path(), &["context", "list", "-o", "json"]).await;
    assert!(listed.contains(&cluster.authority.fingerprint()) && !listed.contains("holm_anna"), "{listed}");
    assert_eq!(
        good(home.path(), &["logout"]).await,
        "logged out of context `plant`. Its token stays valid until you delete it with `holm access token delete`\n"
    );
    assert_eq!(code(&at_home(home.path(), &["logout"]).await), 2);
}

/// A login of `cluster` that also names an address at which no node listens.
fn login_with_dead_address(cluster: &Closed, live: &[String]) -> (String, String) {
    let unused = holm_harness::address::pick(1).unwrap()[0].api;
    let endpoints = [live, &[format!("https://{unused}")]].concat();
    (
        login(&json!({"a": endpoints, "f": cluster.authority.fingerprint(), "t": "holm_anna"})),
        unused.to_string(),
    )
}

#[tokio::test]
async fn login_uses_and_stores_the_endpoint_option() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    let (login, _) = login_with_dead_address(&cluster, &[]);
    let address = cluster.node.address.to_string();
    assert_eq!(code(&at_home(home.path(), &["login", &login]).await), 3);
    let plain = at_home(home.path(), &["login", &login, "--endpoint", &format!("http://{address}")]).await;
    assert_eq!(code(&plain), 2, "{}", stderr(&plain));
    for endpoint in [address.clone(), format!("https://{address}")] {
        good(home.path(), &["login", &login, "--endpoint", &endpoint]).await;
        assert!(good(home.path(), &["whoami"]).await.contains("anna"));
    }
}

#[tokio::test]
async fn check_drops_the_address_of_a_removed_node_from_the_login() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    let (login, removed) = login_with_dead_address(&cluster, &[format!("https://{}", cluster.node.address)]);
    good(home.path(), &["login", &login]).await;
    // The test server has no list of nodes, so the findings do not matter here.
    at_home(home.path(), &["check"]).await;
    let listed = good(home.path(), &["context", "list", "-o", "json"]).await;
    assert!(listed.contains(&cluster.node.address.to_string()) && !listed.contains(&removed), "{listed}");
}

#[tokio::test]
async fn login_of_another_user_keeps_the_one_before_under_a_name_of_its_own() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    for _ in 0..2 {
        good(home.path(), &["login", &cluster.login("holm_anna")]).await;
    }
    let said = good(home.path(), &["login", &cluster.login("holm_bob")]).await;
    assert!(said.ends_with("`plant`. Its previous login is kept as `plant-2`\n"), "{said}");
    assert!(good(home.path(), &["whoami"]).await.contains("bob"));
    assert!(good(home.path(), &["whoami", "--context", "plant-2"]).await.contains("anna"));
    assert_eq!(good(home.path(), &["context", "list", "-o", "name"]).await, "plant\nplant-2\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_that_is_pasted_into_the_terminal_is_not_shown() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    let mut terminal = Terminal::new();
    let before = terminal.settings();
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_holm"));
    command.arg("login").env_clear().env("HOME", home.path());
    command.stdin(terminal.end()).stdout(terminal.end()).stderr(terminal.end());
    let mut child = command.spawn().expect("holm can be started");
    terminal.wait_for("(your input is hidden):");
    terminal.master.write_all((cluster.login("holm_anna") + "\n").as_bytes()).expect("holm reads");
    let shown = terminal.wait_for("logged in to cluster plant");
    assert!(!shown.contains("holm-login"), "{shown}");
    assert!(child.wait().expect("it ends").success());
    assert_eq!(terminal.settings(), before);
}

#[tokio::test]
async fn a_login_that_the_cluster_refuses_is_not_kept() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    let output = at_home(home.path(), &["login", &cluster.login("holm_old")]).await;
    assert_eq!(code(&output), 1);
    assert!(stderr(&output).starts_with("error: this token is not valid any more\n"), "{}", stderr(&output));
    assert_eq!(good(home.path(), &["context", "list", "-o", "name"]).await, "");
}

#[tokio::test]
async fn a_login_in_the_environment_serves_programs() {
    let cluster = Closed::start().await;
    let output = holm(&["whoami", "-o", "name"]).env("HOLM_TOKEN", cluster.login("holm_anna")).output().await;
    assert_eq!(stdout(&output.unwrap()), "anna\n");
}

#[tokio::test]
async fn clusters_of_the_same_name_have_contexts_of_their_own() {
    let (first, second, home) = (Closed::start().await, Closed::start().await, tempfile::tempdir().unwrap());
    for cluster in [&first, &second, &first] {
        good(home.path(), &["login", &cluster.login("holm_anna")]).await;
    }
    assert_eq!(good(home.path(), &["context", "list", "-o", "name"]).await, "plant\nplant-2\n");
    assert_eq!(good(home.path(), &["context", "use", "plant-2"]).await, "the current context is `plant-2`\n");
    let before = second.node.got().len();
    good(home.path(), &["whoami"]).await;
    assert_eq!(second.node.got().len(), before + 1);
    good(home.path(), &["context", "delete", "plant-2", "plant"]).await;
    assert_eq!(good(home.path(), &["context", "list", "-o", "name"]).await, "");
}

#[tokio::test]
async fn context_learns_the_addresses_of_nodes_when_its_first_node_is_gone() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    let endpoint = |address: &str| format!("https://{address}");
    let (gone, there) = (endpoint("127.0.0.1:1"), endpoint(&cluster.node.address.to_string()));
    let old = json!({"a": [gone, there], "f": cluster.authority.fingerprint(), "t": "holm_anna"});
    good(home.path(), &["login", &login(&old)]).await;
    let endpoints = async || {
        let listed = good(home.path(), &["context", "list", "-o", "json"]).await;
        serde_json::from_str::<Value>(&listed).unwrap()[0]["endpoints"].clone()
    };
    assert_eq!(endpoints().await, json!([gone, there]));
    good(home.path(), &["whoami"]).await;
    assert_eq!(endpoints().await, json!([there]));
    let before = cluster.node.got().len();
    good(home.path(), &["whoami"]).await;
    assert_eq!(cluster.node.got().len(), before + 1, "it asks once a day");
}

#[tokio::test]
async fn a_new_token_is_printed_as_a_login_alone() {
    let (cluster, home) = (Closed::start().await, tempfile::tempdir().unwrap());
    good(home.path(), &["login", &cluster.login("holm_anna")]).await;
    let create =
        ["access", "token", "create", "ci", "--role", "operator", "--project", "shop", "--ttl", "30d"];
    let output = at_home(home.path(), &create).await;
    let expected = json!({
        "a": [format!("https://{}", cluster.node.address)], "f": cluster.authority.fingerprint(), "t": "holm_new",
        "p": "shop",
    });
    assert_eq!(fields(&stdout(&output)), expected);
    assert!(stderr(&output).starts_with("To log in as ci (operator of project shop)"), "{}", stderr(&output));
    let asked: Value = serde_json::from_slice(&cluster.node.got().pop().unwrap().body).unwrap();
    assert_eq!(asked, json!({"name": "ci", "role": "operator", "project": "shop", "ttl_s": 2_592_000}));
}

#[tokio::test]
async fn closing_a_cluster_from_afar_logs_the_operator_in_first() {
    let authority = Authority::new();
    let fingerprint = authority.fingerprint();
    let mode = Arc::new(Mutex::new("open"));
    let shared = Arc::clone(&mode);
    let encrypted = TestServer::start_with(Some(authority.node()), move |_, got| {
        let caller = got.header("authorization");
        match (got.method.as_str(), got.target.as_str(), caller) {
            (_, "/health", _) => Act::health(7),
            (_, "/v1/whoami", Some("Bearer holm_own")) => {
                Act::json(200, &json!({"name": "anna-2", "role": "administrator", "project": null}))
            }
            ("POST", "/v1/access-tokens", None) => {
                let taken = String::from_utf8_lossy(&got.body).contains(r#""anna""#);
                if taken { Act::problem(409, "name_taken", "taken") } else { token(got, Some("holm_own")) }
            }
            ("PUT", "/v1/access", Some("Bearer holm_own")) => {
                *shared.lock().unwrap() = "closed";
                access("closed", None, true)
            }
            _ => Act::problem(404, "no_such_route", "there is no such path"),
        }
    });
    let encrypted = encrypted.await;
    let (address, shared, reads) = (encrypted.address.to_string(), Arc::clone(&mode), AtomicUsize::new(0));
    let plain = TestServer::start(move |_, got| match (got.method.as_str(), got.target.as_str()) {
        (_, "/health") => Act::health(7),
        ("PUT", "/v1/access") => {
            assert_eq!(got.body, r#"{"mode":"switching"}"#);
            *shared.lock().unwrap() = "switching";
            access("switching", None, false)
        }
        (_, "/v1/access") => {
            // The key comes with the second look, the authority with the third.
            let looks = match *shared.lock().unwrap() {
                "switching" => reads.fetch_add(1, Ordering::Relaxed),
                mode => return access(mode, None, false),
            };
            access("switching", (looks > 1).then_some(fingerprint.as_str()), looks > 0)
        }
        (_, "/v1/cluster") => cluster(&address),
        (_, target) if target.starts_with("/v1/nodes?") => {
            Act::json(200, &json!({"items": [], "next": null, "revision": 7}))
        }
        _ => Act::problem(404, "no_such_route", "there is no such path"),
    });
    let plain = plain.await;
    let home = tempfile::tempdir().unwrap();
    let mut close = holm(&["access", "close", "--endpoint", &plain.address.to_string()]);
    let output = close.env("HOME", home.path()).env("USER", "anna").output().await.unwrap();
    let said = "the cluster is closed. You are logged in with the context `plant`\n";
    assert_eq!((code(&output), stdout(&output)), (0, said.to_owned()), "{}", stderr(&output));
    assert_eq!(*mode.lock().unwrap(), "closed");
    let made: Value = serde_json::from_slice(&encrypted.got()[1].body).unwrap();
    assert_eq!((&made["name"], &made["role"]), (&json!("anna-2"), &json!("administrator")));
    let secrets = plain.got().iter().filter(|got| got.header("authorization").is_some()).count();
    assert_eq!(secrets, 0, "no secret was sent in plain text");
    // A command that was interrupted after the login goes on with that login.
    *mode.lock().unwrap() = "switching";
    let before = encrypted.got().len();
    assert_eq!(code(&close.output().await.unwrap()), 0);
    let targets: Vec<_> = encrypted.got()[before..].iter().map(|got| got.target.clone()).collect();
    assert_eq!(targets, ["/v1/whoami", "/v1/access"]);
}

/// The cluster has replaced its authority since the login was made.
#[tokio::test]
async fn a_login_takes_the_fingerprint_of_the_next_authority_when_it_is_used() {
    let former = Authority::new();
    let (next, voucher) = former.next();
    let node = TestServer::start_with(Some(next.node_after(&former, voucher)), |_, got| {
        let host = got.header("host").unwrap_or_default();
        match got.target.split('?').next().unwrap_or_default() {
            "/health" => Act::health(7),
            "/v1/whoami" => {
                Act::json(200, &json!({"name": "anna", "role": "administrator", "project": null}))
            }
            "/v1/cluster" => cluster(host),
            _ => Act::problem(404, "no_such_route", "there is no such path"),
        }
    });
    let node = node.await;
    let home = tempfile::tempdir().unwrap();
    let (endpoint, fingerprint) = (format!("https://{}", node.address), former.fingerprint());
    let old = login(&json!({"a": [&endpoint], "f": &fingerprint, "t": "holm_anna"}));
    let file = home.path().join(".config/holm/contexts.toml");
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    let stored = format!(
        "current = \"plant\"\n[context.plant]\nendpoints = [\"{endpoint}\"]\nfingerprint = \"{fingerprint}\"\n\
         token = \"holm_anna\"\n"
    );
    std::fs::write(&file, stored).unwrap();
    good(home.path(), &["whoami"]).await;
    let followed = || std::fs::read_to_string(&file).unwrap().contains(&next.fingerprint());
    assert!(followed());

    std::fs::remove_file(&file).unwrap();
    good(home.path(), &["login", &old]).await;
    assert!(followed(), "an old string makes a new login");
    let output = holm(&["whoami"]).env("HOLM_TOKEN", &old).output().await.unwrap();
    assert!(stderr(&output).contains("HOLM_TOKEN still trusts the old one"), "{}", stderr(&output));
}
