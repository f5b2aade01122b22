//! The page that is embedded in the program.

use bytes::Bytes;
use hyper::Method;

use crate::closed::close;
use crate::daemon::Daemon;

#[tokio::test]
async fn page_is_served_with_a_policy_against_inline_scripts_and_frames() {
    let node = Daemon::first().await;
    for path in ["/", "/ui"] {
        assert_eq!(node.get(path).await.expect(307).header("location"), "/ui/");
    }
    let index = node.get("/ui/").await.expect(200);
    let policy: Vec<&str> = index.header("content-security-policy").split("; ").collect();
    for rule in ["default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"] {
        assert!(policy.contains(&rule), "{policy:?}");
    }
    assert_eq!(index.header("x-content-type-options"), "nosniff");
    assert_eq!(node.get("/ui/vms/web.1").await.expect(200).bytes, index.bytes);
    assert_eq!(node.get("/ui/assets/old.js").await.expect(404).json["code"], "not_found");
    node.send(Method::POST, "/ui/", &[], Bytes::new()).await.expect(405);
}

#[tokio::test]
async fn program_has_the_compressed_page_or_explains_its_absence() {
    let node = Daemon::first().await;
    let index = String::from_utf8(node.get("/ui/").await.bytes.to_vec()).expect("HTML is text");
    let licenses = std::process::Command::new(env!("CARGO_BIN_EXE_holmd")).arg("web-licenses").output();
    if !licenses.expect("holmd can be run").status.success() {
        assert!(index.contains("install Node.js"), "{index}");
        return;
    }
    let mut quoted = index.split('"');
    let script = quoted.find(|text| text.starts_with("/ui/assets/") && text.ends_with(".js")).expect(&index);
    let plain = node.get(script).await.expect(200);
    for coding in ["br", "gzip"] {
        let packed = node.send(Method::GET, script, &[("accept-encoding", coding)], Bytes::new()).await;
        assert_eq!(packed.header("content-encoding"), coding);
        assert!(packed.bytes.len() < plain.bytes.len());
    }
}

#[tokio::test]
async fn only_the_page_is_served_to_an_unlisted_origin() {
    let node = Daemon::first().await;
    for (path, status) in [("/ui/", 200), ("/ui/vms", 200), ("/v1/vms", 403)] {
        node.send(Method::GET, path, &[("origin", "http://localhost:8080")], Bytes::new())
            .await
            .expect(status);
    }
}

#[tokio::test]
async fn page_of_a_closed_cluster_needs_no_credential() {
    let mut nodes = [Daemon::first().await];
    let fingerprint = close(&mut nodes).await;
    for (path, status) in [("/ui/", 200), ("/ui/vms", 200), ("/v1/vms", 401)] {
        assert_eq!(crate::closed::ask(&nodes[0], &fingerprint, path, None).await.0, status, "{path}");
    }
}

#[tokio::test]
async fn closed_cluster_redirects_only_the_page_to_tls() {
    let mut nodes = [Daemon::first().await];
    close(&mut nodes).await;
    let api = &nodes[0].api;
    let get = async |path| crate::daemon::send_to(api, Method::GET, path, &[], Bytes::new()).await.unwrap();
    assert_eq!(get("/ui/vms").await.expect(307).header("location"), format!("https://{api}/ui/vms"));
    get("/v1/vms").await.expect(426);
}
