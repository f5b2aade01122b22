//! The requests with which Prometheus discovers targets. `openstack/test_prometheus.py` runs the real program.

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};

use crate::daemon::{Daemon, HttpResponse};

/// Enables the API, and returns the session of a reader.
async fn log_in(daemon: &Daemon) -> String {
    daemon.put("/v1/openstack", json!({"enabled": true})).await.expect(200);
    let token = daemon.post("/v1/access-tokens", json!({"name": "prometheus", "role": "reader"})).await;
    let user = json!({"name": "prometheus", "password": token.expect(201).json["token"]});
    let identity = json!({"methods": ["password"], "password": {"user": user}});
    let auth = json!({"auth": {"identity": identity, "scope": {"project": {"name": "default"}}}});
    daemon.post("/identity/v3/auth/tokens", auth).await.expect(201).header("x-subject-token").to_owned()
}

async fn get(daemon: &Daemon, session: &str, path: &str) -> Value {
    daemon.send(Method::GET, path, &[("x-auth-token", session)], Bytes::new()).await.expect(200).json
}

#[tokio::test]
async fn rotation_replaces_the_key_of_the_sessions() {
    let mut daemon = Daemon::first().await;
    crate::closed::close(std::slice::from_mut(&mut daemon)).await;
    let key = async |daemon: &Daemon| {
        let backup = daemon.get("/v1/cluster/backup").await.expect(200);
        holm_model::snapshot::decode(&backup.bytes).unwrap().openstack.unwrap().key
    };
    let (session, former) = (log_in(&daemon).await, key(&daemon).await);
    daemon.post("/v1/access/rotate", json!({})).await.expect(202);
    let is_replaced =
        async |it: &Daemon| (it.get("/v1/access").await.json["needs_new_authority"] == false).then_some(());
    daemon.until("the authority is replaced", is_replaced).await;
    assert!(key(&daemon).await != former, "the key is still the same");
    daemon
        .send(Method::GET, "/compute/v2.1/servers", &[("x-auth-token", &session)], Bytes::new())
        .await
        .expect(401);
}

#[tokio::test]
async fn both_services_list_no_floating_ips() {
    const NOVA: &str = "/compute/v2.1/os-floating-ips";
    let daemon = Daemon::first().await;
    let session = log_in(&daemon).await;
    assert_eq!(get(&daemon, &session, NOVA).await, json!({"floating_ips": []}));
    // Prometheus 3 reads these instead.
    assert_eq!(get(&daemon, &session, "/network/v2.0/floatingips").await, json!({"floatingips": []}));
    assert_eq!(get(&daemon, &session, "/network/v2.0/ports").await, json!({"ports": []}));

    let explains = |it: HttpResponse| it.json.to_string().contains("Holm has no floating IPs");
    let headers = [("x-auth-token", session.as_str()), ("openstack-api-version", "compute 2.36")];
    assert!(explains(daemon.send(Method::GET, NOVA, &headers, Bytes::new()).await.expect(404)));
    assert!(explains(daemon.send(Method::POST, NOVA, &headers[..1], Bytes::new()).await.expect(400)));
}

#[tokio::test]
async fn hypervisor_that_advertises_a_name_has_an_address() {
    let mut daemon = Daemon::first().await;
    daemon.stop();
    let (file, port) = (daemon.data_dir().join("holmd.toml"), daemon.api.rsplit_once(':').unwrap().1);
    let advertised = format!("localhost:{port}");
    let settings = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, settings.replace("[api]\n", &format!("[api]\nadvertise = \"{advertised}\"\n")))
        .unwrap();
    let daemon = daemon.again().await;
    let is_recorded =
        async |it: &Daemon| (it.get("/v1/nodes/n1").await.json["api_addr"] == advertised).then_some(());
    daemon.until("the cluster has the name", is_recorded).await;

    let listed = get(&daemon, &log_in(&daemon).await, "/compute/v2.1/os-hypervisors/detail").await;
    assert_eq!(listed["hypervisors"][0]["host_ip"], "localhost");
}
