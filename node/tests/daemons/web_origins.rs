//! Requests as a browser sends them for a web page.

use bytes::Bytes;
use hyper::Method;
use serde_json::json;

use crate::daemon::Daemon;

async fn status(node: &Daemon, method: Method, path: &str, headers: &[(&str, &str)]) -> u16 {
    node.send(method, path, headers, Bytes::new()).await.status.as_u16()
}

#[tokio::test]
async fn page_of_another_website_is_refused_whatever_it_asks_for() {
    let node = Daemon::first().await;
    node.make_guest().await;
    node.post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest"})).await.expect(202);
    node.until_status("web", "ACTIVE").await;
    let (host, port) = node.api.rsplit_once(':').expect("HOST:PORT");
    let foreign = [
        "null".to_owned(),
        "https://other.example".to_owned(),
        format!("http://rebound.example:{port}"),
        format!("http://{host}:8080"),
        format!("https://{host}:{port}"),
    ];
    for origin in &foreign {
        for (method, path, upgrade) in [
            (Method::POST, "/v1/vms/web/stop", None),
            (Method::DELETE, "/v1/vms/web", None),
            (Method::PATCH, "/v1/vms/web", None),
            (Method::PUT, "/v1/access", None),
            (Method::OPTIONS, "/v1/vms", None),
            (Method::GET, "/health", None),
            (Method::GET, "/v1/vms/web/console", Some("holm-console")),
            (Method::GET, "/v1/vms/web/tunnel?port=22", Some("holm-tunnel")),
        ] {
            let mut headers = vec![("origin", origin.as_str()), ("holm-forwarded-by", "2")];
            headers.extend(upgrade.into_iter().flat_map(|to| [("connection", "upgrade"), ("upgrade", to)]));
            assert_eq!(
                status(&node, method.clone(), path, &headers).await,
                403,
                "{method} {path} from {origin}"
            );
        }
    }
    assert_eq!(
        status(&node, Method::GET, "/v1/vms/web/backup", &[("sec-fetch-site", "cross-site")]).await,
        403
    );
    assert_eq!(node.get("/v1/vms/web").await.json["power"], "on");

    assert_eq!(status(&node, Method::GET, "/v1/vms", &[("host", "any.example")]).await, 200);
    let own = format!("http://{}", node.api);
    assert_eq!(status(&node, Method::POST, "/v1/vms/web/stop", &[("origin", &own)]).await, 202);
}

#[tokio::test]
async fn page_at_a_configured_origin_reaches_the_vms_of_other_nodes() {
    let mut first = Daemon::first().await;
    first.stop();
    let settings = first.data_dir().join("holmd.toml");
    let text = std::fs::read_to_string(&settings).expect("init wrote it");
    std::fs::write(&settings, text + "\n[web]\nallowed_origins = [\"https://holm.example.com\"]\n")
        .expect("it can be written");
    let first = first.again().await;
    let second = Daemon::joined("n2", &first).await;
    first.make_guest().await;
    first
        .post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest", "node": "n2"}))
        .await
        .expect(202);
    first.until_status("web", "ACTIVE").await;

    let page = [("origin", "https://holm.example.com")];
    assert_eq!(status(&first, Method::GET, "/v1/vms/web/log", &page).await, 200);
    assert_eq!(status(&second, Method::GET, "/v1/vms/web/log", &page).await, 403);
}
